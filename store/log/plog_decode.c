/* Reads and decodes single batches, and caches the results. */
#include "store/log/plog_impl.h"

#include "lib/base/array.h"

#include <errno.h>
#include <malloc.h>
#include <stdlib.h>

/* A sequential reader of small compressed batches reads .data in pieces of this size. */
#define STORED_AHEAD_LEN ((uint64_t)64 * KIB)
/* A slot with more memory than this is freed after a whole period without use. */
#define IDLE_SLOT_BYTES ((size_t)128 * KIB)
#define AGE_PERIOD_MS 1000
/* After freeing this much, the cache returns the heap's free memory to the kernel. */
#define TRIM_BYTES ((size_t)8 * MIB)

static struct cached_batch *cache_get(struct batch_cache *c, uint64_t seed,
				      const struct batch_head *h)
{
	for (unsigned i = 0; i < CACHE_SLOT_CNT; i++) {
		struct cached_batch *b = &c->slots[i];

		if (b->valid && b->seed == seed && b->meta_pos == h->meta_pos &&
		    b->batch.head.base_offset == h->base_offset &&
		    b->batch.head.values_hash == h->values_hash) {
			b->tick = ++c->tick;
			return b;
		}
	}
	return NULL;
}

/* Evicts the least recently used batches until the memory is within its limit. */
static struct cached_batch *cache_take(struct batch_cache *c)
{
	struct cached_batch *oldest;
	size_t mem = 0;

	for (unsigned i = 0; i < CACHE_SLOT_CNT; i++)
		mem += c->slots[i].mem;
	for (;;) {
		oldest = NULL;
		for (unsigned i = 0; i < CACHE_SLOT_CNT; i++) {
			struct cached_batch *b = &c->slots[i];

			if ((b->mem || mem <= CACHE_BYTES_MAX) &&
			    (!oldest || b->tick < oldest->tick))
				oldest = b;
		}
		if (mem <= CACHE_BYTES_MAX)
			break;
		mem -= oldest->mem;
		cached_batch_fini(oldest);
	}
	oldest->valid = false;
	return oldest;
}

void plog_batch_done(struct plog *p, const struct batch *b)
{
	for (unsigned i = 0; p->cache && i < CACHE_SLOT_CNT; i++)
		if (b == &p->cache->slots[i].batch)
			p->cache->slots[i].tick = 0;
}

void batch_cache_age(struct batch_cache *c, int64_t mono_ms)
{
	size_t freed = 0;

	if (mono_ms < c->aged_ms + AGE_PERIOD_MS)
		return;
	for (struct cached_batch *b = c->slots; b < c->slots + CACHE_SLOT_CNT; b++) {
		if (b->mem > IDLE_SLOT_BYTES && b->tick <= c->aged_tick) {
			freed += b->mem;
			cached_batch_fini(b);
		}
	}
	if (freed >= TRIM_BYTES)
		malloc_trim(0);
	c->aged_tick = c->tick;
	c->aged_ms = mono_ms;
}

static void count_memory(struct cached_batch *b)
{
	b->mem = b->desc.cap + b->values.cap + b->cap * (sizeof(*b->recs) + sizeof(*b->value_pos));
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
	if (buf_reserve(&b->desc, h->total_len) || buf_reserve(&b->values, h->plain_len))
		return -ENOMEM;
	count_memory(b);
	return 0;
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
	if (w->seed == seg->seed && len < STORED_AHEAD_LEN / 4)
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
	count_memory(b);
	return r == -EBADMSG ? plog_set_fault(seg->plog, seg, SEGMENT_DATA, h->data_pos,
					      "the records do not match their batch metadata")
			     : r;
}

static int fill_plain(struct cached_batch *b, const struct meta_scan *s, const struct batch_head *h)
{
	int r = segment_read_full(s->seg, b->values.data, h->data_len, h->data_pos);

	if (r)
		return r == -EBADMSG || r == -EIO ? bad_values(s->seg, h) : r;
	buf_put(&b->desc, s->desc, h->total_len);
	b->values.len = h->data_len;
	if (hash_xxh3(b->values.data, h->data_len) != h->values_hash ||
	    format_get_records(b->desc.data, b->values.data, h, b->recs))
		return bad_values(s->seg, h);
	return 0;
}

/* Returns an invalid slot with room for the batch, or NULL without memory. */
static struct cached_batch *new_slot(struct batch_cache *c, const struct batch_head *h)
{
	struct cached_batch *b = cache_take(c);

	if (cached_reserve(b, h)) {
		cached_batch_fini(b);
		return NULL;
	}
	b->batch = (struct batch){ .head = *h, .recs = b->recs, .value_pos = b->value_pos };
	return b;
}

int segment_decode(const struct meta_scan *s, const struct batch_head *h, const struct batch **ret)
{
	struct batch_cache *c = s->seg->plog->cache;
	struct cached_batch *b = cache_get(c, s->seg->seed, h);
	int r;

	if (b) {
		*ret = &b->batch;
		return 0;
	}
	r = segment_fd(s->seg, SEGMENT_DATA);
	if (r < 0)
		return r;
	c->work += h->cnt + h->plain_len / 64;
	b = new_slot(c, h);
	if (!b)
		return -ENOMEM;
	r = h->attr & BATCH_COMPRESSED ? fill_compressed(b, s->seg, h) : fill_plain(b, s, h);
	if (r)
		return r;
	plog_value_positions(h, b->recs, b->value_pos);
	b->seed = s->seg->seed;
	b->meta_pos = h->meta_pos;
	b->tick = ++c->tick;
	b->valid = true;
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
	b = new_slot(s->seg->plog->cache, h);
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
	for (struct cached_batch *b = c->slots; b < c->slots + CACHE_SLOT_CNT; b++) {
		const struct batch_head *h = &b->batch.head;

		if (b->seed == seg->seed && b->valid &&
		    (is_pos ? h->attr & BATCH_COMPRESSED && at - h->plain_pos < h->plain_len
			    : at - (uint64_t)h->base_offset < h->cnt)) {
			b->tick = ++c->tick;
			return &b->batch;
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
