/*
 * Schedules the rewrites of closed segments: compaction, compression (packing.c), repair
 * (repair.c), trimming and erasure. One log is rewritten at a time, in slices of the tick.
 *
 * A rewrite first takes the steps of a raised log start (retention.h), but leaves the start as it
 * is. Recovery then neither begins in the segments to be rewritten nor replays bytes into them.
 * Only after that does the job get its worker. A failure before the commit leaves the log
 * unchanged.
 */
#ifndef TOPICFS_STORE_JOBS_CLEANING_H
#define TOPICFS_STORE_JOBS_CLEANING_H

#include "store/log/cleaner.h"

enum clean_job { CLEAN_RECORDS, CLEAN_PACK, CLEAN_MEND, CLEAN_TRIM, CLEAN_ERASE };

struct cleaning {
	struct store *store;
	struct part *part; /* NULL: idle */
	enum clean_job job;
	struct cleaner *cleaner; /* owned; at most one of these three workers exists */
	struct packing *packing;
	struct mending *mending;
	struct disk_req req;
	bool is_busy, is_ready; /* req is in flight, or waits to be submitted */
	bool has_worked;	/* the last tick ran the cleaner */
	unsigned tries;		/* consecutive page cache misses */
	int64_t due_ms;		/* mono */
};

void clean_tick(struct cleaning *c);
int64_t clean_deadline(const struct cleaning *c);
void clean_on_disk(struct cleaning *c);
/* Starts a rewrite of the segments before `end`. The job must be idle. */
void clean_begin(struct cleaning *c, struct part *part, int64_t end, enum clean_job job);
/* Call these when the steps of a raised start are done, and when the partition is deleted. */
void clean_raised(struct cleaning *c, struct part *part);
void clean_deleted(struct cleaning *c, struct part *part);
/* Completes or undoes the current rewrite. No request may be in flight. Blocking. */
MUST_CHECK int clean_stop(struct cleaning *c);

#endif
