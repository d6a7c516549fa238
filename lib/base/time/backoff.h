/* The delays before a retry. */
#ifndef TOPICFS_BASE_TIME_BACKOFF_H
#define TOPICFS_BASE_TIME_BACKOFF_H

#include <stdint.h>

/* After a failure that is likely to pass, such as a write during a failover. */
#define BACKOFF_SHORT_MS 100
/* After a failure of background work that is expensive to repeat, or that is logged each time. */
#define BACKOFF_LONG_MS 1000

/* Exponential backoff: first_ms doubled cnt times, but at most max_ms. */
static inline int64_t backoff_nth_ms(unsigned cnt, int64_t first_ms, int64_t max_ms)
{
	cnt = cnt < 63 ? cnt : 63;
	// NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): at most max_ms.
	return first_ms > max_ms >> cnt ? max_ms : first_ms << cnt;
}

/* The delay that follows last_ms, which is 0 before the first retry. */
static inline int64_t backoff_next_ms(int64_t last_ms, int64_t first_ms, int64_t max_ms)
{
	return 2 * last_ms < first_ms ? backoff_nth_ms(0, first_ms, max_ms)
				      : backoff_nth_ms(1, last_ms, max_ms);
}

#endif
