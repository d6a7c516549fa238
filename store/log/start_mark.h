/*
 * The checkpoint has a log's start, but a copy of a running broker's data directory cannot include
 * the checkpoint. If the start is inside a segment, the partition's directory therefore has the
 * empty file start-OFFSET-POSITION. The file takes effect only in a log without a checkpoint entry.
 */
#ifndef TOPICFS_STORE_LOG_START_MARK_H
#define TOPICFS_STORE_LOG_START_MARK_H

#include "store/log/plog.h"

bool start_mark_parse(const char *name, struct start_mark *ret);
/* Makes the file match the log start. It is not synced, because opening the log repeats this. */
void start_mark_update(struct plog *p);
/* Durably removes the file, before the log start can fall. */
MUST_CHECK int start_mark_remove(struct plog *p);

#endif
