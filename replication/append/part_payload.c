/* Checks the expected offset of an append, and encodes its records to send or to store them. */
#include "replication/replica/part_replica.h"

#include <errno.h>

bool part_keeps_compressed(const struct be_partition *p, unsigned codec)
{
	return p->topic->kept_codecs >> codec & 1;
}

uint8_t part_payload_codec(const struct part_payload *what)
{
	return what->batch ? compressed_codec(what->batch->bytes.text) : what->codec;
}

enum append_verdict part_check_offset(const struct be_partition *p, int64_t expected_off,
				      struct be_why *why)
{
	int64_t end = p->log->next_offset;

	if (end == expected_off)
		return 0;
	if (end > expected_off)
		return why_fail(
			why, APPEND_CONFLICT,
			"offset %lld is already taken: read the newer records and try again",
			(long long)expected_off);
	return why_fail(why, APPEND_TOO_EARLY, "offset %lld is past the end of the log (%lld)",
			(long long)expected_off, (long long)end);
}

int part_common_key(const struct record *recs, uint32_t cnt, struct record_key *ret,
		    struct be_why *why)
{
	*ret = (struct record_key){ recs->key, recs->key_len };
	for (uint32_t i = 0; i < cnt; i++) {
		if (recs->key_len != RECORD_NULL && record_has_key(&recs[i], *ret))
			continue;
		return why_fail(why, -EINVAL,
				"all records of a conditional write to a key must have that key");
	}
	return 0;
}

static size_t field_len(uint32_t len)
{
	return len == RECORD_NULL ? 0 : len;
}

static uint8_t *store_field(uint8_t *p, const void *data, uint32_t len)
{
	return field_len(len) ? mempcpy(p, data, len) : p;
}

void part_put_records(struct buf *b, const struct record *recs, uint32_t cnt)
{
	size_t len = (size_t)cnt * RECORD_HEAD_LEN;
	uint8_t *p;

	for (const struct record *r = recs; r < recs + cnt; r++)
		len += field_len(r->value_len) + field_len(r->key_len) + r->headers_len;
	if (!len || buf_reserve(b, len))
		return;
	p = b->data + b->len;
	b->len += len;
	for (const struct record *r = recs; r < recs + cnt; r++) {
		le32_store(p, r->value_len);
		le32_store(p + 4, r->key_len);
		le32_store(p + 8, r->headers_len);
		le64_store(p + 12, (uint64_t)r->timestamp_ms);
		p = store_field(p + RECORD_HEAD_LEN, r->value, r->value_len);
		p = store_field(p, r->key, r->key_len);
		p = store_field(p, r->headers, r->headers_len);
	}
}

bool part_get_record(struct cursor *c, struct record *ret)
{
	ret->value_len = cur_get_le32(c);
	ret->key_len = cur_get_le32(c);
	ret->headers_len = cur_get_le32(c);
	ret->timestamp_ms = (int64_t)cur_get_le64(c);
	ret->value = ret->value_len != RECORD_NULL ? cur_get(c, ret->value_len) : NULL;
	ret->key = ret->key_len != RECORD_NULL ? cur_get(c, ret->key_len) : NULL;
	ret->headers = cur_get(c, ret->headers_len);
	ret->offset = -1;
	return !c->err;
}

int part_store_payload(struct be_partition *p, const struct part_payload *what, uint32_t skipped,
		       const struct plog_producer *producer, struct plog_appended *ret)
{
	struct parts *all = p->topic->all;
	int64_t now_ms = all->events.now_ms(all->events.ctx);
	const struct compressed *batch = what->batch;
	const uint32_t cnt = what->cnt;
	struct expansion x = { 0 };
	int r;

	PRE(skipped < cnt && (!batch || batch->cnt == cnt));
	if (batch && !skipped && !what->is_unchecked &&
	    part_keeps_compressed(p, compressed_codec(batch->bytes.text))) {
		r = store_append_compressed(all->store, p->log, now_ms, batch, producer, ret);
	} else {
		r = batch ? compressed_records(&x, batch) : 0;
		if (!r)
			r = store_append_records(all->store, p->log, now_ms,
						 (batch ? x.recs : what->recs) + skipped,
						 cnt - skipped, producer, ret);
		expansion_fini(&x);
	}
	if (!r)
		p->bytes_in += p->log->end_pos - ret->pos - (cnt - skipped);
	return r;
}
