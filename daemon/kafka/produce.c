/*
 * Produce without a transaction. Each batch is one atomic append. The partition leader checks the
 * sequence numbers of idempotent producers, so no state in this file decides what is stored.
 *
 *   prepare   opens the logs, and may run several times
 *   submit    appends every batch
 *   conclude  runs when the batches are as durable as required
 */
#include "daemon/kafka/produce.h"

#include "daemon/kafka/connection.h"
#include "daemon/kafka/intake.h"
#include "daemon/kafka/transact.h"
#include "lib/base/array.h"
#include "lib/base/assert.h"
#include "lib/base/sequence.h"
#include "lib/record/compressed.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The partitions for which a connection remembers a failed batch. */
#define FAILURES_MAX 16384U
/* Older requests get UNKNOWN_PRODUCER_ID instead of the retry that track_failure() describes. */
#define RESUMES_SINCE 7

/* The append for one struct produce_part. */
struct append {
	struct completion done;
	struct request *request;
	struct produce_part *part;
	struct be_partition *partition; /* valid during a step, and until the append has failed */
	uint64_t topic;			/* its serial */
	uint32_t ticket;
	int64_t sender; /* sequence_client_id(); -1: the batch is not idempotent */
	uint32_t sequence, next_sequence;
};

struct job {
	struct produce produce;
	struct append appends[];
};

/* ---- Batches that follow a failed one ---- */

/* An element of connection.failures, which is sorted by topic and partition. */
struct failure {
	uint64_t topic;
	int32_t partition;
	int error;
	int64_t sender;
	uint32_t next_sequence;
	int32_t resume_at; /* the sequence number at which an unknown producer may continue, or -1
			    */
};

static bool is_sequence_error(int error)
{
	return error == ERROR_OUT_OF_ORDER_SEQUENCE || error == ERROR_UNKNOWN_PRODUCER_ID;
}

/* Returns NULL if the partition has no entry. *ret_idx is its place in either case. */
static struct failure *find_failure(const struct buf *all, const struct append *a, size_t *ret_idx)
{
	struct failure *v = (struct failure *)all->data;
	size_t cnt = all->len / sizeof(*v);
	size_t lo = ARRAY_SEARCH(i, 0, cnt,
				 v[i].topic != a->topic ? v[i].topic < a->topic
							: v[i].partition < a->part->partition);

	*ret_idx = lo;
	return lo < cnt && v[lo].topic == a->topic && v[lo].partition == a->part->partition ? &v[lo]
											    : NULL;
}

/* Whether the batch is the awaited retry of an unknown producer. An earlier batch ends the wait. */
static bool resumes(const struct append *a)
{
	const struct connection *c = a->request->connection;
	size_t idx;
	struct failure *f = c ? find_failure(&c->failures, a, &idx) : NULL;
	int32_t ahead;

	if (!f || f->sender != a->sender || f->resume_at < 0)
		return false;
	ahead = sequence_diff(a->sequence, (uint32_t)f->resume_at);
	if (ahead <= 0)
		f->resume_at = -1;
	return !ahead;
}

/* Removes the partition's entry, if it has one. Returns the position for a new entry. */
static size_t take_failure(struct buf *all, const struct append *a, struct failure *ret)
{
	struct failure *v = (struct failure *)all->data;
	size_t cnt = all->len / sizeof(*v), lo;

	*ret = (struct failure){ .sender = -1 };
	if (find_failure(all, a, &lo)) {
		*ret = v[lo];
		memmove(v + lo, v + lo + 1, (cnt - lo - 1) * sizeof(*v));
		all->len -= sizeof(*v);
	}
	return lo;
}

/*
 * The leader rejects the batches in flight after a failed one as out of order. They get a retriable
 * error instead. Otherwise librdkafka would start a new epoch and renumber the failed batch too,
 * which duplicates that batch if an earlier attempt has stored it.
 *
 * UNKNOWN_PRODUCER_ID is fatal for a batch that librdkafka has sent before. Accepting the batch
 * at once, as Kafka does, could skip an earlier one that has failed elsewhere. It gets a retriable
 * error instead. A client retries its oldest batch first, so that retry is accepted.
 */
static void track_failure(struct buf *all, const struct append *a)
{
	struct produce_part *part = a->part;
	struct failure f, *v;
	size_t pos = take_failure(all, a, &f), cnt = all->len / sizeof(f);
	int32_t resume_at =
		f.sender == a->sender && f.next_sequence == a->sequence ? f.resume_at : -1;

	if (is_sequence_error(part->error) && f.sender == a->sender &&
	    f.next_sequence == a->sequence)
		produce_fail(part, f.error, "the previous batch of this producer failed");
	if (part->error == ERROR_UNKNOWN_PRODUCER_ID && a->request->q.version >= RESUMES_SINCE) {
		produce_fail(part, ERROR_NOT_LEADER,
			     "the producer is unknown; send the batch again");
		resume_at = (int32_t)a->sequence;
	}
	if (!part->error || is_sequence_error(part->error) ||
	    part->error == ERROR_INVALID_PRODUCER_EPOCH || cnt == FAILURES_MAX ||
	    buf_reserve(all, sizeof(f)))
		return;
	v = (struct failure *)all->data;
	memmove(v + pos + 1, v + pos, (cnt - pos) * sizeof(f));
	v[pos] = (struct failure){
		.topic = a->topic,
		.partition = part->partition,
		.error = part->error == ERROR_REQUEST_TIMED_OUT ? part->error : ERROR_NOT_LEADER,
		.sender = a->sender,
		.next_sequence = a->next_sequence,
		.resume_at = resume_at,
	};
	all->len += sizeof(f);
}

/* ---- Steps ---- */

static void conclude(struct request *r)
{
	struct job *job = r->state;
	bool has_failed = false;

	/* The response acknowledges the batches, so no append may still wait for replicas. */
	PRE(r->is_submitted && !request_is_waiting(r));
	for (uint32_t i = 0; i < job->produce.cnt; i++)
		has_failed =
			has_failed || (job->appends[i].sender >= 0 && job->appends[i].part->error);
	/* Failures are tracked in the order of the requests. */
	if (has_failed && connection_wait_turn(r)) {
		request_then(r, conclude);
		return;
	}
	for (uint32_t i = 0; r->connection && i < job->produce.cnt; i++)
		if (job->appends[i].sender >= 0 && (has_failed || r->connection->failures.len))
			track_failure(&r->connection->failures, &job->appends[i]);
	produce_respond(r, &job->produce);
}

static void set_result(struct append *a, const struct part_appended *done)
{
	a->part->offset = done->offset;
	a->part->append_time_ms = done->is_stamped ? done->timestamp_ms : -1;
}

/* A failover may have stored the records at another offset than the first attempt did. */
static void take_result(struct append *a, int err, const struct be_why *why)
{
	struct part_appended done;

	if (err)
		produce_fail(a->part, request_change_error(err), why ? why->text : NULL);
	else if (part_answer(a->partition, a->ticket, &done))
		set_result(a, &done);
	else
		a->part->offset = -1;
}

static void on_replicated(struct completion *token, int err, const struct be_why *why)
{
	struct append *a = CONTAINER_OF(token, struct append, done);

	take_result(a, err, why);
	request_resume(a->request);
}

static void on_flushed(struct completion *token, int err, const struct be_why *why)
{
	request_resume(CONTAINER_OF(token, struct append, done)->request);
}

/* The stricter one of the topic's and the producer's `acks` decides about replication. Only the
 * producer's decides whether the response waits for the sync. */
static enum part_until until_of(const struct append *a, int16_t acks)
{
	const struct be_topic *t = a->partition->topic;

	if (acks < 0 || a->sender >= 0)
		return PART_COMMITTED;
	return t->acks == BE_ACKS_ALL ? topic_write_level(t) : PART_WRITTEN;
}

/* On a single broker the offset is final, but the response may wait for a sync. */
static void await_flush(struct append *a, int16_t acks)
{
	int err;

	a->done.done = on_flushed;
	err = part_wait(a->partition, until_of(a, acks), &a->done);
	if (err == -EINPROGRESS)
		request_suspend(a->request);
	else if (err)
		take_result(a, -EHOSTUNREACH, NULL);
}

static void await_replicas(struct append *a, int16_t acks)
{
	int err = part_wait(a->partition, until_of(a, acks), &a->done);

	if (err == -EINPROGRESS)
		request_suspend(a->request);
	else
		take_result(a, err ? -EHOSTUNREACH : 0, NULL);
}

/* The broker does not compare an original with the records, so it must trust the gateway. */
static bool has_original(const struct append *a, const struct intake *in)
{
	const struct connection *c = a->request->connection;

	return in->original.len && c && c->stream->is_trusted;
}

static bool may_stay_bare(const struct append *a, const struct intake *in)
{
	return !in->head.attributes && !in->original.len && in->head.len >= BARE_LEN_MIN &&
	       part_keeps_compressed(a->partition, WIRE_PLAIN);
}

/* Returns whether the batch is stored as it was sent. The broker has decoded the very bytes of a
 * bare batch, so that needs no trust. */
static bool describe(const struct append *a, const struct intake *in, struct word sent,
		     struct compressed *ret)
{
	const uint8_t codec = in->head.attributes & WIRE_COMPRESSION;

	if (may_stay_bare(a, in))
		return wire_is_canonical(&in->head) &&
		       compressed_describe(sent, in->recs, in->head.cnt, ret);
	*ret = in->summary;
	return codec && has_original(a, in) && part_keeps_compressed(a->partition, codec) &&
	       (in->is_summarized ||
		compressed_describe(in->original, in->recs, in->head.cnt, ret));
}

static int append(struct append *a, const struct intake *in, struct word sent,
		  struct part_appended *ret, struct be_why *why)
{
	const struct part_origin from = { .kind = resumes(a) ? ORIGIN_RESUMED : ORIGIN_IDEMPOTENT,
					  .sender = a->sender,
					  .sequence = a->sequence,
					  .epoch = (uint16_t)in->head.producer_epoch };
	struct part_payload what = { .cnt = in->head.cnt,
				     .codec = in->head.attributes & WIRE_COMPRESSION };
	struct compressed batch;

	if (describe(a, in, sent, &batch))
		what.batch = &batch;
	else
		what.recs = in->recs;
	return part_append(a->partition, &what, a->sender < 0 ? NULL : &from, NULL, ret, why);
}

static void take_numbers(struct append *a, const struct wire_batch *b)
{
	if (b->producer_id < 0 || b->base_sequence < 0 || !b->cnt)
		return;
	a->sender = sequence_client_id(b->producer_id, (uint16_t)b->producer_epoch);
	a->sequence = (uint32_t)b->base_sequence;
	a->next_sequence = sequence_add(a->sequence, b->cnt);
}

/* Also lists the rejection in the mount's `errors`. */
static void reject(struct append *a, int error, int err, const struct be_why *why)
{
	const struct request *r = a->request;
	char path[TOPIC_TEXT_LEN + 32];

	produce_fail(a->part, error, why->text);
	snprintf(path, sizeof(path), "topics/%s/%u.batch", a->partition->topic->name,
		 a->partition->number);
	r->host->ops->note(r->host, err, r->who.uid, path, why->text);
}

/* A consumer gets no producer ID from the log, so it must not get one from the cache. */
static void keep_plain(struct originals *tail, const struct original_key *key, struct word batch,
		       struct wire_batch head)
{
	struct buf copy = { .cap = batch.len };

	if (head.attributes || batch.len < tail->min_len || !wire_is_canonical(&head))
		return;
	copy.data = originals_put(tail, key, batch);
	if (!copy.data)
		return;
	head.base_offset = 0;
	head.producer_id = head.base_sequence = head.producer_epoch = -1;
	wire_put_head(&copy, &head);
	copy.len = batch.len;
	wire_seal(&copy, 0);
}

/* Caches the batch, if the append has just stored these very records at `end` in the local log. It
 * has not if it was a retry, or was sent to another broker. */
static void keep_original(const struct append *a, const struct intake *in, struct word batch,
			  int64_t end, const struct part_appended *done)
{
	const struct connection *c = a->request->connection;
	struct be_partition *p = a->partition;
	const struct original_key key = intake_key(p, end);
	bool is_fetched = !list_is_empty(&p->fetchers);

	if (!c || part_is_remote(p) || done->is_stamped || done->offset != end ||
	    part_written(p) != end + in->head.cnt)
		return;
	if (!in->original.len && is_fetched && !may_stay_bare(a, in))
		keep_plain(&c->front->tail, &key, batch, in->head);
	if (!has_original(a, in) || (p->topic->kept_codecs && !is_fetched) ||
	    !compressed_is_portable(in->original))
		return;
	originals_put(p->topic->kept_codecs ? &c->front->tail : &c->front->originals, &key,
		      in->original);
}

/* Summaries spare the gateway and the broker a copy of the decompressed records. */
static void ask_for_summaries(const struct append *a, const struct intake *in)
{
	struct connection *c = a->request->connection;

	if (has_original(a, in) && c->summaries == SUMMARIES_POSSIBLE &&
	    !a->partition->topic->schema && !a->partition->topic->has_key_index &&
	    part_keeps_compressed(a->partition, compressed_codec(in->original.text))) {
		c->summaries = SUMMARIES_WANTED;
		stream_signal(c->stream, SOCKET_SUMMARIZE);
	}
}

/* The broker's thread has had to decompress a batch, and this client will probably send more. */
static void end_summaries(struct connection *c)
{
	if (c && c->summaries == SUMMARIES_WANTED) {
		c->summaries = SUMMARIES_NEVER;
		stream_signal(c->stream, SOCKET_BOTH_FORMS);
	}
}

static void submit_one(struct append *a, struct intake *in, int16_t acks)
{
	const struct request *r = a->request;
	struct word batch = { r->bytes.text + a->part->batch_pos, a->part->batch_len };
	struct be_partition *p = a->partition;
	int64_t end = part_written(p);
	struct part_appended done;
	struct be_why why;
	int error, err;

	/* The client resends a batch that is reported as failed. */
	PRE(!a->part->error && p->number == (uint32_t)a->part->partition);
	*why.text = 0;
	in->head.cnt = 0;
	error = intake_take(in, r, p, batch, &why);
	take_numbers(a, &in->head);
	if (error) {
		reject(a, error, error == ERROR_MESSAGE_TOO_LARGE ? -EMSGSIZE : -EINVAL, &why);
		produce_name_records(a->part, &in->invalid);
		return;
	}
	err = append(a, in, batch, &done, &why);
	if (err) {
		reject(a, request_change_error(err), err, &why);
		return;
	}
	keep_original(a, in, batch, end, &done);
	ask_for_summaries(a, in);
	if (in->is_summarized)
		r->connection->front->summarized_cnt++;
	set_result(a, &done);
	a->ticket = done.ticket;
	if (done.is_provisional)
		await_replicas(a, acks);
	else
		await_flush(a, acks);
}

static void submit(struct request *r)
{
	struct job *job = r->state;
	struct intake in = { 0 };

	/* A second run would duplicate the batches that are not idempotent. */
	PRE(!r->is_submitted);
	r->is_changing = r->is_submitted = true;
	parts_time(r->host->parts, LATENCY_QUEUE, r->started_ticks);
	for (uint32_t i = 0; i < job->produce.cnt; i++)
		if (job->appends[i].partition)
			submit_one(&job->appends[i], &in, job->produce.acks);
	if (in.has_expanded)
		end_summaries(r->connection);
	intake_fini(&in);
	if (request_is_waiting(r))
		request_then(r, conclude);
	else
		conclude(r);
}

/* Finds and opens a partition. Returns false if that must be tried again. */
static bool find_partition(struct append *a, const struct be_topic *t, int error)
{
	struct be_partition *p = error ? NULL : topic_partition(t, a->part->partition);
	struct be_why why;
	int err;

	a->partition = NULL;
	if (!p) {
		produce_fail(a->part, error ? error : ERROR_UNKNOWN_TOPIC_OR_PARTITION, NULL);
		return true;
	}
	/* Clients would retry after the error that EROFS otherwise stands for. */
	if (parts_are_read_only(t->all) || p->is_mirror) {
		a->partition = p;
		snprintf(why.text, sizeof(why.text), p->is_mirror ? MIRROR_TEXT : READ_ONLY_TEXT);
		reject(a, p->is_mirror ? ERROR_POLICY_VIOLATION : ERROR_TOPIC_AUTHORIZATION_FAILED,
		       -EROFS, &why);
		a->partition = NULL;
		return true;
	}
	if (request_is_cut_off(a->request, p)) {
		a->partition = p;
		reject(a, ERROR_NOT_LEADER, -EHOSTUNREACH,
		       &(const struct be_why){ .text = "this broker is cut off from the cluster" });
		a->partition = NULL;
		return true;
	}
	if (part_delays_appends(&a->request->read, t, p)) {
		request_miss(a->request);
		return false;
	}
	*why.text = 0;
	/* An append needs no view of a remote log. */
	err = part_is_remote(p) ? 0 : request_open(a->request, p, &why);
	if (err == -EAGAIN)
		return false;
	produce_fail(a->part, err ? request_error(err) : ERROR_NONE, why.text);
	a->partition = err ? NULL : p;
	a->topic = t->serial;
	a->part->log_start = err || part_is_remote(p) ? -1 : part_view(p)->start;
	return true;
}

static void prepare(struct request *r)
{
	struct job *job = r->state;
	int16_t acks = job->produce.acks;
	struct be_topic *t = NULL;
	bool is_ready = true;
	int error = ERROR_INVALID_REQUIRED_ACKS;

	for (uint32_t i = 0; i < job->produce.cnt; i++) {
		struct append *a = &job->appends[i];

		if (a->part->is_first && acks >= -1 && acks <= 1)
			error = request_topic(r, &a->part->topic, ACL_WRITE, MAY_WRITE, &t);
		is_ready = find_partition(a, t, error) && is_ready;
	}
	if (is_ready) {
		submit(r);
		return;
	}
	request_keep(r);
	request_then(r, prepare);
}

static void job_free(struct request *r)
{
	struct job *job = r->state;

	produce_fini(&job->produce);
	free(job);
}

static bool is_transactional(struct call q)
{
	return q.version >= 3 && in_text(&q).len;
}

void produce_handle(struct request *r)
{
	struct produce p;
	struct job *job;

	if (is_transactional(r->q)) {
		transact_produce(r);
		return;
	}
	produce_decode(r, &p);
	job = r->q.in.err ? NULL : malloc(sizeof(*job) + p.cnt * sizeof(*job->appends));
	if (!job) {
		r->q.in.err = -EBADMSG;
		produce_fini(&p);
		return;
	}
	job->produce = p;
	for (uint32_t i = 0; i < p.cnt; i++)
		job->appends[i] = (struct append){
			.done.done = on_replicated, .request = r, .part = &p.parts[i], .sender = -1
		};
	r->state = job;
	r->on_free = job_free;
	prepare(r);
}
