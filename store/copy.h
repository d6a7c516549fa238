/*
 * A log in several copies: batches go from one to another as they are, and a copy that has other
 * records than the leader is cut.
 *
 * Of each record all copies have the same offset, position in the plain file, timestamp, leader
 * epoch, key, headers and value. How the log is cut into segments and how far it was cleaned is
 * each copy's own affair.
 *
 * An export is what follows a place in the log, out of one segment:
 *
 *    0  u32 length of all descriptions    4  u32 lower half of the XXH3-64 of bytes 8 to 40
 *    8  i64 offset: this is what follows it
 *   16  i64 offset, 24 u64 position: where the log goes on behind this
 *   32  i64 COPY_WHOLE: nothing is missing; else when the segment was cleaned first, and there may
 *           be gaps (there may even be no batch at all)
 *   40  descriptions as in .meta, but each as if it stood at position 0 of a segment with seed 0,
 *       and its values at position 0 of .data; then the values of all of them
 *
 * Gaps may stand only in a segment of a generation above 0 and behind it. So what comes out of a
 * cleaned segment goes into one of generation 1 here, with the same time of cleaning; the next
 * record that does not begins another segment.
 */
#ifndef TOPICFS_STORE_COPY_H
#define TOPICFS_STORE_COPY_H

#include "store/store.h"

#define COPY_HEAD_LEN 40U
#define COPY_WHOLE INT64_MIN

/*
 * Appends to b what follows `offset`: at least one batch, then as many as fit max_bytes. *ret_next:
 * where the next export begins. -ENODATA at the end of the log; -ESTALE below its start; -EIO where
 * it is damaged; -EAGAIN: see disk.h; -ENOMEM. b is as it was then.
 */
MUST_CHECK int plog_export(struct plog *p, int64_t offset, size_t max_bytes, struct buf *b,
			   int64_t *ret_next);
/*
 * Appends what an export holds. Nothing of it is believed: -EBADMSG where it does not hold, -ERANGE
 * where it does not follow on from the end of this log, and nothing is appended. Errors of an
 * append, and then the log may have some of its batches: next_offset says how far it is.
 */
MUST_CHECK int plog_import(struct plog *p, int64_t now_ms, const void *data, size_t len);

/* Goes through the batches of an export, which it borrows, without a log. */
struct copy_reader {
	int64_t from, next;	/* offsets: what it follows, and where the log goes on behind it */
	bool is_cleaned;	/* compaction may have removed records from it */
	struct batch_head head; /* of the batch that it has come to */
	const uint8_t *descs, *values;
	size_t descs_len, values_len;
	size_t at, values_at; /* of the next batch */
};

/* -EBADMSG: it is none. */
MUST_CHECK int copy_reader_init(struct copy_reader *r, const void *data, size_t len);
/* Comes to the next batch, the first time to the first one. 1; 0: there is none; -EBADMSG. */
MUST_CHECK int copy_reader_next(struct copy_reader *r);
/* Decodes that batch into head.cnt records, and where their values are, as struct batch has it.
 * -EBADMSG. */
MUST_CHECK int copy_reader_records(const struct copy_reader *r, struct record *recs,
				   uint32_t *value_pos);

/* The leader epoch of the record before offset; where compaction has removed it, of the next one;
 * -1: the log has none. -EIO, -EAGAIN, -ENOMEM. At the end of the log it is known after the first
 * time. */
MUST_CHECK int plog_epoch_before(struct plog *p, int64_t offset, int32_t *ret);
/* The newest leader epoch in the log that is not above `epoch`, and where its last record ends. -1
 * and the log's start: there is none. */
MUST_CHECK int plog_epoch_end(struct plog *p, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end);

/* The place at which the log would end if it were cut at offset: where that is inside of a batch or
 * of a gap, the end of the batch before. Nothing is changed but that what is owed is described.
 * -ESTALE below the log's start; -EIO, -ENOMEM. */
MUST_CHECK int plog_find_end(struct plog *p, int64_t offset, struct plog_point *ret);
/*
 * Cuts the log there, durably; segment_base -1: all segments go. Before, nothing may be known to be
 * durable behind that place, nor anything be put back there. After an error the log is not to be
 * used any more: the next start finds it cut or not, or in part. Blocking.
 */
MUST_CHECK int plog_truncate(struct plog *p, const struct plog_point *at);

/* Writes the values of the first batch of an export where those of the same batch stand here, which
 * begins at that offset, and are damaged. -EBADMSG where it does not hold; -ERANGE where it is
 * another batch than the one here, or its segment is compressed; errors of the disk. */
MUST_CHECK int plog_mend(struct plog *p, int64_t offset, const void *data, size_t len);
/* What another copy is to give of a log that is damaged here: what follows that offset. -1: nothing
 * now; where segments are to be written anew, that is prepared. */
int64_t store_lacks(struct store *s, struct plog *p);
/* Takes an export from there on. Of values it is the first batch, which is synced in the
 * background, and the segment is read again behind the last one. Errors of plog_mend(). */
MUST_CHECK int store_mend(struct store *s, struct plog *p, int64_t offset, const void *data,
			  size_t len);

/* plog_export() of a log in s. */
MUST_CHECK int store_export(struct store *s, struct plog *p, int64_t offset, size_t max_bytes,
			    struct buf *b, int64_t *ret_next);
/*
 * plog_import() into a log in s. A copy that stops where its disk's reserve begins would fall out
 * of sync before the leader, whose disk fills as fast, refuses to append: so it may take half of
 * the reserve. -ENOSPC behind that, but for the broker's own topics (is_internal).
 */
MUST_CHECK int store_import(struct store *s, struct plog *p, int64_t now_ms, const void *data,
			    size_t len, bool is_internal);

/*
 * The log ends at offset from now on, or, where that is inside of a batch, at the begin of that
 * batch: *ret_end. When this returns, no stop brings back anything of what was cut. Those who wait
 * for an fsync of the log are answered before. Whoever holds a segment of what was cut reads no
 * more of it. -ESTALE below the log's start; -EAGAIN: not now (the disk is full, or too much is
 * under way), again after the next tick; -EIO. Blocking, for some syncs.
 */
MUST_CHECK int store_cut(struct store *s, struct plog *p, int64_t offset, int64_t *ret_end);
/* Empties the log and lets it go on at that place, as if retention had removed all before. As
 * durable, and the same errors. */
MUST_CHECK int store_restart_log(struct store *s, struct plog *p, int64_t offset, uint64_t pos);
/* Before a log is deleted that may come again, as a copy does: what the journal has of this one is
 * not put back into the next. The same errors. */
MUST_CHECK int store_forget_log(struct store *s, struct plog *p);

/* A directory in which no partition has anything takes over the id of the cluster that it joins:
 * durably. -ENOTEMPTY; errors of the disk. Blocking. */
MUST_CHECK int store_adopt_cluster(struct store *s, const uint8_t cluster_id[16]);

#endif
