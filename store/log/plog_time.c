/*
 * Finds records by timestamp, even if the timestamps are out of order.
 *
 * Most logs are in order, except after a brief clock error or if producers set their own
 * timestamps. The search therefore skips each segment whose time bounds (index.h) exclude a match.
 * Within a segment, it skips what the index and the order of the batches exclude. It scans the
 * batch metadata of the rest, and decodes only the compressed batches that span a bound.
 *
 * The timestamps of a batch with corrupt metadata are unknown. A search for a record inside a span
 * fails instead of passing such a batch, unless an index or a later header rules out a match.
 */
#include "store/log/plog_impl.h"

#include <errno.h>

/* Cost of reading a segment's bounds. The unit of work is one batch metadata entry. */
#define BOUNDS_WORK 64U

/* Whether a record with a timestamp in [min_ms, max_ms] could match. */
static bool may_hold(int64_t min_ms, int64_t max_ms, const struct time_span *t, bool inside)
{
	return inside ? max_ms >= t->from_ms && min_ms < t->to_ms
		      : min_ms < t->from_ms || max_ms >= t->to_ms;
}

/* Whether a segment before idx could have a record with a timestamp of min_ms or later. Returns 1,
 * 0 or an error. */
static int reaches_before(struct plog *p, uint32_t idx, int64_t min_ms)
{
	for (; idx < p->seg_cnt; idx++) {
		struct segment *seg = p->segs[idx];
		int r = segment_load(seg);

		if (r)
			return r;
		if (!seg->bad_head)
			return seg->prev_max_ts_ms >= min_ms;
	}
	return p->max_ts_ms >= min_ms;
}

int plog_check_passed_start(struct plog *p, int64_t from, int64_t min_ms)
{
	int r;

	if (from >= (p->seg_cnt ? p->segs[0]->base_offset : p->next_offset))
		return 0;
	r = reaches_before(p, 0, min_ms);
	return r > 0 ? plog_check_not_lost(p, from) : r;
}

int plog_check_passed(struct plog *p, uint32_t idx, int64_t from, int64_t to, int64_t min_ms)
{
	const struct segment *seg = p->segs[idx];
	const struct index *x = &seg->index;
	const int64_t end = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;
	int64_t lo = seg->base_offset + (x->hole_end ? x->hole_start : x->next.offset);
	int64_t hi = seg->base_offset + x->hole_end;
	int r;

	if (seg->bad_head) {
		lo = seg->base_offset;
		hi = end;
	} else if (!x->loaded) {
		return 0;
	} else if (!seg->generation ? seg->base_offset + x->next.offset < end
				    : x->gap || x->next.data_pos < seg->data_len) {
		hi = end;
	}
	if (MAX(lo, from) >= MIN(hi, to))
		return 0;
	r = reaches_before(p, idx + 1, min_ms);
	return r > 0 ? plog_set_fault(p, seg, SEGMENT_META, 0,
				      "a search by time needs metadata that is corrupt or missing")
		     : r;
}

/* Reads the bounds from the end of a sealed segment's .timeindex. Returns 1, or 0 if they are
 * unavailable. After -EAGAIN the descriptor stays open for the request that prefetches the
 * pages. */
static int read_bounds(struct segment *seg, struct index_times *ret)
{
	struct disk *d = seg->plog->disk;
	uint8_t mem[INDEX_TIMES_LEN];
	char path[SEGMENT_PATH_MAX];
	struct disk_stat st;
	int *fd = &seg->index_fd[1], r = 0;
	ssize_t n = 0;

	segment_path(seg, SEGMENT_TIMEINDEX, path);
	if (*fd < 0)
		r = disk_open(d, path, DISK_RDONLY, fd);
	if (r)
		return r == -EMFILE || r == -ENOMEM ? r : 0;
	r = disk_fstat(d, *fd, &st);
	if (!r && st.size > INDEX_HEAD_LEN + INDEX_TIMES_LEN)
		n = disk_read(d, *fd, mem, sizeof(mem), st.size - sizeof(mem));
	if (n == -EAGAIN)
		return -EAGAIN;
	r = disk_close(d, *fd);
	*fd = -1;
	return r ? r
		 : n == (ssize_t)sizeof(mem) &&
			       index_times_decode(mem, seg->seed, seg->meta_len, ret);
}

/* Gets the time bounds of segment idx. Rebuilds its index if they are not stored anywhere. */
static int bounds_get(struct plog *p, uint32_t idx, struct index_times *ret)
{
	struct segment *seg = p->segs[idx];
	int r = segment_load(seg);

	p->cache->work += BOUNDS_WORK;
	if (!r && !seg->index.loaded && idx + 1 < p->seg_cnt)
		r = read_bounds(seg, ret);
	/* If the next header knows a later timestamp, records or a whole segment may be missing. */
	if (r > 0 && !seg->generation && MAX(seg->prev_max_ts_ms, ret->max_ms) < p->max_ts_ms) {
		r = reaches_before(p, idx + 1, MAX(seg->prev_max_ts_ms, ret->max_ms) + 1);
		r = r < 0 ? r : !r;
	}
	if (r)
		return MIN(r, 0);
	r = segment_index(seg, seg->meta_len);
	if (!r && !seg->index.times_end) {
		segment_index_drop(seg);
		seg->index.loaded = true;
		r = segment_index(seg, seg->meta_len);
		p->cache->work += seg->meta_len / FORMAT_BATCH_LEN;
	}
	seg->used = true;
	*ret = seg->index.times;
	return r;
}

static int find_in_batch(const struct meta_scan *s, const struct batch_head *h,
			 const struct time_span *t, bool inside, int64_t *off)
{
	if (t->from_ms >= t->to_ms)
		return segment_match_time(s, h, INT64_MIN, INT64_MAX, !inside, off);
	return segment_match_time(s, h, t->from_ms, t->to_ms - 1, inside, off);
}

/* Searches from *off. Returns 1 if *off now is a matching record, 0 if the segment has no match, or
 * -EINPROGRESS if the work limit was reached. In that case *off is the offset at which to
 * resume. -EBADMSG means that the timestamps from *off on are unknown. */
static int find_in_segment(struct plog *p, struct segment *seg, const struct index_times *b,
			   const struct time_span *t, bool inside, uint64_t work_max, int64_t *off)
{
	const struct index *x = &seg->index;
	struct meta_scan s;
	struct batch_head h;
	int r = segment_index(seg, seg->meta_len);
	uint32_t at, ahead;

	seg->used = true;
	if (r || !x->cnt)
		return r;
	at = *off > seg->base_offset ? index_find_offset(x, (uint32_t)(*off - seg->base_offset))
				     : 0;
	/* All records before index entry `ahead` are older than the window's start (inside) or its
	 * end (outside). An outside search can skip them only if none is also older than the
	 * start. */
	ahead = index_find_time(x, inside ? t->from_ms : t->to_ms);
	if (inside || b->min_ms >= t->from_ms)
		at = MAX(at, ahead);
	meta_scan_init(&s, seg, &p->cache->meta, x->entries[at].meta_pos, seg->meta_len);
	while ((r = meta_scan_next(&s, &h)) > 0) {
		p->cache->work++;
		if (inside && s.gap && h.base_offset > *off)
			return -EBADMSG;
		if (h.base_offset + h.cnt <= *off)
			continue;
		r = find_in_batch(&s, &h, t, inside, off);
		if (r)
			return r;
		*off = h.base_offset + h.cnt;
		if (!b->is_mixed && inside && h.base_ts_ms >= t->to_ms)
			return 0;
		/* In an ordered segment, no later record is older than the window's start. */
		if (!b->is_mixed && !inside && ahead > at && !format_is_skip(&h)) {
			at = ahead;
			meta_scan_init(&s, seg, &p->cache->meta, x->entries[at].meta_pos,
				       seg->meta_len);
		}
		if (p->cache->work >= work_max)
			return -EINPROGRESS;
	}
	return !r && inside && s.gap ? -EBADMSG : r;
}

/* Like find_in_segment(), but from the segment's bounds on, and up to `stop`. */
static int search_segment(struct plog *p, uint32_t idx, const struct time_span *t, bool inside,
			  int64_t stop, uint64_t work_max, int64_t *off)
{
	struct segment *seg = p->segs[idx];
	const int64_t from = *off;
	struct index_times b = { 0 };
	int r = bounds_get(p, idx, &b);

	if (!r && may_hold(b.min_ms, b.max_ms, t, inside))
		r = find_in_segment(p, seg, &b, t, inside, work_max, off);
	if (r == -EBADMSG) {
		r = *off < stop ? reaches_before(p, idx + 1, t->from_ms) : 0;
		return r > 0 ? -EIO : r;
	}
	if (r == -EIO && seg->bad_head)
		r = 0;
	/* After a search outside the span, the caller reads the offsets that it has passed. */
	if (!inside || (r < 0 && r != -EINPROGRESS))
		return r;
	return plog_check_passed(p, idx, from, r ? MIN(*off, stop) : stop, t->from_ms) ?: r;
}

int plog_find_time(struct plog *p, const struct time_span *t, bool inside, int64_t off,
		   int64_t stop, uint64_t work_max, int64_t *ret_off)
{
	int r = plog_describe(p);
	uint32_t idx;

	if (!r && !plog_cache(p))
		r = -ENOMEM;
	off = MAX(off, p->start_offset);
	if (!r && inside && off < stop)
		r = plog_check_passed_start(p, off, t->from_ms);
	if (r)
		return r;
	for (idx = p->seg_cnt ? plog_seg_of_offset(p, off) : 0; idx < p->seg_cnt && off < stop;
	     idx++) {
		off = MAX(off, p->segs[idx]->base_offset);
		r = search_segment(p, idx, t, inside, stop, work_max, &off);
		if (r == 1 || r == -EINPROGRESS)
			break;
		if (r)
			return r;
		off = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : stop;
		if (p->cache->work >= work_max && off < stop) {
			r = -EINPROGRESS;
			break;
		}
	}
	*ret_off = r ? MIN(off, stop) : stop;
	return r == -EINPROGRESS && off < stop ? r : 0;
}
