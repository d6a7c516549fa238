/*
 * Leases records for a ShareFetch, and waits for some if there are none.
 *
 * A *lessee* has one worker of the queue for each topic of a session. It stays for a moment after
 * its item has ended, so that a consumer keeps its turn among the waiting workers from one fetch to
 * the next. A lessee serves one item at a time: a new item ends the wait of the previous one.
 */
#include "daemon/kafka/share/share_items.h"

#include "daemon/coordinators/queues/queues.h"
#include "daemon/kafka/front.h"
#include "daemon/kafka/share/share_group.h"
#include "lib/record/record_wire.h"
#include "shared/backend/backend_queues.h"

#include <errno.h>
#include <stdlib.h>

#define LINGER_MS 5000
/* Beyond this many workers in total, a lessee ends with its item. */
#define LINGERING_WORKERS_MAX 16384U
/* The bytes from one topic, unless its first record is larger. Rendering them delays the loop. */
#define TOPIC_BYTES_MAX MIB

/* One topic of a lessee. */
struct source {
	struct be_worker *worker; /* owned; may be NULL */
	/* For the current item. */
	struct buf frames;
	uint64_t token;
	bool is_unconfirmed;
	int err;
};

struct share_lessee {
	struct table_link link; /* kafka_front.lessees */
	struct list of_front;
	struct kafka_front *front;
	uint64_t holder, group_serial;
	uint32_t uid;
	struct group_job *job; /* NULL while it lingers */
	int64_t start_ms;      /* of that job's item */
	struct timer linger;
	uint32_t cnt;
	struct source v[];
};

/* One run of an item. */
struct leasing {
	struct group_job *job;
	char holder[HOLDER_NAME_LEN];
	int32_t pid, node, wait_ms, lease_ms, turn;
	int64_t records_left, bytes_left;
	bool has_records, is_settled, must_repeat;
};

/* ---- Lessees ---- */

static void close_source(struct share_lessee *l, struct source *s)
{
	if (s->worker)
		be_queue_close(s->worker, BE_CLOSE_FINAL);
	buf_fini(&s->frames);
	*s = (struct source){ 0 };
}

/* Closing a worker returns the records that the queue has not confirmed. */
static void detach(struct share_lessee *l)
{
	for (struct source *s = l->v; s < l->v + l->cnt; s++) {
		if (s->is_unconfirmed)
			close_source(l, s);
		else if (s->worker)
			be_queue_wait(s->worker, BE_WAIT_NONE);
		buf_fini(&s->frames);
		*s = (struct source){ .worker = s->worker };
	}
	if (l->job) {
		l->job->lessee = NULL;
		group_job_wake(l->job);
	}
	l->job = NULL;
}

static void lessee_free(struct share_lessee *l)
{
	detach(l);
	for (uint32_t i = 0; i < l->cnt; i++)
		close_source(l, &l->v[i]);
	l->front->lessee_worker_cnt -= l->cnt;
	hash_table_remove(&l->front->lessees, &l->link);
	list_remove(&l->of_front);
	timer_cancel(&l->linger);
	free(l);
}

static void on_lingered(struct timer *t)
{
	lessee_free(CONTAINER_OF(t, struct share_lessee, linger));
}

static void on_wake(void *owner)
{
	struct share_lessee *l = owner;

	if (l->job)
		group_job_wake(l->job);
}

/* A worker has its user's permissions, so a holder alone does not identify a lessee. */
static struct share_lessee *lessee_find(const struct group_job *j, uint64_t holder)
{
	TABLE_FOREACH(pos, &j->r->front->lessees, (uint32_t)holder) {
		struct share_lessee *l = CONTAINER_OF(pos, struct share_lessee, link);

		if (l->holder == holder && l->group_serial == j->group->serial &&
		    l->uid == j->r->who.uid)
			return l;
	}
	return NULL;
}

static struct share_lessee *lessee_new(const struct group_job *j, uint64_t holder, uint32_t cnt)
{
	struct share_lessee *l = calloc(1, sizeof(*l) + cnt * sizeof(*l->v));

	if (!l)
		return NULL;
	*l = (struct share_lessee){ .front = j->r->front,
				    .holder = holder,
				    .group_serial = j->group->serial,
				    .uid = j->r->who.uid,
				    .linger.fire = on_lingered,
				    .cnt = cnt };
	l->front->lessee_worker_cnt += cnt;
	hash_table_add(&l->front->lessees, &l->link, (uint32_t)holder);
	list_put(&l->front->lessee_list, &l->of_front);
	return l;
}

/* Returns the holder's lessee without an item if it has cnt topics, and otherwise frees it. */
static struct share_lessee *take_over(struct group_job *j, const struct share_item *item,
				      uint32_t cnt)
{
	struct share_lessee *l = lessee_find(j, item->holder);
	char holder[HOLDER_NAME_LEN];

	if (l && l->cnt != cnt) {
		lessee_free(l);
		l = NULL;
	}
	if (l)
		detach(l);
	share_holder_name(item->holder, holder);
	queues_return_after(j->group, holder, item->seen_token);
	return l;
}

void share_lease_end(struct group_job *j, const struct share_item *item)
{
	take_over(j, item, 0);
}

void share_lease_leave(struct group_job *j)
{
	struct share_lessee *l = j->lessee;
	struct host *host = j->r->host;

	if (!l)
		return;
	l->job = NULL;
	j->lessee = NULL;
	detach(l);
	if (l->front->lessee_worker_cnt > LINGERING_WORKERS_MAX)
		lessee_free(l);
	else
		timer_arm(&host->timers, &l->linger, host->mono_us / 1000 + LINGER_MS);
}

void share_lessees_free(struct kafka_front *front)
{
	LIST_FOREACH_SAFE(pos, tmp, &front->lessee_list)
		lessee_free(LIST_ENTRY(pos, struct share_lessee, of_front));
	hash_table_fini(&front->lessees);
}

/* ---- Rendering ---- */

struct rendering {
	struct be_take take;
	struct source *source;
	size_t bytes_max;
	bool may_exceed; /* the response has no record yet */
	struct buf batch;
	struct wire_writer wire;
	struct share_frame frame;
};

static void end_frame(struct rendering *r)
{
	if (!r->wire.cnt)
		return;
	r->frame.cnt = r->wire.cnt;
	wire_end(&r->wire);
	r->frame.len = (uint32_t)r->batch.len;
	share_frame_put(&r->frame, &r->source->frames);
	buf_put(&r->source->frames, r->batch.data, r->batch.len);
	buf_reset(&r->batch);
}

static int render(struct be_take *t, const struct be_delivery *d, uint64_t *ret_end)
{
	struct rendering *r = CONTAINER_OF(t, struct rendering, take);
	size_t before, more = sizeof(r->frame) + RECORD_WIRE_HEAD_LEN + wire_record_max(d->rec);
	struct source *s = r->source;

	if (d->part->number != r->frame.partition || d->deliveries != r->frame.deliveries ||
	    d->leader_epoch != r->wire.leader_epoch || d->rec->offset != r->frame.off + r->wire.cnt)
		end_frame(r);
	before = r->batch.len;
	if (!r->may_exceed && s->frames.len + before + more > r->bytes_max)
		return -ENOSPC;
	/* The record is leased after this call, so nothing may fail later. */
	if (buf_reserve(&r->batch, more) || buf_reserve(&s->frames, before + more)) {
		r->batch.err = s->frames.err = 0;
		return -ENOMEM;
	}
	if (!r->wire.cnt) {
		r->wire = (struct wire_writer){ .out = &r->batch, .leader_epoch = d->leader_epoch };
		r->frame = (struct share_frame){ d->part->number, d->deliveries,
						 .off = d->rec->offset };
	}
	wire_put_record(&r->wire, d->rec);
	d->part->bytes_out += r->batch.len - before;
	r->may_exceed = false;
	s->token = d->token;
	*ret_end = 0;
	return 0;
}

/* ---- Leasing ---- */

/* Returns the result of be_queue_take(), or the error of the request. */
static int take_from_queue(struct leasing *x, struct source *s, struct word request)
{
	struct group_job *j = x->job;
	struct rendering r = { .take.render = render,
			       .source = s,
			       .bytes_max = (size_t)MIN(x->bytes_left, (int64_t)TOPIC_BYTES_MAX),
			       .may_exceed = !x->has_records };
	struct be_caller caller;
	struct be_why why;
	int err;

	if (!share_caller(j))
		return -ENOMEM;
	/* `state` shows where a lease is held. */
	caller = j->caller;
	caller.tgid = x->pid;
	caller.node = (uint32_t)x->node;
	err = queues_request(&x->job->r->read, j->r->host, j->group, request, &caller, on_wake,
			     j->lessee, &s->worker, &why)
		      ?: be_queue_take(s->worker, &r.take, &why);
	end_frame(&r);
	buf_fini(&r.batch);
	s->is_unconfirmed = !err;
	return err;
}

/* Reads the next topic of the item, and leases its records if `s` has none yet. */
static void take(struct leasing *x, struct call *q, struct source *s)
{
	struct group_job *j = x->job;
	struct buf request = { 0 };
	const struct be_topic *t;
	struct word partitions;
	uint8_t id[16];
	int err;

	in_id(q, id);
	partitions = in_text(q);
	t = host_topic_by_id(j->r->host, id);
	if (q->in.err || s->frames.len || s->err || x->must_repeat ||
	    (x->has_records && (x->records_left <= 0 || x->bytes_left <= 0)))
		return;
	buf_printf(&request,
		   "topic=%s format=batch holder=%s records=%lld bytes=%lld lease.ms=%d "
		   "partitions=%.*s\n",
		   t ? t->name : "", x->holder, (long long)x->records_left,
		   (long long)MAX(x->bytes_left, 1), x->lease_ms, (int)partitions.len,
		   partitions.text ?: "");
	if (!t || buf_err(&request))
		err = t ? -ENOMEM : -ENOENT;
	else
		err = take_from_queue(x, s, word_of_buf(&request));
	buf_fini(&request);
	if (err == -EAGAIN) {
		request_miss(j->r);
		x->must_repeat = true;
	} else if (err == -EINPROGRESS) {
		x->is_settled = false;
	} else if (err != -ENOMSG && err != -ENOSPC) {
		s->err = err;
	}
	/* A fetch must find a record that was just acknowledged to its producer. */
	for (uint32_t i = 0; err == -ENOMSG && i < t->part_cnt; i++)
		x->must_repeat |= request_barrier(j->r, t->parts[i]);
}

/* Deducts the records of the source from the limits. */
static void count(struct leasing *x, const struct source *s)
{
	struct share_frame frame;
	struct cursor in;

	for (cur_init(&in, s->frames.data, s->frames.len);
	     cur_left(&in) && share_frame_get(&in, &frame);) {
		x->has_records = true;
		x->bytes_left -= frame.len;
		/* The queue has sized the batch for a retry, so add no other topic. */
		x->records_left = frame.deliveries > 1 ? 0 : x->records_left - frame.cnt;
	}
}

/* The topics take turns in being first. */
static void take_all(struct leasing *x, struct share_lessee *l)
{
	uint32_t first = (uint32_t)x->turn % l->cnt;
	struct call *q = &x->job->q, wrapped = *q;

	for (uint32_t i = 0; i < l->cnt; i++)
		count(x, &l->v[i]);
	for (uint32_t i = 0; i < first; i++) {
		cur_get(&q->in, 16);
		in_text(q);
	}
	for (uint32_t i = first; i < first + l->cnt; i++) {
		struct source *s = &l->v[i % l->cnt];
		bool had_records = s->frames.len;

		take(x, i < l->cnt ? q : &wrapped, s);
		if (!had_records)
			count(x, s);
	}
}

/* Returns how long the item may still wait, from its start. */
static int64_t confirm_all(const struct leasing *x, struct share_lessee *l)
{
	/* The sender of a forwarded item gives up after the whole timeout. */
	int64_t max_ms = l->front->host->options->config.request_timeout_ms / 2;
	bool has_result = false, is_confirming = false;
	struct be_why why;

	for (struct source *s = l->v; s < l->v + l->cnt; s++) {
		int err = s->is_unconfirmed ? be_queue_confirm(s->worker, &why) : 0;

		s->is_unconfirmed = err == -EINPROGRESS;
		if (err && !s->is_unconfirmed) {
			buf_reset(&s->frames);
			s->err = err == -ENOMSG ? 0 : err;
		}
		is_confirming |= s->is_unconfirmed;
		has_result |= s->frames.len || s->err;
	}
	if (is_confirming || has_result)
		return is_confirming ? max_ms : 0;
	return x->is_settled ? MIN(x->wait_ms, max_ms) : max_ms;
}

/* Returns whether the item waits. */
static bool lease(struct leasing *x, struct share_lessee *l)
{
	struct group_job *j = x->job;
	int64_t mono_ms = j->r->host->mono_us / 1000, due_ms;

	if (!j->is_hurried)
		take_all(x, l);
	due_ms = l->start_ms + confirm_all(x, l);
	if (x->must_repeat)
		return group_job_wait(j);
	if (j->is_hurried || mono_ms >= due_ms)
		return false;
	for (const struct source *s = l->v; s < l->v + l->cnt; s++)
		if (s->worker)
			be_queue_wait(s->worker, x->has_records	 ? BE_WAIT_NONE
						 : x->is_settled ? BE_WAIT_RECORD
								 : BE_WAIT_SETTLED);
	group_job_sleep(j, due_ms);
	return group_job_wait(j);
}

/* Clients refresh their metadata and fetch again after NOT_LEADER, but pass most other errors on to
 * the application. */
static int lease_error(int err)
{
	if (err == -EACCES || err == -EPERM)
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	return !err		? ERROR_NONE
	       : err == -ENOENT ? ERROR_UNKNOWN_TOPIC_OR_PARTITION
				: ERROR_NOT_LEADER;
}

static void out_sources(struct group_job *j, uint32_t cnt, int err)
{
	static const struct source none;

	for (uint32_t i = 0; i < cnt; i++) {
		const struct source *s = !err && j->lessee && !j->lessee->v[i].is_unconfirmed
						 ? &j->lessee->v[i]
						 : &none;

		out_error(&j->q, lease_error(err ?: s->err));
		out_i64(&j->q, s->frames.len ? (int64_t)s->token : 0);
		out_bytes(&j->q, s->frames.data, s->frames.len);
	}
}

static int begin(struct group_job *j, const struct share_item *item, uint32_t cnt)
{
	struct share_lessee *l = take_over(j, item, cnt) ?: lessee_new(j, item->holder, cnt);

	if (!l)
		return -ENOMEM;
	timer_cancel(&l->linger);
	l->job = j;
	l->start_ms = j->r->host->mono_us / 1000;
	j->lessee = l;
	j->has_begun = true;
	return 0;
}

void share_lease(struct group_job *j, const struct share_item *item, int error)
{
	struct leasing x = { .job = j, .is_settled = true };
	struct call *q = &j->q;
	int32_t cnt;
	int err = !error				      ? 0
		  : error == ERROR_GROUP_ID_NOT_FOUND	      ? -ENOENT
		  : error == ERROR_GROUP_AUTHORIZATION_FAILED ? -EACCES
							      : -EHOSTUNREACH;

	share_holder_name(item->holder, x.holder);
	x.pid = in_i32(q);
	x.node = in_i32(q);
	x.wait_ms = in_i32(q);
	x.lease_ms = in_i32(q);
	x.turn = in_i32(q);
	x.records_left = in_i32(q);
	x.bytes_left = in_i32(q);
	cnt = in_cnt(q);
	if (q->in.err || cnt < 1 || cnt > (int32_t)SHARE_TOPICS_MAX || x.bytes_left < 0) {
		q->in.err = -EBADMSG;
		return;
	}
	if (!err && !j->has_begun)
		err = begin(j, item, (uint32_t)cnt);
	/* Without a lessee, a later item of the session has taken over. */
	if (!err && j->lessee && lease(&x, j->lessee))
		return;
	out_sources(j, (uint32_t)cnt, err);
	share_lease_leave(j);
}
