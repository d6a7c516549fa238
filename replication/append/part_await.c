/*
 * Waits until an offset of the local log is durable; see part_await() in part.h.
 *
 * part_wait() follows an append to whichever broker leads the partition. This wait is for state
 * that only the leader writes, so it ends with the leader epoch. After an election, the same offset
 * can hold another broker's record, whose durability says nothing about the waiter's.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/fund.h"

#include <errno.h>
#include <stdlib.h>

struct offset_wait {
	struct list link; /* in parts.awaits, and then in parts.ended_awaits */
	struct be_partition *part;
	enum part_until until;
	int64_t end;
	int32_t epoch;
	int64_t deadline_ms; /* monotonic */
	struct completion *token;
	int result; /* once it has ended */
};

static bool is_leader(const struct be_partition *p)
{
	return !p->replica || (p->log && replica_leads(&p->replica->r));
}

bool part_is_durable(const struct be_partition *p, enum part_until until, int64_t end)
{
	PRE(until == PART_COMMITTED || until == PART_STABLE);
	if (!p->replica)
		return !part_must_sync(p, until, end);
	return is_leader(p) && (until == PART_STABLE ? replica_stable_end(&p->replica->r)
						     : p->replica->r.watermark) >= end;
}

/* Returns -EINPROGRESS, 0 if nothing is left to sync, or -ENOMEM. */
static int start_sync(struct be_partition *p, enum part_until until, int64_t end)
{
	struct parts *all = p->topic->all;

	if (!p->replica)
		return part_wait_internal(p, PART_STABLE, &all->await_synced);
	if (until == PART_STABLE && p->replica->r.want_stable < end) {
		part_replica_want_stable(p->replica, end);
		part_replica_touch(p->replica);
	}
	return -EINPROGRESS;
}

int part_await(struct be_partition *p, enum part_until until, int64_t end, struct completion *token)
{
	struct parts *all = p->topic->all;
	struct offset_wait *w;
	int r;

	if (part_is_durable(p, until, end))
		return 0;
	if (!is_leader(p))
		return -EHOSTUNREACH;
	r = start_sync(p, until, end);
	if (r != -EINPROGRESS || !token)
		return r;
	/* The records are stored, so an error would wrongly deny that they took effect. */
	w = fund_malloc(sizeof(*w));
	if (!w)
		return -ENOMEM;
	/* A single broker has no deadline, because its sync either succeeds or stops the broker. */
	*w = (struct offset_wait){ .part = p,
				   .until = until,
				   .end = MIN(end, part_written(p)),
				   .epoch = part_leader_epoch(p),
				   .deadline_ms = p->replica ? all->timers->now_ms + all->timeout_ms
							     : INT64_MAX,
				   .token = token };
	list_put(&all->awaits, &w->link);
	timers_wake_at(all->timers, w->deadline_ms);
	return -EINPROGRESS;
}

static void end_wait(struct parts *all, struct offset_wait *w, int result)
{
	w->result = result;
	list_move(&all->ended_awaits, &w->link);
}

/* A callback may begin or cancel any wait, so the list is read again after each one. */
static void complete_ended(struct parts *all)
{
	static const struct be_why
		timed_out = { .text = "the replicas did not acknowledge the write within "
				      "request.timeout.ms; it "
				      "may or may not take effect" },
		moved = {
			.text = "the coordinator has moved; the write may or may not take effect"
		};

	while (!list_is_empty(&all->ended_awaits)) {
		struct offset_wait *w =
			LIST_ENTRY(all->ended_awaits.next, struct offset_wait, link);
		// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed wait leaves the list.
		struct completion *token = w->token;
		int result = w->result;

		list_remove(&w->link);
		free(w);
		part_complete(all, token, result,
			      result == -ETIMEDOUT	? &timed_out
			      : result == -EHOSTUNREACH ? &moved
							: NULL);
	}
}

void parts_check_awaits(struct parts *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->awaits) {
		struct offset_wait *w = LIST_ENTRY(pos, struct offset_wait, link);

		if (!is_leader(w->part) || part_leader_epoch(w->part) != w->epoch)
			end_wait(all, w, -EHOSTUNREACH);
		else if (part_is_durable(w->part, w->until, w->end))
			end_wait(all, w, 0);
		else if (timers_is_due(all->timers, w->deadline_ms))
			end_wait(all, w, -ETIMEDOUT);
	}
	complete_ended(all);
}

void part_fail_awaits(struct be_partition *p, int err)
{
	struct parts *all = p->topic->all;

	LIST_FOREACH_SAFE(pos, tmp, &all->awaits)
		if (LIST_ENTRY(pos, struct offset_wait, link)->part == p)
			end_wait(all, LIST_ENTRY(pos, struct offset_wait, link), err);
	complete_ended(all);
}

/* Frees the waits of this token, or all of them if it is NULL. */
static void free_waits(struct list *waits, const struct completion *token)
{
	LIST_FOREACH_SAFE(pos, tmp, waits) {
		struct offset_wait *w = LIST_ENTRY(pos, struct offset_wait, link);

		if (token && w->token != token)
			continue;
		list_remove(pos);
		free(w);
	}
}

void parts_cancel_await(struct parts *all, const struct completion *token)
{
	PRE(token);
	free_waits(&all->awaits, token);
	free_waits(&all->ended_awaits, token);
}

static void on_synced(struct completion *token, int err, const struct be_why *why)
{
	parts_check_awaits(CONTAINER_OF(token, struct parts, await_synced));
}

void parts_init_awaits(struct parts *all)
{
	list_init(&all->awaits);
	list_init(&all->ended_awaits);
	all->await_synced.done = on_synced;
}

void parts_free_awaits(struct parts *all)
{
	free_waits(&all->awaits, NULL);
}
