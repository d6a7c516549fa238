/*
 * Truncates a log. The files change in the same order as when recovery removes a torn tail
 * (plog_open.c): indexes first, then whole segments from the last backward, then .data before
 * .meta. Recovery can therefore find the end of the log after a crash at any point.
 */
#include "store/log/marker.h"
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"

#include <errno.h>

/* Sets *at to the last index entry at or before `offset`. A compacted segment is scanned from its
 * start instead, because after a gap an entry does not show where the previous batch ends. */
static void begin_at(const struct segment *seg, int64_t offset, struct plog_point *at)
{
	const struct index *x = &seg->index;
	const struct index_entry *e;

	*at = (struct plog_point){
		.segment_base = seg->base_offset,
		.meta_len = FORMAT_HEAD_LEN,
		.next_offset = seg->base_offset,
		.end_pos = seg->base_pos,
		.max_ts_ms = seg->prev_max_ts_ms,
	};
	if (seg->generation || !x->cnt)
		return;
	e = &x->entries[index_find_offset(
		x, (uint32_t)MIN(offset - seg->base_offset, (int64_t)UINT32_MAX))];
	at->meta_len = e->meta_pos;
	at->data_len = e->data_pos;
	at->next_offset += e->offset;
	at->end_pos += e->plain_pos;
	at->max_ts_ms = MAX(at->max_ts_ms, e->max_ts_ms);
}

int plog_find_end(struct plog *p, int64_t offset, struct plog_point *ret)
{
	struct plog_point at;
	struct segment *seg;
	struct batch_head h;
	struct meta_scan s;
	int r = plog_finish_undo(p);

	if (!r)
		r = plog_describe(p);
	if (r)
		return r;
	if (offset < p->start_offset)
		return -ESTALE;
	if (offset >= p->next_offset)
		return plog_point(p, ret);
	if (!p->seg_cnt || offset < p->segs[0]->base_offset)
		return -EIO;
	seg = p->segs[plog_seg_of_offset(p, offset)];
	r = segment_load(seg);
	if (!r)
		r = segment_index(seg, seg->meta_len);
	if (r)
		return r;
	begin_at(seg, offset, &at);
	meta_scan_init(&s, seg, &p->cache->meta, at.meta_len, seg->meta_len);
	s.strict = true;
	while ((r = meta_scan_next(&s, &h)) > 0 && h.base_offset + h.cnt <= offset) {
		at.meta_len += h.total_len;
		at.data_len += h.data_len;
		at.next_offset = h.base_offset + h.cnt;
		at.end_pos = h.plain_pos + h.plain_len;
		at.max_ts_ms = MAX(at.max_ts_ms, h.max_ts_ms);
	}
	if (r == -EBADMSG)
		return plog_set_fault(p, seg, SEGMENT_META, s.pos,
				      "the batch metadata does not match its checksum");
	if (r < 0)
		return r;
	*ret = at;
	return 0;
}

/* Moves *at to the end of the segment's last intact batch within the limits, if there is one. */
static int find_last_intact(struct segment *seg, int32_t epoch, int64_t offset,
			    struct plog_point *at)
{
	int r = segment_load(seg);
	struct batch_head h;
	struct meta_scan s;
	int64_t max_ts_ms;

	if (r || seg->bad_head)
		return r;
	r = segment_fd(seg, SEGMENT_DATA);
	if (r < 0)
		return r == -EIO ? 0 : r;
	max_ts_ms = seg->prev_max_ts_ms;
	meta_scan_init(&s, seg, &seg->plog->cache->meta, FORMAT_HEAD_LEN, seg->meta_len);
	while ((r = meta_scan_next(&s, &h)) > 0 && h.leader_epoch <= epoch &&
	       h.base_offset + h.cnt <= offset) {
		max_ts_ms = MAX(max_ts_ms, h.max_ts_ms);
		*at = (struct plog_point){ .segment_base = seg->base_offset,
					   .meta_len = h.meta_pos + h.total_len,
					   .data_len = h.data_pos + h.data_len,
					   .next_offset = h.base_offset + h.cnt,
					   .end_pos = h.plain_pos + h.plain_len,
					   .max_ts_ms = max_ts_ms };
	}
	return MIN(r, 0);
}

int plog_find_intact_end(struct plog *p, int32_t epoch, int64_t offset, struct plog_point *ret)
{
	struct plog_point at = { .segment_base = -1, .next_offset = -1 };
	int r = plog_cache(p) ? 0 : -ENOMEM;

	for (uint32_t i = p->seg_cnt; !r && at.segment_base < 0 && i-- > 0;)
		r = find_last_intact(p->segs[i], epoch, offset, &at);
	if (!r)
		*ret = at;
	return r;
}

static uint32_t remaining_cnt(const struct plog *p, const struct plog_point *at)
{
	return at->segment_base < 0 ? 0 : plog_seg_of_offset(p, at->segment_base) + 1;
}

/* After a compacted segment, recovery would mistake a missing segment for a gap. */
int plog_truncates_in_order(struct plog *p, const struct plog_point *at, bool *ret)
{
	const uint32_t keep = remaining_cnt(p, at);

	*ret = false;
	for (uint32_t idx = keep - (keep > 0); keep < p->seg_cnt && idx < p->seg_cnt; idx++) {
		int r = segment_load(p->segs[idx]);

		if (r)
			return r;
		*ret |= p->segs[idx]->generation || p->segs[idx]->bad_head;
	}
	return 0;
}

/* Deletes the last segment, and readers get no more data from it. With in_order, the deletion is
 * made durable before the previous segment is touched. */
static int remove_last(struct plog *p, bool in_order)
{
	struct segment *seg = plog_active(p);
	int r = marker_remove(seg);

	if (!r)
		r = segment_unlink(seg);
	if (!r && in_order)
		r = disk_sync_dir(p->disk, p->dir);
	if (r)
		return r;
	p->seg_cnt--;
	plog_retire(p, seg, seg->base_pos);
	return 0;
}

/* Only bare batches are sent from the file. A batch that cannot be read may be one. */
static bool cuts_bare_batch(struct plog *p, const struct plog_point *at)
{
	struct segment *seg = plog_active(p);
	struct batch_head h;
	struct meta_scan s;
	int r;

	if (!plog_cache(p))
		return true;
	meta_scan_init(&s, seg, &p->cache->meta, at->meta_len, seg->meta_len);
	s.strict = true;
	while ((r = meta_scan_next(&s, &h)) > 0 && !format_is_bare(&h))
		continue;
	return r;
}

/* A truncation zeroes pages that sendfile() may have left in a socket, so the log continues in a
 * copy of the file. A failure to copy must not stop every later process too. */
static int leave_sent_file(struct plog *p, const struct plog_point *at)
{
	struct segment *seg = plog_active(p);
	const int old_fd = seg->data_fd;
	int r = at->next_offset < MAX(p->sent_end, p->visible_end) && cuts_bare_batch(p, at)
			? segment_unpack(seg, at->data_len)
			: 0;

	return seg->data_fd == old_fd && at->next_offset >= p->sent_end ? 0 : r;
}

static int truncate_last(struct plog *p, const struct plog_point *at, bool syncs)
{
	struct segment *seg = plog_active(p);
	bool is_whole = at->data_len == seg->data_len;
	int r = 0;

	if (!is_whole)
		r = seg->is_packed ? segment_unpack(seg, at->data_len) : leave_sent_file(p, at);
	seg->was_cut = true;
	if (!r && !seg->is_packed)
		r = disk_truncate(p->disk, seg->data_fd, at->data_len);
	if (!r)
		r = disk_truncate(p->disk, seg->meta_fd, at->meta_len);
	if (!r && syncs)
		r = disk_fsync(p->disk, seg->data_fd);
	if (!r && syncs)
		r = disk_fsync(p->disk, seg->meta_fd);
	if (r)
		return r;
	seg->data_len = at->data_len;
	seg->meta_len = at->meta_len;
	seg->data_alloc = seg->data_ahead = seg->meta_alloc = 0;
	seg->cut_seq = ++seg->write_seq;
	if (syncs)
		segment_set_synced(seg, seg->write_seq);
	return 0;
}

/* Invalidates the segment's cached batches, because their offsets will be reused. */
static void forget_batches(struct plog *p, const struct segment *seg)
{
	if (p->cache)
		read_cache_forget(&p->cache->batches, segment_key(seg));
	if (p->cache && p->cache->last.seed == seg->seed)
		p->cache->last.seed = 0;
}

int plog_truncate(struct plog *p, const struct plog_point *at, bool syncs)
{
	uint32_t keep = remaining_cnt(p, at);
	struct segment *last = keep ? p->segs[keep - 1] : NULL;
	bool in_order, has_more = p->seg_cnt > keep;
	int r = plog_truncates_in_order(p, at, &in_order);

	PRE(!plog_owes(p) && !p->undo_owed && p->leftover_base < 0);
	PRE(syncs || (last && !in_order));
	PRE(!last || last->base_offset == at->segment_base);
	/* Open the files first, so that a failure happens before anything has changed. */
	if (!r && last) {
		r = segment_fd(last, SEGMENT_META);
		if (r >= 0)
			r = segment_fd(last, SEGMENT_DATA);
	}
	if (r < 0)
		return r;
	r = plog_keys_cut(p, last ? at->next_offset : -1, syncs);
	for (uint32_t i = keep ? keep - 1 : 0; !r && i < p->seg_cnt; i++)
		r = segment_unlink_index(p->segs[i]);
	while (!r && p->seg_cnt > keep)
		r = remove_last(p, in_order);
	if (!r && last)
		r = truncate_last(p, at, syncs);
	/* Deleted indexes need no sync. Recovery does not trust one that reappears. */
	if (!r && has_more && syncs)
		r = disk_sync_dir(p->disk, p->dir);
	if (r)
		return r;
	/* The segment's next sync then includes the directory. */
	if (has_more && !syncs)
		last->head_synced = false;
	if (last) {
		forget_batches(p, last);
		segment_index_drop(last);
	}
	p->sent_end = MIN(p->sent_end, at->next_offset);
	p->visible_end = 0;
	p->next_offset = at->next_offset;
	p->end_pos = at->end_pos;
	p->max_ts_ms = at->max_ts_ms;
	p->last_epoch_end = -1;
	p->exported[0].offset = p->exported[1].offset = -1;
	return 0;
}
