#include "daemon/kafka/intake.h"

#include "fusefs/write/produce.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static int reject(struct be_why *why, int error, const char *message)
{
	snprintf(why->text, sizeof(why->text), "%s", message);
	return error;
}

/* The gateway has rejected the batch with the error -verdict. */
static int relay_verdict(int64_t verdict, struct be_why *why)
{
	switch (verdict) {
	case -ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT:
		return reject(
			why, ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT,
			"unsupported message format; use record batches (Kafka 0.11 or later)");
	case -ERROR_MESSAGE_TOO_LARGE:
		return reject(why, ERROR_MESSAGE_TOO_LARGE,
			      "the batch is too large after decompression");
	case -ERROR_UNSUPPORTED_COMPRESSION:
		return reject(
			why, ERROR_UNSUPPORTED_COMPRESSION,
			"the compression codec is unknown, or too new for the request's version");
	case -ERROR_INVALID_RECORD:
		return reject(why, ERROR_INVALID_RECORD,
			      "expected exactly one batch per partition");
	case -ERROR_CORRUPT_MESSAGE:
		return reject(why, ERROR_CORRUPT_MESSAGE,
			      "the batch is incomplete, its CRC-32C is wrong, or it cannot be "
			      "decompressed");
	default:
		return reject(why, ERROR_NOT_LEADER,
			      "the gateway has no room for the batch; retry");
	}
}

bool intake_has_original(const struct wire_batch *b, struct word batch)
{
	size_t len = batch.len - b->len;

	return b->base_offset == (int64_t)len &&
	       wire_batch_len(batch.text + b->len, len) == (int64_t)len;
}

static int check_head(struct wire_batch *b, struct word batch, bool is_transactional,
		      struct be_why *why)
{
	int64_t verdict = batch.len < 8 ? 0 : (int64_t)be64toh(le64_load(batch.text));
	const char *fault;

	if (verdict < 0)
		return relay_verdict(verdict, why);
	if (wire_get_unpacked(batch.text, batch.len, b, &fault))
		return reject(why, ERROR_CORRUPT_MESSAGE, fault);
	if ((b->len != batch.len && !intake_has_original(b, batch)) || b->attributes & WIRE_CONTROL)
		return reject(why, ERROR_INVALID_RECORD,
			      "expected exactly one batch per partition, and no control batch");
	if (!b->cnt)
		return reject(why, ERROR_INVALID_RECORD, "the batch has no records");
	if (b->len > WIRE_PRODUCED_MAX || b->cnt > BATCH_RECORD_CNT_MAX)
		return reject(why, ERROR_MESSAGE_TOO_LARGE,
			      "the batch has too many bytes or records");
	if (!(b->attributes & WIRE_TRANSACTIONAL) == is_transactional)
		return reject(why, ERROR_INVALID_REQUEST,
			      "the batch's transactional flag does not match the request's "
			      "transactional ID");
	return ERROR_NONE;
}

static int decode_records(struct intake *in)
{
	if (in->cap < in->head.cnt) {
		free(in->recs);
		in->recs = reallocarray(NULL, in->head.cnt, sizeof(*in->recs));
		in->cap = in->recs ? in->head.cnt : 0;
	}
	if (!in->recs)
		return -ENOMEM;
	return wire_get_records(&in->head, &in->headers, in->recs);
}

/* A batch satisfies max.message.bytes if it fits as it was sent, or if each of its records fits. */
static int check_records(const struct intake *in, const struct be_topic *t, int64_t now_ms,
			 struct be_why *why)
{
	int64_t sent_len = in->head.base_offset ? in->head.base_offset : (int64_t)in->head.len;
	uint32_t max = sent_len <= t->max_message_bytes ? MESSAGE_MAX_LIMIT : t->max_message_bytes;
	int r = batch_check_stored_len(in->recs, in->head.cnt, why);

	for (uint32_t i = 0; !r && i < in->head.cnt; i++) {
		r = batch_check_size(&in->recs[i], max, why);
		if (!r)
			r = batch_check_content(t, &in->recs[i], true, now_ms, why);
	}
	return r;
}

int intake_decode(struct intake *in, const struct request *r, const struct be_topic *t,
		  struct word batch, bool is_transactional, struct be_why *why)
{
	int error = check_head(&in->head, batch, is_transactional, why), err;

	if (error)
		return error;
	in->original = (struct word){ batch.text + in->head.len, batch.len - in->head.len };
	err = decode_records(in);
	if (err)
		return reject(why, request_error(err),
			      err == -ENOMEM ? "out of memory"
					     : "a record of the batch is malformed");
	err = check_records(in, t, r->host->now_ms, why);
	return err ? request_error(err) : ERROR_NONE;
}

struct original_key intake_key(const struct be_partition *p, int64_t offset)
{
	return (struct original_key){ .topic = p->topic->serial,
				      .offset = offset,
				      .rewrite_cnt = part_rewrite_cnt(p),
				      .partition = p->number,
				      .leader_epoch = part_leader_epoch(p) };
}

void intake_fini(struct intake *in)
{
	free(in->recs);
	buf_fini(&in->headers);
	*in = (struct intake){ 0 };
}
