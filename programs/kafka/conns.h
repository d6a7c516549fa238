/*
 * The state that all connections share, and their admission. Any thread may call these functions.
 *
 * A connection counts as two descriptors: the client's socket and the uplink. Most clients also
 * keep connections that only look up metadata now and then. On a crowded gateway, such a connection
 * *rests* between its requests: its uplink is closed, and it counts as one descriptor. Its next
 * request needs the second descriptor again, and waits for it for a limited time.
 */
#ifndef TOPICFS_KAFKA_CONNS_H
#define TOPICFS_KAFKA_CONNS_H

#include "shared/client/shares.h"

#include <pthread.h>

struct conns {
	struct kafka *kafka; /* borrowed */
	struct tls *tls;     /* NULL if no listener has TLS */
	struct workers *workers;
	pthread_mutex_t lock; /* guards the two counts; it is taken before the lock of `seats` */
	pthread_cond_t is_empty;
	unsigned cnt, resting_cnt;
	unsigned max, descriptor_max;
	bool has_logins;
	struct seats seats; /* unused without logins */
};

/* `wanted` is the limit for one user, or 0 for the default. */
void conns_limit(struct conns *all, unsigned wanted, bool has_logins);
/* Counts a new connection. Returns false instead if there is no room. */
MUST_CHECK bool conns_enter(struct conns *all);
void conns_leave(struct conns *all, bool is_resting);
/* Whether connections should rest if they can. */
bool conns_are_crowded(struct conns *all);
void conns_rest(struct conns *all);
/* Ends the rest of a connection. Returns false instead if there is no room for that user. */
MUST_CHECK bool conns_wake(struct conns *all, const struct conn_seat *seat);

#endif
