/*
 * Read barrier. A plain write returns before its records are synced and visible. A follower also
 * learns the high watermark just after the writer gets its acknowledgement. A request for the end
 * offset waits for both, so a client sees its own write on any mount.
 */
#include "replication/read/part_barrier_impl.h"

#include <errno.h>
#include <stdlib.h>

/* After replica.lag.time.max.ms without an update, either this replica is out of sync or nothing
 * can be committed, so the known high watermark is used. The time is counted in periodic checks, so
 * that a pause of this process does not cause a timeout. */
static bool has_timed_out(const struct parts *all, unsigned since)
{
	/* The first check can follow at once. */
	return (all->tended_cnt - since - 1LL) * PARTS_TEND_MS >= all->lag_ms;
}

/* If the leader's own sync raises the high watermark, the view follows at the end of the round. */
bool part_is_sure(const struct part_replica *pr)
{
	return !pr->part->log || pr->part->remote || pr->is_given_up ||
	       (!replica_is_unsure(&pr->r) && pr->visible >= pr->r.promised);
}

bool part_sure_awaits(const struct part_replica *pr, int64_t end)
{
	return pr->visible < end && !part_is_sure(pr) &&
	       !has_timed_out(pr->part->topic->all, pr->unsure_since);
}

bool part_sure_is_stalled(const struct part_replica *pr)
{
	const struct parts *all = pr->part->topic->all;

	return !list_is_empty(&pr->unsure) && !has_timed_out(all, pr->unsure_since) &&
	       all->tended_cnt - pr->unsure_since >= PARTS_STATUS_MS / PARTS_TEND_MS;
}

/* Whether a status file reports the partition now instead of waiting for its high watermark. */
static bool is_reported(const struct part_replica *pr)
{
	return part_state(pr->part) != PART_ONLINE || part_sure_is_stalled(pr) ||
	       has_timed_out(pr->part->topic->all, pr->unsure_since);
}

/* ---- Confirmed ends ---- */

/* After a restart or an election, the high watermark is a saved or an old one. A leader with too
 * few replicas reports it anyway, but its followers then have records above it. A follower's
 * metadata can already show enough replicas, so is_settled alone proves nothing. */
bool part_follower_knows_end(const struct part_replica *pr)
{
	return pr->r.watermark >= MIN(pr->r.end, pr->is_settled ? pr->settled_end : INT64_MAX);
}

static bool is_end_confirmed(const struct part_replica *pr)
{
	if (pr->is_given_up && replica_is_unsure(&pr->r))
		return false;
	if (replica_leads(&pr->r))
		return part_is_led(pr->part);
	return !part_source_is_behind(pr) && pr->is_current && part_follower_knows_end(pr);
}

static int hold(struct read_ctx *rc, struct parts *all)
{
	all->awaits_ends = true;
	return read_misses(rc, MISS_HELD);
}

/* Whether every broker that is needed to elect a leader and to confirm its end is running. */
static bool is_election_pending(const struct be_partition *p)
{
	const struct parts *all = p->topic->all;
	struct replica_set scratch;
	const struct replica_set *s = part_set(p, &scratch);
	unsigned running_cnt = 0;

	if (all->has_no_quorum && all->events.check_placement(all->events.ctx, p) != -EAGAIN)
		return false;
	/* The replicas are not known yet. */
	if (all->is_rejoining)
		return true;
	for (unsigned i = 0; i < s->cnt; i++) {
		const bool is_running = all->events.is_reachable(all->events.ctx, s->v[i].node);

		if (s->v[i].in_sync && !is_running)
			return false;
		running_cnt += is_running;
	}
	return running_cnt >= s->min_insync;
}

/* No leader confirms the end now. Unless a broker is missing, reads wait for request.timeout.ms. */
static int await_election(struct read_ctx *rc, struct be_partition *p)
{
	struct parts *all = p->topic->all;

	if (!is_election_pending(p)) {
		if (p->replica->election_due)
			p->replica->election_due = 0;
		return -EHOSTUNREACH;
	}
	if (part_wake(p))
		return -EHOSTUNREACH;
	if (!p->replica->election_due)
		p->replica->election_due =
			all->tended_cnt + 1 + (unsigned)(all->timeout_ms / PARTS_TEND_MS);
	return all->tended_cnt < p->replica->election_due ? hold(rc, all) : -EHOSTUNREACH;
}

int part_check_end(struct read_ctx *rc, struct be_partition *p)
{
	struct parts *all = p->topic->all;
	struct part_replica *pr = p->replica;
	int r;

	if (!pr)
		return 0;
	if (all->is_rejoining || part_is_offline(p))
		return await_election(rc, p);
	r = all->has_no_quorum ? all->events.check_placement(all->events.ctx, p) : 0;
	if (r)
		return r == -EAGAIN ? hold(rc, all) : r;
	if (part_remote_lacks_write(p))
		return -EHOSTUNREACH;
	if (p->remote)
		return part_remote_is_unconfirmed(p) && !part_source_can_ask(p)
			       ? await_election(rc, p)
			       : 0;
	if (!p->log || is_end_confirmed(pr))
		return 0;
	part_replica_on_reader(pr);
	if (pr->is_given_up)
		return -EHOSTUNREACH;
	if (part_state(p) != PART_ONLINE || !replica_set_can_commit(&pr->r.set)) {
		pr->is_end_awaited = false;
		return await_election(rc, p);
	}
	if (!pr->is_end_awaited)
		pr->awaited_since = all->tended_cnt;
	pr->is_end_awaited = true;
	return has_timed_out(all, pr->awaited_since) ? -EHOSTUNREACH : hold(rc, all);
}

void parts_recheck_ends(struct parts *all)
{
	if (all->awaits_ends)
		parts_let_go(all);
	all->awaits_ends = false;
}

void part_sure_update(struct part_replica *pr, bool has_risen)
{
	struct parts *all = pr->part->topic->all;

	if (pr->is_end_awaited && (pr->part->remote || is_end_confirmed(pr))) {
		pr->is_end_awaited = false;
		parts_recheck_ends(all);
	}
	if (pr->election_due && part_state(pr->part) == PART_ONLINE &&
	    replica_set_can_commit(&pr->r.set)) {
		pr->election_due = 0;
		parts_recheck_ends(all);
	}
	if (has_risen)
		pr->is_given_up = false;
	if (has_risen || list_is_empty(&pr->unsure))
		pr->unsure_since = all->tended_cnt;
	LIST_FOREACH_SAFE(pos, tmp, &pr->askings) {
		struct barrier_wait *a = LIST_ENTRY(pos, struct barrier_wait, link);

		if (!pr->is_given_up && has_timed_out(all, a->since)) {
			pr->is_given_up = true;
			/* It may have to be read remotely from now on. */
			part_replica_touch(pr);
		}
		if (pr->visible >= a->end || part_is_sure(pr) ||
		    (a->barrier->is_status && is_reported(pr)))
			barrier_wait_end(all, a);
	}
	list_set(&all->unsure, &pr->unsure, !part_is_sure(pr));
}

void part_sure_end(struct part_replica *pr)
{
	list_remove(&pr->unsure);
	LIST_FOREACH_SAFE(pos, tmp, &pr->askings)
		barrier_wait_end(pr->part->topic->all, LIST_ENTRY(pos, struct barrier_wait, link));
}

/* ---- Requests ---- */

static bool is_of_topic(const struct be_partition *p, const struct be_topic *t)
{
	return t ? p->topic == t : !p->topic->internal;
}

static bool is_covered(const struct part_replica *pr, const struct be_topic *t, bool is_status)
{
	/* A broker that has not rejoined serves reads up to its saved high watermarks. */
	if (pr->part->topic->all->is_rejoining || !is_of_topic(pr->part, t))
		return false;
	return !is_status || !is_reported(pr);
}

static bool is_flush_covered(const struct part_flush *f, const struct be_topic *t, bool is_status)
{
	return is_of_topic(f->part, t) && !(is_status && part_promise_is_stalled(f));
}

bool parts_are_sure(struct parts *all, const struct be_topic *t, bool is_status)
{
	if (!parts_hold_lease(all))
		return false;
	LIST_FOREACH(pos, &all->unsure)
		if (is_covered(LIST_ENTRY(pos, struct part_replica, unsure), t, is_status))
			return false;
	LIST_FOREACH(pos, &all->unsynced)
		if (is_flush_covered(LIST_ENTRY(pos, struct part_flush, unsynced), t, is_status))
			return false;
	return true;
}

bool part_needs_barrier(const struct be_partition *p)
{
	struct parts *all = p->topic->all;

	if ((!p->replica || part_is_led(p)) && !part_has_promises(p) && parts_hold_lease(all))
		return false;
	return !parts_are_sure(all, p->topic, true);
}

int parts_make_sure(struct parts *all, const struct be_topic *t, bool is_status,
		    struct completion *token)
{
	struct barrier *q = fund_fill() ? NULL : malloc(sizeof(*q));

	if (!q)
		return -ENOMEM;
	*q = (struct barrier){ .waiter.token = token, .left = 1, .is_status = is_status };
	list_init(&q->waiter.link);
	parts_await_lease(all, q);
	LIST_FOREACH_ENTRY(struct part_replica, pr, &all->unsure, unsure) {
		const struct replica *r = &pr->r;

		if (!is_covered(pr, t, is_status))
			continue;
		barrier_wait_begin(all, q, &pr->askings,
				   replica_leads(r) ? MAX(r->elected_end, r->promised) : r->end);
		part_replica_on_reader(pr);
	}
	LIST_FOREACH_SAFE(pos, tmp, &all->unsynced) {
		struct part_flush *f = LIST_ENTRY(pos, struct part_flush, unsynced);

		if (!is_flush_covered(f, t, is_status))
			continue;
		barrier_wait_begin(all, q, &f->barriers, f->promised_end);
		part_barrier_update(f, false);
	}
	if (!--q->left)
		list_put(&all->turns, &q->waiter.link);
	return -EINPROGRESS;
}
