/*
 * DescribeProducers. The state of a partition's producers is in two places. The transaction
 * coordinators have the transactional producers, and write responses that list them. The broker
 * that received the request then adds the idempotent producers from its replica of each partition.
 * If it has no replica, it sends a query for that partition to the leader (forward.h).
 */
#include "daemon/coordinators/transactions/transactions_describe.h"
#include "daemon/kafka/transact.h"
#include "daemon/kafka/transact_job.h"
#include "replication/replica/part_inspect.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdlib.h>

/* The encoded length of a producer, with its empty set of tagged fields. */
#define PRODUCER_LEN 37U
/* The sequence tables that one step reads from their logs. */
#define SCANS_MAX 4U

struct producers_job {
	struct transact_job job;
	/* The second phase: the rest of the coordinator's response. */
	struct call rest;
	struct topic_key topic;
	int32_t topics_left, partitions_left;
	struct part_scan scan;
	uint64_t scanned; /* the serial of the topic that `scan` belongs to */
	struct forward_query query;
	struct forward asking;
	bool has_asked;	 /* the leader of the next partition */
	bool has_failed; /* a leader did not respond, so no other one is asked */
};

static void out_producer(struct call *q, const struct txn_writer *w, int32_t coordinator_epoch)
{
	out_i64(q, w->producer);
	out_i32(q, w->epoch);
	out_i32(q, w->last_sequence);
	out_i64(q, w->changed_ms);
	out_i32(q, coordinator_epoch);
	out_i64(q, w->start_offset);
	out_tags(q);
}

static void out_head(struct call *q, int32_t number, int error, const char *message, size_t cnt)
{
	out_i32(q, number);
	out_error(q, error);
	out_str(q, message);
	out_cnt(q, (int32_t)cnt);
}

/* ---- Transactional producers ---- */

struct writers {
	const struct txn_writer *v; /* sorted */
	size_t cnt;
	int32_t coordinator_epoch;
};

static int by_partition(const void *a, const void *b)
{
	const struct txn_writer *x = a, *y = b;

	if (x->topic_serial != y->topic_serial)
		return x->topic_serial < y->topic_serial ? -1 : 1;
	return (x->partition > y->partition) - (x->partition < y->partition);
}

static void out_writers(struct call *q, const struct writers *all, const struct be_partition *p)
{
	const struct txn_writer key = { .topic_serial = le64_load(p->topic->id),
					.partition = p->number };
	size_t first = ARRAY_SEARCH(i, 0, all->cnt, by_partition(&all->v[i], &key) < 0),
	       end = first;

	while (end < all->cnt && !by_partition(&all->v[end], &key))
		end++;
	out_head(q, (int32_t)p->number, ERROR_NONE, NULL, end - first);
	for (; first < end; first++)
		out_producer(q, &all->v[first], all->coordinator_epoch);
}

/* `all` is NULL if the coordinator is unavailable. Clients retry only after NOT_LEADER. */
static void out_partition(struct request *r, const struct be_topic *t, int error, void *ctx)
{
	const struct writers *all = ctx;
	struct call *q = &r->q;
	int32_t number = in_i32(q);
	const struct be_partition *p = error ? NULL : topic_partition(t, number);

	if (!p)
		out_head(q, number, error ? error : ERROR_UNKNOWN_TOPIC_OR_PARTITION, NULL, 0);
	else if (!all)
		out_head(q, number, ERROR_NOT_LEADER, "the transaction coordinator is unavailable",
			 0);
	else
		out_writers(q, all, p);
	out_tags(q);
	transact_limit_response(r);
}

/* Decodes the request and writes the whole response. */
static void out_topics(struct request *r, struct writers *all)
{
	out_i32(&r->q, 0); /* throttle time */
	request_walk(r, ACL_READ, out_partition, all);
}

static int run_writers(struct request *r, struct transact_job *job)
{
	struct buf found = { 0 };
	struct txn_moment now;
	int err = transactions_now(job->all, &now);
	size_t cnt;

	transactions_writers(job->all, &found);
	cnt = found.len / sizeof(struct txn_writer);
	if (!err)
		err = buf_err(&found);
	if (!err && cnt)
		qsort(found.data, cnt, sizeof(struct txn_writer), by_partition);
	if (!err)
		out_topics(r, &(struct writers){ (const void *)found.data, cnt, now.epoch });
	buf_fini(&found);
	return err ? err : transact_save_response(r, job);
}

static void respond_writers(struct request *r, struct transact_job *job)
{
	if (job->err)
		out_topics(r, NULL);
	else
		buf_put(r->q.out, job->saved.data, job->saved.len);
}

/* ---- Idempotent producers ---- */

/* One partition of a response. It borrows from the encoded bytes. */
struct entry {
	int32_t number;
	int error;
	struct word message;
	const void *producers; /* encoded */
	size_t cnt;
};

static struct entry in_entry(struct call *q)
{
	struct entry e = { .number = in_i32(q) };
	int32_t cnt;

	e.error = in_i16(q);
	e.message = in_text(q);
	cnt = in_cnt(q);
	e.producers = cnt > 0 ? cur_get(&q->in, (size_t)cnt * PRODUCER_LEN) : NULL;
	e.cnt = e.producers ? (size_t)cnt : 0;
	in_tags(q);
	return e;
}

/* Writes the error of `e`, or else the producers of both entries. */
static void out_entries(struct call *q, struct entry e, struct entry more)
{
	if (e.error)
		e.cnt = more.cnt = 0;
	out_i32(q, e.number);
	out_error(q, e.error);
	out_text(q, e.message);
	out_cnt(q, (int32_t)(e.cnt + more.cnt));
	buf_put(q->out, e.producers, e.cnt * PRODUCER_LEN);
	buf_put(q->out, more.producers, more.cnt * PRODUCER_LEN);
	out_tags(q);
}

/* Returns whether any partition of the topic has no error. */
static bool merge_topic(struct call *q, struct call *earlier, struct call *last)
{
	bool has_result = false;
	int32_t cnt;

	in_text(earlier);
	out_text(q, in_text(last));
	in_cnt(earlier);
	cnt = in_cnt(last);
	out_cnt(q, cnt);
	for (; cnt > 0 && !last->in.err; cnt--) {
		struct entry e = in_entry(earlier), more = in_entry(last);

		out_entries(q, more.error ? more : e, more);
		has_result |= !e.error && !more.error;
	}
	in_tags(earlier);
	in_tags(last);
	out_tags(q);
	return has_result;
}

static bool merge_writers(struct request *r, struct transact_job *job, struct call *earlier,
			  struct call *last)
{
	bool has_result = false;
	int32_t cnt;

	in_i32(earlier); /* throttle time */
	out_i32(&r->q, in_i32(last));
	in_cnt(earlier);
	cnt = in_cnt(last);
	out_cnt(&r->q, cnt);
	for (; cnt > 0 && !last->in.err; cnt--)
		has_result |= merge_topic(&r->q, earlier, last);
	out_tags(&r->q);
	if (earlier->in.err || last->in.err)
		r->q.in.err = -EBADMSG;
	return has_result;
}

/* The functions below return a Kafka error code, or -EAGAIN if the step must run again. */

static int ask_leader(struct request *r, const struct be_partition *p)
{
	struct producers_job *job = r->state;
	struct call q = { .out = &job->query.request };

	if (forward_origin(r) || job->has_failed || !part_leader(p))
		return ERROR_NOT_LEADER;
	memcpy(job->query.topic_id, p->topic->id, sizeof(job->query.topic_id));
	job->query.partition = p->number;
	buf_reset(q.out);
	out_i16(&q, API_DESCRIBE_PRODUCERS);
	out_i16(&q, 0);	   /* the version */
	out_i32(&q, 0);	   /* the correlation ID */
	out_str(&q, NULL); /* the client ID */
	q.is_flexible = true;
	out_tags(&q);
	out_cnt(&q, 1);
	out_str(&q, p->topic->name);
	out_cnt(&q, 1);
	out_i32(&q, (int32_t)p->number);
	out_tags(&q);
	out_tags(&q);
	if (buf_err(q.out))
		return ERROR_NOT_LEADER;
	job->has_asked = true;
	forward_ask_leader(&job->asking, r, &job->query);
	return -EAGAIN;
}

static int take_answer(struct producers_job *job, struct entry *ret)
{
	struct call q = { .is_flexible = true };

	job->has_asked = false;
	job->has_failed = job->asking.result != FORWARD_ANSWERED;
	cur_init(&q.in, job->query.response.data, job->query.response.len);
	in_i32(&q); /* throttle time */
	in_cnt(&q);
	in_text(&q);
	in_cnt(&q);
	*ret = in_entry(&q);
	return job->has_failed || q.in.err ? ERROR_NOT_LEADER : ret->error;
}

static int read_replica(struct be_partition *p, struct part_scan *scan, struct buf *encoded)
{
	struct call q = { .is_flexible = true, .out = encoded };
	struct buf found = { 0 };
	int err = part_producers(p, scan, &found);
	const struct part_producer *v = (const void *)found.data;

	for (size_t i = 0; !err && i < found.len / sizeof(*v); i++)
		out_producer(&q,
			     &(struct txn_writer){ .producer = v[i].id,
						   .epoch = (int16_t)v[i].epoch,
						   .last_sequence = (int32_t)v[i].last_sequence,
						   .changed_ms = v[i].used_ms,
						   .start_offset = -1 },
			     -1);
	buf_fini(&found);
	if (!err)
		err = buf_err(encoded);
	return err == -EINPROGRESS ? -EAGAIN : err ? request_error(err) : ERROR_NONE;
}

/* `encoded` is the memory for ret->producers. */
static int find_idempotent(struct request *r, int32_t number, unsigned *scan_cnt,
			   struct buf *encoded, struct entry *ret)
{
	struct producers_job *job = r->state;
	struct be_partition *p;
	struct be_topic *t;
	struct be_why why;
	int err;

	if (job->has_asked)
		return take_answer(job, ret);
	err = request_topic(r, &job->topic, ACL_READ, MAY_READ, &t);
	p = err ? NULL : topic_partition(t, number);
	if (!p)
		return err ? err : ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	if (part_is_remote(p) || p->is_elsewhere)
		return ask_leader(r, p);
	err = request_open(r, p, &why);
	if (err)
		return err == -EAGAIN ? err : request_error(err);
	if (!part_log(p).knows_senders && (*scan_cnt)++ >= SCANS_MAX)
		return -EAGAIN;
	if (job->scanned != t->serial)
		part_scan_fini(&job->scan);
	job->scanned = t->serial;
	err = read_replica(p, &job->scan, encoded);
	*ret = (struct entry){ .producers = encoded->data, .cnt = encoded->len / PRODUCER_LEN };
	return err;
}

/* Copies the next partition of the coordinator's response, and adds to it. Returns false if that
 * must wait for the next step. */
static bool amend_partition(struct request *r, unsigned *scan_cnt)
{
	struct producers_job *job = r->state;
	struct call rest = job->rest, *q = &r->q;
	struct entry e = in_entry(&rest), more = { 0 };
	struct buf encoded = { 0 };

	if (!e.error && !rest.in.err)
		e.error = find_idempotent(r, e.number, scan_cnt, &encoded, &more);
	if (e.error != -EAGAIN) {
		out_entries(q, e, more);
		part_scan_fini(&job->scan);
		job->rest = rest;
	}
	buf_fini(&encoded);
	return e.error != -EAGAIN;
}

static void end_topic(struct request *r, struct producers_job *job)
{
	in_tags(&job->rest);
	out_tags(&r->q);
	job->topics_left--;
	job->topic.name.text = NULL;
}

static void amend_topics(struct request *r)
{
	struct producers_job *job = r->state;
	struct call *q = &r->q;
	unsigned scan_cnt = 0;

	while (job->topics_left > 0 && !q->in.err) {
		if (!job->topic.name.text) {
			in_topic_key(&job->rest, false, &job->topic);
			job->partitions_left = in_cnt(&job->rest);
			out_topic_key(q, false, &job->topic);
			out_cnt(q, job->partitions_left);
		} else if (job->partitions_left <= 0) {
			end_topic(r, job);
		} else if (amend_partition(r, &scan_cnt)) {
			job->partitions_left--;
		} else {
			request_then(r, amend_topics);
			return;
		}
		q->in.err = r->owner ? job->rest.in.err : -ENOTCONN;
		transact_limit_response(r);
	}
	out_tags(q);
}

static void amend(struct request *r)
{
	struct producers_job *job = r->state;

	job->rest = transact_take_response(r, &job->job);
	out_i32(&r->q, in_i32(&job->rest)); /* throttle time */
	job->topics_left = in_cnt(&job->rest);
	out_cnt(&r->q, job->topics_left);
	amend_topics(r);
}

static void fini_producers(struct request *r, struct transact_job *job)
{
	struct producers_job *p = CONTAINER_OF(job, struct producers_job, job);

	part_scan_fini(&p->scan);
	forward_fini(&p->asking);
	buf_fini(&p->query.request);
	buf_fini(&p->query.response);
}

void transact_describe_producers(struct request *r)
{
	static const struct transact_ops ops = { .run = run_writers,
						 .respond = respond_writers,
						 .fini = fini_producers,
						 .merge = merge_writers };
	struct transact_job *job = transact_job_new(r, sizeof(struct producers_job), &ops);
	const struct forward_origin *origin = forward_origin(r);

	if (!job)
		return;
	if (origin && origin->moment.epoch == FORWARD_QUERY_EPOCH) {
		out_topics(r, &(struct writers){ 0 });
		amend(r);
		return;
	}
	job->amend = amend;
	out_topics(r, NULL);
	transact_start(r);
}
