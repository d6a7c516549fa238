/* Decodes Produce requests and encodes their responses. */
#include "daemon/kafka/produce.h"

#include "daemon/kafka/intake.h"
#include "lib/record/record_wire.h"

#include <errno.h>
#include <stdlib.h>

static bool has_ids(const struct call *q)
{
	return q->version >= 13;
}

static size_t pos_of(const struct request *r, struct word w)
{
	return w.text ? (size_t)(w.text - r->bytes.text) : 0;
}

static struct produce_part *add_part(struct produce *p)
{
	struct produce_part *parts = p->parts;

	/* The array doubles whenever the count is a power of two. */
	if (!(p->cnt & (p->cnt - 1)))
		parts = reallocarray(parts, p->cnt ? 2 * (size_t)p->cnt : 1, sizeof(*parts));
	if (!parts)
		return NULL;
	p->parts = parts;
	return &parts[p->cnt++];
}

static void in_topic(struct request *r, struct produce *p)
{
	struct call *q = &r->q;
	struct topic_key key;
	int32_t cnt;

	in_topic_key(q, has_ids(q), &key);
	cnt = in_cnt(q);
	if (cnt > 0)
		buf_put(&p->names, key.name.text, key.name.len);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct produce_part *part = p->cnt < REQUEST_PARTITIONS_MAX ? add_part(p) : NULL;
		int32_t number = in_i32(q);
		size_t field_pos = q->in.pos;
		struct word batch = in_bytes(q);

		in_tags(q);
		if (!part) {
			q->in.err = -ENOMEM;
			return;
		}
		*part = (struct produce_part){ .topic = key,
					       .partition = number,
					       .is_first = !i,
					       .batch_pos = pos_of(r, batch),
					       .batch_len = batch.len,
					       .field_pos = field_pos,
					       .offset = -1,
					       .append_time_ms = -1,
					       .log_start = -1 };
	}
	in_tags(q);
}

static void charge(const struct request *r, const struct produce *p)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < p->cnt; i++) {
		const struct produce_part *part = &p->parts[i];

		bytes += intake_charged_len(
			(struct word){ r->bytes.text + part->batch_pos, part->batch_len });
	}
	limiter_charge(&r->host->limiter, &r->allowance, bytes);
}

void produce_decode(struct request *r, struct produce *ret)
{
	struct call *q = &r->q;
	struct word id = q->version >= 3 ? in_text(q) : (struct word){ 0 };
	size_t name_pos = 0, name_len = 0;

	*ret = (struct produce){ .is_transactional = id.len,
				 .id_pos = pos_of(r, id),
				 .id_len = id.len,
				 .acks = in_i16(q) };
	r->is_silent = !ret->acks;
	in_i32(q); /* the timeout: the broker's request.timeout.ms applies instead */
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
		in_topic(r, ret);
	if (buf_err(&ret->names))
		q->in.err = -ENOMEM;
	if (r->allowance.rate)
		charge(r, ret);
	/* The buffer no longer grows, so pointers into it stay valid. */
	for (uint32_t i = 0; !q->in.err && !has_ids(q) && i < ret->cnt; i++) {
		struct word *name = &ret->parts[i].topic.name;

		if (ret->parts[i].is_first) {
			name_pos += name_len;
			name_len = name->len;
		}
		name->text = name->len ? (const char *)ret->names.data + name_pos : "";
	}
}

static bool is_plain(struct word batch)
{
	struct wire_batch b;
	const char *why;

	return !wire_get_batch(batch.text, batch.len, &b, &why) && b.len == batch.len &&
	       !b.base_offset && !(b.attributes & WIRE_COMPRESSION);
}

bool produce_is_plain(struct call *q)
{
	struct topic_key key;

	if (q->version >= 3)
		in_text(q);
	cur_get(&q->in, 2 + 4); /* acks and timeout */
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		in_topic_key(q, has_ids(q), &key);
		for (int32_t cnt = in_cnt(q); cnt > 0; cnt--) {
			in_i32(q);
			if (!is_plain(in_bytes(q)))
				return false;
			in_tags(q);
		}
		in_tags(q);
	}
	return !q->in.err;
}

void produce_fail(struct produce_part *part, int error, const char *message)
{
	part->error = error;
	buf_fini(&part->invalid);
	free(part->message);
	part->message = message && *message ? strdup(message) : NULL;
}

void produce_name_records(struct produce_part *part, struct buf *invalid)
{
	part->invalid = *invalid;
	*invalid = (struct buf){ 0 };
}

static void out_record_errors(struct call *q, const struct produce_part *part)
{
	/* Small compressed batches must not cause a large response. */
	size_t len = q->out->len < MIB ? part->invalid.len : 0;

	out_cnt(q, (int32_t)(len / sizeof(uint32_t)));
	for (size_t pos = 0; pos < len; pos += sizeof(uint32_t)) {
		out_i32(q, (int32_t)le32_load(part->invalid.data + pos));
		out_str(q, pos ? "the record is invalid" : part->message);
		out_tags(q);
	}
}

/* Replaces an error code that is newer than the request's version. */
static int error_for(int error, int16_t version)
{
	if (error == ERROR_KAFKA_STORAGE && version < 4)
		return ERROR_NOT_LEADER;
	if (error == ERROR_UNKNOWN_PRODUCER_ID && version < 5)
		return ERROR_OUT_OF_ORDER_SEQUENCE;
	return error;
}

static void out_part(struct call *q, const struct produce_part *part)
{
	out_i32(q, part->partition);
	out_error(q, error_for(part->error, q->version));
	out_i64(q, part->error ? -1 : part->offset);
	if (q->version >= 2)
		out_i64(q, part->error ? -1 : part->append_time_ms);
	/* With -1, the Java client would retry a batch of an unknown producer forever. */
	if (q->version >= 5)
		out_i64(q, part->error && part->error != ERROR_UNKNOWN_PRODUCER_ID
				   ? -1
				   : MAX(part->log_start, 0));
	if (q->version >= 8) {
		out_record_errors(q, part);
		out_str(q, part->error ? part->message : NULL);
	}
	out_tags(q);
}

void produce_respond(struct request *r, const struct produce *p)
{
	struct call *q = &r->q;
	int32_t topic_cnt = 0;

	for (uint32_t i = 0; i < p->cnt; i++)
		topic_cnt += p->parts[i].is_first;
	out_cnt(q, topic_cnt);
	for (uint32_t i = 0, end; i < p->cnt; i = end) {
		for (end = i + 1; end < p->cnt && !p->parts[end].is_first;)
			end++;
		out_topic_key(q, has_ids(q), &p->parts[i].topic);
		out_cnt(q, (int32_t)(end - i));
		for (uint32_t j = i; j < end; j++)
			out_part(q, &p->parts[j]);
		out_tags(q);
	}
	if (q->version >= 1)
		out_i32(q, 0); /* throttle time */
	out_tags(q);
}

void produce_fini(struct produce *p)
{
	for (uint32_t i = 0; i < p->cnt; i++) {
		free(p->parts[i].message);
		buf_fini(&p->parts[i].invalid);
	}
	free(p->parts);
	buf_fini(&p->names);
	*p = (struct produce){ 0 };
}
