/*
 * A cursor reads the records of a partition in order, wherever they are: in the local log, on
 * another broker or in the bucket. Queues, transactions, producers, dead letters and Fetch read
 * through cursors, so only part_cursor.c interprets the errors of a read.
 *
 * A cursor with a `wake` function also waits. After a read that could not advance, it loads the
 * missing data or pauses, and calls `wake` when the next attempt is due. It remembers when the read
 * began, so that the next attempt accepts the response of another broker.
 *
 * A cursor without that function belongs to a request or a load that is retried as a whole. Its
 * owner may set `request`, and then waits with part_fetch() after READ_NOT_YET.
 *
 * A cursor blocks on the disk unless it has CURSOR_NONBLOCKING, or a `request` that may not block.
 */
#ifndef TOPICFS_REPLICATION_PART_CURSOR_H
#define TOPICFS_REPLICATION_PART_CURSOR_H

#include "lib/base/time/timer.h"
#include "replication/part.h"
#include "store/log/stored_run.h"

enum part_result {
	READ_RECORDS,
	READ_GAP,	  /* a replica has shown that these offsets have no records */
	READ_END,	  /* the cursor has reached its stop, or the end of the log */
	READ_NOT_YET,	  /* the records are being loaded, or the view is catching up */
	READ_UNAVAILABLE, /* no replica or object store responds, or the broker lacks a resource */
	READ_DAMAGED,	  /* the records exist, but are corrupt */
};

/* For a cursor without CURSOR_PASSES_DAMAGE: whether the read has to be repeated. */
static inline bool part_result_is_stuck(enum part_result result)
{
	return result >= READ_NOT_YET;
}

/* The details of a result. The cursor has advanced from `from` to `to`. */
struct part_reading {
	int64_t from, to;
	/* The records in that range, and their batch. Both are borrowed until the next read of any
	 * partition. Of a damaged batch, only the head, keys, headers and tombstones are valid, and
	 * `batch` is NULL if not even those are known. */
	const struct batch *batch;
	const struct record *recs;
	uint32_t cnt;
	bool is_deleted; /* the gap is before the log start; otherwise compaction has left it */
	/* Nonzero if the cursor is stuck: -EAGAIN for READ_NOT_YET, and -EIO for READ_DAMAGED. */
	int err;
	bool is_new; /* the first READ_UNAVAILABLE or READ_DAMAGED since the cursor last advanced */
	struct be_why why;
};

enum part_cursor_flags {
	/* READ_END proves that the log has no further record that was committed before the read
	 * began. Otherwise it only means the end of the view. */
	CURSOR_TO_COMMITTED = 1,
	/* READ_DAMAGED advances past the corruption if no other replica can repair it. */
	CURSOR_PASSES_DAMAGE = 2,
	/* It does not expand compressed batches, so `recs` may be NULL. */
	CURSOR_STORED = 4,
	/* For a search that must find every batch that was appended. See part_erase.h. */
	CURSOR_UNFILTERED = 8,
	/* It waits for the disk only if loading in the background has not helped. */
	CURSOR_NONBLOCKING = 16,
};

struct cursor_load;

struct part_cursor {
	struct be_partition *part;
	int64_t offset;		  /* the next one to read */
	int64_t stop;		  /* INT64_MAX: the end of the log */
	int64_t due_ms;		  /* monotonic; the end of the pause */
	struct read_ctx *request; /* replaces the cursor's own context, or is NULL */
	uint8_t flags;		  /* may change between reads */

	/* Private. */
	void (*wake)(struct part_cursor *c);
	struct list link; /* in the list of pauses */
	struct timer pause;
	struct cursor_load *load; /* the load or sync in flight, or NULL */
	struct read_ctx read;	  /* its `since` is 0 until the read has begun */
	int64_t behind_ms;	  /* monotonic; since when the view lags; -1: it does not */
	int64_t synced_end;	  /* all in-sync replicas have synced the records before it */
	uint8_t miss_cnt;
	uint8_t stall; /* READ_UNAVAILABLE or READ_DAMAGED until it advances; otherwise 0 */
};

/* `wake` may be NULL. Otherwise the cursor must not be moved, and needs part_cursor_cancel() before
 * it is freed. */
void part_cursor_init(struct part_cursor *c, unsigned flags, void (*wake)(struct part_cursor *c));
/* Sets the range to read. If `stop` is past the view, the cursor waits for the view. */
void part_cursor_seek(struct part_cursor *c, struct be_partition *p, int64_t offset, int64_t stop);
/* Starts a new read: responses to earlier remote requests no longer count. */
void part_cursor_refresh(struct part_cursor *c);
/* Reads the next batch or gap. */
enum part_result part_cursor_next(struct part_cursor *c, struct part_reading *ret);
/* Reads the record at one offset. */
enum part_result part_cursor_get(struct part_cursor *c, struct be_partition *p, int64_t offset,
				 struct part_reading *ret);
/* Reads a key's newest record, which may be a tombstone, like part_key_last(). READ_END means that
 * the key has none, or that the topic's index cannot tell. */
enum part_result part_cursor_key_last(struct part_cursor *c, struct be_partition *p,
				      const uint8_t *key, uint32_t key_len,
				      struct part_reading *ret);
/*
 * Call this before relying on records that a search has just found. In a cluster, they count only
 * if they were synced before the read: a later sync also succeeds if all replicas have lost them in
 * the meantime. Otherwise this fails with -EAGAIN, and the cursor waits for a sync and then reads
 * the same offsets again. The cursor needs a `wake` function.
 */
MUST_CHECK int part_cursor_require_synced(struct part_cursor *c, const struct part_reading *got);
/* Makes part_view() valid, and with CURSOR_TO_COMMITTED also current. READ_END is success. */
enum part_result part_cursor_open(struct part_cursor *c, struct part_reading *ret);
/* The context for another call of part.h on the partition of the last part_cursor_seek(). */
struct read_ctx *part_cursor_ctx(struct part_cursor *c);
/* Handles the error of such a call like that of a read. */
enum part_result part_cursor_fail(struct part_cursor *c, int err, struct part_reading *ret);

/* Whether `wake` will be called. A read during a pause is allowed. */
bool part_cursor_is_waiting(const struct part_cursor *c);
bool part_cursor_is_loading(const struct part_cursor *c);
/* Whether the next attempt has to block on the disk. */
bool part_cursor_must_block(const struct part_cursor *c);
/* Ends the pause without a call of `wake`. */
void part_cursor_resume(struct part_cursor *c);
/* Ends any wait without a call of `wake`. */
void part_cursor_cancel(struct part_cursor *c);

/* Like plog_read_run(), for the committed records in the local log. If it appends nothing, read
 * with a cursor. */
void part_read_run(struct read_ctx *rc, struct be_partition *p, struct stored_run *run,
		   struct buf *out);
/* The same for plog_find_range(). */
bool part_find_range(struct read_ctx *rc, struct be_partition *p, struct stored_run *run,
		     struct stored_range *ret);

/* Whether another replica may still repair corruption in the partition. */
bool part_may_repair(const struct be_partition *p);

/* The number of cursors that pause after this result. */
unsigned parts_cursors_stalled(const struct parts *all, enum part_result result);

#endif
