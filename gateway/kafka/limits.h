/*
 * Every bound of `topicfs kafka`, with its reason.
 */
#ifndef TOPICFS_KAFKA_LIMITS_H
#define TOPICFS_KAFKA_LIMITS_H

#include "base/limits.h"

/* One request: Kafka's socket.request.max.bytes. */
#define KAFKA_REQUEST_MAX (100U * 1024U * 1024U)
/* ... of a client that has to log in first. */
#define KAFKA_LOGIN_MAX (16U * 1024U)
/* So much is taken at a time of what a client has sent ahead. */
#define KAFKA_AHEAD_BYTES (64U * 1024U)
/* What an empty buffer of a connection may keep: a request of usual size. */
#define KAFKA_KEPT_BYTES (4U * 1024U * 1024U)
/* Connections; each has a thread. Clients have two or three each. */
#define KAFKA_CONNECTIONS_MAX 2000U
#define KAFKA_STACK_BYTES (256U * 1024U)
/* Kafka's connections.max.idle.ms. */
#define KAFKA_IDLE_S 600
/* What the records of one batch may be unpacked to: the largest record, and what stands around it.
 */
#define KAFKA_UNPACKED_MAX (MESSAGE_MAX_LIMIT + MIB)
/* Partitions that one connection has open; the longest unused is closed. */
#define KAFKA_TAPS_MAX 16384U
/* How old the end of a log may be that is told with records before it. */
#define KAFKA_LOOK_MS 1000
/* How often a server says where it is, and looks after its groups. */
#define KAFKA_TEND_MS 2000
/* How often a member of subscriber.h is to say that it lives, and how long it may be silent:
 * Kafka's group.consumer.session.timeout.ms. */
#define KAFKA_BEAT_MS 1000
#define KAFKA_SESSION_MS 45000
/* Transactional ids that have a session here, each an open file; the longest unused is ended. */
#define KAFKA_TRANSACTIONS_MAX 4096U
/* Members of one group: each is known to all others. */
#define KAFKA_MEMBERS_MAX 4096U

#endif
