/*
 * Decides when a read of a group's stream returns 0, for the options until=, wait= and take=. See
 * docs/internals/files.md#reads-that-end.
 */
#ifndef TOPICFS_FUSEFS_STREAM_END_H
#define TOPICFS_FUSEFS_STREAM_END_H

#include "fusefs/groups/member.h"

/* Returns the flags with which to serve a read. A file that can end ignores O_NONBLOCK. */
unsigned stream_read_flags(const struct handle *h, unsigned flags);

/* For until=end: notes the ends of the topic's partitions, before the file joins. Returns 0,
 * -EAGAIN, -ENOMEM, or -ENOENT with why. */
MUST_CHECK int stream_note_ends(struct read_ctx *rc, struct fs *fs, struct handle *h,
				struct be_why *why);
/* The offset from which the stream delivers no record of this partition, or INT64_MAX. */
int64_t give_end(const struct give *g);

/* Call these when a member or a worker has no record to deliver. They return 0 if the read returns
 * 0, -ENOMSG if it waits, or an errno with why. */
MUST_CHECK int stream_member_ends(struct take *t, unsigned flags);
MUST_CHECK int stream_worker_ends(struct fs *fs, struct handle *h, bool is_restoring,
				  unsigned flags, struct be_why *why);

/* A member has read 0. It has no deadline until it has records to read again. */
void stream_rest(struct fs *fs, struct handle *h);
/* As file_ops.woken. */
void stream_check_rest(struct fs *fs, struct handle *h);

/* Passes the ends and records= of a queue's stream to its worker. Fails like stream_note_ends(). */
struct be_worker;
MUST_CHECK int stream_limit_worker(struct read_ctx *rc, struct fs *fs, struct handle *h,
				   struct be_worker *w, struct be_why *why);

#endif
