/*
 * A *roaming* file is a group's stream or `join` whose member belongs to the client, and not to a
 * connection. If the connection is lost, the group's coordinator holds the member with its
 * partitions or leases, and the client continues by opening the file again on any broker. See
 * docs/internals/decisions/client-sessions.md.
 *
 * The client chooses a random *key* for the file, and numbers its opens. That number is the *turn*.
 * An open replaces the file that has the same user, the same key and no higher turn. Each response
 * can carry an opaque *state*, which the client sends with the next open.
 *
 * The open is a FILES_OPEN (files.h) with the size FILES_ROAMING, the halves of the key as `uid`
 * and `gid`, and the turn as `pos`. It has data only after a response with FILES_ROAMS:
 *
 *	u64 position, u32 reader, u8 is_torn, state
 */
#ifndef TOPICFS_PROTOCOL_ROAMING_H
#define TOPICFS_PROTOCOL_ROAMING_H

#include "lib/protocol/files.h"

/* Identifies one open of a roaming file. */
struct roaming_id {
	uint64_t key; /* 0: the file does not roam */
	uint64_t turn;
};

/* How far the client has read. */
struct roaming_progress {
	uint64_t pos;	 /* at which the last read ended */
	uint32_t reader; /* the process that made it, as in files_request; 0: the opener */
	bool is_torn;	 /* it ended inside a record */
};

/* What the client keeps. */
struct roaming {
	struct roaming_id id;
	bool is_held;	  /* the broker has agreed, so the member outlives the connection */
	struct buf state; /* owned */
};

/* Turns a FILES_OPEN into the next open of the file. Its data is stored in `data`, whose error the
 * caller checks. progress is used only if the file is held. */
void roaming_put_open(struct roaming *r, const struct roaming_progress *progress,
		      struct files_request *q, struct buf *data);
/* Call with every response about the file, including that to its open. */
void roaming_on_response(struct roaming *r, enum files_op op, const struct files_response *a);

/* What the broker gets. */
struct roaming_open {
	struct roaming_id id;
	struct roaming_progress progress;
	struct word state; /* borrowed, and not trusted */
};

/* Returns false with a zeroed *ret unless the request is a well-formed open of a roaming file. */
bool roaming_get_open(const struct files_request *q, struct roaming_open *ret);
/* Adds a new state to a response that has its data. The response borrows the state. */
void roaming_put_state(struct files_response *a, struct word state);

#endif
