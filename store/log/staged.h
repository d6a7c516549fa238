/*
 * Lets a replica replace a small file of its log without a sync on the event loop.
 *
 * The new contents are first written to the *staged file*, staged.new. The log's next sync in place
 * includes that file and the directory. Meanwhile, the caller gives up with -EINPROGRESS. When it
 * repeats its operation, it finds the durable file and renames it. A *tag* is a hash of everything
 * that the contents depend on, so a caller that now needs other contents stages those instead.
 *
 * A log has one staged file, and nothing changes it while it waits for its sync. Recovery ignores
 * the file, so a caller may also never return.
 */
#ifndef TOPICFS_STORE_LOG_STAGED_H
#define TOPICFS_STORE_LOG_STAGED_H

#include "store/log/plog.h"

static inline bool staged_needs_sync(const struct plog *p)
{
	return p->staged.fd >= 0;
}

/* Whether the staged file has this tag and is durable. */
static inline bool staged_is_ready(const struct plog *p, uint64_t tag)
{
	return tag && p->staged.tag == tag && !staged_needs_sync(p);
}

/* Stages the bytes, and returns -EINPROGRESS or a disk error. No sync may be pending. */
MUST_CHECK int staged_write(struct plog *p, uint64_t tag, const struct buf *b);
/* Renames the staged file, which must be ready. If ret_fd is not NULL, it gets a descriptor that
 * the caller owns. The new name is not durable yet. */
MUST_CHECK int staged_commit(struct plog *p, const char *path, int *ret_fd);
/* Makes the next sync in place include the name of this file. No sync may be pending. */
MUST_CHECK int staged_sync_name(struct plog *p, const char *path);
/* Closes the descriptor, after its sync or at the end of the log's use. */
void staged_close(struct plog *p);

#endif
