/*
 * Leader epochs of a log: they never fall from one record to the next. See copy.h.
 *
 * Of a record that compaction has removed the epoch is not known; that of the next one there is is
 * taken for it. A copy that still has the record, of that epoch, has it from the same leader as the
 * next one, so that both logs are the same up to there. One that has it of another epoch may have
 * written it while others went on without it, and is cut behind the last record that both have. A
 * copy that ends in a gap has got that from a leader: all of it was committed, and needs no
 * comparison (-1).
 */
#include "store/copy.h"
#include "store/log/plog_impl.h"

#include <errno.h>

/* The first batch that reaches beyond offset. 1; 0: there is none. */
static int head_at(struct plog *p, int64_t offset, struct batch_head *ret)
{
	uint32_t idx = p->seg_cnt ? plog_seg_of_offset(p, offset) : 0;
	struct meta_scan s;
	int r = 0;

	for (; !r && idx < p->seg_cnt; idx++)
		r = plog_batch_head(p, p->segs[idx], offset, &s, ret);
	return r;
}

int plog_epoch_before(struct plog *p, int64_t offset, int32_t *ret)
{
	struct batch_head h = { 0 };
	int32_t epoch = -1;
	int r = 0;

	if (offset != p->next_offset || p->last_epoch_end != offset) {
		r = plog_describe(p);
		if (!r && !plog_cache(p))
			r = -ENOMEM;
		if (!r && offset > p->start_offset)
			r = head_at(p, offset - 1, &h);
		if (r < 0)
			return r;
		epoch = r ? h.leader_epoch : -1;
		if (offset == p->next_offset) {
			p->last_epoch = epoch;
			p->last_epoch_end = offset;
		}
	} else {
		epoch = p->last_epoch;
	}
	*ret = epoch;
	return 0;
}

int plog_epoch_end(struct plog *p, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end)
{
	int64_t lo = p->start_offset, hi = p->next_offset;
	int32_t last;
	int r = plog_epoch_before(p, hi, &last);

	if (r)
		return r;
	if (last > epoch || last < 0)
		last = -1;
	else
		lo = hi;
	/* The last batch that is not newer ends at lo; those that reach beyond hi are. */
	while (lo < hi) {
		int64_t mid = lo + (hi - lo) / 2;
		struct batch_head h;

		r = head_at(p, mid, &h);
		if (r < 0)
			return r;
		if (r && h.leader_epoch <= epoch) {
			lo = h.base_offset + h.cnt;
			last = h.leader_epoch;
		} else {
			hi = r ? MAX(lo, MIN(mid, h.base_offset)) : mid;
		}
	}
	*ret_epoch = last;
	*ret_end = lo;
	return 0;
}
