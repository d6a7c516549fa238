/*
 * The last step of an fsync in a cluster. It fails with EIO if a partition has lost records that
 * this mount had acknowledged (replication/append/part_receipts.h). As with a writeback error on
 * Linux, each file that was open when the loss was found reports it once.
 */
#ifndef TOPICFS_FUSEFS_LOST_WRITES_H
#define TOPICFS_FUSEFS_LOST_WRITES_H

#include "fusefs/fs.h"

/* Takes over an fsync whose partitions are synced. Replies to it and unparks it. */
void lost_writes_check(struct parked *p);

#endif
