#include "daemon/cluster/sync_window.h"

#include "lib/base/assert.h"
#include "lib/base/sort.h"

#include <stdlib.h>

/* The fewest seconds on which a result may be based. */
#define SECONDS_MIN 4U
/* A disk is slow above both limits. Load makes all disks slower, and fast disks differ widely. */
#define SLOW_US 25000U
#define SLOW_FACTOR 10U

void sync_window_step(struct sync_window *w, int64_t now_ms, const struct histogram *done,
		      int64_t waiting_us)
{
	const int64_t second = now_ms / 1000;
	const uint64_t cnt = done->cnt - w->cnt;
	int64_t us = waiting_us;

	if (second <= w->second)
		return;
	if (cnt)
		us = MAX(us, MAX((int64_t)((done->sum_us - w->sum_us) / cnt), 1));
	/* The process may have been paused. */
	for (int64_t s = MAX(w->second + 1, second - SYNC_WINDOW_S); s < second; s++)
		w->us[s % SYNC_WINDOW_S] = 0;
	w->us[second % SYNC_WINDOW_S] = (uint32_t)MIN(us, (int64_t)UINT32_MAX);
	w->second = second;
	w->cnt = done->cnt;
	w->sum_us = done->sum_us;
}

uint32_t sync_window_time_us(const struct sync_window *w)
{
	uint64_t sorted[SYNC_WINDOW_S];
	unsigned cnt = 0;

	for (unsigned i = 0; i < SYNC_WINDOW_S; i++)
		if (w->us[i])
			sorted[cnt++] = w->us[i];
	qsort(sorted, cnt, sizeof(*sorted), order_u64);
	return cnt < SECONDS_MIN ? 0 : (uint32_t)sorted[cnt * 4 / 5];
}

bool sync_window_is_slow(const struct sync_window *w, uint64_t other_us)
{
	const uint64_t limit_us = MAX(SLOW_FACTOR * other_us, (uint64_t)SLOW_US);
	unsigned cnt = 0;

	for (unsigned i = 0; i < SYNC_WINDOW_S; i++)
		cnt += w->us[i] >= limit_us;
	return other_us && cnt >= SECONDS_MIN;
}
