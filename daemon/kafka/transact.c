/* InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn. */
#include "daemon/kafka/transact.h"

#include "daemon/kafka/connection.h"
#include "daemon/kafka/transact_job.h"

#include <errno.h>

/* ---- InitProducerId ---- */

struct init_job {
	struct transact_job job;
	int32_t timeout_ms;
	bool is_empty;
};

/* The request must start with the transactional ID. */
static int initialize(struct request *r, struct transact_job *job, int32_t timeout_ms)
{
	int err = r->err == -EEXIST ? 0 : r->err;

	if (!err)
		err = request_count(r, transactions_create_topics(job->all, request_token(r)));
	if (err)
		return err == -EINPROGRESS ? err : -EHOSTUNREACH;
	return transactions_init_producer(job->all, &job->client, in_text(&r->q), timeout_ms,
					  0777U & ~(uint32_t)job->umask);
}

static int run_init(struct request *r, struct transact_job *job)
{
	const struct init_job *init = CONTAINER_OF(job, struct init_job, job);

	if (init->is_empty || (job->client.producer < 0) != (job->client.epoch < 0))
		return -EINVAL;
	if (init->timeout_ms <= 0 ||
	    init->timeout_ms > r->host->options->config.transaction_timeout_ms)
		return -ERANGE;
	return initialize(r, job, init->timeout_ms);
}

static void respond_init(struct request *r, struct transact_job *job)
{
	out_i32(&r->q, 0); /* throttle time */
	out_error(&r->q, job->err == -EINVAL   ? ERROR_INVALID_REQUEST
			 : job->err == -ERANGE ? ERROR_INVALID_TRANSACTION_TIMEOUT
					       : transact_error(r, job->err));
	out_i64(&r->q, job->err ? -1 : job->client.producer);
	out_i16(&r->q, (int16_t)(job->err ? -1 : job->client.epoch));
	out_tags(&r->q);
}

void transact_init_producer_id(struct request *r)
{
	static const struct transact_ops ops = { .run = run_init, .respond = respond_init };
	struct init_job *init = transact_job_new(r, sizeof(*init), &ops);
	struct call ahead = r->q;

	if (!init)
		return;
	init->is_empty = !in_text(&ahead).len;
	transact_in_id(r, &init->job);
	init->timeout_ms = in_i32(&r->q);
	if (r->q.version >= 3)
		transact_in_producer(r, &init->job);
	transact_start(r);
}

/* ---- AddPartitionsToTxn and AddOffsetsToTxn ---- */

/* Both only begin the transaction. Its batches and offsets name their own targets, and permissions
 * are checked when they arrive. */
static int run_begin(struct request *r, struct transact_job *job)
{
	if (r->q.key == API_ADD_OFFSETS_TO_TXN)
		transactions_note_offsets(job->all, &job->client, false);
	return transactions_begin(job->all, &job->client);
}

/* Decodes the request, and writes a response with that error for each partition. */
static void echo_partitions(struct request *r, struct transact_job *job, int error)
{
	struct call *q = &r->q;
	int32_t topic_cnt;

	transact_in_id(r, job);
	transact_in_producer(r, job);
	topic_cnt = in_cnt(q);
	out_i32(q, 0); /* throttle time */
	out_cnt(q, topic_cnt);
	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		int32_t cnt;

		out_text(q, in_text(q));
		cnt = in_cnt(q);
		out_cnt(q, cnt);
		for (; cnt > 0 && !q->in.err; cnt--) {
			out_i32(q, in_i32(q));
			out_error(q, error);
			out_tags(q);
		}
		in_tags(q);
		out_tags(q);
	}
	out_tags(q);
}

static void respond_partitions(struct request *r, struct transact_job *job)
{
	echo_partitions(r, job, transact_error(r, job->err));
}

void transact_add_partitions(struct request *r)
{
	static const struct transact_ops ops = { .run = run_begin, .respond = respond_partitions };
	struct transact_job *job = transact_job_new(r, sizeof(*job), &ops);

	if (!job)
		return;
	echo_partitions(r, job, ERROR_NONE);
	transact_start(r);
}

/* librdkafka, which sends version 0, does not initialize again after UNKNOWN_PRODUCER_ID here. Its
 * offsets are rejected instead, and it gets that error when it aborts. */
static void respond_offsets(struct request *r, struct transact_job *job)
{
	out_i32(&r->q, 0); /* throttle time */
	out_error(&r->q, transact_error(r, job->err == -ESRCH && !r->q.version ? 0 : job->err));
	out_tags(&r->q);
}

void transact_add_offsets(struct request *r)
{
	static const struct transact_ops ops = { .run = run_begin, .respond = respond_offsets };
	struct transact_job *job = transact_job_new(r, sizeof(*job), &ops);

	if (!job)
		return;
	transact_in_id(r, job);
	transact_in_producer(r, job);
	in_text(&r->q); /* the group */
	transact_start(r);
}

/* ---- EndTxn ---- */

struct end_job {
	struct transact_job job;
	bool commits, may_repeat;
};

static int run_end(struct request *r, struct transact_job *job)
{
	bool commits = CONTAINER_OF(job, struct end_job, job)->commits;
	int64_t timeout_ms = r->host->options->config.transaction_timeout_ms;
	struct txn_client *c = &job->client;
	int err;

	/* From version 5 on, EndTxn also ends an epoch. */
	c->is_v2 = r->q.version >= 5;
	err = request_count(r, transactions_end(job->all, c, commits, request_token(r)));
	/* Such a client never initializes again. Its own timeout is lost with its ID. */
	if (err == -ESRCH && !commits && c->is_v2 && c->producer >= 0)
		return initialize(r, job, (int32_t)MIN(timeout_ms, INT32_MAX));
	/* An unknown producer has nothing to abort. The Java client would repeat the request for
	 * ever, but librdkafka, which sends version 1 at most, needs the error: see above. */
	return err == -ESRCH && !commits && r->q.version >= 2 ? 0 : err;
}

static void respond_end(struct request *r, struct transact_job *job)
{
	bool has_epoch = !job->err && job->client.is_v2;

	out_i32(&r->q, 0); /* throttle time */
	out_error(&r->q, transact_error(r, job->err));
	if (r->q.version >= 5) {
		out_i64(&r->q, has_epoch ? job->client.producer : -1);
		out_i16(&r->q, (int16_t)(has_epoch ? job->client.epoch : -1));
	}
	out_tags(&r->q);
}

/*
 * Nothing shows how old the first EndTxn on a connection is, or the first since a transaction has
 * ended on it. KafkaJS, which sends version 1 at most, would not repeat it. So this broker does,
 * unless the client has left.
 */
static void repeat_first_end(struct request *r)
{
	struct end_job *end = r->state;
	struct call response = { 0 };
	int error;

	if (!r->connection || buf_err(&r->response))
		return;
	cur_init(&response.in, r->response.data + r->header_len, r->response.len - r->header_len);
	in_i32(&response); /* throttle time */
	error = in_i16(&response);
	if (!error)
		r->connection->seen = (struct txn_moment){ 0 };
	if (error != ERROR_CONCURRENT_TRANSACTIONS || !end->may_repeat)
		return;
	end->may_repeat = false;
	request_rewind(r);
	request_then(r, transact_start);
}

void transact_end(struct request *r)
{
	static const struct transact_ops ops = { .run = run_end, .respond = respond_end };
	struct end_job *end = transact_job_new(r, sizeof(*end), &ops);

	if (!end)
		return;
	transact_in_id(r, &end->job);
	transact_in_producer(r, &end->job);
	end->commits = in_i8(&r->q);
	end->job.amend = r->q.version <= 1 ? repeat_first_end : NULL;
	end->may_repeat = !transact_has_seen(r, &end->job);
	transact_start(r);
}
