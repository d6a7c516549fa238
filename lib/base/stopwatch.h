/*
 * Latency histograms, and a cheap timer for operations that are too short to justify a call to
 * clock_gettime().
 */
#ifndef TOPICFS_DAEMON_BASE_STOPWATCH_H
#define TOPICFS_DAEMON_BASE_STOPWATCH_H

#include <stdint.h>

/* Durations in microseconds, in power-of-two buckets. The upper bound of bucket i is 1 << i,
 * exclusive. */
#define HISTOGRAM_CNT 26
struct histogram {
	uint64_t buckets[HISTOGRAM_CNT], cnt, sum_us;
};
void histogram_put(struct histogram *h, int64_t us);

/*
 * A timer based on the CPU's time stamp counter. Reading the system clock twice would add a tenth
 * to the cost of an append. stopwatch_learn() calibrates the tick rate against the monotonic clock
 * while the process runs.
 */
struct stopwatch {
	uint64_t start, per_us;
	int64_t start_us;
};
uint64_t stopwatch_ticks(void);
/* Returns the microseconds elapsed since stopwatch_ticks() returned `ticks`. */
int64_t stopwatch_us(const struct stopwatch *s, uint64_t ticks);
/* The same between two readings, or 0 if they are out of order. */
int64_t stopwatch_span_us(const struct stopwatch *s, uint64_t from, uint64_t to);
void stopwatch_learn(struct stopwatch *s, int64_t mono_us);

#endif
