/* Tests that a broker disconnects peers that are invalid or unauthorized. */
#include "lib/net/tcp_impl.h"
#include "tests/unit/lib/net/tcp_fixture.h"

#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static void cut_off_for(const char *reason, const void *data, size_t len)
{
	uint64_t before = cut_cnt(0, reason);
	int fd = dial(0);

	say(fd, data, len);
	UNTIL(is_closed(fd));
	close(fd);
	assert_int_equal(cut_cnt(0, reason), before + 1);
}

static void test_nonsense_is_cut_off_at_once(void **state)
{
	struct iovec iov = { (void *)"hello", 5 };
	struct buf b;

	cut_off_for("garbage", "GET / HTTP/1.1\r\n\r\n", 18);
	cut_off_for("length", "TFNH\0\0\1\0", 8);
	begin_talk(&b);
	b.data[30] ^= 1;
	cut_off_for("checksum", b.data, b.len);
	/* A message before the handshake. */
	buf_reset(&b);
	assert_int_equal(frame_put(&b, FRAME_MESSAGE, &iov, 1), 0);
	cut_off_for("garbage", b.data, b.len);
	buf_fini(&b);
	/* A bad length after the handshake. */
	begin_talk(&b);
	buf_put(&b, "TFNM\xff\xff\xff\xff", 8);
	cut_off_for("length", b.data, b.len);
	buf_fini(&b);
}

static void test_another_version_is_told_so(void **state)
{
	struct iovec iov = { (void *)"\2\0\0\0 what is not known yet", 27 };
	char answer[512];
	struct frame f;
	struct buf b;
	int fd = dial(0), len = 0;

	buf_init(&b);
	assert_int_equal(frame_put(&b, FRAME_HELLO, &iov, 1), 0);
	say(fd, b.data, b.len);
	UNTIL((len = (int)recv(fd, answer, sizeof(answer), MSG_DONTWAIT)) > 0);
	assert_int_equal(frame_decode(answer, (size_t)len, &f), len);
	assert_int_equal(f.kind, FRAME_REFUSAL);
	assert_non_null(memmem(f.data, f.len, "protocol version 1, not 2", 25));
	UNTIL(is_closed(fd));
	assert_int_equal(cut_cnt(0, "version"), 1);
	close(fd);
	buf_fini(&b);
}

static struct contact *last_contact(unsigned i)
{
	struct tcp *t = CONTAINER_OF(nodes[i].net, struct tcp, net);

	return LIST_ENTRY(t->contacts.prev, struct contact, link);
}

/* Checks that a silent connection is closed after SILENCE_MS, and not earlier. */
static void silent_after(int fd, struct buf *said)
{
	uint64_t before = cut_cnt(0, "silence");

	if (said->len)
		say(fd, said->data, said->len);
	for (int i = 0; i < 3; i++)
		turn();
	skipped_ms += SILENCE_MS / 2;
	turn();
	assert_false(is_closed(fd));
	skipped_ms += SILENCE_MS / 2;
	UNTIL(is_closed(fd));
	assert_int_equal(cut_cnt(0, "silence"), before + 1);
	buf_fini(said);
	close(fd);
}

static void test_who_stays_silent_is_cut_off(void **state)
{
	struct buf b;

	buf_init(&b);
	silent_after(dial(0), &b);
	begin_talk(&b);
	b.len--;
	silent_after(dial(0), &b);
	begin_talk(&b);
	buf_put(&b, "TFNM\0\0\0\1 half a message", 23);
	silent_after(dial(0), &b);
	/* A connection may be idle between messages. */
	skipped_ms += 10 * SILENCE_MS;
	assert_true(send_text(1, 0, "still there"));
	UNTIL(nodes[0].messages[1]);
	assert_int_equal(nodes[0].parts[1] + nodes[1].parts[0], 0);
}

static void test_memory_is_taken_for_what_came(void **state)
{
	struct buf b;
	int fd = dial(0);

	begin_talk(&b);
	buf_put(&b, "TFNM\0\0\0\4 some of 64 MiB", 24);
	say(fd, b.data, b.len);
	UNTIL(last_contact(0)->state == CONTACT_UP && conn_is_amid(&last_contact(0)->conn));
	assert_in_range(last_contact(0)->conn.in.cap, 1, MIB);
	buf_fini(&b);
	close(fd);
}

static void test_a_crowd_does_not_keep_brokers_out(void **state)
{
	int fds[GREETING_CNT_MAX + 10];

	for (unsigned i = 0; i < ARRAY_CNT(fds); i++) {
		fds[i] = dial(0);
		turn();
	}
	UNTIL(cut_cnt(0, "crowd") == 10);
	assert_true(is_closed(fds[0]));
	assert_false(is_closed(fds[10]));
	join(1, 0);
	UNTIL(nodes[1].meets[0]);
	for (unsigned i = 0; i < ARRAY_CNT(fds); i++)
		close(fds[i]);
}

/* Without free descriptors, the pending connection must not make the event loop spin. */
static void test_without_descriptors_it_waits(void **state)
{
	int fd = dial(0), next = dup(fd);
	struct rlimit before, none;
	struct pollfd p = { .fd = net_fd(nodes[0].net), .events = POLLIN };

	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	close(next);
	none = (struct rlimit){ (rlim_t)next, before.rlim_max };
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
	turn();
	assert_int_equal(poll(&p, 1, 0), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	say(fd, "GET / HTTP/1.1\r\n\r\n", 18);
	UNTIL(is_closed(fd));
	assert_int_equal(cut_cnt(0, "garbage"), 1);
	close(fd);
}

/* ---- Other users ---- */

[[noreturn]] static void stranger(void (*act)(int fd), int fd)
{
	if (setresgid(65534, 65534, 65534) || setresuid(65534, 65534, 65534))
		_exit(1);
	act(fd);
	_exit(0);
}

/* Runs act() in a process of another user, and serves the nodes until that process exits. */
static void run_stranger(void (*act)(int fd), int fd)
{
	pid_t pid = fork();
	int status;

	if (!pid)
		stranger(act, fd);
	assert_true(pid > 0);
	UNTIL(waitpid(pid, &status, WNOHANG) == pid);
	assert_int_equal(status, 0);
}

static int talk(void)
{
	struct iovec iov = { (void *)"forged", 6 };
	int fd = dial(0);
	struct buf b;

	begin_talk(&b);
	if (frame_put(&b, FRAME_MESSAGE, &iov, 1) ||
	    send(fd, b.data, b.len, MSG_NOSIGNAL) != (ssize_t)b.len)
		_exit(1);
	return fd;
}

static void talk_and_wait(int fd)
{
	char answer[512];

	if (recv(talk(), answer, sizeof(answer), 0) > 0)
		_exit(1);
}

/* The kernel reports root as the owner of a socket that has been closed. */
static void talk_and_go(int fd)
{
	close(talk());
}

static void talk_and_abort(int fd)
{
	struct linger l = { .l_onoff = 1 };

	fd = talk();
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &l, sizeof(l));
	close(fd);
}

static void test_other_users_are_not_listened_to(void **state)
{
	if (geteuid())
		skip();
	run_stranger(talk_and_wait, -1);
	assert_int_equal(cut_cnt(0, "stranger"), 1);
	nodes[0].is_paused = true;
	run_stranger(talk_and_go, -1);
	run_stranger(talk_and_abort, -1);
	nodes[0].is_paused = false;
	for (int i = 0; i < 5; i++)
		turn();
	assert_int_equal(nodes[0].messages[2], 0);
	/* The other broker is still accepted. */
	join(1, 0);
	UNTIL(nodes[1].meets[0]);
}

/* Impersonates the expected broker in the handshake. */
static void answer_as_broker(int listen_fd)
{
	struct greeting g = { .self = { .version = 1, .node = 3 }, .to = 1 };
	int fd = accept(listen_fd, NULL, NULL);
	char said[512];
	struct buf b;

	buf_init(&b);
	if (recv(fd, said, sizeof(said), 0) <= 0 || frame_put_greeting(&b, FRAME_WELCOME, &g) ||
	    send(fd, b.data, b.len, MSG_NOSIGNAL) != (ssize_t)b.len ||
	    recv(fd, said, sizeof(said), 0) > 0)
		_exit(1);
}

static void test_other_users_are_not_sent_to(void **state)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	if (geteuid())
		skip();
	assert_int_equal(bind(fd, (struct sockaddr *)&a, len), 0);
	assert_int_equal(listen(fd, 1), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
	nodes[2].port = ntohs(a.sin_port);
	join(0, 2);
	run_stranger(answer_as_broker, fd);
	assert_int_equal(cut_cnt(0, "stranger"), 1);
	assert_int_equal(nodes[0].meets[2], 0);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		APART(test_nonsense_is_cut_off_at_once),
		APART(test_another_version_is_told_so),
		MET(test_who_stays_silent_is_cut_off),
		APART(test_memory_is_taken_for_what_came),
		APART(test_a_crowd_does_not_keep_brokers_out),
		APART(test_without_descriptors_it_waits),
		APART(test_other_users_are_not_listened_to),
		APART(test_other_users_are_not_sent_to),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
