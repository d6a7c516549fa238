/*
 * The *state* of a member's file is what another coordinator needs to continue it
 * (docs/internals/coordinators.md#members-across-a-failover). It has the format in which the relay
 * saves a stream or `join`. The forwarding mount keeps it. These additions to the messages carry
 * it:
 *
 *   OPEN             u8 MEMBER_HAS_STATE | u8 enum member_keeper | le64 position | roaming | state
 *   roaming          only with KEEPER_ROAMS: le64 key | le64 turn | le32 reader
 *   its reply        u8 MEMBER_HAS_STATE | u8 enum member_reopened | trailer
 *   other replies    trailer, after each READ and WRITE, even a failed one
 *   trailer          state | le32 its length | u8 enum member_trailer
 *
 * A queue's stream has such a state only if it roams (worker_roaming.c).
 *
 * A member whose state is empty joins again after a failover.
 */
#ifndef TOPICFS_FUSEFS_MEMBER_STATE_H
#define TOPICFS_FUSEFS_MEMBER_STATE_H

#include "fusefs/file_ops.h"
#include "shared/backend/backend_groups.h"

#define MEMBER_HAS_STATE 'm'

/* Who keeps the state besides the mount. */
enum member_keeper {
	KEEPER_NONE,
	KEEPER_SOCKET, /* a client of the mount's socket, until a few seconds after a restart */
	KEEPER_ROAMS,  /* a client that can move to another broker (lib/protocol/roaming.h) */
};

enum member_reopened {
	MEMBER_RESTARTED, /* it continues at the committed offsets */
	MEMBER_RESUMED,
};

enum member_trailer {
	TRAILER_UNCHANGED,
	TRAILER_STATE,
	TRAILER_STATE_AND_DATA, /* the data of the reply is also the end of the state */
};

struct member_opening {
	bool is_socket;
	uint64_t pos;	      /* at which the last read ended */
	const uint8_t *state; /* borrowed */
	size_t state_len;
	struct roaming_id roaming;
	int32_t reader; /* as in struct be_caller */
};

void member_put_opening(struct buf *out, const struct member_opening *o);
/* Decodes the addition to the current OPEN. Returns false with a zeroed *ret if there is none. */
bool member_get_opening(const struct fs *fs, struct member_opening *ret);
/* Notes who keeps the file's state, if the file can have one. Returns whether it has a keeper. */
bool member_set_keeper(struct handle *h, const struct member_opening *o);
/* Starts to serve the current OPEN of a stream or `join`. */
void member_begin_open(struct fs *fs, struct handle *h, struct member_opening *ret);
/* Completes the description of a caller that joins through this file. */
void member_set_caller(struct fs *fs, struct handle *h, struct be_caller *c);
/* Why the file is being released. */
enum be_close member_close_reason(const struct fs *fs, const struct handle *h);

/* In a state, the field of the member ID continues with a NUL and the claim, if there is one. The
 * second function returns false if there is none, and otherwise leaves the cursor after it. */
void member_put_claim(struct buf *out, const char *id, const struct be_claim *claim);
bool member_get_claim(struct cursor *c, const char **ret_id, struct be_claim *ret);

/* Appends the trailer to a reply that ends with data_len bytes of data. */
void member_put_trailer(struct fs *fs, struct handle *h, size_t data_len, struct buf *out);
/* Updates the state of a forwarded file. Returns the length of the reply without its trailer. */
size_t member_take_trailer(struct handle *h, struct buf *state, const uint8_t *body, size_t len);

#endif
