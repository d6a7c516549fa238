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
/* Whether the local replica has corruption, and every other replica has answered that it cannot
 * supply the records. The repair is still retried. */
bool part_is_beyond_repair(const struct be_partition *p);

/* A response to a repair request that has this length is a refusal. It contains the offset. */
#define PART_REFUSAL_LEN 8U
/* One of this length precedes batches that may lack tombstones. It contains the offset, and the
 * offset up to which the sender has removed tombstones. */
#define PART_PURGED_LEN 16U

#endif
