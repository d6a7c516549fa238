/*
 * Produce with a transactional ID. The coordinator stages the batches.
 *
 *   prepare   finds the partitions and their high watermarks, and may run several times
 *   submit    stages each batch, or starts its upload
 *   conclude  stages the batches that were uploaded
 */
#include "base/assert.h"
#include "daemon/kafka/intake.h"
#include "daemon/kafka/produce.h"
#include "daemon/kafka/transact.h"
#include "daemon/kafka/transact_job.h"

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
	if (r->host->fs && *why->text)
		fs_tell(r->host->fs, err, r->who.uid, path, why->text);
}

static void take_result(struct request *r, struct produce_job *p, uint32_t idx, int err,
			const struct be_why *why)
{
	if (err)
		reject(r, p, idx, transact_error(r, err), err, why);
	else
		p->produce.parts[idx].offset = p->stagings[idx].upload.offset;
}

static void submit_one(struct request *r, struct produce_job *p, uint32_t idx, struct intake *in)
{
	const struct produce_part *part = &p->produce.parts[idx];
	const struct word batch = { r->bytes.text + part->batch_pos, part->batch_len };
	struct txn_client *client = &p->job.client;
	struct staging *s = &p->stagings[idx];
	struct be_why why = { 0 };
	int err, error = intake_decode(in, r, s->upload.part->topic, batch, true, &why);

	if (!error && (in->head.base_sequence < 0 || in->head.producer_id != client->producer ||
		       in->head.producer_epoch != client->epoch)) {
		snprintf(why.text, sizeof(why.text),
			 "transactional batches need sequence numbers, and one producer ID and "
			 "epoch "
			 "per request");
		error = ERROR_INVALID_RECORD;
	}
	if (error) {
		reject(r, p, idx, error, error == ERROR_MESSAGE_TOO_LARGE ? -EMSGSIZE : -EINVAL,
		       &why);
		return;
	}
	/* A batch that is reported as failed must not join the transaction. */
	ASSERT(!part->error && !s->is_uploading);
	s->upload.codec = (uint8_t)(in->head.attributes & WIRE_COMPRESSION);
	s->upload.sequence = (uint32_t)in->head.base_sequence;
	s->upload.cnt = in->head.cnt;
	err = request_count(r, transactions_stage(p->job.all, client, &s->upload, in->recs,
						  request_token(r), &why));
	s->is_uploading = err == -EINPROGRESS;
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
		const struct produce_part *part = &p->produce.parts[i];
		struct wire_batch b;
		const char *why;

		if (wire_get_unpacked(r->bytes.text + part->batch_pos, part->batch_len, &b, &why) ||
		    b.base_offset < 0)
			continue;
		p->job.client.producer = b.producer_id;
		p->job.client.epoch = b.producer_epoch;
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
	if (!p->stagings) {
		r->q.in.err = -EBADMSG;
		return;
	}
	txn_name_of((struct word){ r->bytes.text + p->produce.id_pos, p->produce.id_len },
		    p->job.client.name);
	scan_batches(r, p);
	transact_start(r);
}
