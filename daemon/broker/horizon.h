/*
 * Keeps the partitions of a cluster from forgetting the sender of a commit that a new coordinator
 * could still repeat. Once the commit's records are deleted, only the sender prevents a duplicate.
 *
 * A shard's *horizon* is a time such that every commit that began earlier is durably removed from
 * the shard's log. Its coordinator reports the horizon to all brokers periodically, and their
 * senders age only up to the oldest horizon. Without reports, no sender ages.
 *
 * An erasure needs a proof that does not depend on clocks. So a report also has a metadata index:
 * every commit that began before the coordinator had applied that index is durably removed too. So
 * is every transaction that had staged records by then for a topic with a pending erasure. A
 * single broker reports only to itself, and only during an erasure.
 *
 * A FORWARDED_HORIZON message has u8 kind, u32 shard count, and for each shard u32 number, i64 age
 * in ms and u64 index, all little-endian. An age needs no common clock. It is too low by the delay
 * of the message, which is far less than the time for which a sender is kept in any case.
 */
#ifndef TOPICFS_DAEMON_BROKER_HORIZON_H
#define TOPICFS_DAEMON_BROKER_HORIZON_H

#include "daemon/core/host.h"

enum horizon_kind {
	HORIZON_GROUPS,	   /* dead letters, redrives, and the transactions of a cluster */
	HORIZON_PRODUCERS, /* JSON producers, and the transactions of a single broker */
	HORIZON_KIND_CNT,
};

/* All zeros is the initial state. */
struct horizons {
	struct horizon_shards {
		struct horizon *v; /* owned */
		uint32_t cnt;
	} of[HORIZON_KIND_CNT];
	int64_t due_ms; /* monotonic */
	bool is_hurried;
};

void horizons_fini(struct horizons *all);
/* Handles FORWARDED_HORIZON. */
void horizons_on_report(struct horizons *all, struct host *host, uint32_t node, const void *data,
			size_t len);
/* Makes the next reports follow soon. */
void horizons_hurry(struct horizons *all, struct host *host);
/* Whether all shards have reported at least this index. */
bool horizons_have_passed(struct horizons *all, struct host *host, uint64_t index);
/* Sends the reports that are due, and passes the oldest horizon to the store. */
void horizons_tick(struct horizons *all, struct host *host, int64_t mono_ms);

#endif
