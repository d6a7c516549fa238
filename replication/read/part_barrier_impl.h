/* The waiting requests that part_read_barrier.c, part_lease.c and part_promise.c share. */
#ifndef TOPICFS_REPLICATION_PART_BARRIER_IMPL_H
#define TOPICFS_REPLICATION_PART_BARRIER_IMPL_H

#include "lib/base/fund.h"
#include "replication/append/part_flush_impl.h"

#include <stdlib.h>

struct barrier {
	struct part_waiter waiter; /* must be first: it is freed through all->turns */
	unsigned left;		   /* partitions still awaited */
	bool is_status;
};

struct barrier_wait {
	struct list link; /* part_replica.askings, part_flush.barriers or part_lease.waits */
	struct barrier *barrier;
	int64_t end;
	unsigned since; /* all->tended_cnt */
};

/* Skipping a wait for lack of memory would hide a write from the reader. */
static inline void barrier_wait_begin(struct parts *all, struct barrier *q, struct list *waits,
				      int64_t end)
{
	struct barrier_wait *a = fund_calloc(1, sizeof(*a));

	*a = (struct barrier_wait){ .barrier = q, .end = end, .since = all->tended_cnt };
	list_init(&a->link);
	list_put(waits, &a->link);
	q->left++;
}

static inline void barrier_wait_end(struct parts *all, struct barrier_wait *a)
{
	struct barrier *q = a->barrier;

	PRE(q->left);
	list_remove(&a->link);
	free(a);
	/* Complete the token later, because the caller may be in the middle of an operation. */
	if (!--q->left)
		list_put(&all->turns, &q->waiter.link);
}

#endif
