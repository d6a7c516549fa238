/* Facts about the local replica of a partition, for administration requests. */
#ifndef TOPICFS_REPLICATION_PART_INSPECT_H
#define TOPICFS_REPLICATION_PART_INSPECT_H

#include "replication/part.h"
#include "store/replica/sequences.h"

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
