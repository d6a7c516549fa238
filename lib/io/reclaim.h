/*
 * Frees the blocks of deleted files on a helper thread.
 *
 * The kernel frees a file when it has neither a name nor a descriptor, which takes time in
 * proportion to its size. The caller therefore removes the name at once, while the file is open,
 * and only the close is deferred. The order of removals is unchanged, and a name can be reused at
 * once. After a crash, the kernel frees whatever was pending.
 *
 * Without a pool, or if a resource is short, the calling thread does the work.
 */
#ifndef TOPICFS_IO_RECLAIM_H
#define TOPICFS_IO_RECLAIM_H

#include "lib/io/pool.h"

struct reclaimer {
	struct pool *pool;
	int dir_fd;	 /* borrowed; paths are relative to it */
	uint64_t fd_max; /* only lower descriptors may wait for their close */
};

/* event_fd is raised when reclaim_reap() has work. */
MUST_CHECK int reclaim_start(struct reclaimer *r, int event_fd);
/* Waits for the pending files. Accepts a reclaimer without a pool. */
void reclaim_stop(struct reclaimer *r);
void reclaim_reap(struct reclaimer *r);

/* Like the system calls. They return 0 or a negative errno. */
MUST_CHECK int reclaim_close(struct reclaimer *r, int fd);
MUST_CHECK int reclaim_unlink(struct reclaimer *r, const char *path);
MUST_CHECK int reclaim_rename(struct reclaimer *r, const char *from, const char *to);

#endif
