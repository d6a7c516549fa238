/*
 * The read barrier of a partition without replicas. A write that returns before its sync is a
 * promise that later reads include it.
 */
#include "replication/read/part_barrier_impl.h"

void part_flush_promise(struct part_flush *f)
{
	/* With flush.messages=1, no writer returns before the sync. */
	if (f->part->topic->flush_messages != 1)
		f->promised_end = part_written(f->part);
}

bool part_has_promises(const struct be_partition *p)
{
	if (p->replica)
		return !p->is_dormant && p->replica->visible < p->replica->r.promised;
	return p->flush && !list_is_empty(&p->flush->unsynced);
}

/* A status file does not wait long for a disk, but any other read does. */
bool part_promise_is_stalled(const struct part_flush *f)
{
	return f->part->topic->all->timers->now_ms - f->since_ms >= PARTS_STATUS_MS;
}

static void on_stalled(struct timer *t)
{
	part_barrier_update(CONTAINER_OF(t, struct part_flush, stall_timer), false);
}

void part_barrier_update(struct part_flush *f, bool has_risen)
{
	const struct be_partition *p = f->part;
	struct parts *all = p->topic->all;
	const bool is_behind =
		p->shows_synced && p->view.end < MIN(f->promised_end, part_written(p));

	if (has_risen || list_is_empty(&f->unsynced))
		f->since_ms = all->timers->now_ms;
	list_set(&all->unsynced, &f->unsynced, is_behind);
	LIST_FOREACH_SAFE(pos, tmp, &f->barriers) {
		struct barrier_wait *a = LIST_ENTRY(pos, struct barrier_wait, link);

		if (!is_behind || p->view.end >= a->end ||
		    (a->barrier->is_status && part_promise_is_stalled(f)))
			barrier_wait_end(all, a);
	}
	if (!list_is_empty(&f->barriers))
		part_flush_hurry(f->part);
	f->stall_timer.fire = on_stalled;
	if (list_is_empty(&f->barriers) || part_promise_is_stalled(f))
		timer_cancel(&f->stall_timer);
	else
		timer_arm(all->timers, &f->stall_timer, f->since_ms + PARTS_STATUS_MS);
}
