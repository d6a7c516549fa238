/* Puts replicas and waiting requests into the lists that later rounds process. */
#include "replication/replica/part_replica.h"

#include <errno.h>
#include <stdlib.h>

/* The retries of all replicas per periodic check. More would add to the overload that has delayed
 * the responses. */
#define RETRIES_MAX 1024U

void part_replica_touch(struct part_replica *pr)
{
	if (pr->is_queued)
		list_remove(&pr->due);
	pr->is_queued = false;
	list_set(&parts_of(pr)->replicas_due, &pr->due, true);
}

void part_replica_queue(struct part_replica *pr)
{
	if (!list_is_empty(&pr->due))
		return;
	pr->is_queued = true;
	list_put(&parts_of(pr)->replicas_queued, &pr->due);
}

void part_replica_tend(struct part_replica *pr)
{
	list_set(&parts_of(pr)->replicas_tended, &pr->tended, true);
}

bool part_replica_may_retry(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);

	if (all->retry_cnt == RETRIES_MAX)
		return false;
	all->retry_cnt++;
	/* The others go first next time. */
	list_remove(&pr->tended);
	part_replica_tend(pr);
	return true;
}

void parts_let_go(struct parts *all)
{
	list_put_all(&all->turns, &all->held);
}

void parts_on_drained(struct parts *all)
{
	parts_let_go(all);
	LIST_FOREACH(pos, &all->replicas_tended)
		part_replica_queue(LIST_ENTRY(pos, struct part_replica, tended));
}

int waiter_put(struct list *waiters, struct completion *token)
{
	struct part_waiter *w = malloc(sizeof(*w));

	if (!w)
		return 0;
	w->token = token;
	list_put(waiters, &w->link);
	return -EINPROGRESS;
}

void waiters_free(struct list *waiters)
{
	LIST_FOREACH_SAFE(pos, tmp, waiters)
		free(LIST_ENTRY(pos, struct part_waiter, link));
}
