/* The fields of a batch's line in the output of `topicfs dump`. */
#ifndef TOPICFS_DAEMON_OFFLINE_DUMP_BATCH_H
#define TOPICFS_DAEMON_OFFLINE_DUMP_BATCH_H

#include "lib/record/format.h"

/* Appends JSON members, each with a comma before it. */
void dump_batch_fields(struct buf *b, const struct batch_head *h, bool values_ok);

#endif
