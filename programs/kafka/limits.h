/* All limits of `topicfs kafka`, each with its reason. */
#ifndef TOPICFS_KAFKA_LIMITS_H
#define TOPICFS_KAFKA_LIMITS_H

#include "lib/base/limits.h"
#include "lib/protocol/socket.h"

/* One request. */
#define KAFKA_REQUEST_MAX SOCKET_CLIENT_REQUEST_MAX
/* One request from a client that has not authenticated yet. */
#define KAFKA_LOGIN_MAX (16U * 1024U)
/* A read between two frames takes at most this many bytes, which are then copied. */
#define KAFKA_SCRATCH_BYTES (64U * 1024U)
/* A connection's next request waits while this much is in flight to the broker. A Java producer
 * pipelines five requests of 1 MiB. */
#define KAFKA_IN_FLIGHT_MAX 256U
#define KAFKA_IN_FLIGHT_BYTES (8U * MIB)
/* A connection's next response waits while the client has not read this much. */
#define KAFKA_UNREAD_BYTES (1U * MIB)
/* How often a request is sent again after a crash. The request may be causing the crashes. */
#define KAFKA_RESENDS_MAX 3U
/* The pause between attempts to connect to the broker, and how many in a row may end without a
 * welcome. */
#define KAFKA_RETRY_MS 50
#define KAFKA_DIALS_MAX 100U
/* A connection is lent to the broker after this many requests in a row that did not need the
 * gateway. A large request counts once more for each KAFKA_LEND_BYTES, and a response for each
 * KAFKA_LEND_RESPONSE_BYTES. A client that has needed the gateway during a loan will probably do so
 * again, so its next loan takes longer. */
#define KAFKA_LEND_AFTER 32U
#define KAFKA_LEND_AGAIN_AFTER 1024U
#define KAFKA_LEND_BYTES (64U * KIB)
#define KAFKA_LEND_RESPONSE_BYTES (16U * KIB)
/* Descriptors that the connection limit leaves for the event loops and the files of the mount. */
#define KAFKA_SPARE_FILES 128U
/* Connections rest (conns.h) once they have this fraction of the descriptors. The earlier ones keep
 * their uplinks, so a larger fraction would leave room for fewer clients. */
#define KAFKA_CROWDED_SHARE 4U
/* How often a resting connection looks for a descriptor, KAFKA_RETRY_MS apart, before it is closed.
 * Busy connections may never release theirs. */
#define KAFKA_WAKES_MAX 200U
/* Event loops. One broker thread cannot keep more of them busy. */
#define KAFKA_LOOPS_MAX 16U
/* One user's share of the worker threads, which check logins and find the socket. */
#define KAFKA_WORKERS_MAX 12288U
#define KAFKA_WORKERS_IDLE_MAX 8U
#define KAFKA_WORKER_IDLE_S 10
#define KAFKA_STACK_BYTES (256U * 1024U)
/* Freed memory that malloc keeps for each event loop's next large request. malloc_trim() does not
 * release that part of a thread's arena. */
#define KAFKA_KEPT_BYTES (20 * 1024 * 1024)
/* The largest allocation that glibc can serve from that memory. */
#define KAFKA_REUSED_BYTES (32 * 1024 * 1024)
/* The size, after decompression, of a batch whose original the broker gets. Smaller batches
 * compress better when they are merged. Some clients cannot decompress a larger zstd frame that
 * omits its size. */
#define KAFKA_ORIGINAL_MIN (4U * KIB)
#define KAFKA_ORIGINAL_MAX (1U * MIB)
/* Kafka's connections.max.idle.ms. */
#define KAFKA_IDLE_S 600
/* Decompressed size of one batch: the largest record plus its framing. */
#define KAFKA_UNPACKED_MAX (MESSAGE_MAX_LIMIT + MIB)
/* How often the gateway registers its address. */
#define KAFKA_TEND_MS 2000
/* How often the gateway checks whether the broker is stalled. */
#define KAFKA_WATCH_MS 1000
/* A broker is stalled if it sends no status for this long. With the default session timeout, other
 * brokers have taken over by then. */
#define KAFKA_SILENCE_MS 7000
/* One user's share of a gateway's share sessions. Kafka's default is 2,000. */
#define KAFKA_SHARE_SESSIONS_MAX 4096U

#endif
