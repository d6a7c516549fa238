/* Reads and decodes single batches, and caches the results. */
#include "store/log/plog_impl.h"

#include "lib/base/array.h"

#include <errno.h>
#include <malloc.h>
#include <stdlib.h>

/* A sequential reader of small batches reads .data in pieces of this size. */
#define STORED_AHEAD_LEN ((uint64_t)64 * KIB)
/* For a larger plain batch, the copy from that piece costs more than a system call. */
#define WINDOWED_LEN_MAX 1024U
#define AGE_PERIOD_MS 1000
/* After freeing this much, the cache returns the heap's free memory to the kernel. */
#define TRIM_BYTES ((size_t)8 * MIB)

static struct cached_batch *batch_of(struct cache_entry *e)
{
	return CONTAINER_OF(e, struct cached_batch, entry);
}

static struct cached_batch *cache_get(struct batch_cache *c, const struct segment *seg,
				      const struct batch_head *h)
{
	for (struct cache_entry *e = NULL;
	     (e = read_cache_next(&c->batches, segment_key(seg), e));) {
		const struct batch_head *cached = &batch_of(e)->batch.head;

		if (e->pos == h->meta_pos && cached->base_offset == h->base_offset &&
		    cached->values_hash == h->values_hash) {
			read_cache_use(&c->batches, e);
			return batch_of(e);
		}
	}
	return NULL;
}

void plog_batch_done(struct plog *p, const struct batch *b)
{
	struct read_cache *c = p->cache ? &p->cache->batches : NULL;
	struct cache_entry *newest = c ? read_cache_newest(c) : NULL;

	/* The batch need not come from the cache. If it does, it was the last one to be read. */
	if (newest && b == &batch_of(newest)->batch)
		read_cache_release(c, newest);
}

void batch_cache_age(struct batch_cache *c, int64_t mono_ms)
{
	if (mono_ms < c->aged_ms + AGE_PERIOD_MS)
		return;
	if (read_cache_age(&c->batches) + read_cache_age(&c->frames) >= TRIM_BYTES)
		malloc_trim(0);
	c->aged_ms = mono_ms;
}

static void count_memory(struct batch_cache *c, struct cached_batch *b)
{
	read_cache_charge(&c->batches, &b->entry,
			  b->desc.cap + b->values.cap +
				  b->cap * (sizeof(*b->recs) + sizeof(*b->value_pos)));
}

static int cached_reserve(struct cached_batch *b, const struct batch_head *h)
{
	if (b->cap < h->cnt) {
		free(b->recs);
		free(b->value_pos);
		b->cap = 0;
		b->recs = malloc((size_t)h->cnt * sizeof(*b->recs));
		b->value_pos = malloc(((size_t)h->cnt + 1) * sizeof(*b->value_pos));
		if (!b->recs || !b->value_pos)
			return -ENOMEM;
		b->cap = h->cnt;
	}
	buf_reset(&b->desc);
	buf_reset(&b->values);
	return buf_reserve(&b->desc, h->total_len) ?: buf_reserve(&b->values, h->plain_len);
}

void plog_value_positions(const struct batch_head *h, const struct record *recs, uint32_t *ret)
{
	uint32_t pos = 0;

	for (uint32_t i = 0; i < h->cnt; i++) {
		ret[i] = pos;
		if (!(h->attr & BATCH_CONTROL))
			pos += (recs[i].value_len == RECORD_NULL ? 0 : recs[i].value_len) + 1;
	}
	ret[h->cnt] = pos;
}

static int bad_values(struct segment *seg, const struct batch_head *h)
{
	return plog_set_fault(seg->plog, seg, SEGMENT_DATA, h->data_pos,
			      "the values do not match their checksum");
}

/* The hash also detects a window that a truncation or a repair has made outdated. */
static bool window_has(const struct stored_window *w, const struct segment *seg,
		       const struct batch_head *h)
{
	return w->seed == seg->seed && h->data_pos >= w->pos &&
	       h->data_pos + h->data_len <= w->pos + w->bytes.len &&
	       hash_xxh3(w->bytes.data + (h->data_pos - w->pos), h->data_len) == h->values_hash;
}

static int window_load(struct stored_window *w, struct segment *seg, const struct batch_head *h)
{
	uint64_t len = h->data_len, left = seg->data_len - MIN(h->data_pos, seg->data_len);
	int fd = segment_fd(seg, SEGMENT_DATA), r;

	if (fd < 0)
		return fd;
	if (w->seed == seg->seed && len < STORED_AHEAD_LEN / 4 &&
	    (h->attr & BATCH_COMPRESSED || h->data_pos - w->pos <= w->bytes.len))
		len = MAX(len, MIN(STORED_AHEAD_LEN, left));
	buf_reset(&w->bytes);
	if (buf_reserve(&w->bytes, len))
		return -ENOMEM;
	r = segment_read_full(seg, w->bytes.data, len, h->data_pos);
	/* The error may belong to a later batch. */
	if ((r == -EBADMSG || r == -EIO) && len > h->data_len) {
		len = h->data_len;
		r = segment_read_full(seg, w->bytes.data, len, h->data_pos);
	}
	if (r)
		return r == -EBADMSG || r == -EIO ? bad_values(seg, h) : r;
	w->seed = seg->seed;
	w->pos = h->data_pos;
	w->bytes.len = len;
	return window_has(w, seg, h) ? 0 : bad_values(seg, h);
}

int segment_stored_batch(struct segment *seg, const struct batch_head *h, const struct batch **ret)
{
	struct stored_window *w = &seg->plog->cache->stored;
	int r = window_has(w, seg, h) ? 0 : window_load(w, seg, h);

	if (r)
		return r;
	seg->plog->cache->work += h->data_len / 64;
	w->batch =
		(struct batch){ .head = *h, .compressed = w->bytes.data + (h->data_pos - w->pos) };
	*ret = &w->batch;
	return 0;
}

/* The slot lends its buffers to the decoder. */
static int fill_compressed(struct cached_batch *b, struct segment *seg, const struct batch_head *h)
{
	struct batch_cache *c = seg->plog->cache;
	struct expansion x = { c->codecs, b->values, b->desc, b->recs, b->cap };
	int r = segment_stored_batch(seg, h, &(const struct batch *){ NULL });

	if (r)
		return r;
	r = compressed_decode(&x, h, c->stored.batch.compressed);
	ASSERT(x.recs == b->recs);
	c->codecs = x.codecs;
	b->values = x.unpacked;
	b->desc = x.headers;
	count_memory(c, b);
	return r == -EBADMSG ? plog_set_fault(seg->plog, seg, SEGMENT_DATA, h->data_pos,
					      "the records do not match their batch metadata")
			     : r;
}

/* Reads and verifies a plain batch's values. */
static int read_values(struct segment *seg, const struct batch_head *h, uint8_t *ret)
{
	struct stored_window *w = &seg->plog->cache->stored;
	int r;

	if (h->data_len && h->data_len <= WINDOWED_LEN_MAX) {
		r = window_has(w, seg, h) ? 0 : window_load(w, seg, h);
		if (!r)
			memcpy(ret, w->bytes.data + (h->data_pos - w->pos), h->data_len);
		return r;
	}
	r = segment_read_full(seg, ret, h->data_len, h->data_pos);
	if (r == -EBADMSG || r == -EIO || (!r && hash_xxh3(ret, h->data_len) != h->values_hash))
		return bad_values(seg, h);
	return r;
}

static int fill_plain(struct cached_batch *b, const struct meta_scan *s, const struct batch_head *h)
{
	int r = read_values(s->seg, h, b->values.data);

	if (r)
		return r;
	buf_put(&b->desc, s->desc, h->total_len);
	b->values.len = h->data_len;
	if (format_get_records(b->desc.data, b->values.data, h, b->recs))
		return bad_values(s->seg, h);
	return 0;
}

/* Returns an invalid slot with room for the batch, or NULL without memory. */
static struct cached_batch *new_slot(const struct segment *seg, const struct batch_head *h)
{
	struct batch_cache *c = seg->plog->cache;
	struct cache_entry *e = read_cache_take(&c->batches, segment_key(seg), h->meta_pos);
	struct cached_batch *b = e ? batch_of(e) : NULL;
	int r = b ? cached_reserve(b, h) : -ENOMEM;

	if (b)
		count_memory(c, b);
	if (r)
		return NULL;
	b->batch = (struct batch){ .head = *h, .recs = b->recs, .value_pos = b->value_pos };
	return b;
}

int segment_decode(const struct meta_scan *s, const struct batch_head *h, const struct batch **ret)
{
	struct batch_cache *c = s->seg->plog->cache;
	struct cached_batch *b = cache_get(c, s->seg, h);
	int r;

	if (b) {
		*ret = &b->batch;
		return 0;
	}
	r = segment_fd(s->seg, SEGMENT_DATA);
	if (r < 0)
		return r;
	c->work += h->cnt + h->plain_len / 64;
	b = new_slot(s->seg, h);
	if (!b)
		return -ENOMEM;
	r = h->attr & BATCH_COMPRESSED ? fill_compressed(b, s->seg, h) : fill_plain(b, s, h);
	if (r)
		return r;
	plog_value_positions(h, b->recs, b->value_pos);
	read_cache_put(&c->batches, &b->entry, h->meta_pos + h->total_len);
	*ret = &b->batch;
	return 0;
}

int segment_decode_keys(const struct meta_scan *s, const struct batch_head *h,
			const struct batch **ret)
{
	struct cached_batch *b;
	int r;

	*ret = NULL;
	if (h->attr & (BATCH_PLAIN | BATCH_COMPRESSED | BATCH_SKIP))
		return 0;
	b = new_slot(s->seg, h);
	if (!b)
		return -ENOMEM;
	buf_put(&b->desc, s->desc, h->total_len);
	memset(b->values.data, '\n', h->data_len);
	r = format_get_records(b->desc.data, b->values.data, h, b->recs);
	if (r)
		return r;
	plog_value_positions(h, b->recs, b->value_pos);
	for (uint32_t i = 0; i < h->cnt; i++)
		b->recs[i].value = NULL;
	*ret = &b->batch;
	return 0;
}

static const struct batch *find_cached(const struct segment *seg, bool is_pos, uint64_t at)
{
	struct batch_cache *c = seg->plog->cache;

	if (!c || !seg->loaded || seg->bad_head)
		return NULL;
	for (struct cache_entry *e = NULL;
	     (e = read_cache_next(&c->batches, segment_key(seg), e));) {
		const struct batch_head *h = &batch_of(e)->batch.head;

		if (is_pos ? h->attr & BATCH_COMPRESSED && at - h->plain_pos < h->plain_len
			   : at - (uint64_t)h->base_offset < h->cnt) {
			read_cache_use(&c->batches, e);
			return &batch_of(e)->batch;
		}
	}
	return NULL;
}

const struct batch *segment_cached_offset(const struct segment *seg, int64_t offset)
{
	return find_cached(seg, false, (uint64_t)offset);
}

const struct batch *segment_cached_compressed(const struct segment *seg, uint64_t pos)
{
	return find_cached(seg, true, pos);
}

uint32_t batch_record_at(const struct batch *b, uint64_t pos)
{
	return ARRAY_SEARCH(i, 1, b->head.cnt, b->value_pos[i] <= pos - b->head.plain_pos) - 1;
}

int segment_match_time(const struct meta_scan *s, const struct batch_head *h, int64_t min_ms,
		       int64_t max_ms, bool inside, int64_t *offset)
{
	bool are_all_inside = h->base_ts_ms >= min_ms && h->max_ts_ms <= max_ms;
	int64_t first = MAX(*offset - h->base_offset, 0);
	const struct batch *b = NULL;
	int r;

	PRE(first < h->cnt);
	if (format_is_skip(h))
		return 0;
	/* This covers plain lines, which share one timestamp. */
	if (are_all_inside || h->max_ts_ms < min_ms || h->base_ts_ms > max_ms) {
		if (are_all_inside == inside)
			*offset = h->base_offset + first;
		return are_all_inside == inside;
	}
	r = h->attr & BATCH_COMPRESSED ? segment_decode(s, h, &b) : 0;
	for (int64_t i = first; !r && i < h->cnt; i++) {
		int64_t ts_ms =
			b ? b->recs[i].timestamp_ms : format_timestamp(s->desc, h, (uint32_t)i);

		r = (ts_ms >= min_ms && ts_ms <= max_ms) == inside;
		if (r)
			*offset = h->base_offset + i;
	}
	return r;
}
