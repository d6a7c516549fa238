/*
 * How long each broker's disk takes per sync, and how long followers take to acknowledge records.
 * These figures are only reported. Nothing that the cluster decides depends on them.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_DELAYS_H
#define TOPICFS_DAEMON_CLUSTER_DELAYS_H

#include "daemon/cluster/cluster.h"
#include "daemon/cluster/sync_window.h"
#include "daemon/core/health.h"

/* This broker's sync_window_time_us(). */
uint32_t delays_sync_us(const struct cluster *c);
/* Call it at least once per second. */
void delays_step(struct cluster *c);
/* Implements part_events.acknowledged. */
void delays_on_acknowledged(void *ctx, uint32_t node, int64_t delay_us);
void delays_health(const struct cluster *c, struct health *h);
void delays_metrics(const struct cluster *c, struct buf *out);

#endif
