/*
 * What brokers exchange over a connection, as bytes: docs/wire-format.md. No sockets here.
 *
 *   0  u32  kind: "TFNH", "TFNW", "TFNR", "TFNM"
 *   4  u32  length of what follows the head
 *   8  u64  XXH3-64 of what follows, seeded with the first eight bytes
 *
 * The head is the same in every version of the format, and so is how a greeting begins: with the
 * versions that its sender speaks.
 */
#ifndef TOPICFS_DAEMON_NET_FRAME_H
#define TOPICFS_DAEMON_NET_FRAME_H

#include "base/buf.h"
#include "base/hash.h"
#include "net/net.h"

#define FRAME_HEAD_LEN 16U
/* What follows the head of any frame but a message, at most: a sentence is the longest. */
#define FRAME_SMALL_MAX 512U
static_assert(SENTENCE_MAX <= FRAME_SMALL_MAX, "a rejection frame must fit any error message");

enum frame_kind {
	FRAME_HELLO = 0x484e4654,   /* a greeting, by who dialled */
	FRAME_WELCOME = 0x574e4654, /* a greeting, as its answer */
	FRAME_REFUSAL = 0x524e4654, /* the other answer: a sentence in UTF-8, without a NUL */
	FRAME_MESSAGE = 0x4d4e4654,
};

struct frame {
	enum frame_kind kind;
	const uint8_t *data; /* borrowed */
	size_t len;
};

/* Who speaks, and to whom. */
struct greeting {
	struct net_self self;
	uint32_t to; /* the node that is meant */
};

/* Appends a frame whose contents are the pieces. 0 or -ENOMEM; then b is as before. */
MUST_CHECK int frame_put(struct buf *b, enum frame_kind kind, const struct iovec *iov, int cnt);
/* The same head alone, for who sends the pieces from where they are; h is scratch. */
void frame_encode_head(enum frame_kind kind, const struct iovec *iov, int cnt, struct hash_run *h,
		       uint8_t ret[FRAME_HEAD_LEN]);
/* Appends a hello or a welcome. */
MUST_CHECK int frame_put_greeting(struct buf *b, enum frame_kind kind, const struct greeting *g);

/*
 * Takes the frame at the begin of what came. Returns how many bytes it is long; 0: it is not whole
 * yet; -EPROTO: that is no frame; -EMSGSIZE: it is too long; -EBADMSG: its hash is wrong.
 */
MUST_CHECK int frame_decode(const void *data, size_t len, struct frame *ret);
/* 0; -EPROTO: no greeting; -EPROTONOSUPPORT: whoever sent it speaks newer versions alone, and
 * nothing of *ret is known but these. */
MUST_CHECK int frame_decode_greeting(const struct frame *f, struct greeting *ret);

#endif
