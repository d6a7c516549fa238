/* I/O threads receive another broker's messages, and append them without a copy. */
#include "tests/unit/lib/net/tcp_fixture.h"

#include "lib/io/sender.h"

#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#define MESSAGE_LEN ((size_t)20000)

static struct writer *writer;
static struct sender_pool *pool;
static int event_fd, file_fd;
static size_t file_len;
static unsigned job_cnt;

static void append(const struct net_event *ev)
{
	struct write_behind *w = writer_ops(writer);

	assert_true(w->put(w, file_fd, &(struct iovec){ (void *)ev->data, ev->len }, 1, file_len));
	file_len += ev->len;
}

static int setup_threads(void **state)
{
	setup_met(state);
	event_fd = eventfd(0, EFD_CLOEXEC);
	file_fd = memfd_create("log", MFD_CLOEXEC);
	file_len = job_cnt = 0;
	assert_int_equal(writer_new(8U << 20, &writer), 0);
	assert_int_equal(sender_new(2, writer, event_fd, &pool), 0);
	tcp_use_sender(nodes[0].net, pool);
	nodes[0].on_message = append;
	return 0;
}

static int teardown_threads(void **state)
{
	teardown(state);
	sender_free(pool);
	writer_free(writer);
	return close(event_fd) || close(file_fd);
}

/* Returns false, so that it can end the condition of UNTIL(). */
static bool run_threads(void)
{
	sender_kick(pool);
	job_cnt += sender_reap(pool);
	return false;
}

static const struct iovec *message(unsigned number)
{
	static uint8_t data[MESSAGE_LEN];
	static const struct iovec iov = { data, sizeof(data) };

	memset(data, (int)number, sizeof(data));
	return &iov;
}

static void expect_file(unsigned cnt)
{
	static uint8_t data[MESSAGE_LEN];

	sender_settle(pool);
	assert_int_equal(file_len, cnt * MESSAGE_LEN);
	for (unsigned i = 0; i < cnt; i++) {
		assert_int_equal(pread(file_fd, data, MESSAGE_LEN, (off_t)(i * MESSAGE_LEN)),
				 MESSAGE_LEN);
		assert_memory_equal(data, message(i)->iov_base, MESSAGE_LEN);
	}
}

static void transfer(unsigned from, unsigned end)
{
	for (unsigned i = from; i < end; i++)
		assert_true(net_send(nodes[1].net, 1, message(i), 1));
	UNTIL(nodes[0].messages[1] == end || run_threads());
}

static void test_later_messages_do_not_change_pending_appends(void **state)
{
	transfer(0, 200);
	assert_true(job_cnt > 0);
	sender_stop(pool);
	transfer(200, 210);
	expect_file(210);
}

static void test_pending_appends_outlive_their_connection(void **state)
{
	transfer(0, 3);
	stop(0);
	expect_file(3);
}

static void test_a_corrupt_frame_ends_the_connection_after_the_valid_ones(void **state)
{
	int fd = dial(0);
	struct buf b;

	begin_talk(&b);
	assert_int_equal(frame_put(&b, FRAME_MESSAGE, message(0), 1), 0);
	assert_int_equal(frame_put(&b, FRAME_MESSAGE, message(1), 1), 0);
	b.data[b.len - 1] ^= 1;
	say(fd, b.data, b.len);
	UNTIL(is_closed(fd) || run_threads());
	assert_int_equal(cut_cnt(0, "checksum"), 1);
	expect_file(1);
	buf_fini(&b);
	close(fd);
}

#define THREADED(test) cmocka_unit_test_setup_teardown(test, setup_threads, teardown_threads)

int main(void)
{
	const struct CMUnitTest tests[] = {
		THREADED(test_later_messages_do_not_change_pending_appends),
		THREADED(test_pending_appends_outlive_their_connection),
		THREADED(test_a_corrupt_frame_ends_the_connection_after_the_valid_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
