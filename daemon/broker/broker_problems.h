/*
 * The conditions of `health` that concern this broker's process, disk and replicas.
 */
#ifndef TOPICFS_DAEMON_BROKER_PROBLEMS_H
#define TOPICFS_DAEMON_BROKER_PROBLEMS_H

#include "daemon/broker/broker.h"
#include "daemon/core/health.h"

/* When a scan last found that a counter had risen. */
struct recent_count {
	uint64_t cnt;
	int64_t risen_us; /* monotonic; 0: never */
	bool is_known;
};

/* What one scan leaves for the next. Zero-initialize it. */
struct recent_problems {
	struct recent_count io_errors, backlog_waits, memory_refusals;
};

/* A client-only mount or a bucket mount, which stores no partitions. */
static inline bool broker_is_mount(const struct broker *b)
{
	return b->follower || b->host.options->bootstrap;
}

void broker_problems(struct broker *b, struct recent_problems *recent, struct health *h);

#endif
