/*
 * A table of objects with keys that are safe to hand out, such as the kernel's file handles:
 *
 *   generation << 32 | index
 *
 * A freed slot is reused with the next generation. A stale key therefore finds nothing instead of
 * the slot's new object. No key is 0. Memory use depends on the peak number of objects.
 */
#ifndef TOPICFS_FUSEFS_SLOTS_H
#define TOPICFS_FUSEFS_SLOTS_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

struct slot {
	void *what;	    /* not owned; NULL: the slot is free */
	uint32_t gen;	    /* of the current object, or of the next one if free */
	uint32_t next_free; /* index + 1; 0: end of the free list */
};

/* A zeroed struct is an empty table. */
struct slots {
	struct slot *v;	     /* owned */
	uint32_t cnt;	     /* slots, including free ones */
	uint32_t first_free; /* index + 1; 0: none */
	uint32_t gen_min;    /* the first generation of new slots; 0 means 1 */
};

/* Adds an object, which must not be NULL. Fails with -ENOMEM. */
MUST_CHECK int slots_add(struct slots *s, void *what, uint64_t *ret_key);
/* Restores an object under the key that it had in the previous process. Call slots_relink() after
 * the last one. Fails with -ENOMEM or -EEXIST. */
MUST_CHECK int slots_restore(struct slots *s, void *what, uint64_t key);
void slots_relink(struct slots *s);
/* Removes an object, which must exist. */
void slots_remove(struct slots *s, uint64_t key);
/* Returns the first object at or after *idx and sets *idx to its index. NULL if there is none. */
void *slots_from(const struct slots *s, uint32_t *idx);
/* Frees the table, but not the objects. */
void slots_fini(struct slots *s);

/* Returns NULL if the key is invalid or stale. */
static inline void *slots_find(const struct slots *s, uint64_t key)
{
	uint32_t idx = (uint32_t)key;

	return idx < s->cnt && s->v[idx].gen == key >> 32 ? s->v[idx].what : NULL;
}

#endif
