/*
 * Ends that are about to rise. What came from a leader is committed a moment before that is known
 * here, and its writer was answered by then, on whatever mount. So who is asked for an end
 * meanwhile waits until it is known.
 */
#include "replication/part_replica.h"

#include <errno.h>
#include <stdlib.h>

/*
 * Who has heard nothing for replica.lag.time.max.ms is in sync no more, or nothing can be
 * committed: what is known counts. Rounds of tending to all partitions are counted, since time that
 * this process has not lived through says nothing.
 */
static bool is_too_long(const struct parts *all, unsigned since)
{
	return all->tended_cnt - since >= all->lag_ms / PARTS_TEND_MS;
}

struct question {
	struct part_waiter waiter; /* first: all->turns frees it */
	unsigned left;		   /* partitions */
	bool is_status;
};

struct asking {
	struct list link; /* pr->askings */
	struct question *question;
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

	return !list_is_empty(&pr->unsure) && !is_too_long(all, pr->unsure_since) &&
	       all->tended_cnt - pr->unsure_since >= PARTS_STATUS_MS / PARTS_TEND_MS;
}

/* Whether a status file reports the partition now instead of waiting for its high watermark. */
static bool is_reported(const struct part_replica *pr)
{
	return part_state(pr->part) != PART_ONLINE ||
	       is_too_long(pr->part->topic->all, pr->unsure_since);
}

static void asking_end(struct part_replica *pr, struct asking *a)
{
	struct question *q = a->question;

	PRE(q->left);
	list_remove(&a->link);
	free(a);
	/* The caller may be in the middle of something. */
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
		struct asking *a = LIST_ENTRY(pos, struct asking, link);

		if (!pr->is_given_up && is_too_long(all, a->since)) {
			pr->is_given_up = true;
			/* It may have to be read remotely from now on. */
			part_replica_touch(pr);
		}
		if (pr->seen >= a->end || part_is_sure(pr) ||
		    (a->question->is_status && is_reported(pr)))
			asking_end(pr, a);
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
		asking_end(pr, LIST_ENTRY(pos, struct asking, link));
}

static bool is_asked(const struct part_replica *pr, const struct be_topic *t, bool is_status)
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
		if (is_asked(LIST_ENTRY(pos, struct part_replica, unsure), t, is_status))
			return false;
	return true;
}

int parts_make_sure(struct parts *all, const struct be_topic *t, bool is_status,
		    struct completion *token)
{
	struct question *q = malloc(sizeof(*q));

	if (!q)
		return -ENOMEM;
	*q = (struct question){ .waiter.token = token, .left = 1, .is_status = is_status };
	list_init(&q->waiter.link);
	LIST_FOREACH(pos, &all->unsure) {
		struct part_replica *pr = LIST_ENTRY(pos, struct part_replica, unsure);
		struct asking *a = is_asked(pr, t, is_status) ? malloc(sizeof(*a)) : NULL;

		/* Without memory it is not waited for. */
		if (!a)
			continue;
		*a = (struct asking){ .question = q,
				      .end = replica_leads(&pr->r) ? pr->r.elected_end : pr->r.end,
				      .since = all->tended_cnt };
		list_init(&a->link);
		list_put(&pr->askings, &a->link);
		q->left++;
	}
	if (!--q->left)
		list_put(&all->turns, &q->waiter.link);
	return -EINPROGRESS;
}
