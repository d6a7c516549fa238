#include "daemon/kafka/intake.h"

#include "daemon/kafka/connection.h"
#include "daemon/kafka/front.h"
#include "replication/append/record_check.h"
#include "replication/keys/part_key_home.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* Every range of invalid timestamps is wider than this, so it cannot lie between two valid
 * timestamps that are this close. */
#define SUMMARY_SPAN_MS INT32_MAX
/* Bounds a response. If a batch has more invalid records, none is named. */
#define INVALID_RECORDS_MAX 1024U

/* The gateway has rejected the batch with the error -verdict. */
static int relay_verdict(int64_t verdict, struct be_why *why)
{
	switch (verdict) {
	case -ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT:
		return why_fail(
			why, ERROR_UNSUPPORTED_FOR_MESSAGE_FORMAT,
			"unsupported message format; use record batches (Kafka 0.11 or later)");
	case -ERROR_MESSAGE_TOO_LARGE:
		return why_fail(why, ERROR_MESSAGE_TOO_LARGE,
				"the batch is too large after decompression");
	case -ERROR_UNSUPPORTED_COMPRESSION:
		return why_fail(
			why, ERROR_UNSUPPORTED_COMPRESSION,
			"the compression codec is unknown, or too new for the request's version");
	case -ERROR_INVALID_RECORD:
		return why_fail(why, ERROR_INVALID_RECORD,
				"expected exactly one batch per partition");
	case -ERROR_CORRUPT_MESSAGE:
		return why_fail(why, ERROR_CORRUPT_MESSAGE,
				"the batch is incomplete, its CRC-32C is wrong, or it cannot be "
				"decompressed");
	default:
		return why_fail(why, ERROR_NOT_LEADER,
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
		return why_fail(why, ERROR_CORRUPT_MESSAGE, "%s", fault);
	if ((b->len != batch.len && !intake_has_original(b, batch)) || b->attributes & WIRE_CONTROL)
		return why_fail(why, ERROR_INVALID_RECORD,
				"expected exactly one batch per partition, and no control batch");
	if (!b->cnt)
		return why_fail(why, ERROR_INVALID_RECORD, "the batch has no records");
	if (b->len > WIRE_PRODUCED_MAX || b->cnt > BATCH_RECORD_CNT_MAX)
		return why_fail(why, ERROR_MESSAGE_TOO_LARGE,
				"the batch has too many bytes or records");
	if (!(b->attributes & WIRE_TRANSACTIONAL) == is_transactional)
		return why_fail(why, ERROR_INVALID_REQUEST,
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

static int check_content(const struct be_partition *p, const struct record *rec, int64_t now_ms,
			 struct be_why *why)
{
	return batch_check_content(p->topic, rec, true, now_ms, why)
		       ?: topic_check_home(p->topic, p->number, rec, why);
}

/* Clients tell the application which records were rejected only because of the others. */
static void list_invalid(struct intake *in, const struct be_partition *p, int64_t now_ms)
{
	const size_t max_len = INVALID_RECORDS_MAX * sizeof(uint32_t);
	struct be_why why;

	for (uint32_t i = 0; i < in->head.cnt && in->invalid.len <= max_len; i++)
		if (check_content(p, &in->recs[i], now_ms, &why))
			buf_put_le32(&in->invalid, i);
	if (buf_err(&in->invalid) || in->invalid.len > max_len)
		buf_reset(&in->invalid);
}

/* A batch satisfies max.message.bytes if it fits as it was sent, or if each of its records fits. */
static int check_records(struct intake *in, const struct request *req, const struct be_partition *p,
			 struct be_why *why)
{
	const int64_t now_ms = req->host->now_ms;
	const struct be_topic *t = p->topic;
	int64_t sent_len = in->head.base_offset ? in->head.base_offset : (int64_t)in->head.len;
	uint32_t max = sent_len <= t->max_message_bytes ? MESSAGE_MAX_LIMIT : t->max_message_bytes;
	int r = part_check_len(in->recs, in->head.cnt, CLIENT_BATCH_MAX, why);

	for (uint32_t i = 0; !r && i < in->head.cnt; i++) {
		r = batch_check_size(&in->recs[i], max, why);
		if (!r)
			r = check_content(p, &in->recs[i], now_ms, why);
		if (r && topic_check_home(t, p->number, &in->recs[i], &(struct be_why){ 0 }))
			misplaced_note(&req->front->misplaced, req, t);
	}
	buf_reset(&in->invalid);
	if (r && (request_error(r) == ERROR_INVALID_RECORD ||
		  request_error(r) == ERROR_INVALID_TIMESTAMP))
		list_invalid(in, p, now_ms);
	return r;
}

int intake_decode(struct intake *in, const struct request *r, const struct be_partition *p,
		  struct word batch, bool is_transactional, struct be_why *why)
{
	int error = check_head(&in->head, batch, is_transactional, why), err;

	if (error)
		return error;
	in->original = (struct word){ batch.text + in->head.len, batch.len - in->head.len };
	err = decode_records(in);
	if (err)
		return why_fail(why, request_error(err),
				err == -ENOMEM ? "out of memory"
					       : "a record of the batch is malformed");
	err = check_records(in, r, p, why);
	return err ? request_error(err) : ERROR_NONE;
}

/* ---- Summaries ---- */

/* Returns false if the batch is not a well-formed summary. */
static bool get_summary(struct word batch, struct wire_batch *ret_head, bool *ret_has_keys,
			struct compressed *ret)
{
	struct wire_batch head = { 0 };
	struct cursor c = cur_of(batch.text, batch.len);

	if ((int64_t)be64toh(cur_get_le64(&c)) != SOCKET_SUMMARY)
		return false;
	head.producer_id = (int64_t)cur_get_le64(&c);
	head.producer_epoch = (int16_t)cur_get_le16(&c);
	head.base_sequence = (int32_t)cur_get_le32(&c);
	*ret_has_keys = cur_get_u8(&c);
	if (compressed_get(&c, ret) || cur_left(&c) || !compressed_codec(ret->bytes.text))
		return false;
	head.base_offset = (int64_t)ret->bytes.len;
	head.len = compressed_unpacked_len(ret->bytes.text);
	head.attributes = compressed_codec(ret->bytes.text);
	head.cnt = ret->cnt;
	*ret_head = head;
	return true;
}

/* Whether the summary shows that check_records() would succeed. */
static bool is_enough(const struct compressed *c, bool has_keys, const struct be_topic *t,
		      int64_t now_ms)
{
	struct record oldest = { .timestamp_ms = c->min_ts_ms,
				 .key_len = has_keys ? 0 : RECORD_NULL,
				 .value_len = RECORD_NULL };
	struct record newest = oldest;
	struct be_why why;

	newest.timestamp_ms = c->max_ts_ms;
	return !t->schema && c->bytes.len <= t->max_message_bytes &&
	       c->max_ts_ms - c->min_ts_ms <= SUMMARY_SPAN_MS &&
	       !batch_check_content(t, &oldest, true, now_ms, &why) &&
	       !batch_check_content(t, &newest, true, now_ms, &why);
}

/* Decompresses in->summary into in->recs. */
static int expand(struct intake *in)
{
	struct expansion *x = &in->expansion;
	int err = compressed_records(x, &in->summary);

	free(in->recs);
	in->recs = x->recs;
	in->cap = x->cap;
	x->recs = NULL;
	x->cap = 0;
	in->has_expanded = true;
	return err;
}

int intake_take(struct intake *in, const struct request *r, const struct be_partition *p,
		struct word batch, struct be_why *why)
{
	bool has_keys;
	int err;

	in->is_summarized = false;
	if (!get_summary(batch, &in->head, &has_keys, &in->summary))
		return intake_decode(in, r, p, batch, false, why);
	in->original = in->summary.bytes;
	in->is_summarized = r->connection && r->connection->stream->is_trusted &&
			    part_keeps_compressed(p, in->head.attributes) &&
			    !topic_checks_homes(p->topic) &&
			    is_enough(&in->summary, has_keys, p->topic, r->host->now_ms);
	if (in->is_summarized)
		return ERROR_NONE;
	if (r->connection && !r->connection->stream->is_trusted)
		return why_fail(why, ERROR_NOT_LEADER, "this gateway must send the records; retry");
	err = expand(in);
	if (err)
		return why_fail(why, request_error(err), "cannot decompress the batch");
	err = check_records(in, r, p, why);
	return err ? request_error(err) : ERROR_NONE;
}

uint64_t intake_charged_len(struct word batch)
{
	int64_t len = wire_batch_len(batch.text, batch.len);
	struct wire_batch head;
	struct compressed c;
	bool has_keys;

	if (get_summary(batch, &head, &has_keys, &c))
		return head.len;
	return len > 0 ? MIN((size_t)len, batch.len) : batch.len;
}

struct original_key intake_key(const struct be_partition *p, int64_t offset)
{
	return (struct original_key){ .topic = p->topic->serial,
				      .offset = offset,
				      .rewrite_cnt =
					      part_rewrite_cnt(p) + p->topic->erasure.change_cnt,
				      .partition = p->number,
				      .leader_epoch = part_leader_epoch(p) };
}

void intake_fini(struct intake *in)
{
	free(in->recs);
	buf_fini(&in->headers);
	buf_fini(&in->invalid);
	expansion_fini(&in->expansion);
	*in = (struct intake){ 0 };
}
