/*
 * Files of records, users, ACLs and quotas act as if they had `chattr +a`. Every write to them
 * appends, so a program that tries to replace their contents must get an error. See
 * docs/internals/files.md#append-only-files.
 *
 * An empty file can be opened without O_APPEND. Such an *output* looks like a new regular file to
 * its writer: its size is the number of bytes written.
 */
#ifndef TOPICFS_FUSEFS_APPEND_ONLY_H
#define TOPICFS_FUSEFS_APPEND_ONLY_H

#include "fusefs/file_ops.h"

#include <fcntl.h>

#define APPEND_ONLY_SIZE_TEXT "cannot truncate or extend an append-only file: its size is %lld"

/* These two return true if the request has failed or will be retried. h is the open file, which is
 * NULL for truncate(). */
bool append_only_stops_open(struct fs_req *req, const struct where *w, struct handle *h, int flags);
bool append_only_stops_truncate(struct fs_req *req, const struct where *w, struct handle *h,
				off_t size, off_t current_size);

/* Notes a write at this position. If it returns false, call append_only_refuse_write(). */
static inline bool append_only_takes_write(struct handle *h, uint64_t pos, size_t len, int flags)
{
	if (flags & O_APPEND)
		return true;
	if (h->rewrite == REWRITE_REFUSED)
		return false;
	if (h->can_read || !node_appends(h->kind) || !h->node)
		return true;
	if (h->rewrite == REWRITE_EMPTY && pos > MAX(h->node->output_size, h->node->told_size))
		return false;
	h->node->output_size = MAX(h->node->output_size, pos + len);
	return true;
}

void append_only_refuse_write(struct fs_req *req, const struct handle *h);

#endif
