/* Facts about the local replica of a partition, for status, metrics and planning. */
#ifndef TOPICFS_REPLICATION_PART_INSPECT_H
#define TOPICFS_REPLICATION_PART_INSPECT_H

#include "replication/core/replica.h"
#include "replication/part.h"
#include "store/replica/sequences.h"

/* The local log, including the records that the view hides. If it is not open, its sizes and
 * offsets are 0. */
struct part_log {
	bool is_opening;
	bool has_failed;	/* the last attempt to open it */
	bool knows_senders;	/* part_producers() needs no scan */
	bool has_misplaced_key; /* see part_key_home.h */
	const char *dir;	/* borrowed; for messages */
	int64_t start;		/* the end is part_written() */
	int64_t first_offset;	/* of the records that were appended in this run */
	uint64_t start_pos, end_pos;
	uint32_t segment_cnt;
	uint32_t rewrite_cnt; /* rises when a segment is replaced */
	int pack_level;
	/* If future_end is above start, retention keeps the records before it only because of this
	 * timestamp. */
	int64_t future_end, future_ts_ms;
};

struct part_log part_log(const struct be_partition *p);
/* The size of the local segments, or 0 without an open log. It visits each of them. */
uint64_t part_log_bytes(const struct be_partition *p);
/* Appends the fields `cleaned` and `damaged` of a status line, if they apply. */
void part_log_status(const struct be_partition *p, struct buf *out);
/* The state of the replication if this broker is the leader, and otherwise NULL. Borrowed. */
const struct replica *part_leader_state(const struct be_partition *p);

struct part_usage {
	uint64_t bytes; /* of the segments */
	int64_t lag;	/* committed records that the replica does not have yet */
};

/* Returns false unless this broker has a replica whose log is open. */
bool part_usage(struct be_partition *p, struct part_usage *ret);

/* The latest epoch of an idempotent producer. */
struct part_producer {
	int64_t id;
	int64_t used_ms; /* as in struct sender */
	uint32_t last_sequence;
	uint16_t epoch;
};

/* A sequence table under construction. Zero-initialize it, and use it for one partition. */
struct part_scan {
	struct sequences table;
	int32_t epoch;
};

/*
 * Appends a struct part_producer for each idempotent producer that has not expired. Only a leader
 * that serves such producers has their table in memory. Otherwise it is read from the log, which
 * blocks: after -EINPROGRESS, call again with the same scan. The log must be open and local.
 */
MUST_CHECK int part_producers(struct be_partition *p, struct part_scan *scan, struct buf *out);
/* Leaves a scan that can be used for another partition. */
void part_scan_fini(struct part_scan *scan);

#endif
