/*
 * Kafka's share groups (KIP-932). A share group is a queue of the mount, and the queue owns all
 * leases. The gateway keeps only sessions, which remember the partitions that a client fetches. If
 * it loses one, the client starts another.
 *
 * This header has what the rest of the gateway needs.
 */
#ifndef TOPICFS_KAFKA_SHARE_H
#define TOPICFS_KAFKA_SHARE_H

#include "programs/kafka/call.h"

struct share_sessions *share_sessions_new(void);
/* Accepts NULL. */
void share_sessions_free(struct share_sessions *all);
/* Ends the sessions that a connection has opened, and releases their records. Blocks. */
void share_sessions_end(const struct client *c);

#endif
