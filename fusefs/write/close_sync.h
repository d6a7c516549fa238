/*
 * On a topic that syncs, write() returns before its records are on disk, and close() waits for
 * them. A process that has only inherited the file does not wait, and neither does a killed one.
 */
#ifndef TOPICFS_FUSEFS_CLOSE_SYNC_H
#define TOPICFS_FUSEFS_CLOSE_SYNC_H

#include "fusefs/fs.h"

/* `owner` is the request's lock owner, which identifies a process in any PID namespace. */
void close_sync_note_writer(struct handle *h, uint64_t owner);
void close_sync_note_part(struct handle *h, const struct be_partition *p);
/* Call for a file that the previous broker process has written to. `c` is its opener. */
void close_sync_resume(struct handle *h, const struct be_caller *c);
/* Whether the FLUSH that is being handled waits for the sync of the closer's writes. */
bool close_sync_is_due(struct fs_req *req, struct handle *h);
/* Whether a close waits for this partition. */
bool close_sync_awaits(const struct handle *h, const struct be_partition *p);
/* Whether the partition has had an election that may have lost a write to this file. */
bool close_sync_doubts(const struct handle *h, const struct be_partition *p);

#endif
