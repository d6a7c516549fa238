/* Tests the order of a broker's handshake and messages. The test itself acts as broker 3. */
#include "lib/net/tcp_impl.h"
#include "tests/unit/lib/net/tcp_fixture.h"

#include <unistd.h>

static int listen_fd;
static struct buf came; /* bytes received on the connection under test */

/* Starts broker 1 and gives it the address of broker 3, which is not listening yet. */
static int setup_played(void **state)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(a);

	setup_none(state);
	start(0);
	buf_init(&came);
	listen_fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(listen_fd, (struct sockaddr *)&a, len), 0);
	assert_int_equal(getsockname(listen_fd, (struct sockaddr *)&a, &len), 0);
	nodes[2].port = ntohs(a.sin_port);
	join(0, 2);
	return 0;
}

static int teardown_played(void **state)
{
	close(listen_fd);
	buf_fini(&came);
	return teardown(state);
}

static int accept_dialled(void)
{
	int fd = -1;

	UNTIL((fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK)) >= 0);
	return fd;
}

static bool has_frame(int fd, struct frame *ret)
{
	ssize_t r;

	assert_int_equal(buf_reserve(&came, 4096), 0);
	r = recv(fd, came.data + came.len, 4096, 0);
	if (r > 0)
		came.len += (size_t)r;
	return frame_decode(came.data, came.len, ret) > 0;
}

/* Checks that the next frame is a handshake of that kind. Returns the sender's incarnation. */
static uint64_t take_greeting(int fd, enum frame_kind kind)
{
	struct greeting g;
	struct frame f;

	UNTIL(has_frame(fd, &f));
	assert_int_equal(f.kind, kind);
	assert_int_equal(frame_decode_greeting(&f, &g), 0);
	assert_int_equal(g.self.node, 1);
	assert_int_equal(g.to, 3);
	buf_consume(&came, FRAME_HEAD_LEN + f.len);
	return g.self.incarnation;
}

static void take_message(int fd, const char *text)
{
	struct frame f;

	UNTIL(has_frame(fd, &f));
	assert_int_equal(f.kind, FRAME_MESSAGE);
	assert_int_equal(f.len, strlen(text));
	assert_memory_equal(f.data, text, f.len);
	buf_consume(&came, FRAME_HEAD_LEN + f.len);
}

static void welcome(int fd)
{
	struct greeting g = { .self = { .version = 1, .node = 3 }, .to = 1 };
	struct buf b;

	buf_init(&b);
	assert_int_equal(frame_put_greeting(&b, FRAME_WELCOME, &g), 0);
	say(fd, b.data, b.len);
	buf_fini(&b);
}

/* Connects, and sends the handshake and a message together. */
static int call(const char *text)
{
	struct iovec iov = { (void *)text, strlen(text) };
	int fd = dial(0);
	struct buf b;

	begin_talk(&b);
	assert_int_equal(frame_put(&b, FRAME_MESSAGE, &iov, 1), 0);
	say(fd, b.data, b.len);
	buf_fini(&b);
	return fd;
}

/*
 * The reverse connection is opened immediately, regardless of the reconnect backoff. Outgoing
 * messages are queued until its handshake has identified the peer.
 */
static void test_an_answer_waits_for_the_way_back(void **state)
{
	struct peer *p = LIST_ENTRY(CONTAINER_OF(nodes[0].net, struct tcp, net)->peers.next,
				    struct peer, link);
	int in, out;

	UNTIL(p->pause_ms == REDIAL_MAX_MS);
	assert_int_equal(listen(listen_fd, 5), 0);
	nodes[0].echoes = true;
	in = call("ask");
	for (int i = 0; i < 5; i++)
		turn();
	assert_int_equal(nodes[0].messages[2], 1);
	out = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK);
	assert_true(out >= 0);
	take_greeting(out, FRAME_HELLO);
	assert_true(send_text(0, 2, "more"));
	for (int i = 0; i < 5; i++)
		turn();
	assert_int_equal(recv(out, came.data, 1, 0), -1);
	assert_int_equal(came.len, 0);
	welcome(out);
	take_message(out, "ask");
	take_message(out, "more");
	assert_int_equal(nodes[0].meets[2], 1);
	close(in);
	close(out);
}

static void test_the_last_call_counts(void **state)
{
	int first = call("one"), second;

	UNTIL(nodes[0].messages[2] == 1);
	second = call("two");
	UNTIL(is_closed(first));
	UNTIL(nodes[0].messages[2] == 2);
	assert_false(is_closed(second));
	close(first);
	close(second);
}

static void test_who_changes_before_the_answer_says_so_after_it(void **state)
{
	struct net_self self = { .version = 1, .node = 1, .incarnation = 7 };
	int fd;

	assert_int_equal(listen(listen_fd, 5), 0);
	fd = accept_dialled();
	assert_int_equal(take_greeting(fd, FRAME_HELLO), 1);
	net_introduce(nodes[0].net, &self);
	welcome(fd);
	assert_int_equal(take_greeting(fd, FRAME_HELLO), 7);
	close(fd);
}

/* A broker that was paused reads pending input before it times out a connection. */
static void test_who_was_not_listened_to_is_not_silent(void **state)
{
	int fd = dial(0);
	struct buf b;

	begin_talk(&b);
	turn();
	say(fd, b.data, b.len);
	skipped_ms += 2 * SILENCE_MS;
	take_greeting(fd, FRAME_WELCOME);
	assert_int_equal(cut_cnt(0, "silence"), 0);
	buf_fini(&b);
	close(fd);
}

#define PLAYED(test) cmocka_unit_test_setup_teardown(test, setup_played, teardown_played)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PLAYED(test_an_answer_waits_for_the_way_back),
		PLAYED(test_the_last_call_counts),
		PLAYED(test_who_changes_before_the_answer_says_so_after_it),
		PLAYED(test_who_was_not_listened_to_is_not_silent),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
