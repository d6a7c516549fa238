/* Decides when the cluster can do without this broker, for `prepare-stop` in cluster/control. */
#ifndef TOPICFS_DAEMON_CLUSTER_STOP_H
#define TOPICFS_DAEMON_CLUSTER_STOP_H

#include "daemon/cluster/cluster.h"

enum stop_request { STOP_IF_SAFE, STOP_FORCE, STOP_CANCEL };

/* Tells the other brokers, and decides with their replies so far. Call it again until the stop is
 * safe. Returns true with a message if the broker has begun to wait for a new reason. */
bool cluster_prepare_stop(struct cluster *c, enum stop_request request,
			  char ret_message[SENTENCE_MAX]);
/* Tells the other brokers that this one returns at once. It affects only `health`. */
void cluster_announce_reload(struct cluster *c);
/* Appends the stop= field of cluster/controller, unless no stop is being prepared. */
void cluster_put_stop(const struct cluster *c, struct buf *out);
/* The broker that this broker's planned stop is waiting for, or 0. */
uint32_t cluster_stop_blocker(const struct cluster *c);

#endif
