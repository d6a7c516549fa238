/*
 * Records by their own time, whatever order they are in.
 *
 * Most logs are in order but for a clock that was wrong for a moment, or producers that give times
 * of their own. So a segment is passed where its bounds (index.h) exclude it; within one, what the
 * index and the order of its batches exclude is not looked at; the rest is told by descriptions,
 * and no value is read.
 */
#include "store/log/plog_impl.h"

#include <errno.h>

/* What it costs to look at a segment's bounds, in descriptions. */
#define BOUNDS_WORK 64U

static bool is_inside(const struct time_span *t, int64_t ts_ms)
{
	return ts_ms >= t->from_ms && ts_ms < t->to_ms;
}

/* Whether anything between these bounds can be what is looked for. */
static bool may_hold(int64_t min_ms, int64_t max_ms, const struct time_span *t, bool inside)
{
	return inside ? max_ms >= t->from_ms && min_ms < t->to_ms
		      : min_ms < t->from_ms || max_ms >= t->to_ms;
}

/* What stands behind the entries of a sealed segment's .timeindex. 1; 0: it does not tell. After
 * -EAGAIN the descriptor stays open, for the request that warms the pages. */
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

/* Bounds of segment idx. Where nothing tells them, its index is built anew. */
static int bounds_get(struct plog *p, uint32_t idx, struct index_times *ret)
{
	struct segment *seg = p->segs[idx];
	int r = segment_load(seg);

	p->cache->work += BOUNDS_WORK;
	if (!r && !seg->index.loaded && idx + 1 < p->seg_cnt)
		r = read_bounds(seg, ret);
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

/* The first record of the batch, from `off` on, that is what is looked for; -1: none. */
static int64_t find_in_batch(const struct meta_scan *s, const struct batch_head *h,
			     const struct time_span *t, bool inside, int64_t off)
{
	const uint8_t *entry = s->desc + FORMAT_BATCH_LEN;

	if (!may_hold(h->base_ts_ms, h->max_ts_ms, t, inside))
		return -1;
	if (h->attr & BATCH_PLAIN)
		return MAX(h->base_offset, off);
	for (uint32_t i = 0; i < h->cnt; i++, entry += FORMAT_ENTRY_LEN) {
		int64_t ts = (int64_t)((uint64_t)h->base_ts_ms + le64_load(entry + 16));

		if (h->base_offset + i >= off && is_inside(t, ts) == inside)
			return h->base_offset + i;
	}
	return -1;
}

/* 1: *off is such a record; 0: the segment has none from *off on; -EINPROGRESS: none before *off,
 * which has risen. */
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
	/* Before that granule everything is older than the window; or than its end, which is no
	 * news while it can be older than its begin. */
	ahead = index_find_time(x, inside ? t->from_ms : t->to_ms);
	if (inside || b->min_ms >= t->from_ms)
		at = MAX(at, ahead);
	meta_scan_init(&s, seg, &p->cache->meta, x->entries[at].meta_pos, seg->meta_len);
	while ((r = meta_scan_next(&s, &h)) > 0) {
		int64_t found;

		p->cache->work++;
		if (h.base_offset + h.cnt <= *off)
			continue;
		found = find_in_batch(&s, &h, t, inside, *off);
		*off = found < 0 ? h.base_offset + h.cnt : found;
		if (found >= 0)
			return 1;
		if (!b->is_mixed && inside && h.base_ts_ms >= t->to_ms)
			return 0;
		/* Behind a batch within the window none is older than its begin. */
		if (!b->is_mixed && !inside && ahead > at) {
			at = ahead;
			meta_scan_init(&s, seg, &p->cache->meta, x->entries[at].meta_pos,
				       seg->meta_len);
		}
		if (p->cache->work >= work_max)
			return -EINPROGRESS;
	}
	return r;
}

int plog_find_time(struct plog *p, const struct time_span *t, bool inside, int64_t off,
		   int64_t stop, uint64_t work_max, int64_t *ret_off)
{
	int r = plog_describe(p);
	uint32_t idx;

	if (!r && !plog_cache(p))
		r = -ENOMEM;
	if (r)
		return r;
	off = MAX(off, p->start_offset);
	for (idx = p->seg_cnt ? plog_seg_of_offset(p, off) : 0; idx < p->seg_cnt && off < stop;
	     idx++) {
		struct segment *seg = p->segs[idx];
		struct index_times b = { 0 };

		off = MAX(off, seg->base_offset);
		r = bounds_get(p, idx, &b);
		if (!r && may_hold(b.min_ms, b.max_ms, t, inside))
			r = find_in_segment(p, seg, &b, t, inside, work_max, &off);
		if (r == 1 || r == -EINPROGRESS)
			break;
		/* A time is looked for in what can be read at all. */
		if (r && !(r == -EIO && seg->bad_head))
			return r;
		r = 0;
		off = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : stop;
		if (p->cache->work >= work_max && off < stop) {
			r = -EINPROGRESS;
			break;
		}
	}
	*ret_off = r ? MIN(off, stop) : stop;
	return r == -EINPROGRESS && off < stop ? r : 0;
}
