/*
 * The data of WIRE_COMPRESSED, which stands for a WIRE_RECORDS or WIRE_APPEND message:
 *
 *   u32  length of that message's data
 *   u8   length of its header, which has the type and the fields
 *        the header, and then the data as one zstd frame
 *
 * The header is not compressed, so that several followers can get the same frame.
 */
#ifndef TOPICFS_DAEMON_WIRE_COMPRESSED_H
#define TOPICFS_DAEMON_WIRE_COMPRESSED_H

#include "daemon/cluster/wire.h"
#include "lib/record/codec.h"

/* Longer data is sent uncompressed. The limit bounds the receiver's memory. */
#define WIRE_EXPANDED_MAX (4U * MIB)

struct wire_compressed {
	uint32_t data_len;
	struct word head, frame; /* borrowed */
};

/* Encodes the message up to the frame, which follows. */
void wire_put_compressed(struct buf *b, struct word head, uint32_t data_len);
/* The type of a message that this broker has encoded, or of the message that it stands for. */
enum wire_kind wire_plain_kind(const uint8_t *message);
/* Decodes the data of the message without decompressing it. Fails with -EBADMSG. */
MUST_CHECK int wire_get_compressed(const void *data, size_t len, struct wire_compressed *ret);
/* Appends the original message to out. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int wire_expand(struct codecs *codecs, const void *data, size_t len, struct buf *out);

#endif
