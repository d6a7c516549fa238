/*
 * Replaces daemon/process/mirror_process.c at link time. A child runs the core of topicfs-mirror,
 * and reaches the gateways over a network that delays, splits and cuts its connections.
 */
#include "tests/sim/mirrors/regions.h"

#include "daemon/process/mirror_process.h"
#include "programs/mirror/source/source.h"

#include <errno.h>
#include <stdlib.h>

#define LAG_US 700000

struct wan_socket {
	struct list entry;
	uint64_t id;
	char host[8];
	struct gateway gateway;
	bool has_ended;
	int64_t due_us; /* nothing moves before this time */
};

struct child {
	struct list entry, sockets;
	struct source *source; /* NULL once it was killed */
	enum side side;
	struct fleet_broker *broker;
	struct buf in, out;
	int64_t held_us;
};

/* ---- Sockets ---- */

static void socket_free(struct wan_socket *s)
{
	gateway_close(&s->gateway);
	list_remove(&s->entry);
	free(s);
}

static void socket_fail(struct child *k, struct wan_socket *s, const char *why)
{
	source_on_closed(k->source, regions->now_us / 1000, s->id, why);
	socket_free(s);
}

static void perform(struct child *k, const struct source_action *a)
{
	if (a->type == SOURCE_CONNECT) {
		struct wan_socket *s = calloc(1, sizeof(*s));

		ASSERT(s && a->data.len < sizeof(s->host));
		s->id = a->id;
		memcpy(s->host, a->data.text, a->data.len);
		list_put(&k->sockets, &s->entry);
		return;
	}
	ASSERT(a->type == SOURCE_SEND || a->type == SOURCE_CLOSE);
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed socket is unlinked.
	LIST_FOREACH_SAFE(pos, tmp, &k->sockets) {
		struct wan_socket *s = LIST_ENTRY(pos, struct wan_socket, entry);

		if (s->id == a->id && a->type == SOURCE_SEND)
			buf_put(&s->gateway.in, a->data.text, a->data.len);
		else if (s->id == a->id)
			socket_free(s);
	}
}

static void deliver(struct child *k, struct wan_socket *s)
{
	struct buf *out = &s->gateway.out;
	size_t left = regions_rnd(8) ? out->len : 1 + regions_rnd(out->len), len;
	void *room;

	while (left && (room = source_room(k->source, s->id, &len))) {
		len = MIN(len, left);
		memcpy(room, out->data, len);
		buf_consume(out, len);
		source_on_received(k->source, regions->now_us / 1000, s->id, len);
		left -= len;
	}
}

static bool is_cut(const struct child *k, const struct wan_socket *s)
{
	return regions->cut_until_us[k->side][k->broker->idx] > regions->now_us ||
	       regions->cut_until_us[!k->side][s->host[1] - '1'] > regions->now_us;
}

/* Returns whether the core has had an event. */
static bool step_socket(struct child *k, struct wan_socket *s)
{
	bool is_fetching = s->gateway.pending.len && *s->gateway.pending.data;

	if (s->due_us > regions->now_us || is_cut(k, s))
		return false;
	if (!s->gateway.socket) {
		if (gateway_open(&s->gateway, word_of(s->host)))
			socket_fail(k, s, "cannot connect");
		else
			source_on_connected(k->source, regions->now_us / 1000, s->id);
		return true;
	}
	s->has_ended = s->has_ended || !gateway_step(&s->gateway);
	if (!s->gateway.out.len && !s->has_ended)
		return false;
	if (regions->now_us < regions->lag_until_us && is_fetching && !s->has_ended &&
	    k->side != regions->source) {
		s->due_us = regions->now_us + LAG_US;
		return false;
	}
	if (regions->has_faults && !regions_rnd(60)) {
		s->due_us =
			regions->now_us + (int64_t)regions_rnd(regions_rnd(8) ? 200000 : 3000000);
		regions->events[EVENT_DELAY]++;
		return false;
	}
	if (!s->gateway.out.len || (regions->has_faults && !regions_rnd(300)))
		socket_fail(k, s, NULL);
	else
		deliver(k, s);
	return true;
}

/* ---- The event loop ---- */

static void step_child(struct child *k)
{
	int64_t now_ms = regions->now_us / 1000, len;
	bool has_event = k->in.len;
	struct mirror_message m;
	struct source_action a;
	struct word out;

	while (k->in.len && (len = mirror_message_get(k->in.data, k->in.len, &m))) {
		if (len < 0 || source_on_message(k->source, now_ms, &m))
			regions_fail("protocol", "topicfs-mirror rejects a message of its broker");
		buf_consume(&k->in, (size_t)len);
	}
	LIST_FOREACH_SAFE(pos, tmp, &k->sockets)
		has_event |= step_socket(k, LIST_ENTRY(pos, struct wan_socket, entry));
	if (!has_event && source_due_ms(k->source) > now_ms)
		return;
	if (source_step(k->source, now_ms))
		regions_fail("protocol", "topicfs-mirror is out of memory");
	while (source_next_action(k->source, &a))
		perform(k, &a);
	out = source_output(k->source);
	if (!out.len)
		return;
	buf_put(&k->out, out.text, out.len);
	source_on_written(k->source, out.len);
	fleet_wake(k->broker);
}

void children_step(void)
{
	LIST_FOREACH(pos, &regions->children) {
		struct child *k = LIST_ENTRY(pos, struct child, entry);

		if (k->source && k->held_us <= regions->now_us)
			step_child(k);
	}
}

static void kill_child(struct child *k)
{
	LIST_FOREACH_SAFE(pos, tmp, &k->sockets)
		socket_free(LIST_ENTRY(pos, struct wan_socket, entry));
	source_free(k->source);
	k->source = NULL;
	fleet_wake(k->broker);
}

void children_harm(void)
{
	LIST_FOREACH(pos, &regions->children) {
		struct child *k = LIST_ENTRY(pos, struct child, entry);
		bool stalls = regions_rnd(2);

		if (!k->source || regions_rnd(2))
			continue;
		regions_note("the child of broker %u %s", k->broker->idx + 1,
			     stalls ? "stalls" : "is killed");
		if (stalls) {
			k->held_us = regions->now_us + (int64_t)regions_rnd(2000000);
			return;
		}
		/* It may have written only a part of its output. */
		k->out.len = regions_rnd(k->out.len + 1);
		kill_child(k);
		regions->events[EVENT_CHILD_KILLED]++;
		return;
	}
}

void children_kill(void)
{
	LIST_FOREACH(pos, &regions->children)
		kill_child(LIST_ENTRY(pos, struct child, entry));
}

/* ---- The broker's side ---- */

static int open_child(void *ctx, const char *link, void **ret, char ret_message[SENTENCE_MAX])
{
	struct child *k = calloc(1, sizeof(*k));

	ASSERT(k);
	k->source = source_new();
	ASSERT(k->source);
	k->side = side_of(region_of(simcluster_now()));
	k->broker = simcluster_now()->fleet.running;
	list_init(&k->sockets);
	list_put(&regions->children, &k->entry);
	*ret = k;
	return 0;
}

static void close_child(void *ctx, void *process)
{
	struct child *k = process;

	kill_child(k);
	list_remove(&k->entry);
	buf_fini(&k->in);
	buf_fini(&k->out);
	free(k);
}

static int64_t send_bytes(void *process, const void *data, size_t len)
{
	struct child *k = process;

	if (!k->source)
		return -EPIPE;
	buf_put(&k->in, data, len);
	return (int64_t)len;
}

static int64_t receive_bytes(void *process, void *data, size_t len)
{
	struct child *k = process;

	len = MIN(len, k->out.len);
	if (!len)
		return k->source ? -EAGAIN : -EPIPE;
	memcpy(data, k->out.data, len);
	buf_consume(&k->out, len);
	return (int64_t)len;
}

void mirror_processes_init(struct mirror_processes *all)
{
	*all = (struct mirror_processes){
		.transport = { all, open_child, close_child, send_bytes, receive_bytes },
		.epoll_fd = -1,
	};
}

void mirror_processes_collect(struct mirror_processes *all)
{
}

void mirror_processes_fini(struct mirror_processes *all)
{
}
