/* Runs the sockets of several brokers in one process, for the unit tests of lib/net/. */
#ifndef TOPICFS_TESTS_LIB_TCP_FIXTURE_H
#define TOPICFS_TESTS_LIB_TCP_FIXTURE_H

#include "lib/net/frame.h"
#include "lib/net/tcp.h"

#include "lib/base/buf.h"
#include "lib/base/log.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include <cmocka.h>

#define UNUSED __attribute__((unused))
#define NODES 3U
/* Only a hang takes longer than this. */
#define PATIENCE_MS 30000

struct node {
	struct net *net;
	struct net_self self;
	uint16_t port;
	bool is_paused, refuses, echoes;
	/* Event counts, indexed by peer. */
	unsigned meets[NODES], parts[NODES], gone[NODES], refused[NODES], messages[NODES];
	struct net_self met[NODES], said[NODES]; /* from the last NET_MEETS and NET_MESSAGE */
	char sentence[SENTENCE_MAX], data[64];
	void (*on_message)(const struct net_event *ev);
};

static struct node nodes[NODES];
static int64_t skipped_ms;
static const char *certs; /* certificate directory; NULL for plaintext */

UNUSED static int64_t now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000LL + ts.tv_nsec / 1000000 + skipped_ms;
}

UNUSED static bool admit(void *ctx, const struct net_self *peer, char ret_sentence[SENTENCE_MAX])
{
	struct node *n = ctx;

	if (n->refuses)
		sentence_refuse(ret_sentence, "broker %u is not wanted", peer->node);
	return !n->refuses;
}

UNUSED static void start(unsigned i)
{
	struct node *n = &nodes[i];
	char listen[32], sentence[SENTENCE_MAX] = "";

	snprintf(listen, sizeof(listen), "127.0.0.1:%u", n->port);
	n->self = (struct net_self){ .version = 1,
				     .node = i + 1,
				     .incarnation = n->self.incarnation + 1 };
	if (tcp_open(listen, certs, NULL, &n->self, admit, n, &n->net, sentence))
		fail_msg("%s", sentence);
	n->port = tcp_port(n->net);
	assert_int_not_equal(n->port, 0);
}

UNUSED static void stop(unsigned i)
{
	net_free(nodes[i].net);
	nodes[i].net = NULL;
}

UNUSED static void join(unsigned i, unsigned to)
{
	char address[32];

	snprintf(address, sizeof(address), "localhost:%u", nodes[to].port);
	assert_int_equal(net_peer(nodes[i].net, to + 1, address), 0);
}

UNUSED static bool send_text(unsigned i, unsigned to, const char *text)
{
	struct iovec iov = { (void *)text, strlen(text) };

	return net_send(nodes[i].net, to + 1, &iov, 1);
}

UNUSED static void take(struct node *n, const struct net_event *ev)
{
	unsigned from = ev->node - 1;

	assert_in_range(from, 0, NODES - 1);
	switch (ev->kind) {
	case NET_MEETS:
		n->meets[from]++;
		n->met[from] = ev->peer;
		break;
	case NET_MESSAGE:
		n->messages[from]++;
		n->said[from] = ev->peer;
		snprintf(n->data, sizeof(n->data), "%.*s", (int)ev->len, (const char *)ev->data);
		if (n->on_message)
			n->on_message(ev);
		if (n->echoes)
			assert_true(send_text((unsigned)(n - nodes), from, n->data));
		break;
	case NET_PARTS:
		n->parts[from]++;
		break;
	case NET_GONE:
		n->gone[from]++;
		break;
	case NET_REFUSED:
		n->refused[from]++;
		memcpy(n->sentence, ev->sentence, sizeof(n->sentence));
		break;
	case NET_TOO_OLD:
	case NET_NONE:
		fail_msg("unexpected event %d", ev->kind);
	}
}

/* Runs one event loop iteration on each running node. */
UNUSED static void turn(void)
{
	struct net_event ev;

	for (unsigned i = 0; i < NODES; i++) {
		struct node *n = &nodes[i];

		if (!n->net || n->is_paused)
			continue;
		net_step(n->net, now_ms());
		while (net_next(n->net, &ev))
			take(n, &ev);
	}
}

/* Waits for input or a deadline on any node, but only briefly, since other clients act too. */
UNUSED static void rest(void)
{
	struct pollfd fds[NODES];
	int64_t due_ms = now_ms() + 10;
	nfds_t cnt = 0;

	for (unsigned i = 0; i < NODES; i++) {
		if (!nodes[i].net || nodes[i].is_paused)
			continue;
		due_ms = MIN(due_ms, net_deadline(nodes[i].net));
		fds[cnt++] = (struct pollfd){ .fd = net_fd(nodes[i].net), .events = POLLIN };
	}
	due_ms -= now_ms();
	if (due_ms > 0)
		poll(fds, cnt, (int)due_ms);
}

#define UNTIL(x)                                                                                   \
	do {                                                                                       \
		int64_t end_ms_ = now_ms() + PATIENCE_MS;                                          \
		for (turn(); !(x); turn()) {                                                       \
			if (now_ms() > end_ms_)                                                    \
				fail_msg("not within %d ms: %s", PATIENCE_MS, #x);                 \
			rest();                                                                    \
		}                                                                                  \
	} while (0)

UNUSED static uint64_t cut_cnt(unsigned i, const char *reason)
{
	const char *name;
	uint64_t cnt;

	for (unsigned k = 0; cnt = net_rejected(nodes[i].net, k, &name), name; k++)
		if (!strcmp(name, reason))
			return cnt;
	fail_msg("no reason is called %s", reason);
	return 0;
}

UNUSED static int setup_none(void **state)
{
	memset(nodes, 0, sizeof(nodes));
	return 0;
}

UNUSED static int setup(void **state)
{
	setup_none(state);
	start(0);
	start(1);
	return 0;
}

UNUSED static int setup_met(void **state)
{
	setup(state);
	join(0, 1);
	join(1, 0);
	UNTIL(nodes[0].meets[1] && nodes[1].meets[0]);
	return 0;
}

UNUSED static int teardown(void **state)
{
	for (unsigned i = 0; i < NODES; i++)
		stop(i);
	return 0;
}

/* ---- Raw clients ---- */

UNUSED static int dial(unsigned to)
{
	struct sockaddr_in a = { .sin_family = AF_INET,
				 .sin_port = htons(nodes[to].port),
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_true(fd >= 0);
	assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof(a)), 0);
	return fd;
}

UNUSED static void say(int fd, const void *data, size_t len)
{
	assert_int_equal(send(fd, data, len, MSG_NOSIGNAL), len);
}

/* Whether the peer has closed the connection. Discards any response. */
UNUSED static bool is_closed(int fd)
{
	char answer[512];
	ssize_t r = recv(fd, answer, sizeof(answer), MSG_DONTWAIT);

	return !r || (r < 0 && errno != EAGAIN);
}

/* Builds the handshake that broker 3 sends to broker 1. */
UNUSED static void begin_talk(struct buf *b)
{
	struct greeting g = { .self = { .version = 1, .node = 3 }, .to = 1 };

	buf_init(b);
	assert_int_equal(frame_put_greeting(b, FRAME_HELLO, &g), 0);
}

#define APART(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
#define MET(test) cmocka_unit_test_setup_teardown(test, setup_met, teardown)

#endif
