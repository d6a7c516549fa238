/*
 * The cluster's part of `health`: its conditions, and the request for another broker's problems.
 */
#ifndef TOPICFS_DAEMON_CLUSTER_HEALTH_H
#define TOPICFS_DAEMON_CLUSTER_HEALTH_H

#include "daemon/cluster/cluster.h"
#include "daemon/core/forwarded.h"
#include "daemon/core/health.h"

struct health_nodes {
	uint32_t v[METADATA_BROKER_MAX];
	unsigned cnt;
};

/* The epoch of FORWARDED_ASK_HEALTH, which the response echoes. */
enum health_question { ASK_PROBLEMS = 1, ASK_STATS };

/* `unheard` has the brokers that did not respond to the last request, and `restarting` has those
 * that the responses named as cluster_health_restarting(). */
void cluster_health(struct cluster *c, const struct health_nodes *unheard,
		    const struct health_nodes *restarting, struct health *h);
/* The broker that has most recently announced a planned stop, while it has time to return, or 0. */
uint32_t cluster_health_restarting(const struct cluster *c);
/* All brokers except this one. */
void cluster_health_list_others(const struct cluster *c, struct health_nodes *ret);
/* False if the broker is down. */
bool cluster_health_is_expected(const struct cluster *c, uint32_t node);
/* Sends the request if that is possible now. */
void cluster_health_ask(struct cluster *c, uint32_t node, enum health_question question,
			uint64_t id);

#endif
