/*
 * Programs on the mounts of a cluster (simcluster.h) that ship a text each by
 * topics/T/producers/ID, and ask for the file's size where to go on. What they may expect, whatever
 * becomes of them, of brokers and networks:
 *
 * - The size is what has come, on every mount: all that was answered for, and nothing that was
 *   never written.
 * - The topic has each whole line up to there once, in order.
 */
#ifndef TOPICFS_TESTS_SIMSHIPPERS_H
#define TOPICFS_TESTS_SIMSHIPPERS_H

#include "tests/sim/lib/simcluster.h"

#define SHIPPED_PARTS 3U
#define SHIPPED_TEXTS 3U
#define SHIPPED_LINES 2000U

struct shipped {
	struct buf text;
	uint64_t ends[SHIPPED_LINES]; /* of its lines */
	uint64_t asked;		      /* somebody has written up to there, */
	uint64_t taken;		      /* ... was answered, */
	uint64_t synced;	      /* ... and that it is on stable storage */
	uint64_t goal; /* it is to get there when the faults are over; 0: no matter */
	unsigned seen; /* lines, at the end */
};

struct shippers {
	struct shipped texts[SHIPPED_TEXTS];
	unsigned cnt;
};

/* Before the brokers start. What all have lost together of JSON is not asked for again: then nobody
 * writes any. */
void shippers_init(struct simcluster *c, bool has_json);
void shippers_fini(struct simcluster *c);
void shippers_begin(struct simcluster *c);
/* They go on. */
bool shippers_are_done(struct simcluster *c);
/* What was not synced may be gone. */
void shippers_on_blackout(struct simcluster *c);
/* A program: all mounts tell the same sizes, and the topic has those lines. */
void shippers_check(struct program *p);
void shippers_describe(const struct simcluster *c);

#endif
