/*
 * Shows which replicas are unfit to lead (cluster_fitness.c).
 */
#ifndef TOPICFS_DAEMON_CLUSTER_FITNESS_H
#define TOPICFS_DAEMON_CLUSTER_FITNESS_H

#include "daemon/cluster/cluster.h"

/* Appends the unfit= field of a partition's status, unless all its replicas are fit to lead. */
void cluster_put_unfit(const struct cluster *c, const struct metadata_topic *mt, uint32_t partition,
		       struct buf *out);

#endif
