/* Reports the pressure on the memory budgets of the broker and its gateways. */
#ifndef TOPICFS_DAEMON_KAFKA_PRESSURE_H
#define TOPICFS_DAEMON_KAFKA_PRESSURE_H

#include "daemon/core/host.h"

enum pressure_source { PRESSURE_BROKER, PRESSURE_KAFKA, PRESSURE_HTTP, PRESSURE_SOURCE_CNT };

struct pressure {
	/* The events so far. The gateways send theirs through cluster/control. */
	uint64_t reported[PRESSURE_SOURCE_CNT][MEMORY_EVENT_CNT];
	/* The events that the log has reported, and the earliest time for its next line. */
	uint64_t logged[PRESSURE_SOURCE_CNT][MEMORY_EVENT_CNT];
	int64_t next_ms[PRESSURE_SOURCE_CNT];
	struct state_charge partitions; /* see parts_report_memory(); it belongs to no user */
};

/* Runs memory_step(), and reports new events in the log and in `errors`. */
void pressure_tick(struct pressure *p, struct host *host, int64_t mono_ms);
void pressure_metrics(const struct pressure *p, const struct host *host, struct buf *out);

#endif
