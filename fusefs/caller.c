#include "fusefs/caller.h"

#include <stddef.h>

/* Thread IDs belong to the whole process, as the kernel's do, so this table is a global. */
static struct caller *buckets[4096];
static int32_t last_tid;

static struct caller **link_of(int32_t tid)
{
	struct caller **link = &buckets[(uint32_t)tid % ARRAY_CNT(buckets)];

	while (*link && (*link)->tid != tid)
		link = &(*link)->next;
	return link;
}

void caller_register(struct caller *c)
{
	PRE(!c->tid);
	do
		last_tid = last_tid == INT32_MIN ? -1 : last_tid - 1;
	while (*link_of(last_tid));
	c->tid = last_tid;
	c->next = NULL;
	*link_of(c->tid) = c;
}

void caller_fini(struct caller *c)
{
	if (c->tid)
		*link_of(c->tid) = c->next;
	c->tid = 0;
	identity_fini(&c->who);
}

struct caller *caller_find(int32_t tid)
{
	return tid < 0 ? *link_of(tid) : NULL;
}
