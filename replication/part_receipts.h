/*
 * Detects the loss of acknowledged records, so that a later fsync does not report success for them.
 *
 * Records can be lost only at a change of the leader epoch. For each epoch, a sender keeps a
 * *receipt* with the end of its last acknowledged append. An fsync in a later epoch sends the
 * receipts to the leader, which compares them with its log. See docs/decisions/receipts.md.
 */
#ifndef TOPICFS_REPLICATION_PART_RECEIPTS_H
#define TOPICFS_REPLICATION_PART_RECEIPTS_H

#include "replication/part.h"

void receipts_add(struct be_partition *p, int32_t epoch, int64_t end);
/* The encoded receipts. Empty if none is from before this epoch. */
struct word receipts_to_verify(const struct be_partition *p, int32_t epoch);
/* As the leader: returns how many of the receipts its log does not confirm, or an error. */
int receipts_count_lost(struct be_partition *p, struct word receipts);
/* The leader has checked these receipts, and has then synced its log. */
void receipts_on_verified(struct be_partition *p, struct word receipts, bool has_loss);

#endif
