/*
 * How long things took, and a clock for what is too short to look at the real one.
 */
#ifndef TOPICFS_DAEMON_BASE_STOPWATCH_H
#define TOPICFS_DAEMON_BASE_STOPWATCH_H

#include <stdint.h>

/* Durations in microseconds, in powers of two: bucket i counts those below 1 << i. */
#define HISTOGRAM_CNT 26
struct histogram {
	uint64_t buckets[HISTOGRAM_CNT], cnt, sum_us;
};
void histogram_put(struct histogram *h, int64_t us);

/*
 * The processor's own counter: two looks at the clock would be a tenth of an append. How many
 * counts make a microsecond is learned from the clock as time goes by.
 */
struct stopwatch {
	uint64_t start, per_us;
	int64_t start_us;
};
uint64_t stopwatch_ticks(void);
/* Microseconds since the counter stood there. */
int64_t stopwatch_us(const struct stopwatch *s, uint64_t ticks);
void stopwatch_learn(struct stopwatch *s, int64_t mono_us);

#endif
