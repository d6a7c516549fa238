/*
 * Reads the record of an index entry. It reads only the record's span if that matches its hash.
 * Otherwise it decodes the whole batch, which also reports any corruption in the usual way.
 */
#include "store/log/key_impl.h"

static int get_span(struct key_index *x, const struct key_entry *e, struct key_span *ret)
{
	uint8_t bytes[KEY_SPAN_LEN];

	if (e->off >= x->stored.covered.end_off) {
		*ret = x->table.spans[e->span];
		return 0;
	}
	return key_read(x->seg, KEY_FILE_MAIN, bytes, sizeof(bytes),
			(uint64_t)e->span * KEY_SPAN_LEN)
		       ?: key_span_decode(bytes, x->stored.salt + e->span, ret);
}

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

	if (b->cap > (size_t)CHUNK_LEN)
		buf_fini(b);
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

static int read_batch(struct segment *seg, struct buf *meta, uint32_t meta_pos, int64_t offset,
		      const struct batch **ret)
{
	struct meta_scan scan;
	struct batch_head h;
	int r;

	meta_scan_init(&scan, seg, meta, meta_pos, seg->meta_len);
	scan.strict = true;
	r = meta_scan_next(&scan, &h);
	if (r > 0 && !format_is_skip(&h))
		return segment_decode(&scan, &h, ret);
	/* An ordinary read shows whether the log or the index is wrong. */
	if (r >= 0 || r == -EBADMSG)
		r = plog_batch(seg->plog, offset, ret);
	return !r || r == -ENODATA ? -EBADMSG : r;
}

/* Loads the entry's span into the scratch memory, or else sets *ret to its batch. */
static int load_records(struct key_index *x, const struct key_entry *e, const struct batch **ret)
{
	struct key_scratch *s = key_pool_of(x)->scratch;
	struct key_records *c = &s->records;
	int r;

	if (c->owner == x && e->off - c->span.off < c->span.cnt)
		return 0;
	*ret = segment_cached_offset(x->seg, x->seg->base_offset + e->off);
	if (*ret)
		return 0;
	c->owner = NULL;
	r = segment_load(x->seg) ?: get_span(x, e, &c->span);
	if (r)
		return r;
	r = e->off - c->span.off < c->span.cnt ? read_span(x->seg, c) : -EBADMSG;
	if (!r)
		c->owner = x;
	if (r != -EBADMSG && r != -EIO)
		return r;
	return read_batch(x->seg, &s->meta, c->span.meta_pos, x->seg->base_offset + e->off, ret);
}

int key_record_read(struct key_index *x, const struct key_entry *e, const struct batch **ret)
{
	struct key_scratch *s = key_pool_of(x)->scratch;
	const int64_t offset = x->seg->base_offset + e->off;
	struct batch_head *h = &s->result.head;
	const struct batch *b = NULL;
	const struct record *rec;
	int r = load_records(x, e, &b);

	if (r)
		return r;
	*h = b ? b->head : s->records.head;
	if (offset < h->base_offset || offset - h->base_offset >= h->cnt)
		return -EBADMSG;
	rec = b ? &b->recs[offset - h->base_offset]
		: &s->records.recs[e->off - s->records.span.off];
	if (rec->key_len == RECORD_NULL || key_hash(x->seg, rec->key, rec->key_len) != e->hash)
		return -EBADMSG;
	h->base_offset = offset;
	h->cnt = 1;
	h->base_ts_ms = h->max_ts_ms = rec->timestamp_ms;
	plog_value_positions(h, rec, s->value_pos);
	h->plain_len = s->value_pos[1];
	s->result.recs = rec;
	s->result.value_pos = s->value_pos;
	*ret = &s->result;
	return 0;
}
