/* The gateway's registration with its broker, which advertises it (daemon/kafka/gateways.h). */
#ifndef TOPICFS_KAFKA_NODES_H
#define TOPICFS_KAFKA_NODES_H

#include "programs/kafka/call.h"

/* A reporter_callback for the struct kafka. Updates is_cut_off, cluster and brokers. */
void nodes_on_status(void *ctx, const struct gateway_status *status, bool is_live);
/* Whether the last status lists more than one broker. */
bool nodes_are_several(struct kafka *k);
/* Registers this gateway's address or, if `ends` is set, announces its shutdown. The first call
 * also sets k->cluster. Not thread-safe. */
void nodes_tell(struct kafka *k, bool ends);

#endif
