/*
 * Converts record batches between Kafka's form and that of the broker's socket (protocol/socket.h).
 * All other bytes of a request or response, including tagged fields, stay as they are.
 */
#ifndef TOPICFS_KAFKA_BATCHES_H
#define TOPICFS_KAFKA_BATCHES_H

#include "gateway/kafka/relay/codec.h"
#include "gateway/kafka/relay/frame.h"

/* Verifies and decompresses the batches of a Produce request, sets their verdicts, and sets
 * request->recovery. Returns 0, -EBADMSG if the request is malformed, or -ENOMEM. */
MUST_CHECK int batches_unpack(struct codecs *codecs, struct frame *request);
/* Replaces a Produce request with a response that reports REQUEST_TIMED_OUT for each partition.
 * Fails with -ENOMEM. */
MUST_CHECK int batches_time_out(struct frame *request);
/* Compresses and seals the batches of a Fetch response in place. Fails with -EBADMSG. */
MUST_CHECK int batches_pack(struct codecs *codecs, const struct frame *request,
			    struct frame *response);

#endif
