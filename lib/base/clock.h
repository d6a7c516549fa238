/*
 * Clocks, and sums of a time and a duration in which the largest number means "never".
 */
#ifndef TOPICFS_BASE_CLOCK_H
#define TOPICFS_BASE_CLOCK_H

#include <stdint.h>
#include <time.h>

/* a + b, at most INT64_MAX; both in the same unit, a of a clock (at least 0). */
static inline int64_t clock_add(int64_t a, int64_t b)
{
	return b > 0 && a > INT64_MAX - b ? INT64_MAX : a + b;
}

static inline int64_t clock_read_us(clockid_t clock)
{
	struct timespec ts;

	clock_gettime(clock, &ts);
	return ts.tv_sec * 1000000LL + ts.tv_nsec / 1000;
}

static inline int64_t clock_read_ms(clockid_t clock)
{
	return clock_read_us(clock) / 1000;
}

/* Converts a time to the deadline of a wait on the same clock. */
static inline struct timespec timespec_of_ms(int64_t ms)
{
	return (struct timespec){ ms / 1000, ms % 1000 * 1000000 };
}

#endif
