/*
 * topics/T/producers/ID: files whose size is the number of bytes that have come from a producer, so
 * that a program which died asks stat(2) where to go on. Positions count here, unlike elsewhere.
 */
#ifndef TOPICFS_FUSEFS_PRODUCER_FILE_H
#define TOPICFS_FUSEFS_PRODUCER_FILE_H

#include "fusefs/file_ops.h"

/* A name in producers/: 0 with its node id; -ENOENT. */
MUST_CHECK int producer_file_look_up(struct fs *fs, const struct where *dir, const char *name,
				     uint64_t *ret_id);
/* -EAGAIN: after fs_redo(); -EINPROGRESS: after producer_file_redo(). */
MUST_CHECK int producer_file_attr(struct fs *fs, const struct where *w, struct stat *st);
void producer_file_list(fuse_req_t req, struct listing *l, const struct where *w);
void producer_file_redo(fuse_req_t req);
/* As produce_at_once(). unique: the request's. */
bool producer_file_at_once(struct fs *fs, struct handle *h, uint64_t unique, const char *data,
			   size_t len, uint64_t pos, int flags);

#endif
