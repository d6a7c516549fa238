/*
 * Encodes and decodes the frames that brokers exchange (docs/internals/wire-format.md). Does no
 * I/O.
 *
 *   0  u32  kind: "TFNH", "TFNW", "TFNR", "TFNM"
 *   4  u32  length of the payload
 *   8  u64  XXH3-64 of the payload, seeded with the first eight bytes
 *
 * The header is the same in every version of the format. So is the start of a handshake frame,
 * which lists the versions that its sender supports.
 */
#ifndef TOPICFS_DAEMON_NET_FRAME_H
#define TOPICFS_DAEMON_NET_FRAME_H

#include "lib/base/buf.h"
#include "lib/base/hash.h"
#include "lib/net/net.h"

#define FRAME_HEAD_LEN 16U
/* The maximum payload of frames other than messages. An error message is the longest. */
#define FRAME_SMALL_MAX 512U
static_assert(SENTENCE_MAX <= FRAME_SMALL_MAX, "a rejection frame must fit any error message");

enum frame_kind {
	FRAME_HELLO = 0x484e4654,   /* handshake request, from the connecting side */
	FRAME_WELCOME = 0x574e4654, /* handshake accepted */
	FRAME_REFUSAL = 0x524e4654, /* handshake rejected: a UTF-8 message without a NUL */
	FRAME_MESSAGE = 0x4d4e4654,
};

struct frame {
	enum frame_kind kind;
	const uint8_t *data; /* borrowed */
	size_t len;
};

/* The payload of a hello or a welcome. */
struct greeting {
	struct net_self self;
	uint32_t to; /* the intended recipient's node ID */
};

/* Appends a frame with the pieces as its payload. On -ENOMEM, b is unchanged. */
MUST_CHECK int frame_put(struct buf *b, enum frame_kind kind, const struct iovec *iov, int cnt);
/* The same without the hash, which frame_seal() computes for all frames from `pos` on. */
MUST_CHECK int frame_put_unsealed(struct buf *b, enum frame_kind kind, const struct iovec *iov,
				  int cnt);
void frame_seal(struct buf *b, size_t pos);
/* Encodes only the header, for a caller that sends the payload itself. h is scratch space. */
void frame_encode_head(enum frame_kind kind, const struct iovec *iov, int cnt, struct hash_run *h,
		       uint8_t ret[FRAME_HEAD_LEN]);
/* Appends a hello or a welcome. */
MUST_CHECK int frame_put_greeting(struct buf *b, enum frame_kind kind, const struct greeting *g);

/* Decodes the frame at the start of data. Returns its length, or 0 if it is incomplete. Fails with
 * -EPROTO if it is not a frame, -EMSGSIZE if it is too long, or -EBADMSG if the hash is wrong. */
MUST_CHECK int frame_decode(const void *data, size_t len, struct frame *ret);
/* The same for a frame that frame_decode() has already accepted. */
void frame_get_checked(const void *data, struct frame *ret);
/* Fails with -EPROTO if the frame is not a valid handshake, or with -EPROTONOSUPPORT if the sender
 * supports only newer versions. In that case only the versions in *ret are set. */
MUST_CHECK int frame_decode_greeting(const struct frame *f, struct greeting *ret);

#endif
