/*
 * Looks up leader epochs in a log (see copy.h). Epochs never decrease from one record to the next.
 *
 * The epoch of a record that compaction has removed is unknown, so the epoch of the next remaining
 * record is used instead. This is safe in each case:
 *
 * - If another replica still has the record with that epoch, the record came from the same leader
 *   as the next one. The two logs are then identical up to it.
 * - If that replica has it with another epoch, it may have diverged. It is truncated after the last
 *   record that both replicas have.
 * - If a replica ends in a gap, it received the gap from a leader. Its whole log was then
 *   committed, and needs no comparison (-1).
 */
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"

#include <errno.h>

/* Finds the first batch that ends after `offset`. Returns 1, or 0 if there is none. */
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
	/* Invariant: the last batch known to be at most `epoch` ends at lo. All batches that end
	 * after hi are newer. */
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

int plog_gap_at(struct plog *p, int64_t offset, int64_t *ret_cnt)
{
	struct batch_head h = { 0 };
	int r = offset < p->next_offset ? head_at(p, offset, &h) : 0;

	if (r < 0)
		return r;
	*ret_cnt = MAX((r ? h.base_offset : p->next_offset) - offset, 0);
	return 0;
}
