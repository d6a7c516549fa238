/* The whole cluster's rates for `top`, from successive reads of cluster/stats. */
#ifndef TOPICFS_CLI_TOP_STATS_H
#define TOPICFS_CLI_TOP_STATS_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"

/* A topic, or a partition as TOPIC/N. The rates are per second. */
struct top_traffic {
	char name[TOPIC_NAME_MAX + 16];
	double records_in, bytes_in, bytes_out;
};

struct top_broker {
	uint32_t node;
	uint64_t sync_us; /* 0: unknown */
};

/* Starts zeroed. */
struct top_stats {
	struct buf brokers;    /* struct top_broker, by node ID: those that have responded */
	struct buf partitions; /* struct top_traffic without records_in, the busiest first */
	double publish_p99_us; /* negative: nothing was published */

	/* Private. */
	struct buf topics, counters;
};

/* Takes the file's text, `seconds` after the last one. Fails with -ENOMEM. */
MUST_CHECK int top_stats_take(struct top_stats *s, const struct buf *text, double seconds);
/* Never returns NULL. The result is valid until the next top_stats_take(). */
const struct top_traffic *top_stats_topic(const struct top_stats *s, const char *name);

#endif
