/* Tests connections between brokers over loopback sockets, all in one process. */
#include "lib/net/cert.h"
#include "lib/net/tcp_impl.h"
#include "tests/unit/lib/net/tcp_fixture.h"

#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

static void test_two_meet_and_talk(void **state)
{
	nodes[1].echoes = true;
	join(0, 1);
	join(1, 0);
	UNTIL(nodes[0].meets[1]);
	assert_int_equal(nodes[0].met[1].node, 2);
	assert_int_equal(nodes[0].met[1].incarnation, 1);
	/* The peer can respond even if its own connection is not established yet. */
	assert_true(send_text(0, 1, "hello"));
	UNTIL(nodes[0].messages[1]);
	assert_string_equal(nodes[0].data, "hello");
	assert_int_equal(nodes[1].messages[0], 1);
	UNTIL(nodes[1].meets[0]);
	assert_int_equal(nodes[0].meets[1], 1);
}

static void test_three_talk_each_to_each(void **state)
{
	start(2);
	for (unsigned i = 0; i < NODES; i++)
		for (unsigned k = 0; k < NODES; k++)
			if (i != k)
				join(i, k);
	for (unsigned i = 0; i < NODES; i++)
		UNTIL(nodes[i].meets[(i + 1) % NODES] && nodes[i].meets[(i + 2) % NODES]);
	for (unsigned i = 0; i < NODES; i++) {
		assert_true(send_text(i, (i + 1) % NODES, "next"));
		assert_true(send_text(i, (i + 2) % NODES, "other"));
	}
	for (unsigned i = 0; i < NODES; i++)
		UNTIL(nodes[i].messages[(i + 1) % NODES] && nodes[i].messages[(i + 2) % NODES]);
}

/* A client-only mount does not listen, and gets responses on the connection that it opened. */
static void test_a_mount_talks_to_whoever_is_there(void **state)
{
	struct net_self self = { .version = 1,
				 .node = NET_MOUNT_BIT | 5,
				 .directory_id = "a mount" };
	struct iovec hello = { (void *)"hello", 5 }, answer = { (void *)"answer", 6 };
	char sentence[SENTENCE_MAX] = "", address[32];
	bool is_answered = false;
	struct net_event e;
	struct net *mount;

	assert_int_equal(tcp_open(NULL, NULL, NULL, &self, admit, &nodes[0], &mount, sentence), 0);
	snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[0].port);
	assert_int_equal(net_peer(mount, 0, address), 0);
	while (!is_answered) {
		net_step(mount, now_ms());
		while (net_next(mount, &e)) {
			assert_int_equal(e.node, 1);
			if (e.kind == NET_MEETS)
				assert_true(net_send(mount, 1, &hello, 1));
			is_answered |= e.kind == NET_MESSAGE && e.len == 6;
		}
		net_step(nodes[0].net, now_ms());
		while (net_next(nodes[0].net, &e)) {
			assert_int_equal(e.node, self.node);
			if (e.kind == NET_MEETS)
				assert_memory_equal(e.peer.directory_id, "a mount", 8);
			if (e.kind == NET_MESSAGE)
				assert_true(net_send(nodes[0].net, self.node, &answer, 1));
		}
	}
	net_free(mount);
	for (bool parts = false; !parts;) {
		net_step(nodes[0].net, now_ms());
		while (net_next(nodes[0].net, &e))
			parts |= e.kind == NET_PARTS && e.node == self.node;
	}
	assert_false(net_send(nodes[0].net, self.node, &answer, 1));
}

static void test_nobody_is_sent_to_before_he_is_met(void **state)
{
	assert_false(send_text(0, 1, "x"));
	join(0, 1);
	assert_false(send_text(0, 1, "x"));
	UNTIL(nodes[0].meets[1]);
	assert_true(send_text(0, 1, "y"));
	UNTIL(nodes[1].messages[0]);
	assert_string_equal(nodes[1].data, "y");
	/* Sending fails if the peer's address is unknown. */
	assert_false(send_text(1, 0, "x"));
}

#define STREAM_CNT 100000U
static uint32_t streamed;

/* Returns a message length: usually up to a few kilobytes, and occasionally much more. */
static size_t stream_len(uint32_t number)
{
	return 4 + (number % 10000 == 9999 ? 1000000 + number : number % 97 * (number % 23));
}

static void on_streamed(const struct net_event *ev)
{
	assert_int_equal(ev->len, stream_len(streamed));
	assert_int_equal(le32_load(ev->data), streamed);
	for (size_t i = 4; i < ev->len; i += ev->len / 7 + 1)
		assert_int_equal(ev->data[i], (uint8_t)(streamed + i));
	streamed++;
}

static void test_many_messages_come_in_order_and_whole(void **state)
{
	static uint8_t raw[2000000];

	streamed = 0;
	nodes[1].on_message = on_streamed;
	for (uint32_t number = 0; number < STREAM_CNT; number++) {
		struct iovec iov[] = { { raw, 4 }, { raw + 4, stream_len(number) - 4 } };

		le32_store(raw, number);
		for (size_t i = 4; i < stream_len(number); i++)
			raw[i] = (uint8_t)(number + i);
		while (!net_send(nodes[0].net, 2, iov, 2))
			turn();
		if (number % 100 == 0)
			turn();
	}
	UNTIL(streamed == STREAM_CNT);
	assert_int_equal(nodes[1].messages[0], STREAM_CNT);
	assert_int_equal(nodes[0].parts[1], 0);
}

static size_t largest;

static void on_largest(const struct net_event *ev)
{
	largest = ev->len;
	assert_int_equal(ev->data[0], 'b');
	assert_int_equal(ev->data[ev->len - 1], 'e');
}

static void test_the_largest_message_passes(void **state)
{
	struct iovec iov = { calloc(1, NET_MESSAGE_MAX), NET_MESSAGE_MAX };
	uint8_t *p = iov.iov_base;

	assert_non_null(p);
	p[0] = 'b';
	p[NET_MESSAGE_MAX - 1] = 'e';
	nodes[1].on_message = on_largest;
	largest = 0;
	assert_true(net_send(nodes[0].net, 2, &iov, 1));
	free(p);
	UNTIL(largest);
	assert_int_equal(largest, NET_MESSAGE_MAX);
}

static void test_who_ends_is_gone_and_can_come_back(void **state)
{
	stop(1);
	UNTIL(nodes[0].gone[1]);
	assert_int_equal(nodes[0].parts[1], 1);
	assert_false(send_text(0, 1, "x"));
	start(1);
	join(1, 0);
	UNTIL(nodes[0].meets[1] == 2 && nodes[1].meets[0] == 2);
	assert_int_equal(nodes[0].met[1].incarnation, 2);
	assert_int_equal(nodes[0].gone[1], 1);
	assert_true(send_text(0, 1, "again"));
	UNTIL(nodes[1].messages[0]);
}

static void test_an_exit_is_reported_after_the_last_message(void **state)
{
	net_pause(nodes[0].net, 2, true);
	assert_true(send_text(1, 0, "last"));
	net_flush(nodes[1].net);
	stop(1);
	UNTIL(nodes[0].gone[1]);
	assert_int_equal(nodes[0].messages[1], 0);
	net_pause(nodes[0].net, 2, false);
	UNTIL(nodes[0].gone[1] == 2);
	assert_string_equal(nodes[0].data, "last");
}

static void test_a_quick_restart_is_no_end(void **state)
{
	stop(1);
	start(1);
	UNTIL(nodes[0].meets[1] == 2);
	assert_int_equal(nodes[0].parts[1], 1);
	assert_int_equal(nodes[0].gone[1], 0);
}

static void test_what_is_said_anew_is_known(void **state)
{
	struct net_self self = {
		.version = 1, .node = 1, .cluster_id = "cluster id 12345", .incarnation = 7
	};

	assert_true(send_text(0, 1, "before"));
	net_introduce(nodes[0].net, &self);
	UNTIL(nodes[0].meets[1] == 2 && nodes[1].meets[0] == 2 && nodes[1].messages[0]);
	assert_int_equal(nodes[1].met[0].incarnation, 7);
	assert_memory_equal(nodes[1].met[0].cluster_id, self.cluster_id, 16);
	assert_int_equal(nodes[1].said[0].incarnation, 1);
	assert_true(send_text(0, 1, "after"));
	UNTIL(nodes[1].messages[0] == 2);
	assert_int_equal(nodes[1].said[0].incarnation, 7);
	assert_int_equal(nodes[0].parts[1] + nodes[1].parts[0], 0);
}

static void test_who_is_refused_is_told_why(void **state)
{
	nodes[1].refuses = true;
	join(0, 1);
	UNTIL(nodes[0].refused[1] > 1);
	assert_string_equal(nodes[0].sentence, "broker 1 is not wanted");
	assert_int_equal(nodes[0].meets[1], 0);
	assert_true(cut_cnt(1, "refused") > 1);
	nodes[1].refuses = false;
	UNTIL(nodes[0].meets[1]);
}

static void test_another_broker_at_that_address_is_not_taken(void **state)
{
	char address[32];

	snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[1].port);
	assert_int_equal(net_peer(nodes[0].net, 3, address), 0);
	UNTIL(nodes[0].refused[2]);
	assert_string_equal(nodes[0].sentence, "this is broker 2, not 3");
	assert_int_equal(nodes[0].meets[2], 0);
}

static void test_a_peer_moves_and_is_removed(void **state)
{
	uint16_t port = nodes[1].port;

	stop(1);
	nodes[1].port = 0;
	start(1);
	assert_int_not_equal(nodes[1].port, port);
	join(0, 1);
	join(1, 0);
	UNTIL(nodes[0].meets[1] == 2 && nodes[1].meets[0] == 2);
	assert_int_equal(net_peer(nodes[0].net, 2, ""), 0);
	assert_false(send_text(0, 1, "x"));
	UNTIL(nodes[1].parts[0]);
	assert_int_equal(net_peer(nodes[0].net, 2, ""), 0);
}

/*
 * Makes broker 2 stop reading. The kernel drops such a connection after a few seconds, which can
 * pass on a busy machine before everything is sent. So raise that timeout to the test's own.
 */
static void pause_second(void)
{
	struct tcp *t = CONTAINER_OF(nodes[0].net, struct tcp, net);
	int patience_ms = PATIENCE_MS;

	LIST_FOREACH(pos, &t->contacts)
		setsockopt(LIST_ENTRY(pos, struct contact, link)->conn.fd, IPPROTO_TCP,
			   TCP_USER_TIMEOUT, &patience_ms, sizeof(patience_ms));
	nodes[1].is_paused = true;
}

static void test_a_slow_peer_slows_nobody(void **state)
{
	struct iovec iov = { calloc(1, MIB), MIB };
	unsigned sent = 0;

	assert_non_null(iov.iov_base);
	start(2);
	join(0, 2);
	join(2, 0);
	UNTIL(nodes[0].meets[2] && nodes[2].meets[0]);
	pause_second();
	for (; net_send(nodes[0].net, 2, &iov, 1); sent++)
		turn();
	free(iov.iov_base);
	/* The kernel's buffers take some messages, too. */
	assert_in_range(sent, NET_QUEUE_MAX / MIB - 1, NET_QUEUE_MAX / MIB + 64);
	nodes[2].echoes = true;
	assert_true(send_text(0, 2, "quick"));
	UNTIL(nodes[0].messages[2]);
	nodes[1].is_paused = false;
	UNTIL(nodes[1].messages[0] == sent);
	assert_true(send_text(0, 1, "again"));
	UNTIL(nodes[1].messages[0] == sent + 1);
}

/* Even if the check is broken, the first address cannot be bound and the second is local. */
static void test_only_loopback_addresses_are_taken(void **state)
{
	char sentence[SENTENCE_MAX];
	struct net *n = NULL;

	assert_int_equal(
		tcp_open("127.0.0.1", NULL, NULL, &nodes[0].self, admit, NULL, &n, sentence),
		-EINVAL);
	assert_non_null(strstr(sentence, "HOST:PORT"));
	assert_int_equal(
		tcp_open("192.0.2.1:0", NULL, NULL, &nodes[0].self, admit, NULL, &n, sentence),
		-EINVAL);
	assert_non_null(strstr(sentence, "certificates"));
	assert_null(n);
	assert_int_equal(net_peer(nodes[0].net, 3, "127.0.0.1"), -EINVAL);
	assert_int_equal(net_peer(nodes[0].net, 3, "127.0.0.1:0"), -EINVAL);
	assert_int_equal(net_peer(nodes[0].net, 3, "0.0.0.0:9"), -EINVAL);
}

static void test_a_taken_port_is_told(void **state)
{
	char listen[32], sentence[SENTENCE_MAX];
	struct net *n = NULL;

	snprintf(listen, sizeof(listen), "127.0.0.1:%u", nodes[1].port);
	assert_int_equal(tcp_open(listen, NULL, NULL, &nodes[0].self, admit, NULL, &n, sentence),
			 -EADDRINUSE);
	assert_non_null(strstr(sentence, listen));
	assert_null(n);
}

static void test_brokers_meet_over_ipv6(void **state)
{
	char address[32], sentence[SENTENCE_MAX] = "";
	int fd = socket(AF_INET6, SOCK_STREAM, 0);
	struct sockaddr_in6 a = { .sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT };
	bool has_it = fd >= 0 && !bind(fd, (struct sockaddr *)&a, sizeof(a));

	close(fd);
	if (!has_it)
		skip();
	stop(1);
	if (tcp_open("[::1]:0", NULL, NULL, &nodes[1].self, admit, &nodes[1], &nodes[1].net,
		     sentence))
		fail_msg("%s", sentence);
	snprintf(address, sizeof(address), "[::1]:%u", tcp_port(nodes[1].net));
	assert_int_equal(net_peer(nodes[0].net, 2, address), 0);
	UNTIL(nodes[0].meets[1]);
}

/* Enters a private network namespace in which outgoing connections always get the same port. */
static bool enter_network(const char *port)
{
	struct ifreq lo = { .ifr_name = "lo", .ifr_flags = IFF_UP };
	int fd = unshare(CLONE_NEWNET) ? -1 : socket(AF_INET, SOCK_DGRAM, 0);
	int range = open("/proc/sys/net/ipv4/ip_local_port_range", O_WRONLY);
	bool is_done = !ioctl(fd, SIOCSIFFLAGS, &lo) &&
		       write(range, port, strlen(port)) == (ssize_t)strlen(port);

	close(range);
	close(fd);
	return is_done;
}

/* If a socket connects to its own port, the kernel connects it to itself. */
static void test_nobody_takes_himself_for_who_is_not_there_yet(void **state)
{
	int before = open("/proc/self/ns/net", O_RDONLY);
	struct peer *p;

	if (geteuid())
		skip();
	assert_true(enter_network("7002 7002"));
	nodes[0].port = 7001;
	nodes[1].port = 7002;
	start(0);
	join(0, 1);
	p = LIST_ENTRY(CONTAINER_OF(nodes[0].net, struct tcp, net)->peers.next, struct peer, link);
	UNTIL(p->is_missed);
	assert_int_equal(cut_cnt(0, "garbage"), 0);
	start(1);
	assert_int_equal(setns(before, CLONE_NEWNET), 0);
	close(before);
}

/* ---- With TLS ---- */

static int setup_met_with_tls(void **state)
{
	static char dir[] = "/tmp/topicfs_tcp_XXXXXX";
	char *ids[] = { "1@127.0.0.1", "2@127.0.0.1", "3@127.0.0.1" };
	struct cert_request q = { .authority = dir, .dir = dir, .days = 1 };
	char message[SENTENCE_MAX];

	assert_true(mkdtemp(dir) && !cert_make_authority(dir, message));
	for (unsigned i = 0; i < NODES; i++) {
		q.id = ids[i];
		assert_int_equal(cert_issue(&q, message), 0);
	}
	certs = dir;
	return setup_met(state);
}

static int teardown_tls(void **state)
{
	static const char *const names[] = { "ca.pem", "ca.key", "1.pem", "1.key",
					     "2.pem",  "2.key",	 "3.pem", "3.key" };
	char path[64];

	teardown(state);
	for (unsigned i = 0; i < ARRAY_CNT(names); i++) {
		snprintf(path, sizeof(path), "%s/%s", certs, names[i]);
		unlink(path);
	}
	assert_int_equal(rmdir(certs), 0);
	memset(strrchr(certs, '_') + 1, 'X', 6);
	certs = NULL;
	return 0;
}

/*
 * A message is fully encrypted, but the kernel accepts only a part of it. The rest must be sent
 * even if no further message follows.
 */
static void test_what_is_encrypted_and_not_taken_follows(void **state)
{
	struct tcp *t = CONTAINER_OF(nodes[0].net, struct tcp, net);
	const struct conn *conn = &tcp_find_peer(t, 2)->out->conn;
	struct iovec iov = { calloc(1, 20 * KIB), 20 * KIB };
	unsigned sent = 0;

	assert_non_null(iov.iov_base);
	pause_second();
	while (!conn_waiting(conn)) {
		assert_true(net_send(nodes[0].net, 2, &iov, 1));
		sent++;
		turn();
	}
	free(iov.iov_base);
	assert_int_equal(conn->out_pos, conn->out.len);
	nodes[1].is_paused = false;
	UNTIL(nodes[1].messages[0] == sent);
}

#define MET_WITH_TLS(test) { #test "_with_tls", test, setup_met_with_tls, teardown_tls, NULL }

int main(void)
{
	const struct CMUnitTest tests[] = {
		APART(test_two_meet_and_talk),
		APART(test_three_talk_each_to_each),
		APART(test_nobody_is_sent_to_before_he_is_met),
		APART(test_a_mount_talks_to_whoever_is_there),
		MET(test_many_messages_come_in_order_and_whole),
		MET(test_the_largest_message_passes),
		MET(test_who_ends_is_gone_and_can_come_back),
		MET(test_an_exit_is_reported_after_the_last_message),
		MET(test_a_quick_restart_is_no_end),
		MET(test_what_is_said_anew_is_known),
		APART(test_who_is_refused_is_told_why),
		APART(test_another_broker_at_that_address_is_not_taken),
		MET(test_a_peer_moves_and_is_removed),
		MET(test_a_slow_peer_slows_nobody),
		MET_WITH_TLS(test_many_messages_come_in_order_and_whole),
		MET_WITH_TLS(test_the_largest_message_passes),
		MET_WITH_TLS(test_a_slow_peer_slows_nobody),
		MET_WITH_TLS(test_what_is_encrypted_and_not_taken_follows),
		APART(test_only_loopback_addresses_are_taken),
		APART(test_a_taken_port_is_told),
		APART(test_brokers_meet_over_ipv6),
		cmocka_unit_test_setup_teardown(test_nobody_takes_himself_for_who_is_not_there_yet,
						setup_none, teardown),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
