/* Decompresses the records of a batch: gzip, snappy (raw or with Java's framing), lz4 and zstd. */
#ifndef TOPICFS_KAFKA_UNPACK_H
#define TOPICFS_KAFKA_UNPACK_H

#include "base/buf.h"
#include "record/record_wire.h"

/* Appends the decompressed records to out. Returns 0, -EBADMSG for corrupt data, -EMSGSIZE above
 * KAFKA_UNPACKED_MAX, -ENOMEM, or -EOPNOTSUPP for an unknown codec. */
MUST_CHECK int unpack(enum wire_compression kind, const void *data, size_t len, struct buf *out);

#endif
