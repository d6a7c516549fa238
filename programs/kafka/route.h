/*
 * How the gateway reaches the broker. With --mount, cluster/socket names the socket. If the socket
 * cannot be used, the gateway opens the tunnel (shared/client/tunnel.h).
 *
 * A call on a mount blocks while the broker restarts, so the event loops use only the cached path.
 */
#ifndef TOPICFS_KAFKA_ROUTE_H
#define TOPICFS_KAFKA_ROUTE_H

#include "programs/kafka/call.h"

/* The attempts of one client to connect. Zero-initialize it. */
struct dial {
	uint64_t socket_id;
	bool is_tunnel;
	bool is_rejected; /* the socket with socket_id has rejected the hello */
	/* For the hello. */
	bool may_release;
};

struct route *route_new(void);
/* Accepts NULL. */
void route_free(struct route *r);

/* These two return a non-blocking descriptor or a negative errno. -EAGAIN means that the socket's
 * backlog is full. */

/* Connects to the socket that was found last. Never blocks. */
int route_connect(const struct kafka *k, struct dial *d);
/* Looks the socket up again and connects to it, or opens the tunnel. May block. */
int route_locate(const struct kafka *k, struct dial *d);

/* Sends the hello for this client on a new descriptor. Returns 0 or a negative errno. */
MUST_CHECK int route_greet(const struct client *c, const struct dial *d, int fd);
/* Logs why the broker cannot be reached, unless the last attempt had the same result. err is a
 * negative errno, or 0 after a success. */
void route_report(const struct kafka *k, int err, struct word message);

#endif
