/*
 * One Kafka client's connection. Its responses are sent in the order of its requests. A request
 * starts when all earlier ones have finished or are only waiting for replication, so that a
 * producer's batches are replicated in a pipeline.
 */
#ifndef TOPICFS_DAEMON_KAFKA_CONNECTION_H
#define TOPICFS_DAEMON_KAFKA_CONNECTION_H

#include "daemon/kafka/front.h"
#include "daemon/kafka/request.h"

struct connection {
	struct request_owner owner;
	struct kafka_front *front;
	struct socket_stream *stream;
	struct list requests; /* without a response so far, oldest first */
	unsigned request_cnt;
	size_t request_bytes;			 /* the sum of their weights */
	char *place, *address, *listener, *peer; /* owned; as in struct socket_hello */
	uint16_t umask;
	bool reads_ahead, is_anonymous;
	bool may_release; /* the hello has set it, and all requests so far were lookups */
	enum { SUMMARIES_NEVER, SUMMARIES_POSSIBLE, SUMMARIES_WANTED } summaries; /* produce.c */
	bool was_sent_away;  /* FindCoordinator has named another gateway, as this one is cut off */
	unsigned stale_cnt;  /* Metadata requests since this broker became isolated */
	struct fetch *fetch; /* owned; NULL before the first Fetch */
	struct buf failures; /* produce.c */
	struct offsets_watch *watch; /* owned; may be NULL */
	/* See forward_seen(). */
	struct txn_moment seen;
	uint32_t seen_tag;
	/* The next request, which stays in the stream while it is over its byte rate. */
	struct allowance allowance;
	struct limiter_waiter turn;
	bool has_turn;
	uint64_t delayed_ticks; /* when it began to wait, if it is a Produce; otherwise 0 */
};

void connection_service(struct kafka_front *front, struct stream_service *ret);
/* On an isolated broker, closes the connections whose requests wait for other brokers. */
void connections_tick(struct kafka_front *front, int64_t mono_ms);
/* If an earlier request of the connection has no response yet, delays r's next step until it has,
 * and returns true. */
bool connection_wait_turn(struct request *r);

#endif
