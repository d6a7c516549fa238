/* Connects the partitions to the readers of the bucket (store/tier/reader.h). */
#ifndef TOPICFS_REPLICATION_PART_TIER_H
#define TOPICFS_REPLICATION_PART_TIER_H

#include "replication/part_impl.h"
#include "store/tier/reader.h"

struct part_tier {
	struct tier_reader reader;
	struct be_partition *part;
	struct list link; /* all->deferred */
	bool has_fault;	  /* the partition's last read error came from the bucket */
};

/* Like READ_STORE(), for a call of the reader. */
#define READ_BUCKET(rc, p, ...) part_tier_result(rc, p, READ_STORE(rc, p, __VA_ARGS__))
int part_tier_result(struct read_ctx *rc, struct be_partition *p, int err);
/* part_defer() after MISS_BUCKET. */
void part_tier_defer(struct be_partition *p);
/* Extends a view of the local log by the records in the bucket. */
void part_tier_view(const struct be_partition *p, struct part_view *v);
void part_tier_free(struct be_partition *p);
/* The same, and it removes the downloaded records from the disk. */
void part_tier_erase(struct be_partition *p);
void parts_tier_step(struct parts *all);

#endif
