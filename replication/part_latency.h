/*
 * The latency of clients' requests, for the metrics. A front end times the whole request and its
 * wait before the append. The partition times the wait after it. Times are stopwatch_ticks().
 */
#ifndef TOPICFS_REPLICATION_PART_LATENCY_H
#define TOPICFS_REPLICATION_PART_LATENCY_H

#include "lib/base/stopwatch.h"

struct parts;

enum latency {
	LATENCY_PUBLISH,
	LATENCY_FETCH, /* without the waits for a quota and for new records */
	/* The stages of LATENCY_PUBLISH, in their order. */
	LATENCY_THROTTLE,
	LATENCY_QUEUE,
	LATENCY_SYNC,	     /* of the leader's own log */
	LATENCY_REPLICATION, /* the rest, which includes the syncs of other brokers */
	LATENCY_CNT,
};

/* Counts the time from `since` until now. Returns the current ticks. */
uint64_t parts_time(struct parts *all, enum latency what, uint64_t since);
/* Counts a request that was nothing but the last append. This reads no clock. */
void parts_time_append(struct parts *all);

#endif
