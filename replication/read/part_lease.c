#include "replication/read/part_lease.h"

#include "replication/read/part_barrier_impl.h"

/* Times are truncated to milliseconds, and the rates of clocks differ a little. */
#define MARGIN_MS 3

/* The process may have been paused since the round began. */
static int64_t now_ms(const struct parts *all)
{
	return all->events.mono_ms(all->events.ctx);
}

bool parts_hold_lease(struct parts *all)
{
	int64_t now;

	if (all->lease.since_ms == LEASE_UNUSED)
		return true;
	now = now_ms(all);
	if (now - all->lease.since_ms >= LEASE_MS / 2)
		all->lease.wanted_ms = now;
	return now - all->lease.since_ms < LEASE_MS;
}

void parts_await_lease(struct parts *all, struct barrier *q)
{
	if (!parts_hold_lease(all))
		barrier_wait_begin(all, q, &all->lease.waits, all->lease.wanted_ms);
}

bool parts_want_lease(const struct parts *all, int64_t since_ms)
{
	return all->lease.wanted_ms - since_ms >= LEASE_MS / 2;
}

void parts_on_lease(struct parts *all, int64_t since_ms)
{
	while (since_ms != all->lease.since_ms && !list_is_empty(&all->lease.served)) {
		part_replica_touch(LIST_ENTRY(all->lease.served.next, struct part_replica, leased));
		list_remove(all->lease.served.next);
	}
	all->lease.since_ms = since_ms;
	LIST_FOREACH_SAFE(pos, tmp, &all->lease.waits) {
		struct barrier_wait *a = LIST_ENTRY(pos, struct barrier_wait, link);

		if (a->end - LEASE_MS < since_ms ||
		    (a->barrier->is_status && all->mono_ms - a->end >= PARTS_STATUS_MS))
			barrier_wait_end(all, a);
	}
}

/* A follower keeps track too, because it may be the next leader. A replica that has just started
 * cannot know when a member left. */
void part_lease_on_set(struct part_replica *pr, struct replica_set *s)
{
	const struct replica_set *old = &pr->r.set;
	struct parts *all = pr->part->topic->all;

	for (struct replica_member *m = s->v; !pr->part->is_elsewhere && m < s->v + s->cnt; m++) {
		const struct replica_member *was = replica_member(old, m->node);

		if (m->in_sync || !m->is_live)
			continue;
		m->is_leased = was && was->is_leased;
		if (was ? was->in_sync : !old->cnt) {
			m->is_leased = true;
			all->lease.release_ms = now_ms(all) + LEASE_MS + MARGIN_MS;
		}
	}
}

void parts_lease_step(struct parts *all)
{
	if (all->mono_ms < all->lease.release_ms)
		return;
	all->lease.release_ms = INT64_MAX;
	LIST_FOREACH_ENTRY(struct part_replica, pr, &all->replicas, link)
		if (replica_end_leases(&pr->r))
			part_replica_queue(pr);
}
