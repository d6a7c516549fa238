/*
 * The order of a merge: a heap of partitions, with the earliest timestamp first, and the lower
 * partition first among equal ones.
 */
#ifndef TOPICFS_FUSEFS_MERGE_H
#define TOPICFS_FUSEFS_MERGE_H

#include "lib/base/assert.h"

#include <stdint.h>

/* A partition's next record. */
struct merge_head {
	int64_t ts_ms;
	uint32_t idx;
};

/* Initialize it to zero. The first head is v[0]. */
struct merge {
	struct merge_head *v; /* owned */
	uint32_t cnt, cap;
};

static inline bool merge_precedes(struct merge_head a, struct merge_head b)
{
	return a.ts_ms != b.ts_ms ? a.ts_ms < b.ts_ms : a.idx < b.idx;
}

/* Empties the heap, and makes space for that many partitions. Fails with -ENOMEM. */
MUST_CHECK int merge_start(struct merge *m, uint32_t part_cnt);
void merge_fini(struct merge *m);
void merge_push(struct merge *m, struct merge_head head);
/* Removes the first head, and returns its index. */
uint32_t merge_pop(struct merge *m);

#endif
