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

/* Pass each result of the reader through this. It records the cause of an -EAGAIN. */
int part_tier_result(struct be_partition *p, int err);
/* Whether the bucket caused the last -EAGAIN. */
bool parts_miss_is_tier(const struct parts *all);
/* Like part_fetch(), for such a miss. */
MUST_CHECK int parts_tier_fetch(struct parts *all, struct completion *token);
/* Like part_defer(), for such a miss. */
void part_tier_defer(struct be_partition *p);
/* Extends a view of the local log by the records in the bucket. */
void part_tier_view(const struct be_partition *p, struct part_view *v);
void part_tier_free(struct be_partition *p);
/* The same, and it removes the downloaded records from the disk. */
void part_tier_erase(struct be_partition *p);
void parts_tier_step(struct parts *all);

#endif
