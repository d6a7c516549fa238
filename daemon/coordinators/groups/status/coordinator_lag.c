/* Computes the next offset and the lag of a group, by the rules of coordinator_begin.c. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include <errno.h>

bool coord_is_begun(const struct coord_group *g, const struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++)
		if (group_offset_find(g->core, t->id, i))
			return true;
	return false;
}

int64_t coord_next_offset(const struct coord_group *g, const struct be_partition *p, bool is_begun,
			  int64_t start, int64_t end)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);

	if (o && o->offset >= 0 && !coord_is_out_of_reach(o, end))
		return MAX(o->offset, start);
	if (group_settings(g->core)->reset == GROUP_LATEST && (o || !is_begun))
		return end;
	return start;
}

int64_t coord_first_offset(const struct coord_group *g, const struct be_partition *p, int64_t start,
			   int64_t end)
{
	return coord_next_offset(g, p, true, start, end);
}

int coord_lag(struct read_ctx *rc, const struct coord_group *g, struct be_partition *p,
	      bool is_begun, int64_t start, int64_t end, int64_t *ret)
{
	int64_t next = coord_next_offset(g, p, is_begun, start, end);
	struct be_why why;
	int r;

	*ret = end - next;
	/* A consumer that commits manually cannot advance past a skip or a gap at the end of the
	 * log. Only the log can show whether any record is left. */
	if (next < end && part_has_only_skips(p, next))
		*ret = 0;
	if (*ret <= 0 || !topic_may_have_gaps(p->topic) || part_is_remote(p))
		return 0;
	r = part_open(rc, p, &why);
	if (!r && part_is_drained(p, next))
		*ret = 0;
	return r == -EAGAIN ? r : 0;
}
