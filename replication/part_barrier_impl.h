/* The waiting requests that part_read_barrier.c and part_promise.c share. */
#ifndef TOPICFS_REPLICATION_PART_BARRIER_IMPL_H
#define TOPICFS_REPLICATION_PART_BARRIER_IMPL_H

#include "replication/part_flush_impl.h"

#include <stdlib.h>

struct barrier {
	struct part_waiter waiter; /* must be first: it is freed through all->turns */
	unsigned left;		   /* partitions still awaited */
	bool is_status;
};

struct barrier_wait {
	struct list link; /* part_replica.askings or part_flush.barriers */
	struct barrier *barrier;
	int64_t end;
	unsigned since; /* all->tended_cnt */
};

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
