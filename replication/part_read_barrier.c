/*
 * Read barrier. A follower learns the high watermark just after the writer gets its
 * acknowledgement. A request for the end offset waits for that update, so a client sees its own
 * write on any mount.
 */
#include "replication/part_replica.h"

#include <errno.h>
#include <stdlib.h>

/* After replica.lag.time.max.ms without an update, either this replica is out of sync or nothing
 * can be committed, so the known high watermark is used. The time is counted in periodic checks, so
 * that a pause of this process does not cause a timeout. */
static bool has_timed_out(const struct parts *all, unsigned since)
{
	return all->tended_cnt - since >= all->lag_ms / PARTS_TEND_MS;
}

struct barrier {
	struct part_waiter waiter; /* must be first: it is freed through all->turns */
	unsigned left;		   /* partitions still awaited */
	bool is_status;
};

struct barrier_wait {
	struct list link; /* pr->askings */
	struct barrier *barrier;
	int64_t end;
	unsigned since; /* all->tended_cnt */
};

bool part_is_sure(const struct part_replica *pr)
{
	return !pr->part->log || pr->part->far || pr->is_given_up || !replica_is_unsure(&pr->r);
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
	return part_state(pr->part) != PART_ONLINE ||
	       has_timed_out(pr->part->topic->all, pr->unsure_since);
}

static void barrier_wait_end(struct part_replica *pr, struct barrier_wait *a)
{
	struct barrier *q = a->barrier;

	PRE(q->left);
	list_remove(&a->link);
	free(a);
	/* Complete the token later, because the caller may be in the middle of an operation. */
	if (!--q->left)
		list_put(&pr->part->topic->all->turns, &q->waiter.link);
}

void part_sure_look(struct part_replica *pr, bool has_risen)
{
	struct parts *all = pr->part->topic->all;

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
		if (pr->seen >= a->end || part_is_sure(pr) ||
		    (a->barrier->is_status && is_reported(pr)))
			barrier_wait_end(pr, a);
	}
	if (part_is_sure(pr))
		list_remove(&pr->unsure);
	else if (list_is_empty(&pr->unsure))
		list_put(&all->unsure, &pr->unsure);
}

void part_sure_end(struct part_replica *pr)
{
	list_remove(&pr->unsure);
	LIST_FOREACH_SAFE(pos, tmp, &pr->askings)
		barrier_wait_end(pr, LIST_ENTRY(pos, struct barrier_wait, link));
}

static bool is_covered(const struct part_replica *pr, const struct be_topic *t, bool is_status)
{
	const struct be_topic *own = pr->part->topic;

	/* A broker that has not rejoined serves reads up to its saved high watermarks. */
	if (own->all->is_rejoining || (t ? own != t : own->internal))
		return false;
	return !is_status || !is_reported(pr);
}

bool parts_are_sure(const struct parts *all, const struct be_topic *t, bool is_status)
{
	LIST_FOREACH(pos, &all->unsure)
		if (is_covered(LIST_ENTRY(pos, struct part_replica, unsure), t, is_status))
			return false;
	return true;
}

int parts_make_sure(struct parts *all, const struct be_topic *t, bool is_status,
		    struct completion *token)
{
	struct barrier *q = malloc(sizeof(*q));

	if (!q)
		return -ENOMEM;
	*q = (struct barrier){ .waiter.token = token, .left = 1, .is_status = is_status };
	list_init(&q->waiter.link);
	LIST_FOREACH(pos, &all->unsure) {
		struct part_replica *pr = LIST_ENTRY(pos, struct part_replica, unsure);
		struct barrier_wait *a = is_covered(pr, t, is_status) ? malloc(sizeof(*a)) : NULL;

		/* Without memory, the barrier skips this partition. */
		if (!a)
			continue;
		*a = (struct barrier_wait){ .barrier = q,
					    .end = replica_leads(&pr->r) ? pr->r.elected_end
									 : pr->r.end,
					    .since = all->tended_cnt };
		list_init(&a->link);
		list_put(&pr->askings, &a->link);
		q->left++;
	}
	if (!--q->left)
		list_put(&all->turns, &q->waiter.link);
	return -EINPROGRESS;
}
