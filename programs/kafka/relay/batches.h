/*
 * Converts record batches between Kafka's form and that of the broker's socket
 * (lib/protocol/socket.h). All other bytes of a request or response, including tagged fields, stay
 * as they are.
 */
#ifndef TOPICFS_KAFKA_BATCHES_H
#define TOPICFS_KAFKA_BATCHES_H

#include "lib/protocol/socket.h"
#include "lib/record/codec.h"
#include "programs/kafka/relay/frame.h"

/* Verifies and decompresses the batches of a Produce request, sets their verdicts, and sets
 * request->recovery. Returns 0, -EBADMSG if the request is malformed, or -ENOMEM. */
MUST_CHECK int batches_unpack(struct codecs *codecs, struct frame *request);
/* Replaces a Produce request with a response that reports REQUEST_TIMED_OUT for each partition.
 * Fails with -ENOMEM. */
MUST_CHECK int batches_time_out(struct frame *request);
/* The pieces of SOCKET_AHEAD, compressed and sealed. Zero-initialize it. */
struct pieces {
	struct frame *v[SOCKET_PIECES_MAX]; /* owned; NULL once a response has taken it */
	unsigned cnt;
	size_t codec_len; /* the bytes that were to be compressed */
};

/* Takes the frame, also on failure. Fails with -EBADMSG. */
MUST_CHECK int pieces_add(struct pieces *pieces, struct codecs *codecs, struct frame *frame);
void pieces_clear(struct pieces *pieces);
/* Compresses and seals the batches of a Fetch response, which it takes, and queues the result in
 * `out`. If the response refers to pieces, the result is several fragments that the client receives
 * as one frame. pieces may be NULL. Fails with -EBADMSG or -ENOMEM, and then queues nothing. */
MUST_CHECK int batches_pack(struct codecs *codecs, struct frame *request, struct pieces *pieces,
			    struct frame *response, struct frames *out);

#endif
