/*
 * The interface to a partition. Everything above the log (the mount, consumer groups, dead letters)
 * accesses records through it, and never uses a log directly.
 *
 * A request can wait in two ways:
 *
 * - Before it has changed anything, because a log needs recovery or bytes are not in the page
 *   cache. The call returns -EAGAIN, part_fetch() completes a token when the data is available,
 *   and the request is retried from the start (read_ctx.h). One pass requests everything that
 *   it finds missing, so a second retry is rare.
 * - After it has submitted an append. Such a request is never run again. It waits for the tokens
 *   of all its partitions, until the records are as durable as it asked for (enum part_until).
 *
 * The *view* is the readable range: the offsets and positions from the log start to an end that
 * only rises, unless records are lost. Waiting readers are woken when the end rises (driver.h).
 * part_end.h says how certain that end is.
 *
 * An *offset* numbers records. A *position* is a byte position in the partition file.
 */
#ifndef TOPICFS_REPLICATION_PART_H
#define TOPICFS_REPLICATION_PART_H

#include "lib/base/completion.h"
#include "lib/record/batch.h"
#include "replication/read/part_end.h"
#include "replication/topic.h"
#include "replication/verdict.h"

#include <sys/uio.h>

struct compressed;
struct tier_extent;

/* ---- Opening ---- */

/* Opens the log, which is a precondition of all appends and reads below. Returns 0, or -EAGAIN
 * while the log is being recovered. Fails with -ESTALE, -EIO or another error, and fills in why. */
MUST_CHECK int part_open(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Like part_open(), but blocks the event loop on the disk. Use it at startup and in operations that
 * cannot be retried. Returns -EAGAIN only for a remote partition whose view was never fetched. */
MUST_CHECK int part_open_now(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Like part_open_now(), but a remote partition may have grown, so a view from before rc->since is
 * refreshed. Fails with -EHOSTUNREACH if no replica responds. */
MUST_CHECK int part_open_fresh(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Like part_open_now(), for a caller that only appends. Never returns -EAGAIN. */
MUST_CHECK int part_open_to_append(struct be_partition *p, struct be_why *why);
/* Opens all partitions of a topic. Returns 0 or -EAGAIN; part_open() reports other errors. Opening
 * thousands of logs takes a while, so it yields to other requests. */
MUST_CHECK int part_open_all(struct read_ctx *rc, struct be_topic *t);
/* The same for the local logs only. */
MUST_CHECK int part_open_logs(struct read_ctx *rc, struct be_topic *t);
/* The readable range, borrowed until the next call. If the log is not open, only start and end are
 * valid, and only with END_KNOWN. */
const struct part_view *part_view(struct be_partition *p);
/* The first offset that the recovery of producers and transactions searches. On a standalone broker
 * that is the local log start, because eviction keeps the records that recovery needs. */
int64_t part_recovery_start(struct be_partition *p);

/* ---- Appending ---- */

/* How durable an append is when it is acknowledged. All but the first also wait for the sync that
 * flush.messages requires. Brokers exchange these numbers. */
enum part_until {
	PART_TAKEN,	 /* acks=0 */
	PART_WRITTEN,	 /* acks=1: in the leader's log */
	PART_COMMITTED,	 /* acks=all: on all in-sync replicas, and synced if the topic syncs */
	PART_STABLE,	 /* fsync: committed and synced, even if the topic does not sync */
	PART_REPLICATED, /* write() to a topic that syncs: in the logs of all in-sync replicas */
};

static inline bool topic_syncs_each(const struct be_topic *t)
{
	return t->syncs || t->flush_messages == 1;
}

/* The level of a write that waits for the replicas, but not for their disks. */
static inline enum part_until topic_write_level(const struct be_topic *t)
{
	return t->syncs ? PART_REPLICATED : PART_COMMITTED;
}

struct part_appended {
	/* Of the first record. -1: it is not known yet, or the append was a retry whose records are
	 * not at consecutive offsets. */
	int64_t offset;
	/* The partition is replicated. A failover may store the records at another offset, so the
	 * final one comes from part_answer() with this ticket when part_wait() is over. */
	bool is_provisional;
	uint32_t ticket;
	int64_t timestamp_ms; /* of the first record */
	bool is_stamped;      /* all records got that timestamp, replacing their own */
};

/* Whether this is a bucket mount, whose partitions have only the records in the bucket. */
bool parts_are_read_only(const struct parts *all);
#define READ_ONLY_TEXT "this is a read-only mount of an object store"
#define MIRROR_TEXT "this topic is a read-only mirror: write to its source, or promote it"
/* The message when a broker rejects a restricted mount's append or read with -EACCES. */
#define SCOPE_DENIED_TEXT "no user in the certificate of this client-only mount has this permission"

/* For a commit that appends to an unreplicated partition in several rounds. Until part_show(), the
 * view keeps its end, and other appends wait. Both calls are harmless if repeated. */
void part_hide(struct be_partition *p);
void part_show(struct be_partition *p);
/* An open, unreplicated log deletes and compacts no record from this offset on. It keeps the lowest
 * of its pins, until INT64_MAX removes them all. */
void part_pin(struct be_partition *p, int64_t offset);
/* Call before an append that cannot wait, if it depends on the end of the view. */
void part_hurry(const struct be_partition *p);
/* Whether a client's append should wait for the disk or for a commit. If p is NULL, it concerns any
 * partition of the topic. Then call part_fetch(), as after -EAGAIN. */
bool part_delays_appends(struct read_ctx *rc, const struct be_topic *t,
			 const struct be_partition *p);
/* If this is false, no append is delayed. */
bool parts_have_backlog(const struct parts *all);
/* Checks whether an append would be rejected now: -EROFS or -ENOSPC, with why. Stores nothing. */
MUST_CHECK int part_check(struct be_partition *p, struct be_why *why);
/* The same, but it checks only that the partition is not a mirror. */
MUST_CHECK int part_check_writer(const struct be_partition *p, struct be_why *why);
/* Fails with -EMSGSIZE if the records take more than `max` bytes as one batch. part_append()
 * does so for BATCH_LEN_MAX, because no replica could receive a larger batch. */
MUST_CHECK int part_check_len(const struct record *recs, uint32_t cnt, uint64_t max,
			      struct be_why *why);
/* Validates a value against the topic's schema, if any. Fails with -EBADMSG and fills in why. */
MUST_CHECK int part_check_value(const struct be_topic *t, const void *value, size_t len,
				struct be_why *why);
/* The same for lines, passed as in struct part_payload. */
MUST_CHECK int part_check_lines(const struct be_topic *t, const struct iovec *iov, int iov_cnt,
				struct be_why *why);
/* Whether the topic stores batches in this codec as they were sent, and every node can read them.
 */
bool part_keeps_compressed(const struct be_partition *p, unsigned codec);

/* The records of an append, in exactly one of three forms. They are stored as one batch. */
struct part_payload {
	uint32_t cnt;

	const struct record *recs;
	uint8_t codec; /* the one that the producer used, which becomes the batch's hint */

	/* It is expanded if it is partly stored already, or unless part_keeps_compressed(). */
	const struct compressed *batch;
	bool is_unchecked; /* its sender is not trusted, so only its records are stored */

	/* Together, the pieces are len bytes long, end in '\n' and contain exactly cnt newlines.
	 * Each line must be valid against the topic's schema. */
	const struct iovec *lines;
	int piece_cnt;
	size_t len;
	/* The batch metadata may be written later, because no sync follows and the caller reports
	 * no offset or timestamp. */
	bool may_defer;
};
#define PART_RECORDS(records, count) (&(struct part_payload){ .recs = (records), .cnt = (count) })

/* How a repeated append is recognized. */
enum origin_kind {
	/* The mount numbers the append itself if it must send it to a leader. */
	ORIGIN_NEW,
	/* An earlier process or coordinator may have sent the append with these numbers, and the
	 * leader then stores only one of the two. An unreplicated partition ignores the numbers. */
	ORIGIN_RESENT,
	/* The batch is labeled with the numbers, so that recovery can find it. The sender is a
	 * resumable producer or a commit, and the sequence is a position in its stream
	 * (replication/core/senders.h). A leader drops duplicates, and rejects older terms. */
	ORIGIN_PRODUCER,
	/* Only for an unreplicated partition: stored like ORIGIN_COMMIT, but without a check. */
	ORIGIN_LABELED,
	/* The next three are stored once, however often they are retried. This one follows Kafka's
	 * rules. The sender is a sequence_client_id(). */
	ORIGIN_IDEMPOTENT,
	/* The same producer after APPEND_UNKNOWN_PRODUCER, which may start at any number. */
	ORIGIN_RESUMED,
	/* These senders may skip numbers. If only the first records are stored already, the append
	 * fails with -EHOSTUNREACH. */
	ORIGIN_UNCHECKED,
	ORIGIN_COMMIT, /* the commit engine */
};

struct part_origin {
	enum origin_kind kind;
	int64_t sender;
	uint32_t sequence;    /* of the first record */
	uint16_t epoch;	      /* of a Kafka producer */
	int32_t term;	      /* for ORIGIN_PRODUCER: of the coordinator that appends */
	bool names_last_byte; /* for ORIGIN_PRODUCER: see SEQUENCE_LAST_BYTE */
	/* The broker must store these records to keep a guarantee. The leader or a single broker
	 * appends them at once, may block, and may use the disk reserve. */
	bool is_own;
};

/* The offset that an append's first record must get. Otherwise the append or its wait fails with
 * APPEND_CONFLICT, or with APPEND_PAST_END if the log is shorter. The caller must call part_wait()
 * next, with at least PART_COMMITTED. */
struct part_condition {
	int64_t offset;
	uint32_t writer; /* a small number that no pending append of this mount uses */
	/* All records have one key, and `offset` follows that key's newest record instead. 0
	 * expects no record or a tombstone. Every mismatch is APPEND_CONFLICT. See
	 * part_key_prepare(). */
	bool is_by_key;
};

/* Appends to an open partition. `from` is NULL for ORIGIN_NEW, and `condition` is NULL if there is
 * none. A condition requires `recs`, and ORIGIN_NEW or ORIGIN_RESENT. On any error, this call has
 * stored nothing. */
MUST_CHECK enum append_verdict part_append(struct be_partition *p, const struct part_payload *what,
					   const struct part_origin *from,
					   const struct part_condition *condition,
					   struct part_appended *ret, struct be_why *why);
/* The ORIGIN_RESENT that would repeat the next ORIGIN_NEW append with this condition, which may be
 * NULL. Its sender is 0 if the partition is not replicated. */
struct part_origin part_next_origin(const struct be_partition *p,
				    const struct part_condition *condition);

/* Shorthand for records that only the broker writes. */
MUST_CHECK static inline enum append_verdict part_append_own(struct be_partition *p,
							     const struct record *recs,
							     uint32_t cnt,
							     struct part_appended *ret)
{
	struct be_why why;

	why.text[0] = 0;
	return part_append(p, PART_RECORDS(recs, cnt), &(struct part_origin){ .is_own = true },
			   NULL, ret, &why);
}
/* The total size of the broker's own records so far. */
uint64_t parts_own_bytes(const struct parts *all);
/* Gets the final result of a provisional append. Returns false if it is no longer remembered. */
bool part_answer(const struct be_partition *p, uint32_t ticket, struct part_appended *ret);
/* The end of the local log, or 0 if it is not open. */
int64_t part_written(const struct be_partition *p);
/* The end of what the local log has synced to disk, or -1 if it is not open. */
int64_t part_synced_end(const struct be_partition *p);
/* Whether the local log's records before `end` are PART_COMMITTED or PART_STABLE, with or without
 * replicas. It is false on a broker that is not the leader. */
bool part_is_durable(const struct be_partition *p, enum part_until until, int64_t end);
/*
 * Waits until part_is_durable(), and starts the syncs that this needs. Returns 0 if the records are
 * durable already, or -EINPROGRESS and completes the token later. A caller that polls passes NULL.
 *
 * The call or the token fails with -EHOSTUNREACH if this broker is not the leader or stops being
 * it. The token fails with -ETIMEDOUT if the replicas do not respond within request.timeout.ms. In
 * both cases the records may still become durable. Other errors are -ESTALE and -ENOMEM.
 */
MUST_CHECK int part_await(struct be_partition *p, enum part_until until, int64_t end,
			  struct completion *token);
/* Polls for PART_STABLE. */
static inline bool part_sync_copies(struct be_partition *p, int64_t end)
{
	return !part_await(p, PART_STABLE, end, NULL);
}
/* Ends this token's part_await() calls without completing it. */
void parts_cancel_await(struct parts *all, const struct completion *token);
/* Fails all part_await() calls for p. */
void part_fail_awaits(struct be_partition *p, int err);
/* Syncs an open, unreplicated log, and blocks. */
MUST_CHECK int part_sync_now(struct be_partition *p);
/* Whether an append that this mount has acknowledged to a topic that syncs may not be synced yet.
 */
bool part_has_unsynced(const struct be_partition *p);
/* Whether the records up to `end` must be synced before they are that durable. It is false for a
 * replicated partition, whose leader decides. */
bool part_must_sync(const struct be_partition *p, enum part_until until, int64_t end);
/* The end of the view, including the records of an unreplicated partition that await a sync. */
int64_t part_next_offset(struct be_partition *p);
/* Waits until everything appended to p so far is as durable as `until`. Returns 0 if it already is,
 * or -EINPROGRESS and completes the token later. */
MUST_CHECK int part_wait(struct be_partition *p, enum part_until until, struct completion *token);
/* The same for the broker's own records, which the sync latency metric does not include. */
MUST_CHECK int part_wait_internal(struct be_partition *p, enum part_until until,
				  struct completion *token);
/* Call this after a sync. It has the leader check the receipts of earlier epochs, if there are any.
 * Returns like part_wait(). See part_receipts.h. */
MUST_CHECK int part_verify_receipts(struct be_partition *p, struct completion *token);
/* The number of losses that such checks have found in all partitions. */
uint32_t parts_loss_cnt(const struct parts *all);
/* Whether this partition has a new loss, or has had one since parts_loss_cnt() returned loss_cnt.
 * The caller must report it. */
MUST_CHECK bool part_take_loss(struct be_partition *p, uint32_t loss_cnt);
/* The same, but the loss stays new. */
bool part_has_loss(const struct be_partition *p, uint32_t loss_cnt);
/* Keeps the receipts in memory that outlives this process, and adopts those that are there. */
void parts_keep_receipts(struct parts *all, void *memory, size_t len,
			 struct be_topic *(*by_serial)(void *ctx, uint64_t serial), void *ctx);

/* Waits until the leader has committed its whole log and rejects appends from producer owners older
 * than this term. Returns 0, or -EINPROGRESS and completes the token later. */
MUST_CHECK int part_fence(struct be_partition *p, int32_t term, struct completion *token);
/* The offset after the records that were waited for. Valid only while the token of a producer's
 * append, or of part_fence(), is being completed. */
int64_t part_done_end(const struct be_partition *p);

/* ---- Reading ---- */

/* Convert between offsets and positions. view.end maps to end_pos, and a compacted offset maps to
 * the position of the next record. */
MUST_CHECK enum read_verdict part_pos_of(struct read_ctx *rc, struct be_partition *p,
					 int64_t offset, uint64_t *ret_pos);
MUST_CHECK enum read_verdict part_offset_at(struct read_ctx *rc, struct be_partition *p,
					    uint64_t pos, int64_t *ret_offset);
/* Finds the first record that is not older than ts_ms, or view.end if there is none. */
MUST_CHECK enum read_verdict part_offset_of_time(struct read_ctx *rc, struct be_partition *p,
						 int64_t ts_ms, int64_t *ret_offset);
/* Finds the first record in [off, stop) whose timestamp is inside t or, if `inside` is false,
 * outside t. *ret_off is `stop` if there is none. Returns PART_UNFINISHED if part_work() reached
 * work_max without a match before *ret_off; call again from there. */
MUST_CHECK enum read_verdict part_find_time(struct read_ctx *rc, struct be_partition *p,
					    const struct time_span *t, bool inside, int64_t off,
					    int64_t stop, uint64_t work_max, int64_t *ret_off);
/* Finds the first of the last n records before `offset`. *ret_cnt is how many of them exist. */
MUST_CHECK enum read_verdict part_back(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				       int64_t n, int64_t *ret_offset, int64_t *ret_cnt);
/* The same, but the offsets of skips (part_import.h) count as records. That is faster, and shows
 * whether the partition file has a hole. */
MUST_CHECK enum read_verdict part_back_offsets(struct read_ctx *rc, struct be_partition *p,
					       int64_t offset, int64_t n, int64_t *ret_offset,
					       int64_t *ret_cnt);
/* Whether no record is left from this offset on. The log must be open and local. It may block. */
bool part_is_drained(struct be_partition *p, int64_t offset);
/* Whether only skips are left from this offset on. It is false if the answer would need to wait. */
bool part_has_only_skips(struct be_partition *p, int64_t offset);
/* Whether the log is open, and never had a record before its start. That is true of a new mirror,
 * whose start jumps to that of its source. */
bool part_has_whole_history(struct be_partition *p);

/* Decodes the batch that contains `offset`, or the next one. The result is borrowed until the next
 * read of any partition. PART_AT_END before the view's end proves that no record is left up to that
 * end. A job that must not skip records reads through a cursor (part_cursor.h). */
MUST_CHECK enum read_verdict part_batch(struct read_ctx *rc, struct be_partition *p, int64_t offset,
					const struct batch **ret);
/* Gets a batch that the view hides until its sync, or until this replica learns that it is
 * committed. The caller must know that the offset was acknowledged. It may block. */
bool part_batch_unsynced(struct be_partition *p, int64_t offset, const struct batch **ret);
/* No reader is likely to need b again soon. The next batch reuses its memory, which is still in the
 * CPU's cache. */
void part_batch_done(struct be_partition *p, const struct batch *b);
struct part_record {
	int64_t offset, timestamp_ms;
	int32_t leader_epoch;
};
/* Describes the first record at or after `offset`. */
MUST_CHECK enum read_verdict part_record(struct read_ctx *rc, struct be_partition *p,
					 int64_t offset, struct part_record *ret);
/* Describes the first batch or skip that ends after `offset`. */
MUST_CHECK enum read_verdict part_epochs(struct read_ctx *rc, struct be_partition *p,
					 int64_t offset, struct batch_epochs *ret);
/* The first offset that needs no download, as far as this broker knows. */
int64_t part_local_start(struct be_partition *p);
/* The records from this offset on can be read without the object store. */
int64_t part_cold_end(struct be_partition *p);
/* The decoding work done so far, in records. Long operations use it to decide when to yield. */
uint64_t part_work(const struct be_partition *p);
/* A counter that rises when compaction or an erasure changes the log. -1 if the partition is read
 * remotely. */
int64_t part_rewrite_cnt(const struct be_partition *p);
/* Detects truncation. The caller saw the record before `offset` in this leader epoch or an older
 * one. *ret_from is the offset from which a newer leader has replaced the log since then, or
 * INT64_MAX. Fails with PART_AT_END unless the partition is replicated and read locally. */
MUST_CHECK enum read_verdict part_find_lost(struct read_ctx *rc, struct be_partition *p,
					    int64_t offset, int32_t epoch, int64_t *ret_from);
/* The leader epoch of the record before `offset`, or -1 if unknown. PART_AT_END as above. */
MUST_CHECK enum read_verdict part_epoch_before(struct read_ctx *rc, struct be_partition *p,
					       int64_t offset, int32_t *ret);
/* Like plog_epoch_end(), in both tiers. Fails with PART_AT_END if the partition is read remotely.
 */
MUST_CHECK enum read_verdict part_epoch_end(struct read_ctx *rc, struct be_partition *p,
					    int32_t epoch, int32_t *ret_epoch, int64_t *ret_end);

/* For stat and status. part_size() fails with -EIO if pending batch metadata cannot be written. */
struct part_size {
	uint64_t data_bytes, bytes; /* retained size: of the values, and in total */
	uint32_t segments;
	int64_t mtime_ms;
	int32_t leader_epoch;
};
MUST_CHECK int part_size(struct be_partition *p, struct part_size *ret);
/* Writes the pending batch metadata. Call it before a sync, or before reporting timestamps. */
MUST_CHECK int part_describe(struct be_partition *p);
/* The error message for the last PART_CORRUPT, or "". */
const char *part_fault(const struct be_partition *p);
/* The message for the error that a read has just returned, or "" if there is none. */
const char *part_error(const struct be_partition *p, int err);

/* ---- Leaders and epochs ---- */

/* The leader's node ID. 0 if there is none, if it is unknown, or on a standalone broker. */
uint32_t part_leader(const struct be_partition *p);
/* The leader epoch, even if this broker has no replica. -1 if it is unknown. */
int32_t part_leader_epoch(const struct be_partition *p);
/* The newest epoch whose leader is known to have the local replica's committed records, or -1. A
 * later leader may have dropped some of them. */
int32_t part_matched_epoch(const struct be_partition *p);
/* Whether this broker is the leader and has committed every record that it had when elected. */
bool part_is_led(const struct be_partition *p);
/* Loads the whole log of a partition that this broker leads into the page cache, once per leader
 * epoch. Returns false while that is in progress. */
bool part_prefetch_log(struct be_partition *p);
/* Whether the local replica is on a new disk and has not yet recovered what the old disk had. */
bool part_is_blank(const struct be_partition *p);
/* Whether the broker has mounted with saved metadata, and is not registered yet. */
bool parts_are_rejoining(const struct parts *all);
/* False if no controller was heard for broker.session.timeout.ms, and then until this broker has
 * applied the metadata that it missed. */
bool parts_have_quorum(const struct parts *all);
/* Whether reads go to another broker, because this one has no replica or a lagging one. */
static inline bool part_is_remote(const struct be_partition *p)
{
	return p->remote;
}
/* Whether all brokers that could serve the partition are down, so that reads would wait. When one
 * returns, readers are woken as if the end had risen. */
bool part_is_away(const struct be_partition *p);
/* A counter that rises when a remote partition is found to have a new leader, which may have lost
 * the end of the log. It also rises when reads move to or from a local replica. */
uint64_t parts_source_changes(const struct parts *all);
/* The leader epoch of a remote partition; no record in its view has a higher one. -1 if the epoch
 * is unknown or the partition is read locally. */
int32_t part_remote_epoch(const struct be_partition *p);
/* Finds how far a remote log still has the records that it had before `offset` in the given epoch.
 * It returns PART_AT_END if the view does not reach that far yet. */
MUST_CHECK enum read_verdict part_remote_kept(struct read_ctx *rc, struct be_partition *p,
					      int64_t offset, int32_t epoch, int64_t *ret);
/* The leader epoch of a single broker. The setter applies to logs that are opened later, and
 * part_adopt_epoch() to an open one. */
int32_t parts_epoch(const struct parts *all);
void parts_set_epoch(struct parts *all, int32_t epoch);
void part_adopt_epoch(struct be_partition *p);
/* The leader epoch that new records get. */
int32_t part_epoch(const struct be_partition *p);

/* ---- Maintenance ---- */

/* parts_trim() deletes records from the start of open partitions. It returns 0 when done, or
 * -EINPROGRESS and completes the token later. It fails with -EIO, -ENOSPC or -ENOMEM, and fills in
 * why. */
struct part_trim {
	struct be_partition *part;
	int64_t offset; /* the first record to retain; not past the view's end */
};
MUST_CHECK int parts_trim(struct parts *all, const struct part_trim *v, unsigned cnt,
			  struct completion *token, struct be_why *why);
/* Returns the memory of the pending appends and the remembered producers. Without spare bytes, a
 * partition that remembers many producers rejects new ones with -ENOMEM. */
uint64_t parts_report_memory(struct parts *all, uint64_t spare_bytes);
/* Whether so many appends are pending that writers must wait for theirs, even with acks=0 or 1. */
bool parts_are_congested(const struct parts *all);
/* See disk_settle(). */
void parts_settle_disk(const struct parts *all);
/* Frees what the partition owns. */
void part_fini(struct be_partition *p);
/* The partition's topic was deleted. Waiting requests fail with -ESTALE. */
void part_delete(struct be_partition *p);
/*
 * Sets the records that the bucket has, after each change and before any local record is evicted.
 * From then on the view starts at the extent's start, and records below the local log start are
 * read from the bucket. NULL: there are none. The extent is copied. Can fail with -ENOMEM.
 */
MUST_CHECK int part_on_uploaded(struct be_partition *p, const struct tier_extent *extent);
/* The extent of the last part_on_uploaded(), or NULL. */
const struct tier_extent *part_uploaded(const struct be_partition *p);
/* Sets the function behind part_is_quarantined(), which may be NULL. */
void parts_set_quarantine(struct parts *all,
			  bool (*is_quarantined)(const struct be_partition *p, struct be_why *why));
/* Whether this process never opens the local log. A cluster then elects another leader. */
bool part_is_quarantined(const struct be_partition *p, struct be_why *why);
/* Its name for WORK_ON(), or NULL if it is internal or its log is closed. */
const char *part_work_name(const struct be_partition *p);

#endif
