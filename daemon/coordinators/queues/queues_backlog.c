/*
 * Finds the records that a group or a queue has yet to finish, for the stream option `peek`.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include <errno.h>

/* The most offsets of a queue that one call examines. */
#define RUN_LEN_MAX 4096

int be_queue_check_peek(struct host *host, struct be_group *g, const struct identity *who,
			const struct be_topic *t, struct be_why *why)
{
	const struct coordinator *c = host->groups;

	return coord_refuse_away(c, coord_group_of(g), why) ?: coord_check_topic(c, who, t, why);
}

/* Waits until the partition's ends and its committed offset are up to date. */
static int prepare(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		   struct be_partition *p, struct be_why *why)
{
	int r = part_state(p) == PART_OFFLINE ? 0 : part_open(rc, p, why);

	if (r)
		return r;
	if (part_state(p) != PART_ONLINE)
		return why_fail(why, -EHOSTUNREACH,
				"cannot read the backlog, because partition %u has the state %s",
				p->number, part_state_name(part_state(p)));
	if (!part_end_is(p, END_CAUGHT_UP))
		return -EBUSY;
	return coord_check_commit(rc, c, g, p) == -EAGAIN ? -EAGAIN : coord_wait_held(rc, c, g);
}

int be_queue_find_backlog(struct read_ctx *rc, struct host *host, struct be_group *bg,
			  struct be_partition *p, int64_t *from, int64_t *ret_to,
			  struct be_why *why)
{
	struct coord_group *g = coord_group_of(bg);
	int r = prepare(rc, host->groups, g, p, why);
	const struct coord_feed *f = g->queue ? feed_find(g->queue, p->topic) : NULL;
	const struct coord_part *part = f && p->number < f->part_cnt ? f->parts[p->number] : NULL;
	int64_t start, end, to;

	if (r)
		return r;
	start = part_view(p)->start;
	to = end = part_view(p)->end;
	if (!part || !part->has_start)
		start = coord_next_offset(g, p, coord_is_begun(g, p->topic), start, end);
	*from = MAX(*from, start);
	if (part) {
		to = *from = queue_skip_done(&part->q, *from);
		while (to < end && to - *from < RUN_LEN_MAX && !queue_is_done(&part->q, to))
			to++;
	}
	*ret_to = to;
	return 0;
}
