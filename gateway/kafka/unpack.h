/*
 * The records of compressed batches: gzip, snappy (as Java frames it, and bare), lz4, zstd.
 */
#ifndef TOPICFS_KAFKA_UNPACK_H
#define TOPICFS_KAFKA_UNPACK_H

#include "base/buf.h"
#include "record/record_wire.h"

/* Appends them. 0; -EBADMSG: they are malformed; -EMSGSIZE: more than KAFKA_UNPACKED_MAX; -ENOMEM;
 * -EOPNOTSUPP: another kind. */
MUST_CHECK int unpack(enum wire_compression kind, const void *data, size_t len, struct buf *out);

#endif
