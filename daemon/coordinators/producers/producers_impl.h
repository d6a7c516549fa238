/* Internal declarations shared by producers*.c. */
#ifndef TOPICFS_DAEMON_PRODUCERS_IMPL_H
#define TOPICFS_DAEMON_PRODUCERS_IMPL_H

#include "daemon/coordinators/commit/commit.h"
#include "daemon/coordinators/producers/producer.h"
#include "daemon/coordinators/producers/producer_start.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/core/tenure.h"
#include "lib/base/time/backoff.h"
#include "replication/append/partition.h"
#include "replication/append/record_check.h"
#include "replication/read/part_cursor.h"

/* How far a producer's record may lag in time. This bounds the log scan after a crash. */
#define PRODUCERS_WRITE_MS 5000
/* The same in a cluster, where another broker may delete log records without notice. */
#define PRODUCERS_SHARED_WRITE_MS 500
/* How far a producer's record may lag in bytes of the log, including other writers' data. */
#define PRODUCERS_BEHIND_BYTES (16 * MIB)

/* producers_backup.c */
struct producer_backup {
	struct producer_at uploaded, marked;
	/* JSON only. */
	struct producer_need *needs; /* owned; one per partition, or NULL */
	uint64_t since;		     /* parts_round() when they were allocated */
	bool is_tracked;	     /* all of them are known */
};

/* The stored part of a producer's tail (producers_tail.c). */
struct producer_pieces {
	uint64_t tail_pos; /* where the tail starts */
	size_t len;	   /* 0 if no piece may follow */
	size_t last_start; /* of the last piece, in the tail */
	uint32_t cnt;
};

struct producer {
	struct be_producer be;
	struct producers *all;	/* its shard */
	struct be_topic *topic; /* borrowed; the producer is removed before its topic */
	struct list dirty;	/* in all->dirty while the record is out of date */
	struct list by_part;	/* in producers_near() of be.part */
	struct list unsure;	/* in all->unsure if the state of a share may be unknown */
	struct producer_state s;
	struct producer_origin origin;
	struct producer_at mark; /* becomes s.safe once it is durable */
	struct buf tail;	 /* the incomplete last line, or PRODUCER_PASSING */
	struct producer_pieces pieces;
	struct state_charge charge;
	struct producer_start start; /* covers no byte past the size */
	struct producer_mark resent; /* see producer_start_differs() */
	struct producer_resent resent_sum;
	struct producer_backup backup;
	uint64_t seen_pos; /* byte position of s.at.end in the partition file */
	unsigned opens;
	bool is_stored; /* it has a record */
	bool is_gone;	/* removed from the table; only open files refer to it */
	/* The step in flight, or NULL. is_behind: the log may hold more than s.at shows, so it must
	 * be scanned. */
	struct producer_step *step;
	bool is_behind;
	int32_t epoch; /* the partition's leader epoch in which s.at was valid; -1: unknown */
	/* A JSON producer has a share for each partition that gets some of its pending lines. */
	bool is_json;
	struct producer_shares *shares; /* owned; NULL if there are none */
	struct buf receipts;		/* see producers_receipts.c */
	bool has_inherited;		/* the mount does not have the loaded receipts yet */
	bool is_fenced;			/* no writer from an earlier term can pass for the newest */
	uint64_t new_from, new_to;	/* the range that the write in progress adds */
	char name[];
};

/* An operation that waits for other brokers. Requests that depend on it are retried afterwards. */
struct producer_step {
	struct list link; /* all->steps */
	struct completion done;
	struct producers *all;
	struct producer *p;	     /* the writer; NULL: the step scans a partition */
	struct be_partition *part;   /* the partition that is appended to or scanned */
	size_t len;		     /* bytes of lines; 0: the step writes the producer's record */
	struct producer_start start; /* the producer's, once the lines are committed */
	int64_t end; /* scan once the local view reaches this; -1: the leader has not replied */
	struct part_cursor cursor; /* of the scan */
	int32_t term;		   /* all->term when the step began */
	int32_t epoch;		   /* part_leader_epoch() when the step began */
	bool has_shares;	   /* it appends shares, and is polled like a scan */
	int64_t began_ms;	   /* monotonic; only if it has shares */
	unsigned pending;
	int err;
	struct be_why why;
	struct buf waiting; /* completion tokens (u64) */
};

/* The producers of one shard. */
struct producers {
	struct host *host;
	struct producer_shards *shards;
	struct producer **v; /* owned; sorted by topic id and name */
	uint32_t cnt, cap;
	struct list *buckets; /* owned; lists of producers, hashed by their partition */
	struct list unsure;
	uint64_t retry_since;	   /* parts_round() at the last retry of their commits */
	struct be_partition *home; /* the partition with the records; NULL: not found yet */
	struct list dirty;
	uint64_t session;
	/* The term in which this broker is the coordinator, or -1 if it is not. */
	int32_t term;
	struct tenure tenure;
	struct list steps;
	/* The result of the step whose requests are being retried. */
	struct {
		const struct producer *p;
		const struct be_partition *part;
		int err;
		struct be_why why;
	} outcome;
	/* Monotonic times of the next record write and checkpoint scan. */
	int64_t write_ms, advance_ms;
	/* The scan goes through the table in slices, backwards. These entries are still to come. */
	uint32_t advance_left;
	bool is_imported; /* the last load found the import marker */
	/* While the import runs: the leader epoch of `home`, and the next offset to copy. */
	bool is_importing;
	int32_t import_epoch;
	int64_t import_off;
};

/* The state that the imports of all shards share (producers_import.c). */
struct producer_import {
	uint32_t cnt;		     /* of shards that are importing */
	struct be_partition *source; /* of __transaction_state */
	struct completion fenced;
	struct part_cursor cursor; /* valid while cnt is not 0 */
	bool is_fencing, is_fenced;
	uint64_t since; /* parts_round() at the fence */
	int64_t end;	/* the source has no acknowledged record from this offset on */
	int64_t due_ms; /* monotonic */
};

struct producer_shards {
	struct host *host;
	struct producers first; /* the only shard before the switch, and empty afterwards */
	struct producers *v;	/* &first, or owned */
	uint32_t cnt;
	struct producer_import import;
	struct commit_engine engine;
	struct producer_step *blocked; /* the step that blocked the last request */
	struct buf scratch;
	struct buf waiting; /* tokens (u64) that wait for __transaction_state to exist */
	bool is_creating;   /* __transaction_state is being created */
	int64_t create_ms;  /* monotonic; the next attempt to create __topicfs_producers */
	/* The metadata index at the last check of the tenures, and the time of the next check. */
	uint64_t placed_index;
	int64_t place_ms;
};

/* producers_shards.c */
struct producers *producers_of(const struct producer_shards *shards, const struct be_topic *t);

/* producers_import.c */
/* Starts the import of a shard that this broker leads. It runs while all->is_importing is set. */
void producers_import_begin(struct producers *all);
void producers_import_step(struct producer_shards *shards);
/* On a single broker: finishes the imports. Blocks. `message` has SENTENCE_MAX bytes. */
MUST_CHECK int producers_import_now(struct producer_shards *shards, char *message);
MUST_CHECK int producers_write_marker(struct producers *all);

/* producers.c */
/* producers_tick() and producers_keep() for one shard. */
void producers_maintain(struct producers *all, int64_t mono_ms);
void producers_persist(struct producers *all);
/* Returns NULL if there is no such producer. */
struct producer *producers_find(const struct producers *all, const struct be_topic *t,
				const char *name);
/* A list of struct producer (by_part) that includes all producers of the partition. The table must
 * have had an entry. */
struct list *producers_near(const struct producers *all, const struct be_partition *part);
/* Adds a producer that does not exist yet. Returns NULL if out of memory. */
struct producer *producers_add(struct producers *all, struct be_topic *t, const char *name,
			       uint32_t part_cnt);
void producers_drop(struct producers *all, struct producer *p);
/* Empties the table. Open files keep their producers alive. */
void producers_forget(struct producers *all);
/* Drops the reference that an open file or a step holds. */
void producers_release(struct producers *all, struct producer *p);
void producers_set_dirty(struct producers *all, struct producer *p);
/* Assigns the producer's number and writes its first record. */
MUST_CHECK int producers_begin(struct producers *all, struct producer *p);
/* Writes the producer's tombstone and drops it. Fails with -EBUSY if it has an open file other than
 * the command's, which refers to `opened`. */
MUST_CHECK int producers_delete(struct producers *all, struct producer *p,
				const struct producer *opened, struct be_why *why);

/* producers_failover.c */
/* Whether the topic has been a mirror since the producer got its position. */
bool producers_is_outdated(const struct producer *p);
/* Checks that the producer may write at its size. Fails with -EPERM or -EROFS. */
MUST_CHECK int producers_admit(struct producer *p, struct be_why *why);
/* Replaces the producer with the name of `opened` by one of that size. May return -EINPROGRESS. */
MUST_CHECK int producers_start_at(struct producers *all, const struct producer *opened,
				  uint64_t pos, struct be_why *why);

/* producers_backup.c */
/* Advances the uploaded checkpoint, and appends its header if the topic is tiered. */
void producers_put_uploaded(struct producer *p, struct buf *out);
void producers_get_uploaded(struct producer *p, const struct producer_headers *h);
/* Call when a JSON producer's share is committed. */
void producers_need(struct producer *p, uint32_t partition);
/* Starts to track a JSON producer that is older than its topic's tiering. Returns true once. */
bool producers_track(struct producer *p);

/* producers_receipts.c */
/* Keeps the mount's receipts for a share that was committed in this leader epoch or a later one.
 * Call it while the lines are in the tail. Fails with -ENOMEM, like producers_get_receipts(). */
MUST_CHECK int producers_note_share(struct producer *p, uint32_t partition, int32_t epoch);
/* Appends the header, if the producer has receipts. */
void producers_put_receipts(const struct producer *p, struct buf *out);
MUST_CHECK int producers_get_receipts(struct producer *p, struct cursor *c);

/* producers_refused.c */
/* Finds the next run of new data. Its *ret_len bytes are to be skipped if *ret_skips, and stored
 * otherwise. Returns -EMSGSIZE for an oversized line that may not be skipped, and -EINVAL if the
 * topic does not accept records without a key. */
MUST_CHECK int producers_next_lines(struct producers *all, struct producer *p, const char *data,
				    size_t len, size_t *ret_len, bool *ret_skips,
				    struct be_why *why);
/* Advances the position over bytes without storing them. May return -EINPROGRESS. */
MUST_CHECK int producers_skip(struct producers *all, struct producer *p, const char *data,
			      size_t len);
/* Call after rejecting a write whose first byte is new. If bad lines were the cause, adds their
 * location and the remedy to `why`. */
void producers_on_refused(struct producers *all, struct producer *p, const char *data, size_t len,
			  struct be_why *why);
/* Whether the producer is in the middle of a line that is being skipped. */
bool producers_is_skipping(const struct producer *p);

/* producers_json.c */
void producers_put_shares(const struct producer *p, struct buf *out);
/* Decodes the shares from the producer's record. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int producers_get_shares(struct producer *p, struct cursor *c);
/* Checks that a line, including its newline, is a valid JSON record for the topic. */
MUST_CHECK int producers_check_json(struct producers *all, const struct producer *p,
				    const char *line, size_t len, struct be_why *why);
/* producers_take_step() for JSON. Returns -EAGAIN while a log is being recovered. */
MUST_CHECK int producers_take_json(struct read_ctx *rc, struct producers *all, struct producer *p,
				   const char *data, size_t len, struct be_why *why);
/* Scans the partition's log to resolve each share whose state is unknown. */
MUST_CHECK int producers_find_shares(struct producers *all, struct be_partition *part);
/* Appends the pending lines to their partitions. Returns 0 if none are left, and may return
 * -EINPROGRESS or -EAGAIN. */
MUST_CHECK int producers_flush_shares(struct read_ctx *rc, struct producers *all,
				      struct producer *p, struct be_why *why);
/* Continues the step that appends the shares. Returns -EAGAIN while it waits. */
MUST_CHECK int producers_append_shares(struct producer *p, struct be_why *why);
void producers_drop_shares(struct producer *p);

/* producers_owner.c */
/* Discards the state of a shard, and retries the requests that wait for its steps. */
void producers_unload(struct producers *all);
/* Returns -EHOSTUNREACH if this broker is in a cluster and is not the coordinator. */
MUST_CHECK int producers_own(const struct producers *all, struct be_why *why);
/* Brings the producer's state up to date. After -EINPROGRESS, the caller waits with
 * be_producer_wait() and retries. */
MUST_CHECK int producers_ready(struct read_ctx *rc, struct producers *all, struct producer *p,
			       struct be_why *why);
/* Allocates a new writer's session, higher than all earlier ones. May return -EINPROGRESS. */
MUST_CHECK int producers_new_session(struct producers *all, struct producer *p, uint64_t *ret);
/* Runs the next step of a write of new data. Returns 0 if the step is done, or -EINPROGRESS. */
MUST_CHECK int producers_take_step(struct read_ctx *rc, struct producers *all, struct producer *p,
				   const char *data, size_t len, struct be_why *why);
/* Adds the bytes to the tail and writes the producer's record. */
MUST_CHECK int producers_put_bytes(struct producers *all, struct producer *p, const char *data,
				   size_t len);
struct producer_step *producers_step_new(struct producers *all, struct producer *p,
					 struct be_partition *part);
/* Call once all of the step's operations are submitted. r is the result of waiting for them. */
int producers_step_begun(struct producer_step *s, int r);
MUST_CHECK int producers_begin_scan(struct producers *all, struct be_partition *part);
/* Fails the pending log scans of a deleted topic. */
void producers_end_steps(struct producers *all, const struct be_topic *t);
/* Runs the log scans whose partitions have caught up. */
void producers_retry_scans(struct producers *all);
void producers_free_steps(struct producers *all);

/* producers_tail.c */
/* Counts the producer against the memory budget, for the owner of its topic. */
void producers_charge(struct producer *p);
/* Fails with -ENOMEM if the budget has no room for the state that this new data leaves. */
MUST_CHECK int producers_check_memory(const struct producer *p, const char *data, size_t len,
				      struct be_why *why);
/* Like producers_write_record(), but writes a piece if only a long tail has grown. */
MUST_CHECK int producers_write_tail(struct producers *all, struct producer *p);
/* Appends the producer's record together with the tombstones of its pieces. */
MUST_CHECK int producers_replace_pieces(struct producer *p, const struct record *rec);
/* The producer's record has the whole tail. */
void producers_forget_pieces(struct producer *p);
/* Ignores other kinds of records. */
MUST_CHECK int producers_load_piece(struct producers *all, const struct record *rec);

/* producers_log.c */
/* Appends the tail, followed by len bytes that end in a newline. */
MUST_CHECK int producers_append_lines(struct producers *all, struct producer *p, const char *data,
				      size_t len, bool may_defer, struct be_why *why);
/* The same for an unreplicated partition, which needs no step. It also advances the producer. */
MUST_CHECK int producers_append_at_once(struct producers *all, struct producer *p, const char *data,
					size_t len, struct be_why *why);
/* When a record that becomes outdated now must be written. */
int64_t producers_write_due_ms(const struct producers *all);
/* Opens all->home. */
MUST_CHECK int producers_open_home(struct producers *all);
/* Marks the producer's state as current up to the end of its partition's log. */
void producers_mark_current(struct producer *p);
/* Writes the producer's record, or a tombstone if is_end. */
MUST_CHECK int producers_write_record(struct producers *all, struct producer *p, bool is_end);
void producers_write_dirty(struct producers *all);
/* Loads the shard's producers from their records. */
MUST_CHECK int producers_load(struct producers *all, char *sentence);
/* Recovers the producers' positions by scanning the log past their checkpoints. Returns -EAGAIN
 * while the log is being fetched. A single broker needs no cursor that waits, and passes NULL. */
MUST_CHECK int producers_scan(struct producers *all, struct be_partition *part,
			      struct part_cursor *cursor);
/* Notes the tail, and the data that follows it, in `start`. */
void producers_note_start(const struct producer *p, const char *data, size_t len,
			  struct producer_start *start);
/* Whether the resent bytes [pos, pos + len) differ from the stored ones. Only the start of the
 * stream and recent data are compared. */
bool producers_differ(struct producer *p, uint64_t pos, const char *data, size_t len);

#endif
