/*
 * Persists what a replica knows about records that it has copied from compacted segments. Their
 * source removed older values because of later records, on which this log therefore depends.
 *
 * The *copy mark* is the empty file copy-EPOCH-END, and struct copy_mark in plog.h has its meaning.
 * A log whose mark is all zeros has no such file. replication/replica/part_rebuild.c uses the mark.
 */
#ifndef TOPICFS_STORE_LOG_COPY_MARK_H
#define TOPICFS_STORE_LOG_COPY_MARK_H

#include "store/log/plog.h"

/* Returns false, and leaves *ret unchanged, if this is the name of another file. */
bool copy_mark_parse(const char *name, struct copy_mark *ret);
/* Replaces the log's mark atomically and durably, or fails with a disk error. Without `syncs`, the
 * mark must not be all zeros, and the next sync in place makes it durable (staged.h). The call then
 * fails with -EINPROGRESS while another file waits for that sync. */
MUST_CHECK int copy_mark_set(struct plog *p, struct copy_mark m, bool syncs);

#endif
