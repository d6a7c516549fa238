/*
 * The cluster's part of `health`: its conditions, and the request for another broker's problems.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_HEALTH_H
#define TOPICFS_DAEMON_CLUSTER_HEALTH_H

#include "daemon/cluster/cluster.h"
#include "daemon/host/forwarded.h"
#include "daemon/host/health.h"

struct health_nodes {
	uint32_t v[METADATA_BROKER_MAX];
	unsigned cnt;
};

/* `unheard` has the brokers that did not respond to the last request. */
void cluster_health(struct cluster *c, const struct health_nodes *unheard, struct health *h);
/* All brokers except this one. */
void cluster_health_list_others(const struct cluster *c, struct health_nodes *ret);
/* False if the broker is down, or too old for the request. */
bool cluster_health_is_expected(const struct cluster *c, uint32_t node);
/* Sends the request if that is possible now. */
void cluster_health_ask(struct cluster *c, uint32_t node, uint64_t id);

#endif
