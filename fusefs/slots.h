/*
 * Objects by a key that is given away, as open files are to the kernel:
 *
 *   generation << 32 | index
 *
 * A place is used again when its object is gone, with the next generation. So a key that is kept
 * too long finds nothing rather than what stands there now, no key is 0, and memory is taken for
 * as many objects as were there at once, not for all that ever were.
 */
#ifndef TOPICFS_FUSEFS_SLOTS_H
#define TOPICFS_FUSEFS_SLOTS_H

#include "base/assert.h"

#include <stddef.h>
#include <stdint.h>

struct slot {
	void *what;	    /* the caller's; NULL: the place is free */
	uint32_t gen;	    /* of the object, or of the next one */
	uint32_t next_free; /* index + 1; 0: the last */
};

/* Zeros are one without objects. */
struct slots {
	struct slot *v;	     /* owned */
	uint32_t cnt;	     /* places, free ones included */
	uint32_t first_free; /* index + 1; 0: none */
	uint32_t gen_min;    /* of places that are made from now on; 0 is as 1 */
};

/* Adds an object, which is not NULL. -ENOMEM. */
MUST_CHECK int slots_add(struct slots *s, void *what, uint64_t *ret_key);
/* Puts one back that had this key in the process before, and when all are: slots_relink(). -ENOMEM,
 * -EEXIST. */
MUST_CHECK int slots_restore(struct slots *s, void *what, uint64_t key);
void slots_relink(struct slots *s);
/* Removes one that is there. */
void slots_remove(struct slots *s, uint64_t key);
/* The object at an index or behind it, whose index is *idx then; NULL: there is none. */
void *slots_from(const struct slots *s, uint32_t *idx);
/* Frees the memory; the objects are the caller's. */
void slots_fini(struct slots *s);

/* NULL: the key is of no object, or of one that is gone. */
static inline void *slots_find(const struct slots *s, uint64_t key)
{
	uint32_t idx = (uint32_t)key;

	return idx < s->cnt && s->v[idx].gen == key >> 32 ? s->v[idx].what : NULL;
}

#endif
