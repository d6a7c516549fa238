/*
 * Decides which replicas are processed in a round, so that an idle replica costs nothing.
 *
 *   due      an event concerns it; processed at the end of the round
 *   queued   one of many, as after a failover; a limited number is processed in each round
 *   tended   it waits for a timeout or a retry; queued at every periodic check
 *
 * A replica that is in none of these lists is *idle*. It sends no messages.
 */
#include "replication/replica/part_fitness.h"
#include "replication/replica/part_replica.h"
#include "store/tier/cache.h"

#include <stdlib.h>

/* The queued replicas that one round processes, so that heartbeats and requests do not wait. */
#define QUEUED_MAX 512U
/* The idle replicas that one periodic check looks at. That finds what the store has done without an
 * event: retention, and the detection of corruption. */
#define INSPECTED_MAX 512U
/* A replica that has been unused for this long releases memory. */
#define UNUSED_MS 20000

static bool has_requests(const struct part_replica *pr)
{
	return !list_is_empty(&pr->sendings) || !list_is_empty(&pr->answers_due) ||
	       !list_is_empty(&pr->queries) || !list_is_empty(&pr->askings) ||
	       !list_is_empty(&pr->unsure) || part_remote_is_active(pr->part);
}

static bool is_idle(const struct part_replica *pr)
{
	struct be_partition *p = pr->part;

	if (has_requests(pr) || part_unfit(p) || pr->announced || pr->is_dropping)
		return false;
	if (!p->log)
		return true;
	if (p->topic->all->is_rejoining || pr->r.is_full || replica_wants_sync(&pr->r) ||
	    pr->visible < pr->r.watermark || pr->was_settled != part_end_is(p, END_SETTLED))
		return false;
	return replica_leads(&pr->r) ? part_feed_is_idle(pr) : part_follow_is_idle(pr);
}

static void process(struct list *from)
{
	struct part_replica *pr = LIST_ENTRY(from->next, struct part_replica, due);

	list_remove(&pr->due);
	pr->is_queued = false;
	pr->used_ms = pr->part->topic->all->mono_ms;
	part_drop_step(pr);
	part_replica_step(pr);
	part_flush_step(pr->part);
	if (is_idle(pr))
		list_remove(&pr->tended);
	else
		part_replica_tend(pr);
}

/* They describe recent appends, and the next append allocates them again. */
static void free_tables(struct part_replica *pr)
{
	free(pr->ends);
	pr->ends = NULL;
	pr->end_cnt = 0;
	free(pr->answers);
	pr->answers = NULL;
}

/* Rotates all->hosted or all->unhosted. */
static void inspect_some(struct parts *all, struct list *replicas)
{
	const struct list *last = replicas->prev;
	bool is_done = list_is_empty(replicas);

	for (unsigned i = 0; i < INSPECTED_MAX && !is_done; i++) {
		struct part_replica *pr = LIST_ENTRY(replicas->next, struct part_replica, hosted);

		is_done = &pr->hosted == last;
		list_move(replicas, &pr->hosted);
		if (!is_idle(pr)) {
			part_replica_tend(pr);
			continue;
		}
		if (all->mono_ms - pr->used_ms < UNUSED_MS)
			continue;
		free_tables(pr);
		if (!pr->is_hosted)
			part_try_sleep(pr);
	}
}

static void tend(struct parts *all)
{
	bool was_full = all->is_full;

	all->tended_ms = all->mono_ms;
	all->tended_cnt++;
	all->retry_cnt = 0;
	parts_recheck_ends(all);
	all->is_full = !list_is_empty(&all->hosted) && store_check_space(all->store);
	if (all->is_full && !was_full)
		LIST_FOREACH(pos, &all->hosted)
			part_replica_queue(LIST_ENTRY(pos, struct part_replica, hosted));
	inspect_some(all, &all->hosted);
	inspect_some(all, &all->unhosted);
	LIST_FOREACH(pos, &all->replicas_tended)
		part_replica_queue(LIST_ENTRY(pos, struct part_replica, tended));
}

void parts_give_up(struct parts *all)
{
	part_remote_give_up(all);
	if (all->cache)
		tier_cache_give_up(all->cache);
}

bool parts_are_late(const struct parts *all)
{
	return !list_is_empty(&all->late) || !list_is_empty(&all->replicas_queued) ||
	       parts_can_feed(all);
}

void parts_replica_step(struct parts *all, int64_t mono_us)
{
	const uint64_t out_bytes = all->copies.out_bytes;
	const int64_t paused_ms = MAX(mono_us / 1000 - all->mono_ms - PARTS_STATUS_MS, 0);

	all->mono_ms = mono_us / 1000;
	all->mono_us = mono_us;
	LIST_FOREACH(pos, &all->late)
		part_replica_touch(LIST_ENTRY(pos, struct part_replica, late));
	parts_lease_step(all);
	part_kept_step(all);
	part_trim_step(all);
	if (all->mono_ms - all->tended_ms >= PARTS_TEND_MS)
		tend(all);
	for (unsigned i = 0; i < QUEUED_MAX && !list_is_empty(&all->replicas_queued); i++)
		process(&all->replicas_queued);
	while (!list_is_empty(&all->replicas_due))
		process(&all->replicas_due);
	parts_feed_step(all);
	/* The updates then share the packets of the records. */
	if (all->copies.out_bytes != out_bytes || all->mono_ms >= parts_update_deadline(all))
		parts_send_updates(all);
	part_remote_step(all, paused_ms);
	parts_confirm_step(all);
}
