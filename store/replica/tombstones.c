#include "store/replica/tombstones.h"

#include "store/log/clean.h"
#include "store/log/plog_impl.h"
#include "store/store_impl.h"

static int find_end(struct plog *p, int64_t from, bool only_purged, int64_t *ret)
{
	for (uint32_t i = p->seg_cnt ? plog_seg_of_offset(p, from) : 0; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		int r = segment_load(seg);

		/* A segment that cannot be read is not replicated either. */
		if (r == -EIO || (!r && seg->bad_head))
			continue;
		if (r)
			return r;
		/* Compaction goes through the segments in order. */
		if (!seg->generation)
			break;
		if (!only_purged || seg->created_ms == CLEAN_PURGED)
			from = MAX(from, i + 1 < p->seg_cnt ? p->segs[i + 1]->base_offset
							    : p->next_offset);
	}
	*ret = from;
	return 0;
}

int tombstones_removed_end(struct plog *p, int64_t from, int64_t *ret)
{
	return find_end(p, from, true, ret);
}

int tombstones_compacted_end(struct plog *p, int64_t from, int64_t *ret)
{
	return find_end(p, from, false, ret);
}

bool tombstones_await(struct store *s, struct plog *p, int64_t end)
{
	struct part *part = store_part_of(p);

	if (!p->config.compact || end <= MAX(p->cleaned_offset, p->start_offset))
		return false;
	if (end > p->watermark || s->failed || p->is_damaged)
		return true;
	/* The segments of two replicas can end at different offsets. The next call tries again. */
	if (p->segs[p->seg_cnt - 1]->base_offset < end && !part->cleaning && part->raise == R_NONE)
		(void)!plog_roll(p, s->now_ms);
	part->wanted_end = end;
	if (!s->clean.part)
		s->clean.due_ms = MIN(s->clean.due_ms, s->mono_ms);
	return true;
}

void tombstones_hold(struct store *s, struct plog *p, int64_t offset)
{
	struct part *part = store_part_of(p);

	part->hold_offset = MAX(offset, 1);
	if (s->clean.part == part && s->clean.cleaner)
		cleaner_hold_tombstones(s->clean.cleaner, part->hold_offset);
}
