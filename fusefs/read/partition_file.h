/*
 * Deleted records in a partition file. Its size and byte positions include them, but they have no
 * bytes. A reader from position 0 skips them (consume.c), and every other access to them fails. See
 * docs/internals/files.md#deleted-records.
 */
#ifndef TOPICFS_FUSEFS_PARTITION_FILE_H
#define TOPICFS_FUSEFS_PARTITION_FILE_H

#include "fusefs/read/answer.h"

/* Gathers the bytes at a position of the partition file. -ERANGE: they were deleted, or the file
 * has already returned them at other positions. Otherwise it fails like answer_add(). */
MUST_CHECK int partition_file_gather(struct read_ctx *rc, struct fs *fs, struct handle *h,
				     struct answer *a, size_t size, uint64_t off, unsigned flags);
/* Fails a read after -ERANGE. */
void partition_file_refuse_read(struct file_read *rd);
/* For SEEK_END in any open file. Returns true if the request has failed or will be retried. */
bool partition_file_stops_seek_end(struct fs_req *req, struct handle *h);
/* Replies to SEEK_DATA before the end of the file. */
void partition_file_seek_data(struct fs_req *req, struct handle *h, uint64_t off);

/* Programs such as tar take a short read of a regular file for its end. A read of the partition
 * file therefore waits for all its bytes, and fails if some are unavailable. */
static inline bool partition_file_must_be_complete(const struct handle *h, int err)
{
	return h->mode == READ_PLAIN && (err == -EAGAIN || err == -EHOSTUNREACH);
}

#endif
