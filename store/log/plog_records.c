/* Turns records, or a producer's compressed batch, into a batch of the log and appends it. */
#include "store/log/plog_impl.h"

#include <errno.h>
#include <stdlib.h>

/* Applies the timestamps to the copies in `stored`, concatenates the values, and completes h. */
static int gather_records(struct plog *p, int64_t now_ms, const struct record *recs, uint32_t cnt,
			  struct batch_head *h, struct record *stored, struct buf *values)
{
	bool plain = !(h->attr & BATCH_CONTROL);

	h->max_ts_ms = INT64_MIN;
	for (uint32_t i = 0; i < cnt; i++) {
		struct record *s = &stored[i];
		size_t len;

		*s = recs[i];
		if (!(h->attr & BATCH_MIRRORED) &&
		    (p->config.log_append_time || s->timestamp_ms == RECORD_NO_TIMESTAMP))
			s->timestamp_ms = now_ms;
		h->max_ts_ms = MAX(h->max_ts_ms, s->timestamp_ms);
		plain = plain && s->key_len == RECORD_NULL && !s->headers_len &&
			s->value_len != RECORD_NULL && s->timestamp_ms == stored[0].timestamp_ms;
		if (h->attr & BATCH_CONTROL) {
			s->value_len = RECORD_NULL;
			continue;
		}
		len = s->value_len == RECORD_NULL ? 0 : s->value_len;
		if (values->cap - values->len <= len && buf_reserve(values, len + 1))
			return -ENOMEM;
		if (len)
			memcpy(values->data + values->len, s->value, len);
		values->len += len;
		values->data[values->len++] = '\n';
	}
	/* The base timestamp is the smallest, so that it is never above the largest. */
	h->base_ts_ms = h->max_ts_ms;
	for (uint32_t i = 0; i < cnt; i++)
		h->base_ts_ms = MIN(h->base_ts_ms, stored[i].timestamp_ms);
	if (plain && hash_newline_cnt(values->data, values->len) == cnt)
		h->attr |= BATCH_PLAIN;
	h->plain_len = h->data_len = (uint32_t)values->len;
	h->values_hash = hash_xxh3(values->data, values->len);
	return 0;
}

static int append_gathered(struct plog *p, int64_t now_ms, struct batch_head *h,
			   const struct record *stored, uint64_t keys_len,
			   struct plog_appended *ret)
{
	const struct record *recs = h->attr & BATCH_PLAIN ? NULL : stored;
	int r;

	if (recs)
		h->total_len += h->cnt * FORMAT_ENTRY_LEN + (uint32_t)keys_len;
	r = plog_append_batch(p, now_ms, h, recs, p->cache->out_values.data, ret);
	if (!r)
		ret->timestamp_ms = stored[0].timestamp_ms;
	return r;
}

static struct batch_head new_head(uint32_t cnt, const struct plog_producer *producer)
{
	return (struct batch_head){
		.attr = producer ? producer->attr & UINT8_MAX : 0,
		.codec = producer ? (uint8_t)(producer->attr >> 8) : 0,
		.total_len = FORMAT_BATCH_LEN,
		.cnt = cnt,
		.producer_id = producer ? producer->id : -1,
		.base_sequence = producer ? producer->base_sequence : -1,
		.producer_epoch = (int16_t)(producer ? producer->epoch : -1),
	};
}

static int append_records(struct plog *p, int64_t now_ms, const struct record *recs,
			  struct batch_head h, struct plog_appended *ret)
{
	const uint32_t cnt = h.cnt;
	struct batch_cache *c = plog_cache(p);
	struct record *stored;
	uint64_t keys_len = 0;
	int r;

	PRE(cnt > 0);
	if (!c)
		return -ENOMEM;
	for (uint32_t i = 0; i < cnt; i++) {
		keys_len += recs[i].key_len == RECORD_NULL ? 0 : recs[i].key_len;
		keys_len += recs[i].headers_len;
	}
	PRE(keys_len + (uint64_t)cnt * FORMAT_ENTRY_LEN <= SEGMENT_BYTES_MAX / 2);
	stored = malloc(cnt * sizeof(*stored));
	if (!stored)
		return -ENOMEM;
	buf_reset(&c->out_values);
	r = gather_records(p, now_ms, recs, cnt, &h, stored, &c->out_values);
	PRE(c->out_values.len <= SEGMENT_BYTES_MAX / 2);
	if (!r)
		r = append_gathered(p, now_ms, &h, stored, keys_len, ret);
	free(stored);
	return r;
}

int plog_append_records(struct plog *p, int64_t now_ms, const struct record *recs, uint32_t cnt,
			const struct plog_producer *producer, struct plog_appended *ret)
{
	const struct batch_head h = new_head(cnt, producer);

	PRE(!(h.attr & ~(BATCH_TRANSACTIONAL | BATCH_CONTROL)));
	return append_records(p, now_ms, recs, h, ret);
}

static int append_compressed(struct plog *p, int64_t now_ms, struct compressed *c,
			     struct batch_head h, struct plog_appended *ret)
{

	compressed_fill_head(c, &h);
	/* Recovery would take any other header for a torn write. */
	PRE(format_is_compressed_head(&h));
	if (!h.codec && compressed_place(c, p->next_offset, p->leader_epoch, &p->cache->out_values))
		return -ENOMEM;
	h.values_hash = hash_xxh3(c->bytes.text, c->bytes.len);
	return plog_append_batch(p, now_ms, &h, NULL, c->bytes.text, ret);
}

int plog_append_compressed(struct plog *p, int64_t now_ms, const struct compressed *batch,
			   const struct plog_producer *producer, struct plog_appended *ret)
{
	struct compressed c = *batch;

	if (!plog_cache(p) ||
	    (p->config.log_append_time && compressed_stamp(&c, now_ms, &p->cache->out_values)))
		return -ENOMEM;
	return append_compressed(p, now_ms, &c, new_head(c.cnt, producer), ret);
}

int plog_append_mirrored(struct plog *p, int64_t now_ms, const struct plog_mirrored *m)
{
	struct batch_head h = new_head(m->cnt, NULL);
	struct plog_appended done;
	struct compressed c;

	if (!plog_cache(p))
		return -ENOMEM;
	if (!m->recs && !m->batch) {
		h = format_skip(m->cnt, m->source_epoch);
		return plog_append_batch(p, now_ms, &h, NULL, NULL, &done);
	}
	h.attr = BATCH_MIRRORED | (m->is_append_time ? BATCH_LOG_APPEND_TIME : 0);
	h.codec = m->codec;
	h.source_epoch = m->source_epoch;
	if (!m->batch)
		return append_records(p, now_ms, m->recs, h, &done);
	c = *m->batch;
	if (m->is_append_time && !compressed_is_valid(&c, true) &&
	    compressed_stamp(&c, c.max_ts_ms, &p->cache->out_values))
		return -ENOMEM;
	return append_compressed(p, now_ms, &c, h, &done);
}
