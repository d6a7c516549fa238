#include "tests/sim/lib/simmount.h"
#include "tests/sim/lib/simnet_impl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The same values as in lib/net/tcp.c. */
#define CONNECT_US 1000000
#define REDIAL_MIN_US 50000
#define REDIAL_MAX_US 1000000
#define GOOD_US 1000000

static struct end *end_of(const struct net *n)
{
	return CONTAINER_OF(n, struct end, net);
}

/* Whether the process can still have side effects. */
static bool lives(const struct end *e)
{
	return e->all->ends[e->host] == e && !simmount_is_gone();
}

static struct net_event *tell(struct end *e, const struct line *l, enum net_kind kind)
{
	struct net_event *ev = &e->told[e->told_cnt++];

	ASSERT(e->told_cnt <= ARRAY_CNT(e->told));
	*ev = (struct net_event){ .kind = kind, .node = l->node };
	return ev;
}

/* Closes an outgoing connection. is_absent means that no process is listening at the peer. */
static void line_down(struct end *e, struct line *l, bool is_absent)
{
	struct simnet *n = e->all;
	bool was_good = l->state == LINE_UP && *n->now_us - l->up_us >= GOOD_US;

	if (l->is_met) {
		n->counts.parted++;
		tell(e, l, NET_PARTS);
	}
	if (is_absent && l->was_up) {
		n->counts.gone++;
		tell(e, l, NET_GONE);
		l->was_up = false;
	}
	l->is_met = false;
	l->state = LINE_DOWN;
	l->pause_us = was_good ? 0 : MIN(MAX(2 * l->pause_us, REDIAL_MIN_US), REDIAL_MAX_US);
	l->due_us = *n->now_us + l->pause_us;
}

static void say(struct end *e, unsigned to, enum packet_kind kind, uint64_t conn, uint32_t node)
{
	struct packet *p = simnet_packet(e, to, kind, conn, 0);

	p->to_node = node;
	p->to_second = e->lines[to].to_second;
	if (kind != PACKET_HELLO)
		p->dialler = to;
	simnet_post(e->all, p);
}

static void dial(struct end *e, unsigned host)
{
	struct line *l = &e->lines[host];

	l->state = LINE_DIALLED;
	l->conn = ++e->all->conn;
	l->due_us = *e->all->now_us + CONNECT_US;
	say(e, host, PACKET_HELLO, l->conn, l->node);
}

static void end_introduce(struct net *net, const struct net_self *self)
{
	struct end *e = end_of(net);

	e->self = *self;
	for (unsigned i = 0; i < SIMNET_HOSTS && lives(e); i++) {
		if (e->lines[i].state >= LINE_DIALLED)
			say(e, i, PACKET_HELLO, e->lines[i].conn, e->lines[i].node);
		if (e->heard[i].is_up)
			say(e, i, PACKET_WELCOME, e->heard[i].conn, e->heard[i].self.node);
	}
}

static bool is_second(const char *address)
{
	return !strncmp(address, "127.0.0.2:", strlen("127.0.0.2:"));
}

static int host_of(const char *address)
{
	unsigned port;

	if (sscanf(address, "127.0.0.%*1[12]:%u", &port) != 1 || port < PORT ||
	    port >= PORT + SIMNET_HOSTS)
		return -EINVAL;
	return (int)(port - PORT);
}

static int end_peer(struct net *net, uint32_t node, const char *address)
{
	struct end *e = end_of(net);
	int host = *address ? host_of(address) : -1;

	if (*address && host < 0)
		return -EINVAL;
	for (int i = 0; i < (int)SIMNET_HOSTS; i++) {
		struct line *l = &e->lines[i];

		if (l->state == LINE_NONE || l->node != node)
			continue;
		if (i == host && l->to_second == is_second(address))
			return 0;
		if (l->state != LINE_DOWN && lives(e))
			say(e, (unsigned)i, PACKET_CLOSED, l->conn, 0);
		*l = (struct line){ 0 };
	}
	if (host >= 0)
		e->lines[host] = (struct line){ .state = LINE_DOWN,
						.node = node,
						.to_second = is_second(address),
						.due_us = *e->all->now_us };
	return 0;
}

static bool end_send(struct net *net, uint32_t node, const struct iovec *iov, int cnt)
{
	struct end *e = end_of(net);
	struct simnet *n = e->all;
	struct packet *p;
	unsigned host = 0;
	size_t len = 0;

	while (host < SIMNET_HOSTS &&
	       (e->lines[host].state != LINE_UP || e->lines[host].node != node))
		host++;
	if (host == SIMNET_HOSTS || !lives(e))
		return false;
	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	ASSERT(len <= NET_MESSAGE_MAX);
	n->counts.sent++;
	if (simnet_happens(n, n->faults.breaks)) {
		say(e, host, PACKET_CLOSED, e->lines[host].conn, 0);
		line_down(e, &e->lines[host], false);
		return false;
	}
	if (simnet_happens(n, n->faults.lose)) {
		n->counts.lost++;
		return true;
	}
	for (int copies = simnet_happens(n, n->faults.twice) ? 2 : 1; copies; copies--) {
		size_t at = 0;

		n->counts.twice += copies == 2;
		p = simnet_packet(e, host, PACKET_MESSAGE, e->lines[host].conn, len);
		for (int i = 0; i < cnt; at += iov[i++].iov_len)
			memcpy(p->data + at, iov[i].iov_base, iov[i].iov_len);
		simnet_post(n, p);
	}
	return true;
}

static size_t end_queued(const struct net *net, uint32_t node)
{
	const struct end *e = end_of(net);

	for (unsigned i = 0; i < SIMNET_HOSTS; i++)
		if (e->lines[i].state == LINE_UP && e->lines[i].node == node)
			return simnet_queued(e->all, e->host, i);
	return 0;
}

static void end_step(struct net *net, int64_t mono_ms)
{
	struct end *e = end_of(net);

	e->mono_ms = mono_ms;
	e->step_us = *e->all->now_us;
	for (unsigned i = 0; i < SIMNET_HOSTS && lives(e); i++) {
		struct line *l = &e->lines[i];

		if (l->state == LINE_DIALLED && l->due_us <= e->step_us)
			line_down(e, l, false);
		if (l->state == LINE_DOWN && l->due_us <= e->step_us)
			dial(e, i);
	}
}

static int64_t end_deadline(const struct net *net)
{
	const struct end *e = end_of(net);
	int64_t due_us = INT64_MAX;

	if (e->told_cnt || !list_is_empty(&e->inbox))
		return e->mono_ms;
	for (unsigned i = 0; i < SIMNET_HOSTS; i++)
		if (e->lines[i].state == LINE_DOWN || e->lines[i].state == LINE_DIALLED)
			due_us = MIN(due_us, e->lines[i].due_us);
	/* A socket becomes writable. */
	for (unsigned i = 0; i < SIMNET_HOSTS; i++)
		if (simnet_queued(e->all, e->host, i))
			due_us = MIN(due_us, e->all->ways[e->host][i].busy_us - 1000);
	return due_us == INT64_MAX ? due_us : e->mono_ms + MAX(due_us - e->step_us, 0) / 1000 + 1;
}

static int end_fd(const struct net *net)
{
	return SIMMOUNT_NET_FD;
}

static uint64_t end_rejected(const struct net *net, unsigned reason, const char **ret_name)
{
	*ret_name = reason ? NULL : "refused";
	return reason ? 0 : end_of(net)->refused;
}

/* ---- Incoming packets ---- */

static void on_hello(struct end *e, const struct packet *p)
{
	struct heard *h = &e->heard[p->from];
	char sentence[SENTENCE_MAX] = "";
	struct packet *no;

	if (e->all->ways[p->from][e->host].drops_dials)
		return;
	if (p->to_second != e->at_second) {
		simnet_post_back(e->all, p, PACKET_ABSENT);
		return;
	}
	if (p->to_node == e->self.node && net_common_version(&e->self, &p->self) &&
	    e->net.admit(e->net.admit_ctx, &p->self, sentence)) {
		*h = (struct heard){ .conn = p->conn, .is_up = true, .self = p->self };
		say(e, p->from, PACKET_WELCOME, p->conn, p->self.node);
		/* The peer is up, so connect to it without further delay. */
		if (e->lines[p->from].state == LINE_DOWN)
			e->lines[p->from].due_us = *e->all->now_us;
		return;
	}
	if (!net_common_version(&e->self, &p->self))
		snprintf(sentence, sizeof(sentence), "we have no version in common");
	else if (p->to_node != e->self.node)
		snprintf(sentence, sizeof(sentence), "this is broker %u, not %u", e->self.node,
			 p->to_node);
	e->refused++;
	if (h->conn == p->conn)
		h->is_up = false;
	no = simnet_packet(e, p->from, PACKET_REFUSAL, p->conn, strlen(sentence) + 1);
	no->dialler = p->from;
	memcpy(no->data, sentence, no->len);
	simnet_post(e->all, no);
}

static void on_welcome(struct end *e, const struct packet *p)
{
	struct line *l = &e->lines[p->from];

	if (l->state < LINE_DIALLED || l->conn != p->conn)
		return;
	if (l->state == LINE_DIALLED)
		l->up_us = *e->all->now_us;
	l->state = LINE_UP;
	l->was_up = l->is_met = true;
	e->all->counts.met++;
	tell(e, l, NET_MEETS)->peer = p->self;
}

static void on_closed(struct end *e, const struct packet *p)
{
	struct line *l = &e->lines[p->from];

	if (p->dialler != e->host) {
		if (e->heard[p->from].conn == p->conn)
			e->heard[p->from].is_up = false;
		return;
	}
	if (l->state < LINE_DIALLED || l->conn != p->conn)
		return;
	if (p->kind == PACKET_REFUSAL) {
		e->all->counts.refused++;
		snprintf(tell(e, l, NET_REFUSED)->sentence, SENTENCE_MAX, "%s",
			 (const char *)p->data);
	}
	line_down(e, l, p->kind == PACKET_ABSENT);
}

/* Handles a packet. Returns true if it is a message for the broker. */
static bool take(struct end *e, struct packet *p)
{
	const struct heard *h = &e->heard[p->from];

	switch (p->kind) {
	case PACKET_HELLO:
		on_hello(e, p);
		break;
	case PACKET_WELCOME:
		on_welcome(e, p);
		break;
	case PACKET_MESSAGE:
		if (h->is_up && h->conn == p->conn)
			return true;
		/* The connection is unknown here, or already closed. */
		if (h->conn != p->conn)
			simnet_post_back(e->all, p, PACKET_CLOSED);
		break;
	case PACKET_REFUSAL:
	case PACKET_CLOSED:
	case PACKET_ABSENT:
		on_closed(e, p);
		break;
	}
	return false;
}

static bool end_next(struct net *net, struct net_event *ret)
{
	struct end *e = end_of(net);

	simnet_packet_free(e->given);
	e->given = NULL;
	LIST_FOREACH_SAFE(pos, tmp, &e->inbox) {
		struct packet *p = LIST_ENTRY(pos, struct packet, link);

		if (!lives(e) || e->told_cnt)
			break;
		if (take(e, p)) {
			list_remove(&p->link);
			e->given = p;
			*ret = (struct net_event){ .kind = NET_MESSAGE,
						   .node = p->self.node,
						   .peer = e->heard[p->from].self,
						   .data = p->data,
						   .len = p->len };
			return true;
		}
		simnet_packet_free(p);
	}
	if (!lives(e) || !e->told_cnt)
		return false;
	*ret = e->told[0];
	e->told_cnt--;
	memmove(e->told, e->told + 1, e->told_cnt * sizeof(*ret));
	return true;
}

/* ---- Opening and closing ---- */

/* Closes the connections of a process, as the kernel does at exit. */
void simnet_close_all(struct simnet *n, struct end *e)
{
	for (unsigned i = 0; i < SIMNET_HOSTS; i++) {
		if (e->lines[i].state >= LINE_DIALLED)
			say(e, i, PACKET_CLOSED, e->lines[i].conn, 0);
		if (e->heard[i].is_up) {
			struct packet *p = simnet_packet(e, i, PACKET_CLOSED, e->heard[i].conn, 0);

			p->dialler = i;
			simnet_post(n, p);
		}
	}
}

void simnet_end_fini(struct end *e)
{
	simnet_packet_free(e->given);
	LIST_FOREACH_SAFE(pos, tmp, &e->inbox)
		simnet_packet_free(LIST_ENTRY(pos, struct packet, link));
	free(e);
}

static void end_free(struct net *net)
{
	struct end *e = end_of(net);

	e->is_left = true;
	if (e->all->ends[e->host] != e)
		simnet_end_fini(e);
	else if (!simmount_is_gone())
		simnet_die(e->all, e->host, false);
}

static const struct net_ops end_ops = {
	.introduce = end_introduce,
	.peer = end_peer,
	.send = end_send,
	.queued = end_queued,
	.step = end_step,
	.next = end_next,
	.deadline = end_deadline,
	.fd = end_fd,
	.rejected = end_rejected,
	.free = end_free,
};

/* The simulation has no threads. */
void tcp_use_sender(struct net *n, struct sender_pool *sender)
{
	ASSERT(!sender);
}

void tcp_on_no_input(struct net *n, int64_t mono_ms)
{
}

int tcp_open(const char *listen, const char *certs, const char *name, const struct net_self *self,
	     net_admit_fn *admit, void *admit_ctx, struct net **ret,
	     char ret_sentence[SENTENCE_MAX])
{
	struct simnet *all = simnet_used();
	int host = host_of(listen);
	struct end *e;

	ASSERT(all);
	if (host < 0) {
		snprintf(ret_sentence, SENTENCE_MAX, "%s is no address of this machine", listen);
		return -EINVAL;
	}
	if (all->ends[host]) {
		snprintf(ret_sentence, SENTENCE_MAX, "somebody listens at %s", listen);
		return -EADDRINUSE;
	}
	e = calloc(1, sizeof(*e));
	ASSERT(e);
	e->net = (struct net){ .ops = &end_ops, .admit = admit, .admit_ctx = admit_ctx };
	e->all = all;
	e->host = (unsigned)host;
	e->at_second = is_second(listen);
	e->self = *self;
	list_init(&e->inbox);
	if (!simmount_is_gone())
		all->ends[host] = e;
	*ret = &e->net;
	return 0;
}
