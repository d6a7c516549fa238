#include "shared/callers/caller.h"

#include <stddef.h>

/* Thread IDs belong to the whole process, as the kernel's do, so this table is a global. */
static struct hash_table callers;
static int32_t last_tid;

void caller_register(struct caller *c)
{
	PRE(!c->tid);
	do
		last_tid = last_tid == INT32_MIN ? -1 : last_tid - 1;
	while (caller_find(last_tid));
	c->tid = last_tid;
	hash_table_add(&callers, &c->link, (uint32_t)c->tid);
}

void caller_fini(struct caller *c)
{
	if (c->tid)
		hash_table_remove(&callers, &c->link);
	c->tid = 0;
	identity_fini(&c->who);
}

struct caller *caller_find(int32_t tid)
{
	TABLE_FOREACH(pos, &callers, (uint32_t)tid)
		if (pos->hash == (uint32_t)tid)
			return CONTAINER_OF(pos, struct caller, link);
	return NULL;
}
