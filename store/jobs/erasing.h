/*
 * The background work behind erase.h. The cleaner rewrites the segments (CLEAN_ERASE).
 *
 * The journal is erased by moving its start past the blocks, and then overwriting them with zeros.
 * Recovery reads no block before the start. A process remembers how far it has come, so only its
 * first erasure overwrites the whole ring.
 */
#ifndef TOPICFS_STORE_JOBS_ERASING_H
#define TOPICFS_STORE_JOBS_ERASING_H

#include "lib/record/erased.h"

struct erasing {
	struct store *store;
	bool is_wanted, has_spooled;
	uint64_t seed; /* of the ring that the blocks belong to */
	/* The blocks that remain. Those before 0 are the file's earlier contents. */
	int64_t next_block, end_block; /* -1: the end has yet to be taken */
	bool has_zeroed;	       /* in the last turn */
	struct erased_keys keys;       /* its index is 0 if the log has got other records since */
	bool wants_turn;	       /* an erasure has found the cleaner busy */
};

void erasure_tick(struct erasing *e);
/* CLEAN_ERASE has gone through all its segments. */
void erasure_on_rewritten(struct erasing *e);

#endif
