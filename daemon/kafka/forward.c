#include "daemon/kafka/forward.h"

#include "daemon/coordinators/groups/members/coordinator_roster.h"
#include "daemon/kafka/connection.h"
#include "daemon/kafka/front.h"
#include "raft/metalog/quorum.h"

#include <errno.h>
#include <stdlib.h>

/* A message may be lost, so a request is resent after this long without a response. */
#define RESEND_MS 2000
/* How often to look for a coordinator, or to ask one that has not taken over yet. */
#define POLL_MS 20
#define TAG_SHIFT 50
/* A process starts its request IDs at its wall clock in milliseconds, shifted by this much. */
#define ID_SHIFT 20

/* A request from another broker. */
struct guest {
	struct request_owner owner;
	struct list link;
	struct kafka_front *front;
	uint32_t node;
	uint64_t id;
	struct forward_origin origin;
};

void forwarder_init(struct forwarder *f)
{
	*f = (struct forwarder){ .known[0].epoch = -1 };
	list_init(&f->sent);
	list_init(&f->guests);
}

void forwarder_fini(struct forwarder *f)
{
	LIST_FOREACH_SAFE(pos, tmp, &f->guests)
		free(LIST_ENTRY(pos, struct guest, link));
}

static void send_message(struct kafka_front *front, uint32_t node, const struct forwarded *head,
			 const void *data, size_t len)
{
	/* The network may have had its turn in this round. */
	host_wake(front->host);
	front->host->ops->forward(front->host, node, head, data, len);
}

static bool is_admin(int16_t key)
{
	return key == API_DESCRIBE_QUORUM || key == API_DESCRIBE_PRODUCERS ||
	       key == API_DESCRIBE_TRANSACTIONS || key == API_LIST_TRANSACTIONS;
}

uint32_t forward_tag(const struct host *host, uint32_t shard)
{
	return coordinator_shard_cnt(host->groups) > 1 ? shard + 1 : 0;
}

bool forward_is_current(const struct host *host, uint32_t tag)
{
	uint32_t cnt = coordinator_shard_cnt(host->groups);

	return !tag == (cnt == 1) && tag <= cnt;
}

static int get_moment(const struct host *host, uint32_t tag, struct txn_moment *ret)
{
	if (!forward_is_current(host, tag))
		return -EHOSTUNREACH;
	return transactions_now(transactions_at(host->transactions, forward_shard(tag)), ret);
}

struct txn_moment forward_seen(const struct request *r, uint32_t tag)
{
	const struct connection *c = r->connection;

	return c && c->seen_tag == tag ? c->seen : (struct txn_moment){ 0 };
}

void forward_set_seen(const struct request *r, uint32_t tag, struct txn_moment moment)
{
	int16_t key = r->q.key;

	/* A client may send EndTxn while other requests are in flight. */
	if (!r->connection || (key != API_ADD_PARTITIONS_TO_TXN && key != API_ADD_OFFSETS_TO_TXN &&
			       key != API_END_TXN))
		return;
	/* A broker that has stopped being the coordinator names no moment. */
	if (moment.epoch < 0)
		return;
	r->connection->seen = moment;
	r->connection->seen_tag = tag;
}

/* ---- The sender ---- */

static void finish(struct forward *f, enum forward_result result)
{
	f->result = result;
	list_remove(&f->link);
	request_resume(f->request);
}

/* An attempt gets its own number unless it is an exact repetition. The response to an earlier
 * attempt is then ignored, because the later one may have superseded it. */
static void renew(struct forward *f)
{
	struct forwarder *all = &f->request->front->forwarder;

	/* Responses for the previous process may still arrive. */
	if (!all->last_id)
		all->last_id = (uint64_t)f->request->host->now_ms << ID_SHIFT;
	f->id = ++all->last_id;
	f->moment = f->query ? (struct txn_moment){ .epoch = FORWARD_QUERY_EPOCH }
			     : all->known[forward_shard(f->tag)];
	if (f->request->q.key == API_END_TXN)
		f->moment = forward_seen(f->request, f->tag);
	f->due_ms = 0;
}

static void send_request(const struct forward *f)
{
	const struct request *r = f->request;
	const struct forwarded head = { .kind = FORWARDED_REQUEST,
					.id = f->id,
					.epoch = f->moment.epoch,
					.offset = f->moment.offset | (int64_t)f->tag << TAG_SHIFT,
					.uid = r->who.uid,
					.gid = r->who.gid,
					.group_cnt = r->who.group_cnt,
					.groups = (const uint8_t *)r->who.groups,
					.umask = request_umask(r) };

	if (f->query)
		send_message(r->front, f->node, &head, f->query->request.data,
			     f->query->request.len);
	else
		send_message(r->front, f->node, &head, r->bytes.text, r->bytes.len);
}

/* The broker that must run a request. */
struct destination {
	uint32_t node; /* 0: unknown */
	int32_t epoch;
	bool is_local; /* it is this broker, which is ready for the request */
};

static struct destination leader_of(const struct request *r, const struct forward_query *query)
{
	const struct be_topic *t = host_topic_by_id(r->host, query->topic_id);
	const struct be_partition *p = t ? t->parts[query->partition] : NULL;

	return p ? (struct destination){ part_leader(p), part_leader_epoch(p), false }
		 : (struct destination){ .epoch = -1 };
}

static struct destination destination_of(const struct request *r, uint32_t tag)
{
	struct host *host = r->host;
	const struct be_topic *t = host_topic_find(host, OFFSETS_TOPIC);
	struct destination to = { .epoch = -1 };
	struct txn_moment now;

	if (r->q.key == API_DESCRIBE_QUORUM) {
		to.node = host->ops->controller(host);
		to.is_local = quorum_leads(host->meta);
		return to;
	}
	if (t)
		to.epoch = part_leader_epoch(t->parts[forward_shard(tag)]);
	to.node = host->groups ? be_group_node(host, forward_shard(tag), true) : 0;
	to.is_local = !forward_is_current(host, tag) || !get_moment(host, tag, &now);
	return to;
}

static void advance(struct forward *f, int64_t mono_ms)
{
	struct host *host = f->request->host;
	int16_t key = f->request->q.key;
	struct destination to = f->query && !api_is_about_groups(key)
					? leader_of(f->request, f->query)
					: destination_of(f->request, f->tag);
	uint32_t node = to.node;

	/* These wait for other members, and the coordinator limits that wait. */
	if (node && (key == API_JOIN_GROUP || key == API_SYNC_GROUP) &&
	    !host->ops->is_lost(host, node))
		f->since_ms = mono_ms;
	/* Without a quorum, another broker serves the client better. */
	if (!f->request->connection || (!node && !parts_have_quorum(host->parts)) ||
	    mono_ms - f->since_ms >= host->options->config.request_timeout_ms) {
		finish(f, FORWARD_FAILED);
		return;
	}
	if (to.is_local) {
		finish(f, FORWARD_LOCAL);
		return;
	}
	if (node != f->node || to.epoch != f->leader_epoch)
		renew(f);
	f->node = node;
	f->leader_epoch = to.epoch;
	if (!node || node == host->options->node || mono_ms < f->due_ms)
		return;
	f->due_ms = mono_ms + RESEND_MS;
	f->send_cnt++;
	send_request(f);
}

static void start(struct forward *f, struct request *r, uint32_t tag, struct forward_query *query)
{
	PRE(!forward_origin(r));
	*f = (struct forward){
		.request = r, .query = query, .tag = tag, .since_ms = r->host->mono_us / 1000
	};
	renew(f);
	list_put(&r->front->forwarder.sent, &f->link);
	request_suspend(r);
	advance(f, f->since_ms);
}

void forward_start(struct forward *f, struct request *r, uint32_t tag)
{
	PRE(r->bytes.len <= FORWARD_BYTES_MAX);
	start(f, r, tag, NULL);
}

void forward_ask_leader(struct forward *f, struct request *r, struct forward_query *query)
{
	buf_reset(&query->response);
	start(f, r, 0, query);
}

void forward_ask_coordinator(struct forward *f, struct request *r, uint32_t tag,
			     struct forward_query *query)
{
	buf_reset(&query->response);
	start(f, r, tag, query);
}

void forward_give_up(struct forward *f)
{
	if (f->request && !list_is_empty(&f->link))
		finish(f, FORWARD_FAILED);
}

void forward_fini(struct forward *f)
{
	if (f->request)
		list_remove(&f->link);
}

void forwarder_tick(struct kafka_front *front, int64_t mono_ms)
{
	LIST_FOREACH_SAFE(pos, tmp, &front->forwarder.sent)
		advance(LIST_ENTRY(pos, struct forward, link), mono_ms);
	if (!list_is_empty(&front->forwarder.sent))
		timers_wake_at(&front->host->timers, mono_ms + POLL_MS);
}

static void on_response(struct forward *f, const struct forwarded *head, const void *data,
			size_t len)
{
	struct request *r = f->request;

	if (head->kind == FORWARDED_ELSEWHERE) {
		f->due_ms = MIN(f->due_ms, r->host->mono_us / 1000 + POLL_MS);
		return;
	}
	/* It is sent at once, or the next request would overtake it again. */
	if (f->query && head->kind == FORWARDED_OUTDATED) {
		renew(f);
		advance(f, r->host->mono_us / 1000);
		return;
	}
	if (f->query) {
		buf_put(&f->query->response, data, len);
		finish(f, head->kind == FORWARDED_RESPONSE ? FORWARD_ANSWERED : FORWARD_FAILED);
		return;
	}
	if (r->q.key != API_DESCRIBE_QUORUM)
		r->front->forwarder.known[forward_shard(f->tag)] =
			(struct txn_moment){ head->epoch, head->offset };
	forward_set_seen(r, f->tag, (struct txn_moment){ head->epoch, head->offset });
	if (head->kind == FORWARDED_OUTDATED) {
		renew(f);
		return;
	}
	request_rewind(r);
	buf_put(&r->response, data, len);
	if (head->kind == FORWARDED_MALFORMED)
		r->q.in.err = -EBADMSG;
	finish(f, FORWARD_ANSWERED);
}

/* ---- The coordinator ---- */

static void respond(struct guest *g, struct request *r)
{
	struct forwarded head = { .kind = r->is_rejected ? FORWARDED_MALFORMED : g->origin.verdict,
				  .id = g->id };
	size_t len = head.kind == FORWARDED_RESPONSE ? r->response.len - r->header_len : 0;
	struct txn_moment now = { .epoch = -1 };

	if (get_moment(g->front->host, g->origin.tag, &now) && head.kind == FORWARDED_OUTDATED)
		head.kind = FORWARDED_ELSEWHERE;
	head.epoch = now.epoch;
	head.offset = now.offset;
	send_message(g->front, g->node, &head, len ? r->response.data + r->header_len : NULL, len);
	request_release(r);
	list_remove(&g->link);
	free(g);
}

static void on_progress(struct request_owner *owner, struct request *r)
{
	if (r->is_finished)
		respond(CONTAINER_OF(owner, struct guest, owner), r);
}

struct forward_origin *forward_origin(const struct request *r)
{
	return r->owner && r->owner->on_progress == on_progress
		       ? &CONTAINER_OF(r->owner, struct guest, owner)->origin
		       : NULL;
}

/* The other handlers need a connection. */
static bool is_forwardable(const void *data, size_t len)
{
	struct call q = { 0 };

	if (!api_begin(&q, data, len))
		return false;
	if (q.key == API_PRODUCE)
		return q.version >= 3 && in_text(&q).len;
	if (q.key == API_INIT_PRODUCER_ID)
		return in_text(&q).text;
	return q.key == API_ADD_PARTITIONS_TO_TXN || q.key == API_ADD_OFFSETS_TO_TXN ||
	       q.key == API_END_TXN || q.key == API_TXN_OFFSET_COMMIT || is_admin(q.key) ||
	       api_is_about_groups(q.key);
}

static bool is_running(const struct forwarder *all, uint32_t node, uint64_t id)
{
	LIST_FOREACH_ENTRY(const struct guest, g, &all->guests, link)
		if (g->node == node && g->id == id)
			return true;
	return false;
}

/* A much lower ID is from another process, whose clock may have been set back. */
static void check_order(struct forwarder *all, struct guest *g)
{
	struct forward_sender *last = &all->newest[g->node % FORWARD_SENDERS];
	bool is_known = last->node == g->node;

	g->origin.is_repeated = is_known && g->id == last->id;
	g->origin.is_overtaken = is_known && g->id < last->id && last->id - g->id < 1U << ID_SHIFT;
	if (!g->origin.is_overtaken)
		*last = (struct forward_sender){ g->node, g->id };
}

/* If memory is short, the request is dropped and the sender repeats it. */
static void on_request(struct kafka_front *front, uint32_t node, const struct forwarded *head,
		       const void *data, size_t len)
{
	struct identity who = { .uid = head->uid, .gid = head->gid, .group_cnt = head->group_cnt };
	struct request *r = NULL;
	struct guest *g;

	if (is_running(&front->forwarder, node, head->id) || !is_forwardable(data, len))
		return;
	g = malloc(sizeof(*g));
	who.groups = calloc(who.group_cnt + 1, sizeof(*who.groups));
	if (g && who.groups) {
		for (uint32_t i = 0; i < who.group_cnt; i++)
			who.groups[i] = le32_load(head->groups + i * sizeof(uint32_t));
		*g = (struct guest){ .owner.on_progress = on_progress,
				     .front = front,
				     .node = node,
				     .id = head->id,
				     .origin = {
					     .moment = { head->epoch,
							 head->offset & ((1LL << TAG_SHIFT) - 1) },
					     .tag = (uint32_t)((uint64_t)head->offset >> TAG_SHIFT),
					     .umask = head->umask,
					     .verdict = FORWARDED_RESPONSE } };
		check_order(&front->forwarder, g);
		g->origin.checks_batches = !head->is_restricted;
		r = request_start(front, &g->owner, NULL, &who, data, len);
	}
	identity_fini(&who);
	if (!r) {
		free(g);
		return;
	}
	host_wake(front->host);
	list_put(&front->forwarder.guests, &g->link);
	on_progress(&g->owner, r);
}

void forwarder_receive(struct kafka_front *front, uint32_t node, const struct forwarded *head,
		       const void *data, size_t len)
{
	if (head->kind == FORWARDED_REQUEST) {
		on_request(front, node, head, data, len);
		return;
	}
	LIST_FOREACH_ENTRY(struct forward, f, &front->forwarder.sent, link) {
		if (f->id != head->id || f->node != node)
			continue;
		on_response(f, head, data, len);
		return;
	}
}
