/*
 * Detects the loss of acknowledged records, so that a later fsync does not report success for them.
 *
 * Records can be lost only at a change of the leader epoch. For each epoch, a sender keeps a
 * *receipt* with the end of its last acknowledged append. An fsync in a later epoch sends the
 * receipts to the leader, which compares them with its log. See
 * docs/internals/replication.md#receipts.
 */
#ifndef TOPICFS_REPLICATION_PART_RECEIPTS_H
#define TOPICFS_REPLICATION_PART_RECEIPTS_H

#include "lib/base/word.h"
#include "replication/part.h"

enum receipt_verdict {
	/* The log ends before the record, has one of another epoch there, or is corrupt there. */
	RECEIPT_LOST = 1,
	/* Retention, compaction or eviction has removed that offset. This counts as a loss unless
	 * the sender has seen that every later election was clean. */
	RECEIPT_REMOVED = 2,
	/* Always set. A verdict without it counts like RECEIPT_REMOVED. */
	RECEIPT_CHECKED = 4,
};

/* The record before `end` was stored in first_epoch, in epoch, or between them. */
void receipts_add(struct be_partition *p, int32_t first_epoch, int32_t epoch, int64_t end);
/* A *promise* is an append whose writer does not wait until it has a receipt. It is broken if the
 * append fails, or if the process ends first. */
void receipts_promise(struct be_partition *p);
void receipts_end_promise(struct be_partition *p, bool is_broken);
void receipts_free(struct be_partition *p);
void receipts_on_election(struct be_partition *p, int32_t old_epoch, int32_t epoch, bool may_lose);
/* Whether a receipt is from another epoch than this one. */
bool receipts_are_due(const struct be_partition *p, int32_t epoch);
void receipts_encode(const struct be_partition *p, struct buf *out);
/* As the leader: returns the receipts' verdicts as a set of bits, or an error. */
int receipts_check(struct be_partition *p, struct word receipts);
/* The leader of this epoch has checked these receipts, and has then synced its log. */
void receipts_on_verified(struct be_partition *p, struct word receipts, int32_t epoch,
			  unsigned verdict);

#endif
