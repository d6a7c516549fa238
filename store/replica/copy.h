/*
 * Replication support in the store. Batches are copied between replicas unchanged, and a replica
 * that has diverged from the leader is truncated.
 *
 * All replicas agree on each record's offset, position in the partition file, timestamp, leader
 * epoch, key, headers and value. Segment boundaries and the progress of compaction can differ.
 *
 * An *export* holds the batches that follow an offset, all from one segment:
 *
 *    0  u32 length of the batch metadata    4  u32 low half of the XXH3-64 of bytes 8 to 40
 *    8  i64 offset at which the export starts
 *   16  i64 offset and 24 u64 position at which the log continues after the export
 *   32  i64 COPY_WHOLE if no record is missing. Otherwise the time at which the segment was first
 *           compacted; the export may then have gaps, or no batches at all
 *   40  batch metadata as in .meta, each entry encoded for position 0 of a segment with seed 0 and
 *       for values at position 0 of .data; then the values of all batches
 *
 * Gaps are valid only within or directly after a segment whose generation is above 0. Batches from
 * a compacted segment are therefore imported into a segment of generation 1 with the same
 * compaction time. The next uncompacted record starts a new segment.
 */
#ifndef TOPICFS_STORE_COPY_H
#define TOPICFS_STORE_COPY_H

#include "store/store.h"

struct copy_mark;
struct plog_point;

#define COPY_HEAD_LEN 40U
#define COPY_WHOLE INT64_MIN

/*
 * Appends to b an export that starts at `offset`: at least one batch, and as many more as fit in
 * max_bytes. A batch above BATCH_LEN_MAX is split. *ret_next is the offset for the next export.
 * Fails with -ENODATA at the end of the log, -ESTALE below its start, -EIO on corruption, -EAGAIN
 * (see disk.h) or -ENOMEM. On failure b is unchanged.
 */
MUST_CHECK int plog_export(struct plog *p, int64_t offset, size_t max_bytes, struct buf *b,
			   int64_t *ret_next);
/* Exports the gap from `offset` to the end of its segment, without the position after it. That is
 * enough for a repair, and needs no intact header in the next segment. Fails with -EIO
 * unless the offset lies in that gap. */
MUST_CHECK int plog_export_gap(struct plog *p, int64_t offset, struct buf *b, int64_t *ret_next);
/*
 * Validates an export and appends its batches. Fails without appending anything with -EBADMSG if
 * the export is corrupt, or -ERANGE if it does not start at the end of this log. It can also fail
 * like any append. Some batches may then have been appended, and next_offset shows the progress.
 *
 * Compacted batches need syncs between their segments. Without `syncs`, the import stops at such a
 * point with -EINPROGRESS, and can continue after the log has been synced in place.
 */
MUST_CHECK int plog_import(struct plog *p, int64_t now_ms, const void *data, size_t len,
			   bool syncs);

/* Iterates over the batches of an export without a log. It borrows the export. */
struct copy_reader {
	int64_t from, next;	/* the export covers the offsets [from, next) */
	bool is_cleaned;	/* compaction may have removed records from it */
	int64_t cleaned_ms;	/* the field at position 32 */
	struct batch_head head; /* header of the current batch */
	const uint8_t *descs, *values;
	size_t descs_len, values_len;
	size_t at, values_at; /* positions of the next batch */
};

/* Fails with -EBADMSG if the data is not a valid export. */
MUST_CHECK int copy_reader_init(struct copy_reader *r, const void *data, size_t len);
/* Advances to the next batch, or initially to the first. Returns 1, 0 at the end, or -EBADMSG. */
MUST_CHECK int copy_reader_next(struct copy_reader *r);
/* Decodes the current batch into head.cnt records and their value positions, as in struct batch.
 * The records of a compressed batch borrow from x, and such a batch is invalid if x is NULL. So is
 * a skip. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int copy_reader_records(const struct copy_reader *r, struct expansion *x,
				   struct record *recs, uint32_t *value_pos);

/* Bare batches do not count. */
bool copy_has_compressed(const void *data, size_t len);
/* The lowest version of a data directory that may hold the export. */
unsigned copy_directory_version(const void *data, size_t len);
/* Expands the compressed batches of an export, if it has any. The result keeps at least one batch,
 * and as many more as fit in max_bytes; *next then changes to its end. It can run on any thread.
 * Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int copy_expand(struct buf *export, size_t max_bytes, int64_t *next);

/* Gets the leader epoch of the record before `offset`, or of the next record if compaction has
 * removed that one. *ret is -1 if there is no such record. The result for the end of the log is
 * cached. Fails with -EIO, -EAGAIN or -ENOMEM. */
MUST_CHECK int plog_epoch_before(struct plog *p, int64_t offset, int32_t *ret);
/* Gets the newest leader epoch in the log that is not above `epoch`, and the offset after its last
 * record. If there is no such epoch, the results are -1 and the log start offset. */
MUST_CHECK int plog_epoch_end(struct plog *p, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end);
/* Gets the number of offsets from `offset` on that lie before the next batch or the log end. */
MUST_CHECK int plog_gap_at(struct plog *p, int64_t offset, int64_t *ret_cnt);

/* Finds the point at which the log would end if it were truncated at `offset`. For an offset inside
 * a batch or a gap, that is the end of the previous batch. The only side effect is that pending
 * batch metadata is written. Fails with -ESTALE below the log start, -EIO or -ENOMEM. */
MUST_CHECK int plog_find_end(struct plog *p, int64_t offset, struct plog_point *ret);
/* Finds the end of the last batch that has intact metadata, has at most this leader epoch, and ends
 * at or before `offset`. next_offset is -1 if there is none. Reads whole .meta files. */
MUST_CHECK int plog_find_intact_end(struct plog *p, int32_t epoch, int64_t offset,
				    struct plog_point *ret);
/*
 * Truncates the log durably to `at`. A segment_base of -1 removes all segments. The caller must
 * first ensure that nothing past that point is recorded as durable or can be replayed from the
 * journal. After an error the log must not be used, and the next startup finds it fully, partly or
 * not truncated. Blocking.
 *
 * Without `syncs`, a segment must remain, and the order of the removals must not matter. The next
 * append syncs the truncation if nothing else has.
 */
MUST_CHECK int plog_truncate(struct plog *p, const struct plog_point *at, bool syncs);
/* Finds out whether that truncation must make each removal of a segment durable before the next. */
MUST_CHECK int plog_truncates_in_order(struct plog *p, const struct plog_point *at, bool *ret);

/* Overwrites the corrupt values of the batch at `offset` with those of the first batch in an
 * export. Fails with -EBADMSG if the export is corrupt, -ERANGE if the two batches differ or the
 * segment is compressed, or a disk error. */
MUST_CHECK int plog_mend(struct plog *p, int64_t offset, const void *data, size_t len);

/* Calls plog_export() on a log of the store. */
MUST_CHECK int store_export(struct store *s, struct plog *p, int64_t offset, size_t max_bytes,
			    struct buf *b, int64_t *ret_next);
/*
 * Calls plog_import() on a log of the store. A follower may use half of the disk reserve. Otherwise
 * it would fall out of sync before the leader, whose disk fills at the same rate, starts to reject
 * appends. Beyond that the import fails with -ENOSPC, except for internal topics (is_internal).
 */
MUST_CHECK int store_import(struct store *s, struct plog *p, int64_t now_ms, const void *data,
			    size_t len, bool is_internal);
/* The same without a sync on this thread. After -EINPROGRESS, wait until store_prepare_import()
 * succeeds, and import again from the end of the log. */
MUST_CHECK int store_import_soon(struct store *s, struct plog *p, int64_t now_ms, const void *data,
				 size_t len, bool is_internal);
/* Returns false while an import waits for the disk. Call it again after STORE_DRAINED or a tick. */
bool store_prepare_import(struct store *s, struct plog *p);
/* Calls store_settle_log() for the topic's open logs that have unsynced records. Blocking. */
MUST_CHECK int store_settle_topic(struct store *s, const uint8_t topic_id[16]);
/* Calls copy_mark_set(), after creating the directory of a log that has none yet. Without
 * `syncs`, the mark becomes durable in the background, and store_import_soon() waits for that. */
MUST_CHECK int store_mark_copy(struct store *s, struct plog *p, struct copy_mark m, bool syncs);

/*
 * Truncates the log at `offset`, or at the start of the batch that contains it. *ret_end is the new
 * end. Once this returns, no crash can bring the removed records back. Pending fsyncs of the log
 * are completed first. A reader that holds a removed segment gets no more data from it.
 *
 * Fails with -ESTALE below the log start, or -EIO. Fails with -EAGAIN if the disk is full or too
 * many requests are in flight; retry after the next tick. Blocks for a few syncs.
 */
MUST_CHECK int store_cut(struct store *s, struct plog *p, int64_t offset, int64_t *ret_end);
/*
 * Starts the background work after which store_cut_soon() needs no sync on this thread. Returns
 * false until that is done; call it again after STORE_DRAINED or a tick. It changes no record, so
 * the caller may give up at any time. For an offset at the log's end, it only waits until the last
 * truncation is durable.
 */
bool store_prepare_cut(struct store *s, struct plog *p, int64_t offset);
/*
 * Like store_cut(), but returns -EINPROGRESS until store_prepare_cut() is done. The truncation
 * becomes durable in the background, and always before the next append. It still blocks if it
 * removes compacted segments or interrupts a compaction.
 */
MUST_CHECK int store_cut_soon(struct store *s, struct plog *p, int64_t offset);
/* Like store_cut(), at the point of plog_find_intact_end(). */
MUST_CHECK int store_cut_damaged(struct store *s, struct plog *p, int32_t epoch, int64_t offset);
/* Empties the log and continues it at the given offset and position, as if retention had deleted
 * all earlier records. Durability and errors are as for store_cut(). */
MUST_CHECK int store_restart_log(struct store *s, struct plog *p, int64_t offset, uint64_t pos);
/*
 * Like store_restart_log(), but the new start is durable only with the next
 * checkpoint, so that many logs share one. Until then, a crash can leave the log empty at its old
 * start. An append writes the checkpoint first.
 */
MUST_CHECK int store_restart_log_soon(struct store *s, struct plog *p, int64_t offset,
				      uint64_t pos);
bool store_is_start_saved(const struct store *s, struct plog *p);
/* Blocks until that start is durable. Fails like store_cut(). */
MUST_CHECK int store_save_start(struct store *s, struct plog *p);
/* Like store_restart_log(), for a log that has never had a segment.
 * It writes nothing, so it is not durable. */
void store_move_empty_log(struct store *s, struct plog *p, int64_t offset, uint64_t pos);
/* Call this before deleting a replica that may later be recreated, so that its journal entries are
 * not replayed into the new log, and recovery does not expect its segments. Fails like
 * store_cut(). */
MUST_CHECK int store_forget_log(struct store *s, struct plog *p);
/* The same in the background. After -EINPROGRESS, call it again like store_prepare_cut(). */
MUST_CHECK int store_forget_log_soon(struct store *s, struct plog *p);
/* The same two for a log that is not open. A log that is being opened may be open at the next call.
 */
MUST_CHECK int store_forget_unopened(struct store *s, const uint8_t topic_id[16],
				     uint32_t partition);
MUST_CHECK int store_forget_unopened_soon(struct store *s, const uint8_t topic_id[16],
					  uint32_t partition);

/* Raises the directory to the newest version, so that no later append blocks for that. Blocking.
 * After a failure, the first append that needs the version tries again. */
void store_raise_version(struct store *s);
/* Durably sets the cluster id of a data directory that joins a cluster. Fails with -ENOTEMPTY
 * unless all partitions are empty, or with a disk error. Blocking. */
MUST_CHECK int store_adopt_cluster(struct store *s, const uint8_t cluster_id[16]);

#endif
