/*
 * A replica can be deleted while a sync or a read is outstanding. Those operations cannot be
 * canceled, so the replica's memory, which holds their completions, stays until the last one ends.
 */
#include "replication/replica/part_replica.h"

#include <errno.h>
#include <stdlib.h>

static void on_done(struct completion *token, int err, const struct be_why *why)
{
	struct replica_wait *w = CONTAINER_OF(token, struct replica_wait, done);
	struct part_replica *pr = w->pr;

	PRE(pr->wait_cnt > 0);
	pr->wait_cnt--;
	if (pr->part) {
		w->handler(pr);
	} else if (!pr->wait_cnt) {
		list_remove(&pr->link);
		free(pr);
	}
}

void replica_wait_init(struct replica_wait *w, struct part_replica *pr,
		       void (*handler)(struct part_replica *pr))
{
	*w = (struct replica_wait){ .done = { on_done }, .pr = pr, .handler = handler };
}

bool replica_wait_begin(struct part_replica *pr, int result)
{
	if (result != -EINPROGRESS)
		return false;
	pr->wait_cnt++;
	return true;
}

void replica_wait_release(struct part_replica *pr)
{
	if (!pr->wait_cnt) {
		free(pr);
		return;
	}
	list_put(&pr->part->topic->all->retired, &pr->link);
	pr->part = NULL;
}
