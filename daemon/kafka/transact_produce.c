/*
 * Produce with a transactional ID. The coordinator stages the batches.
 *
 *   condense  on the client's broker: leaves one form of each compressed batch in the request
 *   prepare   finds the partitions and their high watermarks, and may run several times
 *   submit    stages each batch, or starts its upload
 *   conclude  stages the batches that were uploaded
 */
#include "daemon/kafka/connection.h"
#include "daemon/kafka/intake.h"
#include "daemon/kafka/produce.h"
#include "daemon/kafka/transact.h"
#include "daemon/kafka/transact_job.h"
#include "lib/base/assert.h"
#include "lib/base/sequence.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct staging {
	struct txn_upload upload;
	bool is_uploading;
};

struct produce_job {
	struct transact_job job;
	struct produce produce;
	struct staging *stagings; /* one for each partition */
	bool is_submitted;
};

static struct word batch_of(const struct request *r, const struct produce_part *part)
{
	return (struct word){ r->bytes.text + part->batch_pos, part->batch_len };
}

/* ---- On the broker with the client's connection ---- */

/* Returns the decompressed batch if an original follows it, and otherwise an empty word. */
static struct word without_original(struct word batch, struct wire_batch *ret_head)
{
	const char *why;

	if (wire_get_unpacked(batch.text, batch.len, ret_head, &why) ||
	    !intake_has_original(ret_head, batch))
		return (struct word){ 0 };
	return (struct word){ batch.text, ret_head->len };
}

/* Returns NULL if the user may not write to the partition. The coordinator reports that. */
static struct be_partition *find_writable(const struct request *r, const struct produce_part *part)
{
	const struct be_topic *t = NULL;
	char name[TOPIC_TEXT_LEN];

	if (!part->topic.name.text)
		t = host_topic_by_id(r->host, part->topic.id);
	else if (topic_name_of(part->topic.name, name))
		t = host_topic_find(r->host, name);
	return t && request_may(r, t, ACL_WRITE, MAY_WRITE) ? topic_partition(t, part->partition)
							    : NULL;
}

/* Validates the records, and encodes their original as a checked batch. Returns false if the
 * coordinator must get the plain records instead, to store or to reject them. */
static bool put_checked(const struct request *r, const struct produce_part *part,
			const struct wire_batch *head, struct intake *in, struct buf *out)
{
	struct txn_checked checked = { .producer = head->producer_id,
				       .epoch = head->producer_epoch,
				       .sequence = (uint32_t)head->base_sequence };
	const struct be_partition *to = find_writable(r, part);
	struct be_why why;

	if (!r->connection->stream->is_trusted ||
	    (r->host->cluster && r->host->ops->scope(r->host)))
		return false;
	if (!to || !(head->attributes & WIRE_COMPRESSION) ||
	    !part_keeps_compressed(to, head->attributes & WIRE_COMPRESSION) ||
	    intake_decode(in, r, to, batch_of(r, part), true, &why) ||
	    !compressed_describe(in->original, in->recs, head->cnt, &checked.batch))
		return false;
	memcpy(checked.topic_id, to->topic->id, 16);
	buf_reset(out);
	txn_checked_put(out, &checked);
	return !buf_err(out);
}

/* Replaces each batch that has an original with a checked batch, or removes its original. */
static void condense(struct request *r, struct produce *p)
{
	struct buf request = { 0 }, checked = { 0 };
	struct call q = { .out = &request, .is_flexible = r->q.is_flexible };
	struct intake in = { 0 };
	size_t copied = 0;

	for (uint32_t i = 0; i < p->cnt; i++) {
		struct produce_part *part = &p->parts[i];
		struct wire_batch head;
		struct word batch = without_original(batch_of(r, part), &head);

		if (!batch.len) {
			part->batch_pos =
				part->batch_len ? request.len + (part->batch_pos - copied) : 0;
			continue;
		}
		if (put_checked(r, part, &head, &in, &checked))
			batch = (struct word){ (const char *)checked.data, checked.len };
		buf_put(&request, r->bytes.text + copied, part->field_pos - copied);
		copied = part->batch_pos + part->batch_len;
		out_bytes(&q, batch.text, batch.len);
		part->batch_pos = request.len - batch.len;
		part->batch_len = batch.len;
	}
	if (copied) {
		buf_put(&request, r->bytes.text + copied, r->bytes.len - copied);
		request_replace(r, &request);
	}
	intake_fini(&in);
	buf_fini(&checked);
}

/* The coordinator does not decompress a checked batch, so no other sender may supply one. */
static bool has_forged_batch(const struct request *r, const struct produce *p)
{
	const struct forward_origin *origin = forward_origin(r);

	for (uint32_t i = 0; !(origin && origin->checks_batches) && i < p->cnt; i++)
		if (txn_is_checked(batch_of(r, &p->parts[i])))
			return true;
	return false;
}

/* ---- On the coordinator ---- */

/* Only the first batch for a partition waits for a current high watermark. */
static bool find_partition(struct request *r, struct produce_job *p, uint32_t idx,
			   const struct be_topic *t, int error)
{
	struct produce_part *part = &p->produce.parts[idx];
	struct be_partition *found = error ? NULL : topic_partition(t, part->partition);
	struct be_why why = { 0 };
	int err = 0;

	p->stagings[idx].upload.part = NULL;
	if (!found) {
		produce_fail(part, error ? error : ERROR_UNKNOWN_TOPIC_OR_PARTITION, NULL);
		return true;
	}
	if (!transactions_has_batches(p->job.all, &p->job.client, found)) {
		err = request_open(r, found, &why);
		if (err == -EAGAIN || (!err && request_barrier(r, found)))
			return false;
	}
	produce_fail(part, err ? request_error(err) : ERROR_NONE, why.text);
	p->stagings[idx].upload.part = err ? NULL : found;
	part->log_start = err ? -1 : part_view(found)->start;
	return true;
}

static bool prepare(struct request *r, struct produce_job *p)
{
	int error = ERROR_INVALID_REQUIRED_ACKS;
	struct be_topic *t = NULL;
	bool is_ready = true;

	for (uint32_t i = 0; i < p->produce.cnt; i++) {
		if (p->produce.parts[i].is_first && p->produce.acks >= -1 && p->produce.acks <= 1)
			error = request_topic(r, &p->produce.parts[i].topic, ACL_WRITE, MAY_WRITE,
					      &t);
		is_ready = find_partition(r, p, i, t, error) && is_ready;
	}
	return is_ready;
}

/* Also lists the rejection in the mount's `errors`. */
static void reject(struct request *r, struct produce_job *p, uint32_t idx, int error, int err,
		   const struct be_why *why)
{
	const struct be_partition *part = p->stagings[idx].upload.part;
	char path[2 * TOPIC_TEXT_LEN + 48];

	produce_fail(&p->produce.parts[idx], error, why->text);
	snprintf(path, sizeof(path), "transactions/%s/topics/%s/%u.batch", p->job.client.name,
		 part->topic->name, part->number);
	if (*why->text)
		r->host->ops->note(r->host, err, r->who.uid, path, why->text);
}

static void take_result(struct request *r, struct produce_job *p, uint32_t idx, int err,
			const struct be_why *why)
{
	/* Clients would retry after the error that EROFS otherwise stands for. */
	if (err == -EROFS && p->stagings[idx].upload.part->is_mirror)
		reject(r, p, idx, ERROR_POLICY_VIOLATION, err, why);
	else if (err)
		reject(r, p, idx, transact_error(r, err), err, why);
	else
		p->produce.parts[idx].offset = p->stagings[idx].upload.offset;
}

/* Returns a Kafka error code. For a plain batch, ret->batch has only a count, and `in` has the
 * records. */
static int decode_batch(const struct request *r, const struct be_partition *p, struct word batch,
			struct intake *in, struct txn_checked *ret, struct be_why *why)
{
	int error;

	if (txn_is_checked(batch)) {
		if (txn_checked_decode(batch, ret))
			return ERROR_CORRUPT_MESSAGE;
		/* If the topic was recreated after the check, the producer must send it again. */
		return memcmp(ret->topic_id, p->topic->id, 16) != 0 ? ERROR_NOT_LEADER : ERROR_NONE;
	}
	error = intake_decode(in, r, p, batch, true, why);
	*ret = (struct txn_checked){ .producer = in->head.producer_id,
				     .epoch = in->head.producer_epoch,
				     .sequence = (uint32_t)in->head.base_sequence,
				     .batch.cnt = in->head.cnt };
	return error;
}

static void submit_one(struct request *r, struct produce_job *p, uint32_t idx, struct intake *in)
{
	const struct produce_part *part = &p->produce.parts[idx];
	struct txn_client *client = &p->job.client;
	struct staging *s = &p->stagings[idx];
	struct be_why why = { 0 };
	struct txn_checked got;
	int err, error = decode_batch(r, s->upload.part, batch_of(r, part), in, &got, &why);

	if (!error && (got.sequence > SEQUENCE_MASK || got.producer != client->producer ||
		       got.epoch != client->epoch))
		error = why_fail(
			&why, ERROR_INVALID_RECORD,
			"transactional batches need sequence numbers, and one producer ID and "
			"epoch per request");
	if (error) {
		reject(r, p, idx, error, error == ERROR_MESSAGE_TOO_LARGE ? -EMSGSIZE : -EINVAL,
		       &why);
		produce_name_records(&p->produce.parts[idx], &in->invalid);
		return;
	}
	/* A batch that is reported as failed must not join the transaction. */
	ASSERT(!part->error && !s->is_uploading);
	s->upload.sequence = got.sequence;
	s->upload.cnt = got.batch.cnt;
	if (got.batch.bytes.len) {
		s->upload.codec = (uint8_t)compressed_codec(got.batch.bytes.text);
		err = transactions_stage_compressed(p->job.all, client, &s->upload, &got.batch,
						    request_token(r), &why);
	} else {
		s->upload.codec = (uint8_t)(in->head.attributes & WIRE_COMPRESSION);
		err = transactions_stage(p->job.all, client, &s->upload, in->recs, request_token(r),
					 &why);
	}
	s->is_uploading = request_count(r, err) == -EINPROGRESS;
	if (s->is_uploading)
		topic_ref(s->upload.part->topic);
	else
		take_result(r, p, idx, err, &why);
}

static void submit(struct request *r, struct produce_job *p)
{
	struct intake in = { 0 };

	p->is_submitted = true;
	for (uint32_t i = 0; i < p->produce.cnt; i++)
		if (p->stagings[i].upload.part)
			submit_one(r, p, i, &in);
	intake_fini(&in);
}

static void end_upload(struct host *host, struct staging *s)
{
	txn_upload_fini(&s->upload);
	host_topic_unref(host, s->upload.part->topic);
	s->is_uploading = false;
}

static void conclude(struct request *r, struct produce_job *p)
{
	/* A transaction refers only to uploads that are durable. */
	PRE(!request_is_waiting(r));
	for (uint32_t i = 0; i < p->produce.cnt; i++) {
		struct staging *s = &p->stagings[i];
		struct be_why why = { 0 };

		if (!s->is_uploading)
			continue;
		take_result(r, p, i, transactions_uploaded(&p->job.client, &s->upload, &why), &why);
		end_upload(r->host, s);
	}
}

static int run_produce(struct request *r, struct transact_job *job)
{
	struct produce_job *p = CONTAINER_OF(job, struct produce_job, job);
	int err;

	if (p->is_submitted) {
		conclude(r, p);
		return 0;
	}
	err = transactions_check_permission(p->job.all, &job->client);
	if (err)
		return err;
	if (!prepare(r, p)) {
		request_keep(r);
		return -EINPROGRESS;
	}
	submit(r, p);
	return request_is_waiting(r) ? -EINPROGRESS : 0;
}

static void respond_produce(struct request *r, struct transact_job *job)
{
	struct produce_job *p = CONTAINER_OF(job, struct produce_job, job);

	/* A partition without an error counts as staged. */
	PRE(job->err || p->is_submitted);
	for (uint32_t i = 0; job->err && i < p->produce.cnt; i++) {
		p->produce.parts[i].offset = -1;
		produce_fail(&p->produce.parts[i], transact_error(r, job->err),
			     job->err == -EMSGSIZE
				     ? "the request is too large to be forwarded to the coordinator"
				     : NULL);
	}
	produce_respond(r, &p->produce);
}

static void produce_job_fini(struct request *r, struct transact_job *job)
{
	struct produce_job *p = CONTAINER_OF(job, struct produce_job, job);

	for (uint32_t i = 0; p->stagings && i < p->produce.cnt; i++)
		if (p->stagings[i].is_uploading)
			end_upload(r->host, &p->stagings[i]);
	free(p->stagings);
	produce_fini(&p->produce);
}

/* The request names its producer only in its batches, which the coordinator validates. */
static void scan_batches(const struct request *r, struct produce_job *p)
{
	for (uint32_t i = 0; i < p->produce.cnt; i++) {
		const struct word batch = batch_of(r, &p->produce.parts[i]);
		struct txn_checked checked;
		struct wire_batch b;
		const char *why;

		if (!txn_checked_decode(batch, &checked)) {
			p->job.client.producer = checked.producer;
			p->job.client.epoch = checked.epoch;
		} else if (!wire_get_unpacked(batch.text, batch.len, &b, &why) &&
			   b.base_offset >= 0) {
			p->job.client.producer = b.producer_id;
			p->job.client.epoch = b.producer_epoch;
		}
	}
}

void transact_produce(struct request *r)
{
	static const struct transact_ops ops = { .run = run_produce,
						 .respond = respond_produce,
						 .fini = produce_job_fini };
	struct produce_job *p = transact_job_new(r, sizeof(*p), &ops);

	if (!p)
		return;
	produce_decode(r, &p->produce);
	p->stagings = r->q.in.err ? NULL : calloc(p->produce.cnt + 1, sizeof(*p->stagings));
	if (!p->stagings || has_forged_batch(r, &p->produce)) {
		r->q.in.err = -EBADMSG;
		return;
	}
	txn_name_of((struct word){ r->bytes.text + p->produce.id_pos, p->produce.id_len },
		    p->job.client.name);
	scan_batches(r, p);
	if (r->connection)
		condense(r, &p->produce);
	if (!r->q.in.err)
		transact_start(r);
}
