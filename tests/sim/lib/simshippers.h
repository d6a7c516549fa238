/*
 * Shippers are programs on the mounts of a simulated cluster (simcluster.h). Each ships one text
 * through topics/T/producers/ID, and reads that file's size to learn where to resume. These
 * guarantees must hold under any shipper, broker or network fault:
 *
 * - On every mount, the size covers all acknowledged bytes, and no bytes that were never written.
 * - The topic has each complete line up to that size exactly once, in order.
 */
#ifndef TOPICFS_TESTS_SIMSHIPPERS_H
#define TOPICFS_TESTS_SIMSHIPPERS_H

#include "tests/sim/lib/simcluster.h"

#define SHIPPED_PARTS 3U
#define SHIPPED_TEXTS 3U
#define SHIPPED_LINES 2000U

struct shipped {
	struct buf text;
	uint64_t ends[SHIPPED_LINES]; /* end position of each line */
	uint64_t asked;		      /* bytes submitted */
	uint64_t taken;		      /* bytes acknowledged */
	uint64_t synced;	      /* bytes known to be durable */
	uint64_t goal;		      /* position to reach after the faults stop; 0 if not set */
	unsigned seen;		      /* lines found by the final check */
};

struct shippers {
	struct shipped texts[SHIPPED_TEXTS];
	unsigned cnt;
};

/*
 * Call this before the brokers start. Pass has_json = false if the run has a blackout, because JSON
 * records that all brokers have lost are not requested again.
 */
void shippers_init(struct simcluster *c, bool has_json);
void shippers_fini(struct simcluster *c);
void shippers_begin(struct simcluster *c);
/* Whether every shipper has made progress since the first call. */
bool shippers_are_done(struct simcluster *c);
/* Records that unsynced data may be lost. */
void shippers_on_blackout(struct simcluster *c);
/* A program that checks that all mounts report the same sizes, and that the topic matches. */
void shippers_check(struct program *p);
void shippers_describe(const struct simcluster *c);

#endif
