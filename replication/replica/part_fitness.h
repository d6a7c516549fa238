/*
 * Whether the local replica is fit to lead. The broker reports its unfit replicas to the
 * controller, which moves their leadership (daemon/cluster/cluster_fitness.c). An unfit replica
 * keeps its records and follows the leader as far as it can.
 */
#ifndef TOPICFS_REPLICATION_PART_FITNESS_H
#define TOPICFS_REPLICATION_PART_FITNESS_H

#include "replication/part.h"

/* The values are part of the wire format. */
enum part_unfit {
	PART_FIT,
	PART_DAMAGED,  /* it has corruption that is not repaired yet */
	PART_UNOPENED, /* opening its log has failed */
	PART_STALLED,  /* the broker's syncs do not complete */
	PART_LAGGING,  /* the broker is on probation; never sent */
};

/* The reason that concerns only this replica, so at most PART_UNOPENED. */
enum part_unfit part_unfit(const struct be_partition *p);
/* The name in status files and metrics. */
const char *part_unfit_name(enum part_unfit reason);
/* The error message behind PART_DAMAGED or PART_UNOPENED, or "". Borrowed. */
const char *part_unfit_cause(const struct be_partition *p, enum part_unfit reason);
/* Notes that the broker reports this reason now. Returns whether it differs from the last one. */
bool part_announce_fitness(struct be_partition *p, enum part_unfit reason);
/* Iterates, from NULL to NULL, over the replicas that are checked periodically. They include each
 * unfit one, and each one whose recovery has not been announced. */
struct be_partition *parts_next_tended(struct parts *all, const struct be_partition *after);
/* Adds the replicas that have become unfit while they were idle. */
void parts_tend_unfit(struct parts *all);
/* Counts the local replicas by reason. */
void parts_count_unfit(const struct parts *all, unsigned cnts[static PART_STALLED + 1]);
/* As the leader: stops waiting for a follower that cannot make progress. */
void part_on_stuck_follower(struct be_partition *p, uint32_t node);
/* Whether the open log has a corrupt or missing segment. It also works without replicas. */
bool part_has_corruption(const struct be_partition *p);
/* Whether the local replica has corruption, and every other replica has answered that it cannot
 * supply the records. The repair is still retried. */
bool part_is_beyond_repair(const struct be_partition *p);

/* For an election among replicas that may all have lost records: the controller's notes of their
 * log ends, which start as `len` zero bytes. NULL if out of memory, deleted or not replicated. */
struct claims *part_claims(struct be_partition *p, size_t len);
void part_drop_claims(struct be_partition *p);

/* A response to a repair request that has this length is a refusal. It contains the offset. */
#define PART_REFUSAL_LEN 8U
/* One of this length precedes batches that may lack tombstones. It contains the offset, and the
 * offset up to which the sender has removed tombstones. */
#define PART_PURGED_LEN 16U

#endif
