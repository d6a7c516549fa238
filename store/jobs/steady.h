/*
 * A single wall clock reading that is days ahead would make every record look old. Retention
 * therefore has its own clock, store_steady_ms(). It follows the wall clock, except that a forward
 * jump takes effect only after the wall clock has been steady for STORE_STEADY_MS. Until then, time
 * continues from its value before the jump. A backward jump takes effect immediately, because it
 * deletes nothing. In a cluster, this clock also never runs ahead of the other brokers' clocks.
 *
 * A clock that is behind would make new records look old, to the other brokers or after its
 * correction. Timestamps therefore come from store_stamp_ms(), which has a *floor*. The floor is
 * the time of the other brokers, or else the time that continues from before the backward jump.
 * docs/internals/storage.md#clocks has the reasons.
 *
 * At startup there is no monotonic time to compare with. The store therefore saves the floor in
 * the modification time of meta.properties, which nothing else changes. If the wall clock at
 * startup is more than STORE_STEADY_MS ahead of the saved time, that is treated as a jump.
 *
 * Every startup also writes the checkpoint, so its modification time shows the wall clock of the
 * previous run. If that time was already ahead and is at least STORE_STEADY_MS old, the clock has
 * been steady across the two runs, and the jump is accepted.
 */
#ifndef TOPICFS_STORE_JOBS_STEADY_H
#define TOPICFS_STORE_JOBS_STEADY_H

#include "store/store.h"

struct steady {
	struct store *store;
	bool is_held;	       /* the wall clock is ahead, and is not in effect yet */
	bool is_wrong;	       /* a wrong wall clock has been reported */
	int64_t skew_ms;       /* this clock minus mono_ms */
	int64_t since_ms;      /* mono: the last jump */
	int64_t told_ms;       /* the time that was saved last, or 0 */
	int64_t saved_ms;      /* the saved time at startup */
	int64_t floor_skew_ms; /* the true time is at least mono_ms plus this */
	struct store_clocks others;
};

/* Reads the saved time. Call it before anything is written. */
void steady_open(struct steady *c);
/* jump_ms is the wall clock's step against the monotonic clock since the last tick. */
void steady_tick(struct steady *c, int64_t jump_ms);
void steady_close(struct steady *c);

#endif
