/*
 * Replies to a READ with pages of the segments' files. They pass through a pipe into /dev/fuse, so
 * the only copy is the one into the reader's buffer.
 */
#ifndef TOPICFS_FUSEFS_KERNEL_SPLICER_H
#define TOPICFS_FUSEFS_KERNEL_SPLICER_H

#include "fusefs/request.h"

/* The pipe is empty between replies. A zeroed struct has no pipe yet. */
struct splicer {
	int fds[2];
	size_t cap; /* 0: there is no pipe */
};

/* As fs_transport.splice, for the request with this ID. */
bool splicer_reply(struct splicer *s, int device, uint64_t id, const struct part_bytes *extents,
		   unsigned cnt, size_t len);
void splicer_fini(struct splicer *s);

#endif
