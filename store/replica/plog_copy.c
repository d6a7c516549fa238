/*
 * Exports and imports batches for replication. copy.h describes the format.
 */
#include "store/log/plog_impl.h"
#include "store/log/staged.h"
#include "store/replica/copy.h"

#include <errno.h>

/* ---- Export ---- */

/* The header of an export, which precedes the batch metadata. */
struct copy_head {
	uint32_t descs_len;
	int64_t from, next;
	uint64_t next_pos;
	int64_t cleaned_ms;
};

static void put_head(struct buf *b, size_t at, const struct copy_head *h)
{
	uint8_t *p = b->data + at;

	le32_store(p, h->descs_len);
	le64_store(p + 8, (uint64_t)h->from);
	le64_store(p + 16, (uint64_t)h->next);
	le64_store(p + 24, h->next_pos);
	le64_store(p + 32, (uint64_t)h->cleaned_ms);
	le32_store(p + 4, (uint32_t)hash_xxh3(p + 8, COPY_HEAD_LEN - 8));
}

static bool is_exported(const struct plog_place *at, const struct segment *seg, int64_t offset)
{
	return at->offset == offset && at->seed == seg->seed && at->meta_pos < seg->meta_len;
}

/* Starts a scan at a batch at or before `offset`. */
static int scan_from(struct plog *p, struct segment *seg, int64_t offset, struct meta_scan *ret)
{
	const struct index *x = &seg->index;
	uint64_t from = FORMAT_HEAD_LEN;
	uint32_t idx = 0;
	int r = segment_load(seg);

	if (!r && !plog_cache(p))
		r = -ENOMEM;
	seg->used = true;
	if (!r && is_exported(&p->exported[1], seg, offset)) {
		from = p->exported[1].meta_pos;
	} else if (!r && is_exported(&p->exported[0], seg, offset)) {
		from = p->exported[0].meta_pos;
	} else if (!r) {
		r = segment_index(seg, seg->meta_len);
		if (!r && x->cnt && offset > seg->base_offset)
			idx = index_find_offset(
				x, (uint32_t)MIN(offset - seg->base_offset, (int64_t)UINT32_MAX));
		/* The first entry may follow corrupt batch metadata, which must be noticed. */
		if (idx)
			from = x->entries[idx].meta_pos;
	}
	if (r)
		return r;
	meta_scan_init(ret, seg, &p->cache->meta, from, seg->meta_len);
	return 0;
}

/* Reads the next batch. Returns 1, 0 at the end of the segment, or -EIO if it is corrupt. */
static int scan_next(struct meta_scan *s, struct batch_head *ret)
{
	int r = meta_scan_next(s, ret);

	return r == -EBADMSG ? plog_set_fault(s->seg->plog, s->seg, SEGMENT_META, s->pos,
					      "the batch metadata does not match its checksum")
			     : r;
}

int plog_batch_head(struct plog *p, struct segment *seg, int64_t offset, struct meta_scan *ret_scan,
		    struct batch_head *ret)
{
	uint64_t data_end = 0;
	int r = scan_from(p, seg, offset, ret_scan);

	if (r)
		return r;
	/* Corruption in earlier batches does not matter. */
	while ((r = meta_scan_next(ret_scan, ret)) > 0 && ret->base_offset + ret->cnt <= offset)
		data_end = ret->data_pos + ret->data_len;
	ret_scan->strict = true;
	if (r >= 0 && ret_scan->gap && (!r || ret->base_offset > offset))
		return -EIO;
	/* In a compacted segment, this would otherwise pass for a gap. */
	if (!r && data_end < seg->data_len)
		return plog_set_fault(p, seg, SEGMENT_META, seg->meta_len,
				      "batch metadata is missing after this position");
	return r;
}

int plog_walk_heads(struct plog *p, int64_t offset, plog_head_fn *fn, void *ctx)
{
	uint32_t idx = p->seg_cnt ? plog_seg_of_offset(p, offset) : 0;
	int r = plog_describe(p);

	for (; !r && idx < p->seg_cnt; idx++) {
		struct meta_scan s;
		struct batch_head h;

		r = plog_batch_head(p, p->segs[idx], offset, &s, &h);
		while (r > 0) {
			r = fn(ctx, &h);
			if (r)
				return r;
			r = scan_next(&s, &h);
		}
	}
	return r;
}

/* Appends and verifies the values for the batch metadata that starts at `at` in b. */
static int put_values(struct segment *seg, struct buf *b, size_t at, uint64_t pos, size_t len)
{
	int fd = segment_fd(seg, SEGMENT_DATA), r;
	size_t end = b->len;
	const uint8_t *values;

	if (fd < 0)
		return fd;
	if (buf_reserve(b, len))
		return -ENOMEM;
	r = segment_read_full(seg, b->data + end, len, pos);
	values = b->data + end;
	for (const uint8_t *d = b->data + at; !r && d < b->data + end; d += le32_load(d + 16)) {
		if (hash_xxh3(values, le32_load(d + 76)) != le64_load(d + 40))
			r = -EBADMSG;
		else
			values += le32_load(d + 76);
	}
	if (r == -EBADMSG || r == -EIO)
		return plog_set_fault(seg->plog, seg, SEGMENT_DATA,
				      pos + (uint64_t)(values - b->data) - end,
				      "the values do not match their checksum");
	if (!r)
		b->len += len;
	return r;
}

/* Returns the header for a batch that consists of the records of `batch` from index k. */
static struct batch_head rest_head(const struct batch *batch, uint32_t k)
{
	struct batch_head h = batch->head;

	h.cnt -= k;
	h.base_offset += k;
	h.plain_pos += batch->value_pos[k];
	h.meta_pos = h.data_pos = 0;
	h.base_sequence = format_sequence(&batch->head, k, batch->value_pos[k]);
	return h;
}

/* The number of these records that fit in one batch, but at least 1. */
static uint32_t fitting_cnt(const struct record *recs, uint32_t cnt)
{
	uint64_t len = record_stored_len(recs);
	uint32_t n = 1;

	while (n < cnt && (len += record_stored_len(&recs[n])) <= SCALED(BATCH_LEN_MAX))
		n++;
	return n;
}

/* Exports the rest of a batch from `offset`. Another replica's log can end inside the batch.
 * Releases up to 0.2.0 could write a batch above BATCH_LEN_MAX, which takes several exports. */
static int put_rest(struct plog *p, int64_t offset, struct buf *b, struct copy_head *head)
{
	const struct batch *batch;
	struct batch_head h;
	size_t at = b->len;
	struct buf values;
	uint32_t k;
	int r = plog_batch(p, offset, &batch);

	if (r)
		return r;
	k = (uint32_t)(offset - batch->head.base_offset);
	h = rest_head(batch, k);
	h.cnt = fitting_cnt(batch->recs + k, h.cnt);
	buf_init(&values);
	r = format_put_records(b, &values, &h, batch->recs + k, 0);
	head->descs_len = (uint32_t)(b->len - at);
	if (values.len)
		buf_put(b, values.data, values.len);
	r = r ?: buf_err(b);
	buf_fini(&values);
	head->next = h.base_offset + h.cnt;
	head->next_pos = h.plain_pos + h.plain_len;
	return r;
}

/* Exports the rest of a skip from `offset`. A log can start inside a skip. */
static int put_skip_rest(struct batch_head h, int64_t offset, struct buf *b, struct copy_head *head)
{
	head->next = h.base_offset + h.cnt;
	head->next_pos = h.plain_pos;
	head->descs_len = FORMAT_BATCH_LEN;
	h.cnt = (uint32_t)(head->next - offset);
	h.base_offset = offset;
	h.meta_pos = h.data_pos = 0;
	format_put_batch(b, &h, NULL, 0);
	return buf_err(b);
}

/* Exports consecutive batches, starting with `first`, the scan's current batch. */
static int put_batches(struct plog *p, struct meta_scan *s, const struct batch_head *first,
		       size_t max_bytes, struct buf *b, struct copy_head *head)
{
	struct segment *seg = s->seg;
	struct batch_head h = *first;
	uint64_t len = 0, end;
	size_t at = b->len;
	int r;

	PRE(seg && s->desc);
	do {
		buf_put(b, s->desc, h.total_len);
		if (buf_err(b))
			return -ENOMEM;
		format_move_batch(b->data + b->len - h.total_len, h.total_len, 0, 0, 0);
		len += h.data_len;
		head->next = h.base_offset + h.cnt;
		head->next_pos = h.plain_pos + h.plain_len;
		end = h.meta_pos + h.total_len;
		r = end < seg->meta_len ? scan_next(s, &h) : 0;
		/* Stop at corruption or a page cache miss. The next export handles it. */
	} while (r > 0 && b->len - at + h.total_len + len + h.data_len <= max_bytes);
	head->descs_len = (uint32_t)(b->len - at);
	r = put_values(seg, b, at, first->data_pos, len);
	if (r)
		return r;
	p->exported[0] = (struct plog_place){ first->base_offset, seg->seed, first->meta_pos };
	p->exported[1] = (struct plog_place){ head->next, seg->seed, end };
	return 0;
}

/* Finds the segment that contains `offset`. */
static int find_segment(struct plog *p, int64_t offset, uint32_t *ret_idx)
{
	struct segment first = { .plog = p, .base_offset = p->start_offset };
	int r = plog_describe(p);

	if (r)
		return r;
	if (offset < p->start_offset)
		return -ESTALE;
	if (offset >= p->next_offset)
		return -ENODATA;
	if (!p->seg_cnt || offset < p->segs[0]->base_offset)
		return plog_set_fault(p, &first, SEGMENT_META, 0, "segments are missing here");
	*ret_idx = plog_seg_of_offset(p, offset);
	return 0;
}

/* Segment idx has no more batches, so the log continues at the start of the next segment. */
static int skip_segment(struct plog *p, uint32_t idx, struct copy_head *h)
{
	int r = 0;

	if (idx + 1 < p->seg_cnt) {
		struct segment *next = p->segs[idx + 1];

		r = segment_load(next);
		/* Its position is then an estimate, which the next batch would not continue. */
		if (!r && next->bad_head)
			return plog_set_fault(p, next, SEGMENT_META, 0, "the header is corrupt");
		h->next = next->base_offset;
	} else {
		h->next = p->next_offset;
	}
	/* A log start in a gap has the position of the next record, even in a later segment. */
	h->next_pos = MAX(plog_seg_end(p, idx), p->start_pos);
	return r;
}

static bool is_longer(const struct batch_head *h, uint64_t len)
{
	return (uint64_t)h->total_len + h->data_len > FORMAT_BATCH_LEN + SCALED(len);
}

static int export_from(struct plog *p, uint32_t idx, int64_t offset, size_t max_bytes,
		       struct buf *b, struct copy_head *head)
{
	struct segment *seg = p->segs[idx];
	struct batch_head h = { 0 };
	struct meta_scan s = { 0 };
	int r = plog_batch_head(p, seg, offset, &s, &h);

	if (r < 0)
		return r;
	head->cleaned_ms = seg->generation ? seg->created_ms : COPY_WHOLE;
	if (!seg->generation && (!r || h.base_offset > offset))
		return plog_set_fault(p, seg, SEGMENT_META, r ? h.meta_pos : seg->meta_len,
				      "batch metadata is missing before this position");
	if (!r)
		return skip_segment(p, idx, head);
	/* A gap travels with the senders of its records, which leave no room for a large batch. */
	if (h.base_offset > offset && is_longer(&h, BATCH_LEN_MAX / 2)) {
		head->next = h.base_offset;
		head->next_pos = h.plain_pos;
		return 0;
	}
	if (h.base_offset < offset || is_longer(&h, BATCH_LEN_MAX))
		return format_is_skip(&h) ? put_skip_rest(h, offset, b, head)
					  : put_rest(p, offset, b, head);
	return put_batches(p, &s, &h, max_bytes, b, head);
}

int plog_export(struct plog *p, int64_t offset, size_t max_bytes, struct buf *b, int64_t *ret_next)
{
	WORK_ON_LOG(p);
	struct copy_head head = { .from = offset };
	size_t at = b->len;
	uint32_t idx = 0;
	int r = find_segment(p, offset, &idx);

	if (r)
		return r;
	buf_put_zero(b, COPY_HEAD_LEN);
	r = buf_err(b);
	if (!r)
		r = export_from(p, idx, offset, max_bytes, b, &head);
	if (r) {
		b->len = at;
		b->err = 0;
		/* Retry with one batch, because the batches before a corrupt one are still
		 * valid. */
		return r == -EIO && max_bytes ? plog_export(p, offset, 0, b, ret_next) : r;
	}
	put_head(b, at, &head);
	*ret_next = head.next;
	return 0;
}

int plog_export_gap(struct plog *p, int64_t offset, struct buf *b, int64_t *ret_next)
{
	struct copy_head head = { .from = offset };
	struct batch_head h;
	struct meta_scan s;
	size_t at = b->len;
	uint32_t idx = 0;

	if (find_segment(p, offset, &idx) || idx + 1 == p->seg_cnt ||
	    plog_batch_head(p, p->segs[idx], offset, &s, &h) || !p->segs[idx]->generation)
		return -EIO;
	head.next = *ret_next = p->segs[idx + 1]->base_offset;
	head.cleaned_ms = p->segs[idx]->created_ms;
	buf_put_zero(b, COPY_HEAD_LEN);
	if (!buf_err(b))
		put_head(b, at, &head);
	return buf_err(b);
}

/* ---- Import ---- */

struct copy_in {
	struct copy_head head;
	const uint8_t *descs, *values; /* borrowed */
	size_t values_len;
	unsigned flags; /* 0 or NEW_NO_SYNC */
};

static int get_head(const uint8_t *p, size_t len, struct copy_in *ret)
{
	struct copy_in in = { 0 };

	if (len < COPY_HEAD_LEN ||
	    le32_load(p + 4) != (uint32_t)hash_xxh3(p + 8, COPY_HEAD_LEN - 8))
		return -EBADMSG;
	in.head.descs_len = le32_load(p);
	in.head.from = (int64_t)le64_load(p + 8);
	in.head.next = (int64_t)le64_load(p + 16);
	in.head.next_pos = le64_load(p + 24);
	in.head.cleaned_ms = (int64_t)le64_load(p + 32);
	if (in.head.descs_len > len - COPY_HEAD_LEN || in.head.next <= in.head.from ||
	    in.head.next_pos > INT64_MAX)
		return -EBADMSG;
	in.descs = p + COPY_HEAD_LEN;
	in.values = in.descs + in.head.descs_len;
	in.values_len = len - COPY_HEAD_LEN - in.head.descs_len;
	*ret = in;
	return 0;
}

/* Validates the batch at *at and its values, and advances both positions past them. */
static int get_batch(const struct copy_in *in, size_t *at, size_t *values_at,
		     struct batch_head *ret)
{
	const uint8_t *desc = in->descs + *at, *values = in->values + *values_at;
	size_t left = in->head.descs_len - *at;
	int r = format_get_batch(desc, left, 0, ret);

	if (r || ret->total_len > left || ret->data_len > in->values_len - *values_at ||
	    ret->data_pos)
		return -EBADMSG;
	r = format_check_batch(desc, ret, 0);
	if (!r)
		r = format_check_values(desc, values, ret);
	*at += ret->total_len;
	*values_at += ret->data_len;
	return r;
}

/* Checks that the whole export is valid and continues from the end of the log. */
static int check(struct plog *p, const struct copy_in *in)
{
	int64_t offset = p->next_offset;
	uint64_t pos = p->end_pos;
	bool is_whole = in->head.cleaned_ms == COPY_WHOLE;
	int32_t epoch = p->last_epoch_end == offset ? p->last_epoch : INT32_MIN;
	size_t at = 0, values_at = 0;

	if (in->head.from != offset)
		return -ERANGE;
	while (at < in->head.descs_len) {
		struct batch_head h;
		int r = get_batch(in, &at, &values_at, &h);

		if (r)
			return r;
		/* A gap in the positions requires a gap in the offsets. */
		if (h.base_offset < offset || h.plain_pos < pos || h.leader_epoch < epoch ||
		    (h.base_offset == offset && h.plain_pos != pos) ||
		    (is_whole && h.base_offset != offset))
			return -ERANGE;
		offset = h.base_offset + h.cnt;
		pos = h.plain_pos + h.plain_len;
		epoch = h.leader_epoch;
	}
	if (values_at != in->values_len)
		return -EBADMSG;
	if (in->head.descs_len)
		return in->head.next == offset && in->head.next_pos == pos ? 0 : -EBADMSG;
	return is_whole || in->head.next_pos < pos ? -ERANGE : 0;
}

/* Whether a batch fits in the active segment without overflowing its index entries or its size
 * limit. The run before the batch is not written yet, and has these two lengths. */
static bool fits(const struct plog *p, const struct batch_head *h, uint64_t run_len,
		 uint64_t run_expanded_len)
{
	const struct segment *seg = plog_active(p);
	uint64_t len = seg->data_len + seg->meta_len + run_len;

	return (uint64_t)(h->base_offset - seg->base_offset) + h->cnt <= UINT32_MAX &&
	       h->plain_pos + h->plain_len - seg->base_pos <= UINT32_MAX &&
	       (len == FORMAT_HEAD_LEN || plog_has_room(p, run_len + h->total_len + h->data_len,
							run_expanded_len + format_expanded_len(h)));
}

/* An empty segment is accepted for a gap, so that a repeated import does not renew it again. */
static bool accepts_compacted(const struct plog *p, const struct segment *seg,
			      const struct copy_head *h)
{
	return seg && !p->tail_missing && !seg->bad_head && !seg->is_packed && seg->generation &&
	       seg->created_ms == h->cleaned_ms &&
	       (seg->meta_len > FORMAT_HEAD_LEN || !h->descs_len);
}

/* Starts a segment after a gap. The current active segment must be a compacted one. */
static int new_segment_after_gap(struct plog *p, int64_t offset, uint64_t pos, uint32_t generation,
				 int64_t created_ms, unsigned flags)
{
	struct segment *old = plog_active(p);
	int64_t old_offset = p->next_offset;
	uint64_t old_pos = p->end_pos;
	int r = 0;

	PRE(old->generation);
	if (old->has_batches && old->meta_len == FORMAT_HEAD_LEN)
		r = segment_renew(old, old->generation, old->created_ms, false, true);
	if (r)
		return r;
	p->next_offset = offset;
	p->end_pos = pos;
	r = plog_new_segment(p, generation, created_ms, flags);
	if (r) {
		p->next_offset = old_offset;
		p->end_pos = old_pos;
	}
	return r;
}

/* Ensures that the active segment accepts this export of a compacted segment. */
static int prepare_compacted(struct plog *p, const struct copy_in *in)
{
	struct segment *seg = plog_active(p);
	int r = plog_finish_undo(p);

	if (!r)
		r = plog_describe(p);
	if (!r && seg)
		r = segment_load(seg);
	if (!r && !accepts_compacted(p, seg, &in->head))
		r = plog_new_segment(p, 1, in->head.cleaned_ms,
				     in->flags | (in->head.descs_len ? NEW_FOR_BATCHES : 0));
	return r;
}

/* Advances the log past batches that have just been written to the active segment. */
static void advance_log(struct plog *p, int64_t now_ms, const struct buf *descs,
			const uint8_t *values)
{
	struct segment *seg = plog_active(p);
	struct batch_head h = { 0 };

	seg->write_seq++;
	for (size_t at = 0; at < descs->len; at += h.total_len) {
		int r = format_get_batch(descs->data + at, descs->len - at, seg->meta_len, &h);

		ASSERT(!r);
		segment_add_batch(seg, &h);
		segment_keys_append(seg, &h, descs->data + at, values);
		values += h.data_len;
		p->next_offset = h.base_offset + h.cnt;
		p->end_pos = h.plain_pos + h.plain_len;
		p->max_ts_ms = MAX(p->max_ts_ms, h.max_ts_ms);
	}
	p->last_epoch = h.leader_epoch;
	p->last_epoch_end = p->next_offset;
	p->mtime_ms = now_ms;
	p->dirty = true;
}

/* Writes the batch metadata first, then the values. */
static int write_run(struct plog *p, int64_t now_ms, const uint8_t *values, size_t len)
{
	struct segment *seg = plog_active(p);
	const struct buf *descs = &p->cache->out_desc;
	int meta = segment_fd(seg, SEGMENT_META), data = segment_fd(seg, SEGMENT_DATA), r;

	if (meta < 0 || data < 0)
		return meta < 0 ? meta : data;
	r = segment_write(seg, descs, &(struct iovec){ (void *)(uintptr_t)values, len }, 1, true);
	if (r)
		return plog_undone(p, r);
	advance_log(p, now_ms, descs, values);
	return 0;
}

/* Imports as many batches as fit in one segment, and at least one. */
static int import_run(struct plog *p, int64_t now_ms, const struct copy_in *in, size_t *at,
		      size_t *values_at)
{
	const uint8_t *descs = in->descs, *values = in->values + *values_at;
	struct buf *out = &p->cache->out_desc;
	const struct segment *seg;
	struct batch_head h;
	size_t len = 0, expanded_len = 0;
	int r = format_get_batch(descs + *at, in->head.descs_len - *at, 0, &h);

	ASSERT(!r);
	if (in->head.cleaned_ms != COPY_WHOLE)
		r = prepare_compacted(p, in);
	else if (in->flags && plog_must_settle(p) &&
		 (plog_active(p)->generation || !fits(p, &h, 0, 0)))
		r = -EINPROGRESS;
	else
		r = plog_prepare(p, now_ms, &h);
	/* A repeated import could not get past a segment that stays empty, so that blocks. */
	if (!r && !fits(p, &h, 0, 0))
		r = new_segment_after_gap(
			p, h.base_offset, h.plain_pos, 1, in->head.cleaned_ms,
			NEW_FOR_BATCHES |
				(plog_active(p)->meta_len > FORMAT_HEAD_LEN ? in->flags : 0));
	if (r)
		return r;
	seg = plog_active(p);
	buf_reset(out);
	do {
		buf_put(out, descs + *at, h.total_len);
		if (buf_err(out))
			return -ENOMEM;
		format_move_batch(out->data + out->len - h.total_len, h.total_len,
				  seg->meta_len + out->len - h.total_len, seg->data_len + len,
				  seg->seed);
		*at += h.total_len;
		len += h.data_len;
		expanded_len += format_expanded_len(&h);
	} while (!format_get_batch(descs + *at, in->head.descs_len - *at, 0, &h) &&
		 fits(p, &h, out->len + len, expanded_len) &&
		 (seg->generation || seg->is_mirrored == !!(h.attr & BATCH_MIRRORED)));
	*values_at += len;
	return write_run(p, now_ms, values, len);
}

/* Imports an export that has no batches, only the offset and position at which the log
 * continues. */
static int import_gap(struct plog *p, int64_t now_ms, const struct copy_in *in)
{
	int r = prepare_compacted(p, in);

	return r
		       ?: new_segment_after_gap(p, in->head.next, in->head.next_pos, 0, now_ms,
						in->flags);
}

int plog_import(struct plog *p, int64_t now_ms, const void *data, size_t len, bool syncs)
{
	WORK_ON_LOG(p);
	size_t at = 0, values_at = 0;
	struct copy_in in;
	int r = get_head(data, len, &in);

	in.flags = syncs ? 0 : NEW_NO_SYNC;
	if (!r)
		r = check(p, &in);
	/* The records depend on a copy mark that is not durable yet. */
	if (!r && !syncs && in.head.cleaned_ms != COPY_WHOLE && staged_needs_sync(p))
		r = -EINPROGRESS;
	if (!r && !plog_cache(p))
		r = -ENOMEM;
	if (!r && !in.head.descs_len)
		r = import_gap(p, now_ms, &in);
	while (!r && at < in.head.descs_len)
		r = import_run(p, now_ms, &in, &at, &values_at);
	// NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): work_end() resets it.
	return r;
}

/* ---- Reading an export without a log ---- */

int copy_reader_init(struct copy_reader *r, const void *data, size_t len)
{
	struct copy_in in;
	int err = get_head(data, len, &in);

	if (err)
		return err;
	*r = (struct copy_reader){ .from = in.head.from,
				   .next = in.head.next,
				   .is_cleaned = in.head.cleaned_ms != COPY_WHOLE,
				   .cleaned_ms = in.head.cleaned_ms,
				   .descs = in.descs,
				   .values = in.values,
				   .descs_len = in.head.descs_len,
				   .values_len = in.values_len };
	return 0;
}

int copy_reader_next(struct copy_reader *r)
{
	struct copy_in in = { .head = { .descs_len = (uint32_t)r->descs_len },
			      .descs = r->descs,
			      .values = r->values,
			      .values_len = r->values_len };
	int err;

	if (r->at == r->descs_len)
		return 0;
	err = get_batch(&in, &r->at, &r->values_at, &r->head);
	return err ? -EBADMSG : 1;
}

int copy_reader_records(const struct copy_reader *r, struct expansion *x, struct record *recs,
			uint32_t *value_pos)
{
	const struct batch_head *h = &r->head;
	const uint8_t *data = r->values + r->values_at - h->data_len;
	bool expands = x && h->attr & BATCH_COMPRESSED;
	int err = expands ? compressed_decode(x, h, data)
			  : format_get_records(r->descs + r->at - h->total_len, data, h, recs);

	if (!err && expands)
		memcpy(recs, x->recs, h->cnt * sizeof(*recs));
	if (!err)
		plog_value_positions(h, recs, value_pos);
	return err;
}

/* ---- Expansion, for the bucket and for older nodes ---- */

static void set_end(struct buf *export, size_t descs_len, const struct batch_head *last)
{
	put_head(export, 0,
		 &(struct copy_head){ .descs_len = (uint32_t)descs_len,
				      .from = (int64_t)le64_load(export->data + 8),
				      .next = last->base_offset + last->cnt,
				      .next_pos = last->plain_pos + last->plain_len,
				      .cleaned_ms = (int64_t)le64_load(export->data + 32) });
}

/* `codecs` has a bit for each codec to look for. */
static bool has_attr(const void *data, size_t len, uint16_t attr, unsigned codecs)
{
	struct copy_reader r;
	struct batch_head h;

	if (copy_reader_init(&r, data, len))
		return false;
	for (size_t at = 0; at < r.descs_len; at += h.total_len) {
		if (format_get_batch(r.descs + at, r.descs_len - at, 0, &h))
			return false;
		if (h.attr & attr && codecs >> (h.codec & WIRE_COMPRESSION) & 1)
			return true;
	}
	return false;
}

bool copy_has_compressed(const void *data, size_t len)
{
	return has_attr(data, len, BATCH_COMPRESSED, ~(1U << WIRE_PLAIN));
}

unsigned copy_directory_version(const void *data, size_t len)
{
	if (!has_attr(data, len, BATCH_COMPRESSED | BATCH_MIRRORED, ~0U))
		return 1;
	return has_attr(data, len, BATCH_COMPRESSED, 1U << WIRE_PLAIN) ? DIRECTORY_BARE
								       : DIRECTORY_COMPRESSED;
}

/* Appends the reader's current batch, uncompressed. */
static int put_expanded(const struct copy_reader *r, struct expansion *x, struct buf *descs,
			struct buf *values)
{
	struct batch_head h = r->head;
	const uint8_t *data = r->values + r->values_at - h.data_len;

	if (h.attr & BATCH_COMPRESSED)
		return compressed_expand(x, &h, data, descs, values);
	buf_put(descs, r->descs + r->at - h.total_len, h.total_len);
	buf_put(values, data, h.data_len);
	return buf_err(descs) ?: buf_err(values);
}

int copy_expand(struct buf *export, size_t max_bytes, int64_t *next)
{
	struct buf out = { 0 }, values = { 0 };
	struct batch_head last = { 0 };
	struct expansion x = { 0 };
	struct copy_reader r;
	size_t descs_len;
	int err;

	if (!has_attr(export->data, export->len, BATCH_COMPRESSED, ~0U))
		return 0;
	buf_put(&out, export->data, COPY_HEAD_LEN);
	err = copy_reader_init(&r, export->data, export->len);
	while (!err && (err = copy_reader_next(&r)) > 0 &&
	       (!last.cnt || out.len + values.len + format_expanded_len(&r.head) <= max_bytes)) {
		last = r.head;
		err = put_expanded(&r, &x, &out, &values);
	}
	descs_len = out.len - COPY_HEAD_LEN;
	if (err >= 0) {
		buf_put(&out, values.data, values.len);
		err = buf_err(&out);
	}
	buf_fini(&values);
	expansion_fini(&x);
	buf_fini(err ? &out : export);
	if (err)
		return err;
	set_end(&out, descs_len, &last);
	*export = out;
	*next = last.base_offset + last.cnt;
	return 0;
}
