/*
 * The commit mode of a group's stream. See docs/internals/decisions/shell-commits.md.
 *
 * With commit=shell, the stream is unseekable, so a shell's `read` takes one byte at a time. It
 * commits like next-read, and any larger read fails. A mount that does not coordinate the group
 * turns the first byte's read into a request with READ_ONE_RECORD, and serves the other bytes
 * itself (forward/remote_reads.c, thin/read_ahead.c).
 */
#ifndef TOPICFS_FUSEFS_STREAM_COMMIT_H
#define TOPICFS_FUSEFS_STREAM_COMMIT_H

#include "fusefs/fs.h"

/* Returns BE_COMMIT_UNSET unless the file is a stream that reads as a member. */
static inline enum be_commit_mode stream_commit(const struct handle *h)
{
	if (h->kind != NODE_STREAM || h->options.peeks || h->options.take)
		return BE_COMMIT_UNSET;
	return h->options.commit ?: h->group->commit;
}

/* A record in the format msg cannot be read in pieces. */
static inline bool stream_is_bytewise(const struct handle *h)
{
	return stream_commit(h) == BE_COMMIT_SHELL && h->view.format != VIEW_MSG;
}

/* As file_ops.read, for the files of members and workers. */
void stream_begin_read(struct file_read *rd);

#endif
