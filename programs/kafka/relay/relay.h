/*
 * The requests of one client that the broker has not responded to yet, without I/O. A request is
 * kept until its response arrives, so that it can be sent again on a new connection.
 */
#ifndef TOPICFS_KAFKA_RELAY_H
#define TOPICFS_KAFKA_RELAY_H

#include "lib/protocol/call.h"
#include "programs/kafka/relay/batches.h"

struct relay {
	/* Oldest first; `sent` precedes `unsent`. A partly written request is in `unsent`. */
	struct frames sent, unsent;
	struct pieces *pieces;	/* owned; NULL while there are none */
	bool expects_piece;	/* the last frame was SOCKET_AHEAD */
	struct buf share_state; /* from the ticket of a response; the owner takes it */
	bool has_share_state;
	unsigned plain_cnt; /* recent requests in a row that were plain; see KAFKA_LEND_AFTER */
};

void relay_init(struct relay *r);
/* Drops all requests and pieces. */
void relay_clear(struct relay *r);
bool relay_is_empty(const struct relay *r);
/* Whether further requests must wait. */
bool relay_is_full(const struct relay *r);
/* Whether every request, if there is any, is a Fetch or a ShareFetch. */
bool relay_only_fetches(const struct relay *r);
/* Whether the oldest request is a Fetch or a ShareFetch. */
bool relay_is_fetching(const struct relay *r);

/* In the next two, q is at the start of the request's body. */
/* The max_bytes field of a Fetch or ShareFetch request, or NULL if the request is too short. */
uint8_t *relay_fetch_limit(struct frame *request, struct call q);
/* Whether a Produce request has a compressed batch. */
bool relay_has_compressed(struct call q);

/* Takes a piece, or the broker's response to the oldest request. Queues the client's
 * response, if any, in `out`. Fails with -EBADMSG if the response is malformed or unsolicited. */
MUST_CHECK int relay_respond(struct relay *r, struct codecs *codecs, struct frame *response,
			     struct frames *out);
/* Prepares for a new connection. is_crash: the last one ended without a goodbye, so the outcome of
 * the sent requests is unknown. Fails with -ENOMEM, or with -ELOOP if a request has been in flight
 * during too many crashes, or with -ECONNABORTED if a request must not be repeated. */
MUST_CHECK int relay_restart(struct relay *r, bool is_crash, struct frames *out);

#endif
