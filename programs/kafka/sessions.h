/*
 * Stores the state of share sessions for the broker (lib/protocol/share_ticket.h). A session
 * belongs to one member of one user. Any connection of that user may continue it, but it ends with
 * the connection that has opened it. Any thread may call these functions.
 */
#ifndef TOPICFS_KAFKA_SESSIONS_H
#define TOPICFS_KAFKA_SESSIONS_H

#include "programs/kafka/call.h"
#include "programs/kafka/relay/frame.h"

/* A connection's part in the sessions. Initialize `owned` with list_init(). */
struct session_user {
	struct list owned; /* the table's lock guards it */
	/* The request in flight. */
	uint64_t serial;
	uint32_t hash;
};

struct sessions *sessions_new(void);
/* Accepts NULL. All sessions must have ended. */
void sessions_free(struct sessions *all);

/* Appends the ticket to a request, whose body starts at q. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int sessions_begin(const struct client *c, struct session_user *u, struct frame *request,
			      struct call q);
/* Stores the state from the response, unless a later request has used the session. */
void sessions_finish(const struct client *c, struct session_user *u, const struct buf *state);
/* Ends the sessions that the connection has opened, and queues a request that closes each one. If
 * such a request gets lost, the session's leases expire. */
void sessions_end(const struct client *c, struct session_user *u, struct frames *out);

#endif
