/*
 * The *sparse* form of a short message, which omits its zero bytes. Those are half of the fields
 * in replication messages, and each batch of a transaction causes a dozen such messages.
 *
 *   u8   WIRE_SPARSE
 *   u16  length of the message
 *        for each 8 bytes of it: a u8 mask of those that are not zero, and then those bytes
 */
#ifndef TOPICFS_DAEMON_WIRE_SPARSE_H
#define TOPICFS_DAEMON_WIRE_SPARSE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* It is not in enum wire_kind, because wire_get() never sees it. */
#define WIRE_SPARSE 128U
#define WIRE_SPARSE_SINCE 9U
/* Longer messages consist mostly of records. */
#define WIRE_SPARSE_MAX 512U
#define WIRE_SPARSE_BOUND (3U + WIRE_SPARSE_MAX + WIRE_SPARSE_MAX / 8U)

/* Encodes a message of at most WIRE_SPARSE_MAX bytes, and returns the length of the result. */
size_t wire_sparse_encode(const struct iovec *iov, int cnt, uint8_t out[WIRE_SPARSE_BOUND]);
/* Returns the length of the original message, or 0 if the data is not a valid sparse message. */
size_t wire_sparse_decode(const void *data, size_t len, uint8_t out[WIRE_SPARSE_MAX]);

#endif
