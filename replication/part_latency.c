#include "replication/part_latency.h"

#include "replication/parts.h"

uint64_t parts_time(struct parts *all, enum latency what, uint64_t since)
{
	const uint64_t now = stopwatch_ticks();

	histogram_put(&all->latencies[what], stopwatch_span_us(&all->clock, since, now));
	return now;
}

void parts_time_append(struct parts *all)
{
	histogram_put(&all->latencies[LATENCY_PUBLISH], all->append_us);
	all->append_us = 0;
}

void parts_time_wait(struct parts *all, uint64_t since, bool awaits_sync, uint64_t synced)
{
	if (awaits_sync)
		histogram_put(&all->syncs, stopwatch_us(&all->clock, since));
	if (awaits_sync && synced > since) {
		histogram_put(&all->latencies[LATENCY_SYNC],
			      stopwatch_span_us(&all->clock, since, synced));
		since = synced;
	}
	parts_time(all, LATENCY_REPLICATION, since);
}
