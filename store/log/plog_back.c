/* Lookups that go backward: the last batch before an offset, and the last n records. */
#include "store/log/plog_impl.h"

#include <errno.h>

int plog_last_before(struct plog *p, uint32_t idx, int64_t offset, struct batch_head *ret)
{
	struct segment *seg = p->segs[idx];
	const struct index *x = &seg->index;
	struct meta_scan s;
	struct batch_head h;
	int r = segment_load(seg), found = 0;
	uint32_t at;

	if (!r)
		r = segment_index(seg, seg->meta_len);
	if (r || !x->cnt)
		return r;
	seg->used = true;
	at = offset > seg->base_offset
		     ? index_find_offset(
			       x, (uint32_t)MIN(offset - 1 - seg->base_offset, (int64_t)UINT32_MAX))
		     : 0;
	meta_scan_init(&s, seg, &p->cache->meta, x->entries[at].meta_pos, seg->meta_len);
	while ((r = meta_scan_next(&s, &h)) > 0 && h.base_offset < offset) {
		*ret = h;
		found = 1;
	}
	return r < 0 ? r : found;
}

int plog_source_epoch(struct plog *p, int32_t *ret)
{
	struct segment *seg = plog_active(p);
	struct batch_head h = { 0 };
	int r = plog_describe(p);

	if (!r && seg)
		r = plog_cache(p) ? segment_load(seg) : -ENOMEM;
	if (r)
		return r;
	if (seg && seg->base_offset == p->next_offset) {
		*ret = (int32_t)(seg->source_mark - 1);
		return 0;
	}
	r = seg ? plog_last_before(p, p->seg_cnt - 1, p->next_offset, &h) : 0;
	if (r < 0)
		return r;
	*ret = r && h.base_offset + h.cnt == p->next_offset ? format_source_epoch(&h) : -1;
	return 0;
}

/* A count of records that moves backward. */
struct count {
	int64_t stop; /* the offsets from here on have been counted */
	int64_t left;
	int64_t first; /* the earliest record so far */
	bool counts_skips;
};

/* Whether some offsets from `from` on may not count. That holds for a compacted segment, whatever
 * the configuration is now. */
static int may_have_gaps(struct plog *p, int64_t from, bool counts_skips)
{
	for (uint32_t idx = p->seg_cnt; idx-- > 0;) {
		const struct segment *seg = p->segs[idx];
		int r = segment_load(p->segs[idx]);

		if (r || seg->generation || (seg->is_mirrored && !counts_skips))
			return r ? r : 1;
		if (seg->base_offset <= from)
			break;
	}
	return 0;
}

/* Counts a granule's records between the log start and c->stop. *ret_nth is the offset of the one
 * that has `nth` of them before it, if there are that many. */
static int scan_granule(struct segment *seg, uint32_t idx, const struct count *c, int64_t nth,
			int64_t *ret_cnt, int64_t *ret_nth)
{
	const struct index *x = &seg->index;
	struct meta_scan s;
	struct batch_head h;
	int r;

	*ret_cnt = 0;
	meta_scan_init(&s, seg, &seg->plog->cache->meta, x->entries[idx].meta_pos,
		       idx + 1 < x->cnt ? x->entries[idx + 1].meta_pos : seg->meta_len);
	while ((r = meta_scan_next(&s, &h)) > 0 && h.base_offset < c->stop) {
		int64_t first = MAX(h.base_offset, seg->plog->start_offset);
		int64_t cnt = MIN(c->stop, h.base_offset + h.cnt) - first;

		if (cnt <= 0 || (format_is_skip(&h) && !c->counts_skips))
			continue;
		if (nth >= *ret_cnt && nth < *ret_cnt + cnt)
			*ret_nth = first + nth - *ret_cnt;
		*ret_cnt += cnt;
	}
	return MIN(r, 0);
}

static int count_granule(struct segment *seg, uint32_t idx, struct count *c)
{
	int64_t cnt;
	int r = scan_granule(seg, idx, c, 0, &cnt, &c->first);

	if (!r && cnt > c->left)
		r = scan_granule(seg, idx, c, cnt - c->left, &cnt, &c->first);
	c->left -= MIN(c->left, cnt);
	c->stop = seg->base_offset + seg->index.entries[idx].offset;
	return r;
}

/* The last granule up to idx that is not inside a run of skips. */
static uint32_t before_skips(const struct index *x, uint32_t idx)
{
	uint32_t pos = x->entries[idx].plain_pos;

	if (pos != (idx + 1 < x->cnt ? x->entries[idx + 1] : x->next).plain_pos)
		return idx;
	return pos ? index_find_pos(x, pos - 1) : 0;
}

static int count_segment(struct segment *seg, struct count *c)
{
	const struct index *x = &seg->index;
	int r = segment_load(seg);
	uint32_t idx;

	if (!r)
		r = segment_index(seg, seg->meta_len);
	if (r || !x->cnt || c->stop <= seg->base_offset)
		return r;
	seg->used = true;
	idx = index_find_offset(x,
				(uint32_t)MIN(c->stop - 1 - seg->base_offset, (int64_t)UINT32_MAX));
	do {
		if (seg->is_mirrored && !c->counts_skips)
			idx = before_skips(x, idx);
		r = count_granule(seg, idx, c);
	} while (!r && c->left && c->stop > seg->plog->start_offset && idx--);
	return r;
}

/* The count passes corrupt batches. A reader meets those after its start, but not those before the
 * first record that was counted. */
static int check_start(struct plog *p)
{
	const struct batch *b;
	int r = plog_batch_stored(p, p->start_offset, &b);

	return r == -ENODATA ? 0 : r;
}

static int back(struct plog *p, int64_t offset, int64_t n, bool counts_skips, int64_t *ret_offset,
		int64_t *ret_cnt)
{
	const int64_t at = MIN(offset, p->next_offset);
	const int64_t from = at - p->start_offset > n ? at - n : p->start_offset;
	struct count c = { .stop = at, .left = n, .first = at, .counts_skips = counts_skips };
	int r = may_have_gaps(p, from, counts_skips);

	if (r < 0)
		return r;
	if (!r) {
		*ret_offset = from;
		*ret_cnt = at - from;
		return 0;
	}
	r = plog_describe(p);
	if (!r && !plog_cache(p))
		r = -ENOMEM;
	for (uint32_t cnt = plog_seg_of_offset(p, at) + 1;
	     !r && cnt && c.left > 0 && c.stop > p->start_offset; cnt--) {
		r = count_segment(p->segs[cnt - 1], &c);
		c.stop = MIN(c.stop, p->segs[cnt - 1]->base_offset);
	}
	if (!r && c.left && c.first > p->start_offset)
		r = check_start(p);
	if (r)
		return r;
	*ret_offset = c.first;
	*ret_cnt = n - c.left;
	return 0;
}

int plog_back(struct plog *p, int64_t offset, int64_t n, int64_t *ret_offset, int64_t *ret_cnt)
{
	return back(p, offset, n, false, ret_offset, ret_cnt);
}

int plog_back_offsets(struct plog *p, int64_t offset, int64_t n, int64_t *ret_offset,
		      int64_t *ret_cnt)
{
	return back(p, offset, n, true, ret_offset, ret_cnt);
}
