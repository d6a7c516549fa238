/*
 * A share session must outlast the broker process, so the gateway stores its *state*, but only the
 * broker interprets it. The gateway appends a *ticket* with the state to each ShareFetch and
 * ShareAcknowledge request, and the broker appends one with the new state to its response:
 *
 *	state, u32 length of the state, u32 room, u64 holder, u8 flags
 *
 * Numbers are little-endian. An empty state means that there is no session.
 */
#ifndef TOPICFS_PROTOCOL_SHARE_TICKET_H
#define TOPICFS_PROTOCOL_SHARE_TICKET_H

#include "lib/base/assert.h"
#include "lib/base/buf.h"
#include "lib/base/word.h"

/* The session epochs with which a client opens and closes a session. */
enum { SHARE_EPOCH_OPENS = 0, SHARE_EPOCH_CLOSES = -1 };
/* A state grows by at most this many bytes for each byte of a request. */
#define SHARE_STATE_GROWTH 4U

enum share_ticket_flags {
	TICKET_IS_REPEATED = 1, /* a broker process that has crashed may have served the request */
	TICKET_IS_STOPPING = 2, /* the gateway closes the session because it shuts down */
};

/* A response uses only `state`. */
struct share_ticket {
	struct word state; /* borrowed */
	uint32_t room;	   /* the longest state that the gateway can store */
	uint64_t holder;   /* random; names the session's leases. 0 if it cannot have a session. */
	uint8_t flags;
};

void share_ticket_put(const struct share_ticket *t, struct buf *out);
/* Removes the ticket from the end of a request or response. Returns false if there is none. */
MUST_CHECK bool share_ticket_take(struct word *bytes, struct share_ticket *ret);

#endif
