/*
 * The workers of a queue: open streams, open `receive` files and share consumers.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/assert.h"
#include "lib/base/fund.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The duration of a lease from `receive`, unless the request or the group sets one. */
#define RECEIVE_LEASE_MS 30000
/* The tokens that one write of the head reserves. */
#define TOKEN_BLOCK (UINT64_C(1) << 24)
/* Tokens are at least the time in this many bits below a millisecond. So they also stay unique if a
 * power loss has taken the head. */
#define TOKEN_TIME_SHIFT 20
#define CLAIMS_VERSION 1

static int check_topic(const struct be_worker *w, const struct be_topic *t, struct be_why *why)
{
	return coord_check_topic(w->queue->c, &w->who, t, why);
}

static int worker_attach(struct be_worker *w, struct be_why *why)
{
	struct coord_queue *q = w->queue;
	struct be_topic *t =
		w->feed ? w->feed->topic : host_topic_find(q->c->host, w->request.topic);
	struct coord_feed *f;
	int r = t ? check_topic(w, t, why) : 0;

	if (r || !t || (w->feed && w->feed->has_had_worker))
		return r;
	f = feed_find(q, t);
	if (!f && host_check_state(q->c->host, q->g->be.uid,
				   t->part_cnt * sizeof(struct coord_part), "groups", why))
		return -ENOMEM;
	r = f && f->has_had_worker ? 0 : coord_begin_topic(q->c, q->g, t);
	if (r)
		return why_fail(why, r, "cannot store the queue's start offsets: %s",
				log_errno_name(r));
	w->feed = f = feed_get(q, t);
	for (uint32_t i = 0; !f->has_had_worker && i < f->part_cnt; i++)
		qpart_wake_up(f->parts[i]);
	f->has_had_worker = true;
	return 0;
}

void worker_try_attach(struct be_worker *w)
{
	struct be_why why;

	worker_attach(w, &why);
}

static void set_notice(struct be_worker *w, int err, const char *text)
{
	w->notice.err = err;
	snprintf(w->notice.why.text, sizeof(w->notice.why.text), "%s", text);
}

static void leave_feed(struct be_worker *w)
{
	/* Another worker gets its turn. */
	if (w->feed)
		feed_touch(w->feed);
	worker_end_turn(w);
	list_remove(&w->of_watchers);
	w->feed = NULL;
}

void worker_detach(struct be_worker *w, int err, const char *text)
{
	leave_feed(w);
	list_remove(&w->of_confirming);
	set_notice(w, err, text);
	worker_wake(w);
}

/* ---- Opening and closing ---- */

static int worker_new(struct coord_queue *q, const struct be_caller *c, void *owner,
		      struct be_worker **ret)
{
	struct be_worker *w = calloc(1, sizeof(*w));

	if (!w)
		return -ENOMEM;
	w->who = (struct identity){ .uid = c->uid, .gid = c->gid };
	if (c->uid && session_groups(c->pid, &w->who.groups, &w->who.group_cnt)) {
		free(w);
		return -ENOMEM;
	}
	w->queue = q;
	w->owner = owner;
	w->node = c->node;
	w->opened_ms = queue_now(q->c).mono_ms;
	w->opened_tgid = w->last_tgid = c->tgid % SESSION_FOREIGN;
	queue_holder_init(&w->leases);
	w->leases.owner = w;
	list_put(&q->workers, &w->link);
	list_init(&w->of_readers);
	list_init(&w->of_watchers);
	list_init(&w->of_confirming);
	*ret = w;
	return 0;
}

void worker_undo_take(struct be_worker *w)
{
	struct queue_holder *h = w->member ? &w->leases : holder_find(w->queue, w->taker, false);

	if (w->token && h)
		holder_return(h, w->token, w->token);
}

/* A stream on the socket that does not roam ends with its broker process. Its leases continue like
 * those of `receive`, so the worker can still acknowledge or renew them by their tokens. */
static void keep_leases(struct be_worker *w)
{
	struct queue_holder *h = holder_find(w->queue, "", true);

	holder_store(h);
	LIST_FOREACH_ENTRY(struct queue_entry, e, &w->leases.leases, of_holder)
		if (!e->lease.duration_ms)
			queue_renew(e, RECEIVE_LEASE_MS, queue_now(w->queue->c).mono_ms);
	queue_holder_move(&w->leases, h);
	for (uint32_t i = 0; i < w->feed->part_cnt; i++)
		qpart_changed(w->feed->parts[i]);
}

static void end_leases(struct be_worker *w, enum be_close how)
{
	struct coord_queue *q = w->queue;

	worker_undo_take(w);
	if (how != BE_CLOSE_FINAL && *w->roaming_name)
		roaming_hold(w);
	if (how == BE_CLOSE_RESTART && w->leases.cnt)
		keep_leases(w);
	if (how == BE_CLOSE_SESSION && w->mount) {
		queue_holder_move(&w->leases, &w->mount->detached);
		mount_await(q, w->mount);
	}
	if (how == BE_CLOSE_FINAL)
		queue_on_worker_closed(w);
	holder_release(q->c, &w->leases, -1);
	if (w->mount) {
		ASSERT(w->mount->stream_cnt);
		w->mount->stream_cnt--;
		mount_put(q, w->mount);
	}
	/* At a shutdown no step follows. Otherwise, that step repeats a failed write. */
	if (queue_store(q, NULL))
		queue_touch(q);
}

void be_queue_close(struct be_worker *w, enum be_close how)
{
	if (w->queue)
		end_leases(w, how);
	/* A lease without a holder would never be released. */
	ASSERT(!w->leases.cnt);
	if (w->member)
		w->member->worker = NULL;
	leave_feed(w);
	list_remove(&w->link);
	list_remove(&w->of_confirming);
	identity_fini(&w->who);
	receive_request_fini(&w->request);
	free(w);
}

int be_queue_open(struct be_member *m, const struct be_caller *c, void *owner,
		  struct be_worker **ret, struct be_why *why)
{
	struct coord_queue *q = m->g->queue;
	struct be_worker *w = NULL;
	int r = q ? worker_new(q, c, owner, &w) : coord_refuse_group(why);

	if (r || !w)
		return r;
	w->member = m;
	m->worker = w;
	snprintf(w->request.topic, sizeof(w->request.topic), "%s", m->topic);
	if (c->key) {
		roaming_begin(w, c);
	} else if (q->c->host->cluster) {
		w->mount = mount_get(q, c->node);
		w->mount->stream_cnt++;
	}
	worker_try_attach(w);
	*ret = w;
	return 0;
}

/* So that a read without waiting finds every record that was acknowledged before the request. */
static int refresh_ends(struct read_ctx *rc, const struct receive_request *req, struct be_topic *t)
{
	struct be_why why;
	int r = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (part_is_remote(t->parts[i]) && receive_request_wants(req, i) &&
		    part_end_is(t->parts[i], END_FRESH) &&
		    part_open(rc, t->parts[i], &why) == -EAGAIN)
			r = -EAGAIN;
	return r;
}

static int check_request(struct read_ctx *rc, struct be_worker *w,
			 const struct receive_request *req, struct be_why *why)
{
	const struct be_group *g = &w->queue->g->be;
	struct be_partition *p;
	int r;

	if (host_check(w->queue->c->host, &w->who, ACL_OBJECT(ACL_GROUP, g), ACL_READ,
		       MAY_READ | MAY_WRITE, why))
		return -EACCES;
	r = coord_find_partition(w->queue->c, req->topic, MAX(req->partition_end, 1U) - 1, &p, why);
	if (!r)
		r = check_topic(w, p->topic, why);
	return r ? r : refresh_ends(rc, req, p->topic);
}

static int set_request(struct read_ctx *rc, struct be_worker *w, const char *text, size_t len,
		       struct be_why *why)
{
	struct receive_request req = { 0 };
	int r = receive_request_parse(text, len, &req, why->text);

	if (!r)
		r = check_request(rc, w, &req, why);
	if (r) {
		receive_request_fini(&req);
		return r;
	}
	worker_undo_take(w);
	w->token = 0;
	list_remove(&w->of_confirming);
	/* A share consumer repeats its request with every fetch, and keeps its place. */
	if (w->feed && !strcmp(w->request.topic, req.topic))
		feed_touch(w->feed);
	else
		leave_feed(w);
	receive_request_fini(&w->request);
	w->request = req;
	w->notice.err = 0;
	worker_wake(w);
	worker_try_attach(w);
	return 0;
}

int queues_request(struct read_ctx *rc, struct host *host, struct be_group *bg, struct word line,
		   const struct be_caller *c, void (*on_wake)(void *owner), void *owner,
		   struct be_worker **w, struct be_why *why)
{
	struct coord_group *g = coord_group_of(bg);
	struct be_worker *own = *w && (*w)->queue ? *w : NULL;
	int r = coord_refuse_away(host->groups, g, why);

	if (!r && !own)
		r = g->queue ? worker_new(g->queue, c, owner, &own) : coord_refuse_group(why);
	if (r || !own)
		return r;
	own->on_wake = on_wake;
	r = set_request(rc, own, line.text, line.len, why);
	if (own != *w && (r || *w))
		be_queue_close(r ? own : *w, BE_CLOSE_FINAL);
	if (!r)
		*w = own;
	return r;
}

int be_queue_request(struct read_ctx *rc, struct host *host, struct be_group *g, const char *text,
		     size_t len, const struct be_caller *c, void *owner, struct be_worker **w,
		     struct be_receive *ret, struct be_why *why)
{
	static const enum view_format formats[] = { VIEW_JSON, VIEW_JSONL, VIEW_BATCH };
	int r = queues_request(rc, host, g, (struct word){ text, len }, c, NULL, owner, w, why);

	if (!r)
		// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a success sets *w.
		*ret = (struct be_receive){ formats[(*w)->request.format],
					    (size_t)(*w)->request.bytes };
	return r;
}

/* ---- Reading ---- */

void be_queue_limit(struct be_worker *w, const int64_t *ends, uint32_t end_cnt, uint32_t record_cnt)
{
	w->ends = ends;
	w->end_cnt = end_cnt;
	w->request.records = record_cnt;
}

void be_queue_on_read(struct host *host, struct be_worker *w, int32_t tgid, uint64_t pos)
{
	w->member->last_tgid = tgid;
	w->member->read_ms = host->now_ms;
	w->last_tgid = tgid % SESSION_FOREIGN;
	if (!w->queue || coord_commit_mode(w->member) != BE_COMMIT_NEXT_READ)
		return;
	LIST_FOREACH_SAFE(link, tmp, &w->leases.leases) {
		struct queue_entry *e = LIST_ENTRY(link, struct queue_entry, of_holder);
		struct coord_part *part = qpart_of_entry(e);

		if (e->lease.mark > pos || e->lease.token == w->token)
			break;
		worker_accept(w->queue, e);
		qpart_changed(part);
	}
}

void be_queue_rewind(struct be_worker *w, uint64_t pos)
{
	LIST_FOREACH_SAFE(link, tmp, &w->leases.leases) {
		struct queue_entry *e = LIST_ENTRY(link, struct queue_entry, of_holder);
		struct coord_part *part = qpart_of_entry(e);

		if (e->lease.mark <= pos)
			continue;
		queue_return(e);
		qpart_changed(part);
	}
}

static uint64_t next_token(struct coord_queue *q)
{
	if (q->next_token && q->next_token < q->token_limit)
		return q->next_token;
	q->next_token = MAX(q->token_limit,
			    (uint64_t)MAX(q->c->host->now_ms, 1) << TOKEN_TIME_SHIFT & INT64_MAX);
	q->token_limit = q->next_token + TOKEN_BLOCK;
	q->is_head_changed = true;
	queue_touch(q);
	return q->next_token;
}

/* One read. */
struct taking {
	struct be_worker *w;
	struct be_take *t;
	struct queue_holder *holder;
	struct queue_lease lease;
	bool accepts; /* commit=on-read */
	uint32_t cnt, requested;
	uint32_t limit; /* lower than `requested` after a redelivery */
};

/* Makes the queue move on from the next record, unless that is being loaded. */
static void skip_unreadable(struct coord_part *part, const struct part_reading *got)
{
	struct queue_time now = queue_now(part->feed->queue->c);
	int64_t pause_ms =
		part->stall.cold_off >= 0 ? QUEUE_FAULT_MS : MAX(part->get.due_ms - now.mono_ms, 1);

	if (got->is_deleted)
		qpart_check_start(part);
	else if (!got->err)
		queue_drop(&part->q);
	else if (!part_cursor_is_loading(&part->get))
		queue_postpone(&part->q, now.wall_ms + pause_ms);
}

/* Returns the error of render(), or 0. */
static int take_from(struct taking *k, struct coord_part *part)
{
	int64_t mono_ms = queue_now(k->w->queue->c).mono_ms, off;
	struct be_delivery d = { .token = k->lease.token };
	uint32_t cnt_before = k->cnt;
	int r = 0;

	while (!r && k->cnt < k->limit && !part_cursor_is_loading(&part->get) &&
	       queue_peek(&part->q, &off, &d.deliveries) &&
	       worker_covers(k->w, part->p->number, off)) {
		struct part_reading got;
		struct queue_entry *e;

		k->limit = MIN(k->limit, queue_batch_limit(&part->q, d.deliveries, k->requested));
		if (k->cnt >= k->limit)
			break;
		if (qpart_get(part, off, &got) != READ_RECORDS) {
			skip_unreadable(part, &got);
			continue;
		}
		ASSERT(got.cnt == 1 && got.recs->offset == off);
		d.part = part->p;
		d.rec = got.recs;
		d.leader_epoch = got.batch->head.leader_epoch;
		r = k->t->render(k->t, &d, &k->lease.mark);
		if (r)
			break;
		e = queue_lease(&part->q, k->holder, &k->lease, mono_ms);
		/* The acknowledgment of this lease finishes the record that was rendered. */
		ASSERT(e->off == off && off >= part->q.start);
		if (k->accepts)
			worker_accept(k->w->queue, e);
		part->p->records_out++;
		k->cnt++;
	}
	/* A partition whose next record needs a smaller batch keeps its turn. */
	if (k->cnt > cnt_before || k->cnt < k->limit)
		list_remove(&part->of_ready);
	qpart_changed(part);
	return r;
}

static int take_records(struct be_worker *w, struct be_take *t)
{
	struct coord_queue *q = w->queue;
	const struct group_settings *set = group_settings(q->g->core);
	struct taking k = {
		.w = w,
		.t = t,
		.holder = w->member ? &w->leases : holder_find(q, w->request.holder, true),
		.lease = { .token = next_token(q),
			   .duration_ms = set->lease_ms,
			   .pid = w->last_tgid,
			   .node = w->node ?: q->c->host->options->node },
		.accepts = w->member && coord_commit_mode(w->member) == BE_COMMIT_ON_READ,
		.requested = worker_limit(w),
		.limit = worker_limit(w)
	};
	struct coord_part *part;
	int r = 0;

	/* A mount may still reclaim the lease of any record. */
	PRE(!q->is_restoring);
	if (!w->member && !k.holder->name)
		holder_store(k.holder);
	if (!w->member && (w->request.lease_ms || !set->lease_ms))
		k.lease.duration_ms = w->request.lease_ms ? w->request.lease_ms : RECEIVE_LEASE_MS;
	while (!r && k.cnt < k.limit && !(k.cnt && w->member) && (part = worker_next_part(w)))
		r = take_from(&k, part);
	if (!k.cnt)
		return r ? r : -ENOMSG;
	w->token = q->next_token++;
	w->feed->idle_ms = 0;
	if (w->member)
		w->member->read_ms = q->c->host->now_ms;
	/* With order=key, a new coordinator must not find the key's previous record unfinished. */
	w->must_store = k.accepts || k.holder->name || q->set.max_deliveries || q->set.is_ordered;
	w->stored_end = -1;
	w->lease_cnt = k.accepts ? 0 : k.cnt;
	w->has_waited = false;
	if (!w->member)
		memcpy(w->taker, w->request.holder, sizeof(w->taker));
	worker_end_turn(w);
	return 0;
}

static int take_notice(struct coord_notice *n, struct be_why *why)
{
	int r = n->err;

	*why = n->why;
	n->err = 0;
	return r;
}

bool be_queue_is_restoring(const struct be_worker *w)
{
	return w->queue && (w->queue->is_restoring || w->queue->c->queues->is_draining);
}

int be_queue_take(struct be_worker *w, struct be_take *t, struct be_why *why)
{
	struct coord_feed *f;
	int r;

	if (!w->queue) {
		*why = w->notice.why;
		return w->notice.err;
	}
	if (*w->roaming_name && w->member->fenced)
		return why_fail(why, -ESTALE, "%s", w->member->why);
	if (w->notice.err)
		return take_notice(&w->notice, why);
	r = worker_attach(w, why);
	f = w->feed;
	if (r || !f || be_queue_is_restoring(w))
		return r ? r : -ENOMSG;
	if (fund_fill())
		return -ENOMEM;
	if (queue_now(w->queue->c).mono_ms >= timer_due_ms(&f->timer))
		feed_tick(f);
	feed_scan(f);
	r = f->loss.err ? -ENOMSG : take_records(w, t);
	if (r != -ENOMSG)
		return r;
	if (f->loss.err || f->fault.err)
		return take_notice(f->loss.err ? &f->loss : &f->fault, why);
	return feed_is_settled(f) ? -ENOMSG : -EINPROGRESS;
}

static bool is_confirmed(const struct be_worker *w)
{
	struct be_partition *home = w->queue->g->home;

	return !home || part_is_durable(home, PART_COMMITTED, w->stored_end);
}

/* Stops the clocks of the take's leases, or starts them from the beginning. Returns false if a
 * lease has ended. */
static bool set_clocks(struct be_worker *w, bool run)
{
	struct queue_holder *h = w->member ? &w->leases : holder_find(w->queue, w->taker, false);
	int64_t mono_ms = queue_now(w->queue->c).mono_ms;
	uint32_t left = w->lease_cnt;

	/* The newest leases are last. */
	for (struct list *pos = h ? h->leases.prev : NULL; h && left && pos != &h->leases;
	     pos = pos->prev) {
		struct queue_entry *e = LIST_ENTRY(pos, struct queue_entry, of_holder);

		if (e->lease.token != w->token)
			continue;
		left--;
		if (!e->lease.duration_ms)
			continue;
		queue_renew(e, -1, run ? mono_ms : INT64_MAX);
		qpart_changed(qpart_of_entry(e));
	}
	return !left;
}

/* A lease does not run while its delivery waits for the replicas. */
int be_queue_confirm(struct be_worker *w, struct be_why *why)
{
	struct coord_queue *q = w->queue;
	int r;

	/* The leases have ended with their topic or their queue. */
	if (w->notice.err) {
		w->token = 0;
		return be_queue_take(w, NULL, why);
	}
	if (w->stored_end < 0) {
		r = w->must_store || q->is_head_changed ? queue_store(q, NULL) : 0;
		if (r) {
			snprintf(why->text, sizeof(why->text), "cannot store the delivery: %s",
				 log_errno_name(r));
			worker_undo_take(w);
			w->token = 0;
			return r;
		}
		w->stored_end = w->must_store ? part_written(q->g->home) : q->head_end;
	}
	list_set(&q->c->queues->confirming, &w->of_confirming, !is_confirmed(w));
	if (!is_confirmed(w)) {
		set_clocks(w, false);
		w->has_waited = true;
		return -EINPROGRESS;
	}
	/* The reader may have returned late. It must not receive a record that it no longer holds.
	 */
	r = w->has_waited && !set_clocks(w, true) ? -ENOMSG : 0;
	if (r)
		worker_undo_take(w);
	w->token = 0;
	return r;
}

bool workers_confirm(struct coordinator *c, bool wakes)
{
	bool has_any = false;

	LIST_FOREACH_SAFE(pos, tmp, &c->queues->confirming) {
		struct be_worker *w = LIST_ENTRY(pos, struct be_worker, of_confirming);

		if (!is_confirmed(w))
			continue;
		has_any = true;
		if (!wakes)
			break;
		list_remove(pos);
		set_clocks(w, true);
		worker_wake(w);
	}
	return has_any;
}

void be_queue_wait(struct be_worker *w, enum be_wait how)
{
	struct coord_feed *f = w->feed;

	if (w->member)
		w->member->awaits_job = how == BE_WAIT_RECORD;
	if (!f)
		return;
	/* The worker may have been woken for a record that it does not take. */
	if (!list_is_empty(&w->of_readers) || how == BE_WAIT_SETTLED)
		feed_touch(f);
	w->awaits_scan = how == BE_WAIT_SETTLED;
	w->is_blocked = how == BE_WAIT_RECORD;
	/* Edge-triggered epoll does not poll again after an empty read. */
	w->polls_in_turn |= w->polls && w->awaits_scan;
	if (how != BE_WAIT_NONE)
		w->turn_end_ms = 0;
	/* An interrupted read keeps its place. A busy mount interrupts and repeats the reads that
	 * it has forwarded, so they would never reach the front. */
	if (w->is_blocked || w->polls_in_turn)
		list_set(&f->readers, &w->of_readers, true);
	list_set(&f->watchers, &w->of_watchers, w->polls || w->awaits_scan);
}

bool be_queue_poll(struct be_worker *w)
{
	struct be_why why;

	if (!w->queue || w->notice.err || worker_attach(w, &why))
		return true;
	if (!w->feed)
		return false;
	feed_scan(w->feed);
	w->polls = true;
	list_set(&w->feed->watchers, &w->of_watchers, true);
	if (worker_is_ready(w))
		return true;
	w->polls_in_turn = true;
	w->turn_end_ms = 0;
	list_set(&w->feed->readers, &w->of_readers, true);
	return false;
}

/* ---- Claims ---- */

void be_queue_save(const struct be_worker *w, struct buf *out)
{
	if (!w->leases.cnt)
		return;
	buf_put_u8(out, CLAIMS_VERSION);
	buf_put(out, w->feed->topic->id, 16);
	buf_put_le32(out, (uint32_t)w->last_tgid);
	LIST_FOREACH_ENTRY(const struct queue_entry, e, &w->leases.leases, of_holder) {
		struct queue_claim claim;

		queue_claim_of(e, &claim);
		queue_claim_encode(qpart_of_entry(e)->p->number, &claim, out);
	}
}

int worker_open_claims(const struct be_worker *w, struct cursor *cur, int32_t *ret_tgid)
{
	const uint8_t *topic_id;
	uint8_t version;

	if (!cur_left(cur) || !w->feed)
		return 0;
	version = cur_get_u8(cur);
	topic_id = cur_get(cur, 16);
	*ret_tgid = (int32_t)cur_get_le32(cur);
	if (cur->err || version != CLAIMS_VERSION)
		return -EBADMSG;
	return !memcmp(topic_id, w->feed->topic->id, 16);
}

int be_queue_reclaim(struct be_worker *w, const void *data, size_t len)
{
	struct coord_feed *f = w->feed;
	struct cursor cur = cur_of(data, len);
	int32_t tgid;
	int r = worker_open_claims(w, &cur, &tgid);

	if (r <= 0)
		return r;
	w->last_tgid = tgid;
	while (cur_left(&cur) && w->leases.cnt < STREAM_LEASES_MAX) {
		bool may_restore = w->queue->is_restoring && (!w->mount || w->mount->may_restore);
		struct queue_claim claim;
		uint32_t partition;

		if (queue_claim_decode(&cur, &partition, &claim))
			return -EBADMSG;
		if (partition < f->part_cnt &&
		    queue_reclaim(&f->parts[partition]->q, &w->leases, &claim, may_restore,
				  queue_now(w->queue->c).mono_ms))
			qpart_changed(f->parts[partition]);
	}
	return 0;
}

const char *be_queue_topic(const struct be_worker *w)
{
	return w->request.topic;
}
