/*
 * A client's connection, on one event loop. Requests for the broker are pipelined through an
 * uplink. A request that the gateway serves starts only after all earlier requests have their
 * responses, and holds back all later ones. Responses are therefore in request order, as Kafka
 * requires.
 *
 * Each direction stops reading while the other side is behind, so a connection's memory is bounded
 * and a slow client delays only itself. The memory budget (account.h) bounds the sum of all
 * connections: the rest of a large request or response is read only after it has been reserved.
 */
#ifndef TOPICFS_KAFKA_CONN_H
#define TOPICFS_KAFKA_CONN_H

#include "programs/kafka/call.h"
#include "programs/kafka/conns.h"
#include "programs/kafka/loop.h"
#include "programs/security/link.h"

/* Hands an accepted, non-blocking socket to the loop. Takes fd on success. Returns an error
 * message, or NULL on success. */
const char *conn_start(struct conns *all, struct loop *loop, const struct gateway_listener *l,
		       int fd, const char *peer);

#endif
