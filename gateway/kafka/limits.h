/* All limits of `topicfs kafka`, each with its reason. */
#ifndef TOPICFS_KAFKA_LIMITS_H
#define TOPICFS_KAFKA_LIMITS_H

#include "base/limits.h"

/* One request: Kafka's socket.request.max.bytes. */
#define KAFKA_REQUEST_MAX (100U * 1024U * 1024U)
/* One request from a client that has not authenticated yet. */
#define KAFKA_LOGIN_MAX (16U * 1024U)
/* Minimum size of a socket read, so that pipelined requests arrive together. */
#define KAFKA_AHEAD_BYTES (64U * 1024U)
/* The capacity that a connection's empty buffer may keep. It fits a typical request. */
#define KAFKA_KEPT_BYTES (4U * 1024U * 1024U)
/* Connections. Each has a thread, and a client typically opens two or three. */
#define KAFKA_CONNECTIONS_MAX 2000U
#define KAFKA_STACK_BYTES (256U * 1024U)
/* Kafka's connections.max.idle.ms. */
#define KAFKA_IDLE_S 600
/* Decompressed size of one batch: the largest record plus its framing. */
#define KAFKA_UNPACKED_MAX (MESSAGE_MAX_LIMIT + MIB)
/* Open partitions per connection. Above the limit, an open partition is evicted. */
#define KAFKA_TAPS_MAX 16384U
/* Maximum age of the cached log end offset that is sent with fetched records. */
#define KAFKA_LOOK_MS 1000
/* How often the gateway registers its address and maintains its groups. */
#define KAFKA_TEND_MS 2000
/* Heartbeat interval and session timeout of KIP-848 members. The timeout is Kafka's
 * group.consumer.session.timeout.ms. */
#define KAFKA_BEAT_MS 1000
#define KAFKA_SESSION_MS 45000
/* Transactional IDs with a session on this gateway. Each keeps a file open. Above the limit, a
 * session is evicted. */
#define KAFKA_TRANSACTIONS_MAX 4096U
/* Members per group. The group leader receives the list of all members. */
#define KAFKA_MEMBERS_MAX 4096U

#endif
