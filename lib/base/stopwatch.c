#include "lib/base/stopwatch.h"

#include "lib/base/assert.h"

#include <time.h>

void histogram_put(struct histogram *h, int64_t us)
{
	unsigned i = us > 0 ? 64 - (unsigned)__builtin_clzll((unsigned long long)us) : 0;

	h->buckets[MIN(i, HISTOGRAM_CNT - 1U)]++;
	h->cnt++;
	h->sum_us += (uint64_t)MAX(us, 0);
}

uint64_t stopwatch_ticks(void)
{
#if defined(__x86_64__)
	return __builtin_ia32_rdtsc();
#else
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000000000U + (uint64_t)ts.tv_nsec;
#endif
}

int64_t stopwatch_span_us(const struct stopwatch *s, uint64_t from, uint64_t to)
{
	return to > from && s->per_us ? (int64_t)((to - from) / s->per_us) : 0;
}

int64_t stopwatch_us(const struct stopwatch *s, uint64_t ticks)
{
	return stopwatch_span_us(s, ticks, stopwatch_ticks());
}

void stopwatch_learn(struct stopwatch *s, int64_t mono_us)
{
	uint64_t cnt = stopwatch_ticks() - s->start;

	if (!s->start) {
		s->start = stopwatch_ticks();
		s->start_us = mono_us;
	} else if (mono_us > s->start_us) {
		s->per_us = MAX(cnt / (uint64_t)(mono_us - s->start_us), 1U);
	}
}
