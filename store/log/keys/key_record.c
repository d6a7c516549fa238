/*
 * Reads the record of an index entry. It reads only the record's span if that matches its hash.
 * Otherwise it decodes the whole batch, which also reports any corruption in the usual way.
 *
 * A reader of a prefix needs records in offset order, so it scans the log instead.
 */
#include "store/log/keys/key_impl.h"

/* A span with more bytes is replaced by the next one that is read. */
#define CACHED_SPAN_BYTES ((size_t)16 * KIB)

/* Appends a part of a file to `out`, and adds its hash to *sum. */
static int read_part(struct segment *seg, enum segment_file file, uint64_t pos, size_t len,
		     struct buf *out, uint64_t *sum)
{
	int fd = segment_fd(seg, file), r = fd < 0 ? fd : buf_reserve(out, len);

	if (r)
		return r;
	r = file == SEGMENT_DATA
		    ? segment_read_full(seg, out->data + out->len, len, pos)
		    : disk_read_full(seg->plog->disk, fd, out->data + out->len, len, pos);
	if (r)
		return r;
	*sum += hash_xxh3(out->data + out->len, len);
	out->len += len;
	return 0;
}

/* The bytes of a span have the form of a smaller batch. */
static int decode_span(struct key_records *c, int64_t offset)
{
	const struct key_span *s = &c->span;
	const uint8_t *data = c->bytes.data + c->bytes.len - s->data_len;
	const struct wire_batch wire = { .base_ts_ms = s->base_ts_ms,
					 .cnt = s->cnt,
					 .records = data,
					 .records_len = s->data_len };
	struct batch_head h = c->head;
	int r;

	h.base_offset = offset;
	h.cnt = s->cnt;
	h.table_len = s->cnt * FORMAT_ENTRY_LEN;
	if (!format_is_bare(&h))
		return format_get_records(c->bytes.data, data, &h, c->recs);
	r = wire_get_records(&wire, &c->headers, c->recs);
	for (uint32_t i = 0; i < s->cnt; i++) {
		c->recs[i].offset = offset + i;
		if (h.attr & BATCH_LOG_APPEND_TIME)
			c->recs[i].timestamp_ms = h.max_ts_ms;
	}
	return r;
}

static int read_span(struct segment *seg, struct key_records *c)
{
	const struct key_span *s = &c->span;
	const struct batch_head *h = &c->head;
	const int64_t offset = seg->base_offset + s->off;
	struct buf *b = &c->bytes;
	uint64_t sum = 0, idx;
	int r;

	buf_reset(b);
	r = read_part(seg, SEGMENT_META, s->meta_pos, FORMAT_BATCH_LEN, b, &sum)
		    ?: format_get_batch(b->data, b->len, s->meta_pos, &c->head);
	if (r)
		return r;
	idx = (uint64_t)offset - (uint64_t)h->base_offset;
	if (idx >= h->cnt || s->keys_len > h->keys_len || s->data_len > h->data_len ||
	    h->data_pos > seg->data_len)
		return -EBADMSG;
	if (!format_is_bare(h))
		r = read_part(seg, SEGMENT_META,
			      h->meta_pos + FORMAT_BATCH_LEN + idx * FORMAT_ENTRY_LEN,
			      (size_t)s->cnt * FORMAT_ENTRY_LEN, b, &sum)
			    ?: read_part(seg, SEGMENT_META, h->meta_pos + s->keys_pos, s->keys_len,
					 b, &sum);
	if (!r)
		r = read_part(seg, SEGMENT_DATA, h->data_pos + s->data_pos, s->data_len, b, &sum);
	if (r)
		return r;
	seg->plog->cache->work += 64 + b->len / 64;
	return sum == s->hash ? decode_span(c, offset) : -EBADMSG;
}

/* Returns the record as a batch of one. */
static const struct batch *single(struct key_scratch *s, const struct batch_head *head,
				  const struct record *rec)
{
	struct batch_head *h = &s->result.head;

	*h = *head;
	h->base_offset = rec->offset;
	h->cnt = 1;
	h->base_ts_ms = h->max_ts_ms = rec->timestamp_ms;
	plog_value_positions(h, rec, s->value_pos);
	h->plain_len = s->value_pos[1];
	s->result.recs = rec;
	s->result.value_pos = s->value_pos;
	return &s->result;
}

static struct segment *segment_of(const struct plog *p, int64_t offset)
{
	return p->seg_cnt && offset >= p->segs[0]->base_offset
		       ? p->segs[plog_seg_of_offset(p, offset)]
		       : NULL;
}

const struct batch *key_record_cached(struct plog *p, int64_t offset)
{
	struct key_scratch *s = p->keys.pool->scratch;
	const struct segment *seg = segment_of(p, offset);
	const struct batch *b;

	if (!seg || !seg->loaded)
		return NULL;
	for (uint32_t i = 0; i < KEY_CACHED_SPANS; i++) {
		const struct key_span_tag *t = &s->span_tags[i];

		if (t->seed == seg->seed && (uint64_t)(offset - t->offset) < t->cnt)
			return single(s, &s->spans[i]->head,
				      &s->spans[i]->recs[offset - t->offset]);
	}
	b = segment_cached_offset(seg, offset);
	return b && (uint64_t)(offset - b->head.base_offset) < b->head.cnt
		       ? single(s, &b->head, &b->recs[offset - b->head.base_offset])
		       : NULL;
}

static int read_batch(struct segment *seg, uint32_t meta_pos, const struct batch **ret)
{
	struct meta_scan scan;
	struct batch_head h;
	int r;

	meta_scan_init(&scan, seg, &seg->plog->keys.pool->scratch->meta, meta_pos, seg->meta_len);
	scan.strict = true;
	r = meta_scan_next(&scan, &h);
	if (r > 0 && !format_is_skip(&h))
		return segment_decode(&scan, &h, ret);
	return r < 0 ? r : -EBADMSG;
}

/* Reads a span into the cache, and gets one of its records. */
static int read_cached(struct segment *seg, const struct key_span *span, int64_t offset,
		       const struct batch **ret)
{
	struct key_scratch *s = seg->plog->keys.pool->scratch;
	const int64_t first = seg->base_offset + span->off;
	struct key_span_tag *tag = &s->span_tags[s->next_span];
	struct key_records *c = s->spans[s->next_span];
	int r;

	if ((uint64_t)(offset - first) >= span->cnt)
		return -EBADMSG;
	if (!c) {
		c = s->spans[s->next_span] = calloc(1, sizeof(*c));
		if (!c)
			return -ENOMEM;
		s->span_bytes += sizeof(*c);
	}
	s->span_bytes -= c->bytes.cap + c->headers.cap;
	if (c->bytes.cap + c->headers.cap > CACHED_SPAN_BYTES) {
		buf_fini(&c->bytes);
		buf_fini(&c->headers);
	}
	tag->cnt = 0;
	c->span = *span;
	r = read_span(seg, c);
	s->span_bytes += c->bytes.cap + c->headers.cap;
	if (r)
		return r;
	*tag = (struct key_span_tag){ seg->seed, first, span->cnt };
	if (c->bytes.cap + c->headers.cap <= CACHED_SPAN_BYTES)
		s->next_span = (s->next_span + 1) % KEY_CACHED_SPANS;
	*ret = single(s, &c->head, &c->recs[offset - first]);
	return 0;
}

int key_record_read(struct plog *p, int64_t offset, const uint8_t *stored, bool *ret_is_span_valid,
		    const struct batch **ret)
{
	struct key_scratch *s = p->keys.pool->scratch;
	struct segment *seg = segment_of(p, offset);
	const struct batch *b = NULL;
	struct key_span span;
	int r = seg ? segment_load(seg) : 0;

	if (r)
		return r;
	*ret_is_span_valid = seg && !key_span_decode(stored, seg->seed, &span);
	r = -EBADMSG;
	if (*ret_is_span_valid) {
		r = read_cached(seg, &span, offset, ret);
		if (r != -EBADMSG && r != -EIO)
			return r;
		r = read_batch(seg, span.meta_pos, &b);
	}
	/* An ordinary read shows whether the log or the index is wrong. */
	if (r == -EBADMSG)
		r = plog_batch(p, offset, &b);
	if (r)
		return r == -ENODATA ? -ENOENT : r;
	if ((uint64_t)(offset - b->head.base_offset) >= b->head.cnt)
		return -ENOENT;
	*ret = single(s, &b->head, &b->recs[offset - b->head.base_offset]);
	return 0;
}

/* Advances *at to the first match in the batch, or to `end`. */
static const struct record *find_prefix(const struct batch *b, struct record_key prefix,
					int64_t *at, int64_t end)
{
	if (b->head.attr & (BATCH_PLAIN | BATCH_CONTROL))
		*at = end;
	for (*at = MAX(*at, MIN(b->head.base_offset, end)); *at < end; ++*at) {
		const struct record *rec = &b->recs[*at - b->head.base_offset];

		if (rec->key_len != RECORD_NULL &&
		    record_key_has_prefix((struct record_key){ rec->key, rec->key_len }, prefix))
			return rec;
	}
	return NULL;
}

int plog_key_scan(struct plog *p, struct record_key prefix, int64_t *at, int64_t stop,
		  const struct batch **ret)
{
	struct key_pool *pool = p->keys.pool;
	const int64_t from = *at;
	int r = pool && p->config.key_index ? key_index_open(p) : -EOPNOTSUPP;

	for (uint64_t work = 0; !r && *at < stop;) {
		const int64_t before = *at;
		const struct record *rec;
		const struct batch *b;

		r = work < pool->slice_work ? plog_batch(p, *at, &b) : -EINPROGRESS;
		if (r)
			break;
		rec = find_prefix(b, prefix, at, MIN(b->head.base_offset + b->head.cnt, stop));
		p->cache->work += 1 + (uint64_t)MIN(*at - before, (int64_t)b->head.cnt) / 16;
		if (rec) {
			*ret = single(pool->scratch, &b->head, rec);
			return 0;
		}
		work += 16 + b->head.cnt + b->head.plain_len / 128;
	}
	/* The progress is reported before an error, so that a retry does not start again. */
	if (r && r != -ENODATA)
		return *at > from ? -EINPROGRESS : r;
	*at = MAX(*at, stop);
	return -ENODATA;
}
