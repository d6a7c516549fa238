/*
 * How long a disk has recently taken per sync.
 *
 * Each second has one value, whatever the number of its syncs. Otherwise a disk that stalls now and
 * then would look fast, because it completes few syncs while it is slow. The *sync time* is the
 * 80th percentile of those values. A lasting fault therefore shows after four seconds, and a single
 * short stall never does.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_SYNC_WINDOW_H
#define TOPICFS_DAEMON_CLUSTER_SYNC_WINDOW_H

#include "lib/base/stopwatch.h"

#define SYNC_WINDOW_S 20U

/* Starts zeroed. */
struct sync_window {
	uint32_t us[SYNC_WINDOW_S]; /* by the second, modulo their number; 0: no sync */
	int64_t second;		    /* of the last step */
	uint64_t cnt, sum_us;	    /* of the histogram when that second began */
};

/* `done` has all syncs so far, and waiting_us is the age of the oldest one in flight. */
void sync_window_step(struct sync_window *w, int64_t now_ms, const struct histogram *done,
		      int64_t waiting_us);
/* Returns 0 if too few seconds had a sync. */
uint32_t sync_window_time_us(const struct sync_window *w);
/* Whether the disk is far slower than one with this sync time. It is false if that is 0. */
bool sync_window_is_slow(const struct sync_window *w, uint64_t other_us);

#endif
