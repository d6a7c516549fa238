#include "tests/sim/lib/simnet_impl.h"

#include <stdlib.h>

/* The retransmission interval. */
#define REPEAT_US 200000

static struct simnet *net_now;

static uint64_t rnd(struct simnet *n, uint64_t below)
{
	uint64_t z = n->rnd += 0x9e3779b97f4a7c15ULL;

	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ULL;
	z = (z ^ (z >> 27)) * 0x94d049bb133111ebULL;
	return (z ^ (z >> 31)) % below;
}

bool simnet_happens(struct simnet *n, unsigned one_in)
{
	return one_in && !rnd(n, one_in);
}

/* ---- Packets ---- */

static void put_sorted(struct simnet *n, struct packet *p)
{
	struct list *at = n->packets.prev;

	while (at != &n->packets && LIST_ENTRY(at, struct packet, link)->due_us > p->due_us)
		at = at->prev;
	list_put(at->next, &p->link);
}

struct packet *simnet_packet(struct end *e, unsigned to, enum packet_kind kind, uint64_t conn,
			     size_t len)
{
	struct packet *p = calloc(1, sizeof(*p) + len);

	ASSERT(p);
	p->kind = kind;
	p->from = p->dialler = e->host;
	p->to = to;
	p->conn = conn;
	p->self = e->self;
	p->len = len;
	return p;
}

size_t simnet_queued(const struct simnet *n, unsigned from, unsigned to)
{
	return (size_t)(MAX(n->ways[from][to].busy_us - *n->now_us, 0) * n->bytes_per_ms / 1000);
}

void simnet_post(struct simnet *n, struct packet *p)
{
	struct way *w = &n->ways[p->from][p->to];
	int64_t takes_us = n->delay_us + 40 + (int64_t)rnd(n, 300);
	bool is_message = p->kind == PACKET_MESSAGE;
	const struct interception *i = &n->interception;

	if (is_message && i->text && p->to == i->to &&
	    memmem(p->data, p->len, i->text, strlen(i->text))) {
		if (!i->first->len)
			buf_put(i->first, p->data, p->len);
		free(p);
		return;
	}
	n->counts.bytes += p->len;
	if (n->bytes_per_ms) {
		w->busy_us = MAX(w->busy_us, *n->now_us) + (int64_t)p->len * 1000 / n->bytes_per_ms;
		takes_us += w->busy_us - *n->now_us;
		n->counts.max_queued = MAX(n->counts.max_queued, simnet_queued(n, p->from, p->to));
	}
	/* On a slow network one host is distant, so that leaders stream their responses. */
	if (n->faults.slow && (p->from == 1 || p->to == 1))
		takes_us += 600;
	if (simnet_happens(n, n->faults.slow))
		takes_us += (int64_t)rnd(n, 200000);
	p->sent_us = *n->now_us;
	p->due_us = p->sent_us + takes_us;
	if (is_message && simnet_happens(n, n->faults.overtake)) {
		n->counts.overtaken++;
		p->due_us += (int64_t)rnd(n, 20000);
	} else {
		p->due_us = w->last_us = MAX(p->due_us, w->last_us);
	}
	put_sorted(n, p);
}

/* Posts a response to p from the destination machine itself, without involving a process. */
void simnet_post_back(struct simnet *n, const struct packet *p, enum packet_kind kind)
{
	struct packet *back = calloc(1, sizeof(*back));

	ASSERT(back);
	back->kind = kind;
	back->from = p->to;
	back->to = p->from;
	back->dialler = p->dialler;
	back->conn = p->conn;
	simnet_post(n, back);
}

void simnet_packet_free(struct packet *p)
{
	if (!p)
		return;
	list_remove(&p->link);
	free(p);
}

/* Returns true if the sender has waited so long for an ACK that it drops the connection. */
static bool is_silent(struct simnet *n, const struct packet *p)
{
	struct way *w = &n->ways[p->from][p->to];

	if (!w->silent_us)
		w->silent_us = *n->now_us;
	return *n->now_us - w->silent_us >= SILENCE_US;
}

static void give_up(struct simnet *n, const struct packet *p)
{
	struct end *e = n->ends[p->from];
	struct packet *told;

	/* The connecting side has its own timeout for the handshake. */
	if (!e || p->kind == PACKET_HELLO || p->kind == PACKET_CLOSED || p->kind == PACKET_ABSENT)
		return;
	/* The sender's own machine reports the broken connection. */
	told = simnet_packet(e, p->from, PACKET_CLOSED, p->conn, 0);
	told->from = p->to;
	told->dialler = p->dialler;
	list_init(&told->link);
	list_put(&e->inbox, &told->link);
}

static bool is_whole(const struct simnet *n, unsigned from, unsigned to)
{
	return n->has_power[from] && n->has_power[to] && !n->ways[from][to].is_cut;
}

static void arrive(struct simnet *n, struct packet *p)
{
	struct way *w = &n->ways[p->from][p->to];
	struct end *e = n->ends[p->to];
	bool passes = is_whole(n, p->from, p->to);

	if (!passes || w->blocked_us > *n->now_us) {
		if (!passes && is_silent(n, p)) {
			give_up(n, p);
			simnet_packet_free(p);
			return;
		}
		if (w->blocked_us <= *n->now_us)
			w->blocked_us = *n->now_us + REPEAT_US;
		list_remove(&p->link);
		p->due_us = w->blocked_us;
		w->last_us = MAX(w->last_us, p->due_us);
		put_sorted(n, p);
		return;
	}
	if (is_whole(n, p->to, p->from))
		w->silent_us = 0;
	else if (is_silent(n, p))
		give_up(n, p);
	list_remove(&p->link);
	n->counts.arrived++;
	if (e) {
		list_put(&e->inbox, &p->link);
		return;
	}
	if (p->kind == PACKET_HELLO)
		simnet_post_back(n, p, PACKET_ABSENT);
	else if (p->kind == PACKET_MESSAGE)
		simnet_post_back(n, p, PACKET_CLOSED);
	free(p);
}

int64_t simnet_next_us(const struct simnet *n)
{
	return list_is_empty(&n->packets)
		       ? INT64_MAX
		       : LIST_ENTRY(n->packets.next, struct packet, link)->due_us;
}

void simnet_step(struct simnet *n)
{
	LIST_FOREACH_SAFE(pos, tmp, &n->packets) {
		struct packet *p = LIST_ENTRY(pos, struct packet, link);

		if (p->due_us > *n->now_us)
			break;
		arrive(n, p);
	}
}

bool simnet_is_readable(const struct simnet *n, unsigned host)
{
	const struct end *e = n->ends[host];

	return e && (!list_is_empty(&e->inbox) || e->told_cnt);
}

/* ---- Interface for tests ---- */

const char *simnet_address(unsigned host)
{
	static const char *const all[SIMNET_HOSTS] = {
		"127.0.0.1:9301", "127.0.0.1:9302", "127.0.0.1:9303", "127.0.0.1:9304",
		"127.0.0.1:9305", "127.0.0.1:9306", "127.0.0.1:9307", "127.0.0.1:9308",
	};

	PRE(host < SIMNET_HOSTS);
	return all[host];
}

struct simnet *simnet_new(uint64_t seed, const int64_t *now_us)
{
	struct simnet *n = calloc(1, sizeof(*n));

	ASSERT(n);
	n->rnd = seed;
	n->now_us = now_us;
	list_init(&n->packets);
	return n;
}

void simnet_free(struct simnet *n)
{
	if (!n)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &n->packets)
		simnet_packet_free(LIST_ENTRY(pos, struct packet, link));
	if (net_now == n)
		net_now = NULL;
	free(n);
}

struct simnet *simnet_used(void)
{
	return net_now;
}

void simnet_use(struct simnet *n)
{
	net_now = n;
}

void simnet_set_faults(struct simnet *n, const struct simnet_faults *f)
{
	n->faults = *f;
}

void simnet_set_links(struct simnet *n, int64_t delay_us, int64_t bytes_per_ms)
{
	n->delay_us = delay_us;
	n->bytes_per_ms = bytes_per_ms;
}

void simnet_boot(struct simnet *n, unsigned host)
{
	n->has_power[host] = true;
	for (unsigned i = 0; i < SIMNET_HOSTS; i++)
		n->ways[i][host].silent_us = n->ways[host][i].silent_us = 0;
}

void simnet_die(struct simnet *n, unsigned host, bool power)
{
	struct end *e = n->ends[host];

	if (power)
		n->has_power[host] = false;
	else if (e)
		simnet_close_all(n, e);
	n->ends[host] = NULL;
	if (e && e->is_left)
		simnet_end_fini(e);
	if (!power)
		return;
	/* Drop the packets that had not left the machine yet. */
	LIST_FOREACH_SAFE(pos, tmp, &n->packets) {
		struct packet *p = LIST_ENTRY(pos, struct packet, link);

		if (p->from == host && p->due_us > *n->now_us + 1000)
			simnet_packet_free(p);
	}
}

void simnet_cut(struct simnet *n, unsigned from, unsigned to, bool is_cut)
{
	n->ways[from][to].is_cut = is_cut;
	n->ways[from][to].silent_us = n->ways[to][from].silent_us = 0;
}

bool simnet_is_cut(const struct simnet *n, unsigned from, unsigned to)
{
	return n->ways[from][to].is_cut;
}

void simnet_drop_dials(struct simnet *n, unsigned from, unsigned to, bool drops)
{
	n->ways[from][to].drops_dials = drops;
}

void simnet_intercept(struct simnet *n, unsigned to, const char *text, struct buf *first)
{
	n->interception = (struct interception){ to, text, first };
}

void *simnet_owner(const struct simnet *n, unsigned host)
{
	return n->ends[host] ? n->ends[host]->net.admit_ctx : NULL;
}

void simnet_counts(const struct simnet *n, struct simnet_counts *ret)
{
	*ret = n->counts;
}
