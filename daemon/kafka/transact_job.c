#include "daemon/kafka/transact_job.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/kafka/connection.h"
#include "lib/base/assert.h"

#include <errno.h>
#include <stdlib.h>

static void job_free(struct request *r)
{
	struct transact_job *job = r->state;

	forward_fini(&job->forward);
	state_turn_fini(&job->turn);
	if (job->ops->fini)
		job->ops->fini(r, job);
	buf_fini(&job->saved);
	buf_fini(&job->merged);
	free(job);
}

void *transact_job_new(struct request *r, size_t size, const struct transact_ops *ops)
{
	const struct forward_origin *origin = forward_origin(r);
	struct transact_job *job = calloc(1, size);

	if (!job) {
		r->q.in.err = -ENOMEM;
		return NULL;
	}
	job->ops = ops;
	job->client = (struct txn_client){ .producer = -1, .epoch = -1, .who = &r->who };
	job->client.is_v2 = (r->q.key == API_PRODUCE && r->q.version >= 12) ||
			    (r->q.key == API_TXN_OFFSET_COMMIT && r->q.version >= 5);
	job->umask = origin ? origin->umask : request_umask(r);
	r->state = job;
	r->on_free = job_free;
	return job;
}

void transact_in_id(struct request *r, struct transact_job *job)
{
	struct word id = in_text(&r->q);

	txn_name_of(id.text ? id : (struct word){ "", 0 }, job->client.name);
}

void transact_in_producer(struct request *r, struct transact_job *job)
{
	job->client.producer = in_i64(&r->q);
	job->client.epoch = in_i16(&r->q);
}

/* ---- Responses of read-only requests ---- */

int transact_save_response(struct request *r, struct transact_job *job)
{
	buf_reset(&job->saved);
	if (buf_err(&r->response))
		return -ENOMEM;
	buf_put(&job->saved, r->response.data + r->header_len, r->response.len - r->header_len);
	request_rewind(r);
	return buf_err(&job->saved);
}

struct call transact_take_response(struct request *r, struct transact_job *job)
{
	struct call reader = { .is_flexible = r->q.is_flexible };

	if (transact_save_response(r, job))
		r->q.in.err = -ENOMEM;
	cur_init(&reader.in, job->saved.data, job->saved.len);
	return reader;
}

void transact_limit_response(struct request *r)
{
	if (r->response.len > FORWARD_BYTES_MAX)
		r->q.in.err = -EMSGSIZE;
}

/* ---- Steps ---- */

static void route(struct request *r);

/* The first shard from `shard` on that the request needs, or the number of shards. */
static uint32_t next_shard(const struct request *r, uint32_t shard)
{
	const struct transact_job *job = r->state;
	uint32_t cnt = coordinator_shard_cnt(r->host->groups);

	while (shard < cnt && job->ops->needs && !job->ops->needs(r, shard))
		shard++;
	return shard;
}

/* Merges the response with the earlier ones. Returns true if another shard is asked next. */
static bool merge(struct request *r, struct transact_job *job)
{
	struct call earlier = { .is_flexible = r->q.is_flexible }, last;
	uint32_t next = next_shard(r, job->shard + 1);
	struct buf spare = job->merged;

	if (job->merged.len) {
		last = transact_take_response(r, job);
		cur_init(&earlier.in, job->merged.data, job->merged.len);
		if (r->q.in.err || !job->ops->merge(r, job, &earlier, &last))
			return false;
		transact_limit_response(r);
	}
	if (r->q.in.err || next >= coordinator_shard_cnt(r->host->groups))
		return false;
	r->q.in.err = r->owner ? transact_save_response(r, job) : -ENOTCONN;
	if (r->q.in.err)
		return false;
	job->merged = job->saved;
	job->saved = spare;
	job->shard = next;
	job->tag = forward_tag(r->host, next);
	request_then(r, route);
	return true;
}

static void amend(struct request *r)
{
	struct transact_job *job = r->state;

	if (forward_origin(r) || (job->tag && job->ops->merge && !r->q.in.err && merge(r, job)))
		return;
	if (job->amend && !r->q.in.err)
		job->amend(r);
}

/* Returns NULL if this broker and the tag disagree on whether the coordinators are spread. */
static struct transactions *shard_of(const struct request *r, const struct transact_job *job)
{
	if (!forward_is_current(r->host, job->tag))
		return NULL;
	return transactions_at(r->host->transactions, job->shard);
}

static void respond(struct request *r, int err)
{
	struct transact_job *job = r->state;
	struct txn_moment now;

	if (!transactions_now(shard_of(r, job), &now))
		forward_set_seen(r, job->tag, now);
	job->err = err;
	request_rewind(r);
	job->ops->respond(r, job);
	amend(r);
}

static void on_confirmed(struct request *r)
{
	const struct transact_job *job = r->state;

	/* The response must wait until the coordinator's log is durable. */
	PRE(!request_is_waiting(r));
	respond(r, r->err ? -ETIMEDOUT : job->err);
}

static void confirm(struct request *r, const struct txn_moment *began)
{
	const struct transact_job *job = r->state;
	struct transactions *all = job->all;
	/* A single broker syncs what decides the outcome of a transaction, but not its contents. */
	bool adds = r->q.key == API_PRODUCE || r->q.key == API_TXN_OFFSET_COMMIT;
	int err = request_count(
		r, transactions_confirm(all, job->client.name, adds, began, request_token(r)));

	if (!job->err && r->q.key == API_END_TXN && (!err || err == -EINPROGRESS))
		err = request_count(
			r, transactions_await_commit(all, job->client.name, request_token(r)));
	if (err && err != -EINPROGRESS) {
		respond(r, -ETIMEDOUT);
	} else if (request_is_waiting(r)) {
		r->is_submitted = r->q.key == API_PRODUCE;
		request_then(r, on_confirmed);
	} else {
		respond(r, job->err);
	}
}

/* The request was not run. Another broker that has forwarded it sends it again. */
static void turn_away(struct request *r, enum forwarded_kind verdict)
{
	struct forward_origin *origin = forward_origin(r);

	if (origin)
		origin->verdict = verdict;
	else
		respond(r, verdict == FORWARDED_OUTDATED ? -EBUSY : -EHOSTUNREACH);
}

/* The batches of a Produce count against producer_byte_rate instead. */
static bool writes_state(const struct request *r)
{
	return r->q.key == API_INIT_PRODUCER_ID || r->q.key == API_ADD_PARTITIONS_TO_TXN ||
	       r->q.key == API_ADD_OFFSETS_TO_TXN || r->q.key == API_TXN_OFFSET_COMMIT ||
	       r->q.key == API_END_TXN;
}

static void run(struct request *r)
{
	struct transact_job *job = r->state;
	struct transactions *all = shard_of(r, job);
	WORK_ON(OF_TRANSACTIONS, job->ops->merge ? NULL : job->client.name);
	struct txn_moment began;

	job->all = all;
	if (transactions_now(all, &began)) {
		turn_away(r, FORWARDED_ELSEWHERE);
		return;
	}
	if (work.name && quarantine_has(work.kind, work.name)) {
		respond(r, -EHOSTUNREACH);
		return;
	}
	if (r->q.key == API_END_TXN && transactions_doubt_end(all, &job->client, &job->seen)) {
		respond(r, -EBUSY);
		return;
	}
	if (r->q.key != API_PRODUCE &&
	    transactions_changed_since(all, job->client.name, &job->since)) {
		turn_away(r, FORWARDED_OUTDATED);
		return;
	}
	if (writes_state(r) && state_turn_waits(&job->turn, r)) {
		request_then(r, run);
		return;
	}
	request_rewind(r);
	state_turn_begin(&job->turn, r);
	job->err = job->ops->run(r, job);
	if (writes_state(r))
		state_turn_end(&job->turn, r);
	if (job->err == -EINPROGRESS) {
		/* The request may have begun the transaction, which does not outdate it. */
		if (!transactions_now(all, &began))
			job->since = began;
		request_then(r, run);
		return;
	}
	PRE(!request_is_waiting(r));
	confirm(r, &began);
}

static void on_forwarded(struct request *r)
{
	const struct transact_job *job = r->state;

	if (job->forward.result == FORWARD_LOCAL && r->connection)
		transact_start(r);
	else if (job->forward.result != FORWARD_ANSWERED)
		respond(r, -ETIMEDOUT);
	else
		amend(r);
}

/* Whether this broker cannot commit a change of the job's coordinator. */
static bool is_cut_off(struct request *r, const struct transact_job *job)
{
	const struct be_topic *t =
		r->host->ops->is_isolated(r->host) ? host_topic_find(r->host, OFFSETS_TOPIC) : NULL;

	return t && job->shard < t->part_cnt && request_is_cut_off(r, t->parts[job->shard]);
}

static void route(struct request *r)
{
	const struct forward_origin *origin = forward_origin(r);
	struct transact_job *job = r->state;
	bool is_local = !transactions_now(shard_of(r, job), &job->since);

	/* Produce copies its batches only if it has to. */
	if (r->q.key != API_PRODUCE || !(is_local || origin))
		request_keep(r);
	if (r->q.in.err)
		return;
	r->is_changing = true;
	if (origin)
		job->since = origin->moment;
	job->seen = origin ? origin->moment : forward_seen(r, job->tag);
	if (!origin && is_cut_off(r, job)) {
		respond(r, -ETIMEDOUT);
	} else if (is_local || origin || !r->host->cluster) {
		run(r);
	} else if (r->bytes.len > FORWARD_BYTES_MAX) {
		respond(r, -EMSGSIZE);
	} else {
		forward_start(&job->forward, r, job->tag);
		request_then(r, on_forwarded);
	}
}

bool transact_has_seen(const struct request *r, const struct transact_job *job)
{
	const uint32_t shard = transactions_shard_of(r->host, job->client.name);

	return forward_seen(r, forward_tag(r->host, shard)).offset;
}

void transact_start(struct request *r)
{
	const struct forward_origin *origin = forward_origin(r);
	struct transact_job *job = r->state;

	buf_reset(&job->merged);
	if (origin)
		job->shard = forward_shard(origin->tag);
	else if (job->ops->merge)
		job->shard = next_shard(r, 0) % coordinator_shard_cnt(r->host->groups);
	else
		job->shard = transactions_shard_of(r->host, job->client.name);
	job->tag = origin ? origin->tag : forward_tag(r->host, job->shard);
	route(r);
}

/* ---- Errors ---- */

/* The first version of each request that has PRODUCER_FENCED and TRANSACTION_ABORTABLE. */
static const struct {
	int16_t fenced, abortable;
} versions[API_KEY_CNT] = {
	[API_PRODUCE] = { INT16_MAX, 11 },	    [API_INIT_PRODUCER_ID] = { 4, 5 },
	[API_ADD_PARTITIONS_TO_TXN] = { 2, 5 },	    [API_ADD_OFFSETS_TO_TXN] = { 2, 4 },
	[API_TXN_OFFSET_COMMIT] = { INT16_MAX, 4 }, [API_END_TXN] = { 2, 4 },
};

/* An error after which the client aborts the transaction and continues. */
static int abortable_error(const struct call *q)
{
	if (q->version >= versions[q->key].abortable)
		return ERROR_TRANSACTION_ABORTABLE;
	if (q->key == API_PRODUCE)
		return ERROR_INVALID_TXN_STATE;
	return q->key == API_TXN_OFFSET_COMMIT && q->version >= 3 ? ERROR_ILLEGAL_GENERATION
								  : ERROR_UNKNOWN_PRODUCER_ID;
}

bool transact_is_streams(const struct call *q)
{
	return q->client_id.len &&
	       memmem(q->client_id.text, q->client_id.len, STREAMS_MARK, strlen(STREAMS_MARK));
}

/* Kafka Streams survives an expiry only with Kafka's errors, which are fatal for librdkafka. The
 * versions tell them apart, except that older Streams sends the same Produce as librdkafka. */
static bool expects_fencing(const struct call *q)
{
	return q->version >= MIN(versions[q->key].fenced, versions[q->key].abortable) ||
	       (q->key == API_PRODUCE && transact_is_streams(q));
}

static enum txn_expiry expiry_of(const struct request *r, int err)
{
	const struct transact_job *job = r->state;
	struct transactions *all = shard_of(r, job);

	if (err != -ESRCH && err != -ECONNABORTED && err != -EPROTO)
		return TXN_NOT_EXPIRED;
	return all && expects_fencing(&r->q) ? transactions_expiry(all, &job->client)
					     : TXN_NOT_EXPIRED;
}

int transact_error(const struct request *r, int err)
{
	const struct call *q = &r->q;
	bool adds = q->key == API_PRODUCE || q->key == API_TXN_OFFSET_COMMIT;
	enum txn_expiry expiry = expiry_of(r, err);

	/* The Java client does not expect this error from TxnOffsetCommit. */
	if (expiry == TXN_ID_EXPIRED && q->key != API_TXN_OFFSET_COMMIT)
		return ERROR_INVALID_PRODUCER_ID_MAPPING;
	/* Streams shuts down after an abortable error, but starts a new epoch if it is fenced. */
	if (err == -ECONNABORTED && transact_is_streams(q))
		err = -EIDRM;
	switch (expiry == TXN_NOT_EXPIRED ? err : -EIDRM) {
	case 0:
		return ERROR_NONE;
	case -EACCES:
		return ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
	case -EIDRM:
		return q->version >= versions[q->key].fenced ? ERROR_PRODUCER_FENCED
							     : ERROR_INVALID_PRODUCER_EPOCH;
	case -ESRCH:
		return adds ? abortable_error(q) : ERROR_UNKNOWN_PRODUCER_ID;
	case -ECONNABORTED:
		return abortable_error(q);
	case -EPROTO:
		return ERROR_INVALID_TXN_STATE;
	default:
		break;
	}
	if (q->key == API_PRODUCE && q->version >= 12 && err == -EBUSY)
		return ERROR_CONCURRENT_TRANSACTIONS;
	/* NOT_LEADER makes the client refresh its metadata, and so leave an isolated broker. */
	if (q->key == API_PRODUCE)
		return request_error(err);
	return err == -EBUSY && !adds ? ERROR_CONCURRENT_TRANSACTIONS
				      : ERROR_COORDINATOR_NOT_AVAILABLE;
}
