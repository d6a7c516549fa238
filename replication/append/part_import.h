/*
 * Mirrored appends: the leader stores batches of another cluster at the offsets that they have
 * there. docs/internals/mirrors.md has the reasons.
 *
 * Offsets without records are stored as *skips*. Each mirrored batch has the local leader epoch as
 * usual, and also the source's. It has no producer ID and no sequence number.
 */
#ifndef TOPICFS_REPLICATION_PART_IMPORT_H
#define TOPICFS_REPLICATION_PART_IMPORT_H

#include "replication/part.h"

/* The most offsets that one call can skip. It bounds the segments that a source can create. */
#define IMPORT_SKIP_MAX (1LL << 36)
/* The highest end offset. Queues need the offsets above it. */
#define IMPORT_OFFSET_MAX (1LL << 61)

struct part_import {
	int64_t offset, end; /* offset must be the log end */
	/* end - offset records with their final timestamps, or a compressed batch of that many. If
	 * both are NULL, the offsets are skipped. */
	const struct record *recs;
	const struct compressed *batch;
	int32_t epoch;	      /* must be part_epoch() */
	int32_t source_epoch; /* -1: unknown */
	uint8_t codec;	      /* the hint for recs */
	/* The source has set the timestamps. Those of recs must then be equal. A compressed batch
	 * gets the LogAppendTime attribute unless it has it, and all its records get max_ts_ms. */
	bool is_append_time;
};

/*
 * Appends to an open log, without the checks of new records, whatever the topic's settings are. It
 * may block like part_append(). The records are committed when the view's end has passed them.
 *
 * Fails with -ESTALE if this broker does not lead in that epoch or the log ends elsewhere, with
 * -EAGAIN if it should be repeated soon, with -EMSGSIZE if the batch can never be stored, and
 * otherwise like part_append(). A long skip may be stored in part; nothing else is.
 */
MUST_CHECK int part_import(struct be_partition *p, const struct part_import *what,
			   struct be_why *why);
/* Makes a log that ends at offset 0 start at `offset`, which must be positive. The start is durable
 * after the next append or part_save_start(). Fails like part_import(). */
MUST_CHECK int part_import_start(struct be_partition *p, int32_t epoch, int64_t offset,
				 struct be_why *why);
/* Blocks for at most one checkpoint, which saves the starts of all partitions. Returns false if the
 * store has failed. */
MUST_CHECK bool part_save_start(struct be_partition *p);
/* The source's epoch of the last offset of the local log, also if that offset is only in the object
 * store. It is -1 if that is unknown or was not mirrored. The log must be open. After -EAGAIN, wait
 * with part_fetch(). Fails with -EIO, or with -EHOSTUNREACH if the object store is unavailable. */
MUST_CHECK int part_source_epoch(struct read_ctx *rc, struct be_partition *p, int32_t *ret);
/* The local leader epoch of the log's last offset, or -1. It may block. */
int32_t part_last_epoch(struct be_partition *p);
/*
 * Removes the committed records from `offset` on, or from the start of the batch that contains it.
 * It blocks. Nothing may be appended until the partition has a new leader epoch, and
 * part_import_settle() has succeeded in it.
 *
 * Fails with -EPERM and the reason if that would not restore the earlier state of the partition,
 * and otherwise like part_import().
 */
MUST_CHECK int part_import_cut(struct be_partition *p, int64_t offset, struct be_why *why);
/* Fails with -EAGAIN until no in-sync replica has more than the leader. It then lowers the group
 * offsets that this broker coordinates. */
MUST_CHECK int part_import_settle(struct be_partition *p);
/* Whether all in-sync replicas of a partition that this broker leads have synced the records before
 * `end`. If not, it starts that sync. */
bool part_is_synced(struct be_partition *p, int64_t end);
/* The end up to which a power loss leaves this open log unchanged. Call part_save_start() first. */
int64_t part_import_synced_end(const struct be_partition *p);

#endif
