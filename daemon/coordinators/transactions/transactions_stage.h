/*
 * Staged transactions, the state of Kafka producers, and their records. transactions_impl.h
 * describes the log that holds them, the *home* log. All numbers are little-endian.
 *
 * A Kafka producer stages each batch when it arrives. A session of the mount buffers its batches,
 * and stages them all at its commit.
 *
 * The ID record of a Kafka producer has more fields:
 *
 *   u8 phase, i64 producer id, u16 epoch, i64 and u16: the previous producer id and epoch,
 *   u32 timeout, i64 start time, i64 sender, u32 slot, 16 boot id,
 *   u32 count, and for each partition: u8 name length (0: as before), the topic's name,
 *   u64 the start of its id, u32 partition, u32 next sequence number;
 *   if the transactional ID differs from its name: u16 length, the ID. A broker of wire
 *   version 4 ignores this last field.
 *
 * The high four bits of the phase are txn_status.last_outcome.
 *
 * A transaction has a slot, and its records have keys of type STAGE (4): u32 slot, u32 index.
 *
 *   STAGE n  a batch or offsets, numbered from 1: u8 version (1), u8 kind, u8 codec hint, 16 id,
 *            u32 partition, u32 sequence, u32 count, i64 estimated offset, i64 offset in the data
 *            log (-1: the entries follow), u32 length and u64 XXH3-64 of the entries. Version 2
 *            is a compressed batch. It has one more field, u32 the length of its records as
 *            entries, and has the output of compressed_put() in place of the entries.
 *            Offsets have pending_offsets.member in place of the hash.
 *   STAGE 0  the decision to commit: u8 version (1), i64 sender, u32 number of STAGE n records,
 *            u8 name length, the name, and for each group: 16 id, i64 the end of its log
 *
 * The sender of a Kafka producer is odd, and that of a session is even. A session's sequence
 * numbers start at 0 in each transaction. Its offsets have the index of their STAGE record as their
 * sequence.
 *
 * After the decision, an operator can add a *skip record*. It is the STAGE record after the last
 * one that the decision counts, and has one offset of one byte for a group whose id is zero.
 *
 * In a RECORDS record, the id is the topic's, and each entry is an i64 timestamp, the u32 lengths
 * of the key, value and headers, and their bytes. In an OFFSETS record, the id is the group's, and
 * coordinator.h describes the entries. A HELD record stands for offsets that the group's
 * coordinator holds. Its only entry is u64 token, i64 instance, u32 number of offsets.
 *
 * A session and a small Kafka transaction keep the entries in the home log. Beyond
 * that, the entries of each batch are the value of one record in the *data log*, which is not
 * compacted and is trimmed when no transaction refers to its start. A slot is reused after all its
 * records have tombstones.
 *
 * Each shard has a partition of the data log. A *data offset* has that partition in its bits from
 * 48 on.
 *
 * The highest slot belongs to the shard itself. Index 0 is always a tombstone. Index 1 is written
 * by the switch: u8 version (1), u64 the last serial of any shard, and u32 old_blocks[].
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_STAGE_H
#define TOPICFS_DAEMON_TRANSACTIONS_STAGE_H

#include "daemon/coordinators/transactions/transactions_impl.h"
#include "daemon/coordinators/transactions/transactions_kafka.h"
#include "lib/record/compressed.h"

/* Keeps the sequence numbers of one transaction comparable: each entry takes 20 bytes or more. */
#define STAGE_BYTES_MAX (8 * GIB)
/* The memory for the indexes and offsets of all transactions. */
#define STAGE_MEMORY_MAX (256 * MIB)
/* The highest index of a STAGE record. Each one is charged at least this much memory. */
#define STAGE_RECORD_COST 64U
#define STAGE_RECORDS_MAX (STAGE_MEMORY_MAX / STAGE_RECORD_COST)
/* The budget of a commit for one round of the event loop. */
#define STAGE_SLICE_BYTES ((int64_t)(4 * MIB))
/* The partition of a lane that holds a group's offsets. */
#define LANE_OF_GROUP UINT32_MAX
#define SLOT_OF_SHARD UINT32_MAX
/* The slot in the status of a FAILED transaction that is TXN_EXPIRED. Older releases ignore it. */
#define SLOT_EXPIRED UINT32_MAX
enum { SHARD_MARKER, SHARD_BASE };
#define DATA_OFFSET_BITS 48

/* The data offset of a partition's offset 0. */
static inline int64_t data_base(uint32_t partition)
{
	return (int64_t)partition << DATA_OFFSET_BITS;
}

static inline uint32_t data_partition(int64_t at)
{
	return (uint32_t)(at >> DATA_OFFSET_BITS);
}

/*
 *   READY, COMMITTED, ABORTED -- begin --> OPEN -- commit --> COMMITTED
 *   OPEN -- timeout, lost data --> FAILED        READY, OPEN, FAILED -- abort --> ABORTED
 *   any -- InitProducerId --> READY
 *
 * With transaction.version 2, a commit or an abort leads to READY in the next epoch instead.
 */
enum txn_phase { PHASE_READY, PHASE_OPEN, PHASE_COMMITTED, PHASE_ABORTED, PHASE_FAILED };

/* The persisted fields of a producer, except for its sequence numbers. */
struct txn_status {
	enum txn_phase phase;
	int64_t producer, last_producer; /* last: before the producer raised its epoch, or -1 */
	int16_t epoch, last_epoch;
	/* COMMITTED or ABORTED if an EndTxn has ended the last epoch, otherwise READY. */
	enum txn_phase last_outcome;
	int32_t timeout_ms;
	int64_t started_ms;
	/* The producer id of the committed batches in their partitions. It changes whenever
	 * sequence numbers are skipped or restart, so a sender's numbers have no gaps. */
	int64_t sender;
	uint32_t slot; /* of the open transaction, or SLOT_EXPIRED */
	uint8_t boot_id[16];
};

/* The phase of the producer's newest transaction, which may belong to the last epoch. */
static inline enum txn_phase txn_newest_phase(const struct txn_status *s)
{
	return s->phase == PHASE_READY ? s->last_outcome : s->phase;
}

struct txn_producer {
	struct txn_status s;
	struct txn_sequences sequences;
	struct txn_sequences earlier; /* of earlier epochs, for DescribeProducers; not stored */
	struct txn_stage *stage;      /* set exactly in PHASE_OPEN */
	int64_t changed_end; /* the end of the home log after its last change, except batches */
	int64_t begun_end;   /* for transactions_doubt_end(); 0: no request is doubted */
	int32_t begun_epoch; /* of the home log then; 0 if an earlier coordinator has begun it */
	int64_t status_end;  /* the end of the home log after the record with `s` */
	bool may_hide_begin; /* the home log is corrupt after that record */
	bool has_offsets;    /* see transactions_note_offsets(); not stored */
	char *text; /* owned; the transactional ID if it differs from the name, otherwise NULL */
	uint16_t text_len;
};

/* A STAGE record with an index above 0. */
struct stage_record {
	enum txn_kind kind;
	uint8_t codec;
	uint8_t id[16];
	uint32_t partition, sequence, cnt, len;
	uint32_t expanded_len; /* of a compressed batch, as entries; otherwise 0 */
	int64_t offset, data_at;
	uint64_t hash;
	const uint8_t *entries; /* borrowed; NULL if they are in the data log */
};

/* The decision to commit. */
struct stage_head {
	int64_t sender;
	uint32_t cnt;
	char name[TOPIC_NAME_MAX + 1];
	struct cursor groups;
};

struct staged_batch {
	int64_t at; /* the offset of its entries, in the home log or the data log */
	int64_t offset;
	uint64_t hash;
	const uint8_t *buffered; /* its entries, borrowed while the stage has a session */
	uint32_t sequence, cnt, len;
	uint32_t plain_len; /* its length as entries, which all limits count */
	uint8_t codec;
	bool is_home, is_compressed;
};

/* A transaction's staged data for one partition or one group. */
struct txn_lane {
	struct txn_stage *stage;
	uint8_t id[16];
	uint32_t partition;
	struct commit_target target; /* its batches, or the log with its offsets */
	struct be_partition *part;
	uint64_t life; /* of its topic, when the lane was added */
	/* A partition. `part` is NULL if the topic was deleted, and otherwise holds a ref. */
	struct staged_batch *batches;
	uint32_t cnt, cap, record_cnt;
	uint32_t verified_cnt; /* batches that this coordinator has found readable */
	uint32_t chunk_end;    /* a boundary between two chunks that a search has reached */
	/* A group. `group` is NULL if it was deleted, and otherwise holds a ref. */
	struct be_group *group;
	struct pending_offsets offsets;
	int64_t from;	   /* offsets that were committed from here on are newer */
	uint32_t sequence; /* of a session's offsets */
	bool is_put;
	bool delays_readers; /* see coordinator_hold_offsets() */
	struct list holds;   /* owned; struct txn_hold, in the order of their requests */
};

/* One transaction, from its begin until its records are removed. */
struct txn_stage {
	struct list link; /* in one of the lists of struct txn_stages */
	struct transactions *all;
	struct txn_id *id; /* NULL once the producer no longer waits for it */
	uint32_t slot;
	uint32_t cnt;		 /* the highest index of its STAGE records */
	struct txn_lane **lanes; /* owned; sorted by id and partition */
	uint32_t lane_cnt, lane_cap;
	uint64_t stored_bytes; /* like `bytes`, but after compression */
	uint64_t bytes, memory;
	uint32_t uid;		     /* the user whom both count against */
	int64_t data_from, data_end; /* its range in the data log; INT64_MAX and 0 if none */
	int64_t opened_ms;	     /* monotonic; when it began, or was loaded */
	int64_t due_ms;		     /* monotonic; the timeout of the open transaction */
	bool is_orphaned;	     /* see stage_orphan() */

	/* The commit. */
	char name[TOPIC_NAME_MAX + 1];
	int64_t sender;
	struct commit commit;
	int err;	 /* the first failure after the decision, which is logged */
	bool is_delayed; /* a failure before the decision is logged */
	bool is_resumed; /* it was decided by an earlier process or coordinator */
	int64_t since_ms;
	struct buf waiting; /* tokens (u64) */
	/* The chunk that is being read: its first batch, and the entries of chunk_cnt batches. */
	const struct staged_batch *chunk_first;
	uint32_t chunk_cnt;
	struct buf chunk;
	struct record *chunk_recs; /* owned; they point into `chunk` */
	struct compressed chunk_compressed;

	/* The commit of a session (transactions_commit.c). */
	bool is_of_session;
	bool is_intent;		     /* an earlier release has stored it (transactions_intent.c) */
	bool is_large;		     /* it is staged and copied in several rounds */
	struct txn_session *session; /* holds a ref until the commit is answered, or NULL */
	struct completion *token;
	struct list *next_part; /* the first of the session's parts that is not staged yet */

	/* Unreadable batches (transactions_verify.c). */
	struct part_cursor cursor; /* reads the staged batches */
	uint32_t missing_cnt;	   /* STAGE records that were unreadable when the log was loaded */
	uint32_t loaded_cnt;	   /* those that were readable */
	bool may_repair;	   /* another replica may have the last unreadable batch */
	bool is_in_doubt;	   /* it looks open, but corruption may have hidden its decision */
	bool is_stopped;
	bool skips;	    /* an operator has chosen to commit the readable batches only */
	int64_t stopped_ms; /* monotonic; the next attempt of a stopped commit */

	/* While the log is loaded: struct loaded_record by index, and the decision. */
	struct buf loaded, head;
	int64_t head_at;
	bool has_corrupt_head;	/* only the key of the decision is readable */
	int64_t corrupt_before; /* the end of the last corrupt range before that decision */
};

struct loaded_record {
	struct stage_record rec; /* `entries` is owned, and set only for offsets */
	int64_t at;		 /* -1: there is no such record */
};

static inline struct loaded_record *stage_loaded(const struct txn_stage *st, size_t *ret_cnt)
{
	*ret_cnt = st->loaded.len / sizeof(struct loaded_record);
	return (struct loaded_record *)(void *)st->loaded.data;
}

/* Identifies a batch in a producer's sequence table, also across restarts. */
static inline struct txn_batch txn_batch_of(const struct be_partition *p, uint32_t sequence,
					    uint32_t cnt)
{
	return (struct txn_batch){ .topic = p->topic->name,
				   .topic_serial = le64_load(p->topic->id),
				   .partition = p->number,
				   .sequence = sequence,
				   .cnt = cnt };
}

/* transactions_stage_record.c: the decoders fail with -EBADMSG or -EPROTONOSUPPORT. */
void txn_status_put(struct buf *b, const struct txn_status *s);
MUST_CHECK int txn_status_get(struct cursor *c, struct txn_status *ret);
/* The entries follow if r->data_at is -1. */
void stage_record_put(struct buf *b, const struct stage_record *r);
MUST_CHECK int stage_record_decode(const void *data, size_t len, struct stage_record *ret);
/* The groups follow. */
void stage_head_put(struct buf *b, const struct stage_head *h);
MUST_CHECK int stage_head_decode(const void *data, size_t len, struct stage_head *ret);

/* transactions_kafka.c */
/* Persists a new status and then applies it. `head`, if any, is written in the same batch. An open
 * transaction that does not commit is discarded. */
MUST_CHECK int txn_set_status(struct transactions *all, struct txn_id *id,
			      const struct txn_status *s, const struct record *head);
/* The status after a transaction with that outcome. */
struct txn_status txn_ended_status(const struct txn_id *id, enum txn_phase outcome,
				   bool ends_epoch);
/* Begins a transaction if the request does so implicitly. Fails with -ERANGE unless `first`, which
 * may be NULL, is the next batch of its partition. */
MUST_CHECK int txn_begin_implicitly(struct transactions *all, const struct txn_client *c,
				    const struct txn_batch *first);
/* Copies the transactional ID. Fails with -ENOMEM. */
MUST_CHECK int txn_producer_set_text(struct txn_producer *p, const void *text, uint16_t len);
/* Finds the open transaction of a client. */
MUST_CHECK int txn_find_stage(struct transactions *all, const struct txn_client *c,
			      struct txn_stage **ret);

/* transactions_stage.c */
/* Adds a stage to the list of open ones. Returns NULL if out of memory. */
struct txn_stage *stage_new(struct transactions *all, uint32_t slot, bool is_intent);
uint32_t txn_free_slot(const struct transactions *all);
/* Makes a stage without lanes the commit of a session. */
void stage_set_of_session(struct txn_stage *st);
/* Sets st->id, and makes the stage count against its owner. Accepts NULL. */
void stage_set_id(struct txn_stage *st, struct txn_id *id);
/* Makes the transaction expire now, unless it may be decided: its group member was replaced. */
static inline void stage_orphan(struct txn_stage *st)
{
	if (!st->id || !st->id->producer || st->id->producer->stage != st || st->is_in_doubt)
		return;
	st->is_orphaned = true;
	st->due_ms = st->all->stages.timeout_ms = 0;
	host_wake(st->all->host);
}

/* Releases the lanes, and schedules the removal of the stage's records. */
void stage_discard(struct txn_stage *st);
void stage_free(struct txn_stage *st);
void stage_free_chunk(struct txn_stage *st);
/* Makes a request wait for the stage. Returns -EINPROGRESS or -ENOMEM. */
MUST_CHECK int stage_await(struct txn_stage *st, struct completion *token);
/* Completes those requests. */
void stage_wake(struct txn_stage *st, int err);
/* Returns NULL if there is no such lane. */
struct txn_lane *stage_find_lane(const struct txn_stage *st, const uint8_t id[16],
				 uint32_t partition);
/* Ends the wait of the group's readers for the lane's offsets. */
void lane_release_readers(struct txn_lane *l);
/* Finds or adds a lane. Returns NULL if out of memory. */
struct txn_lane *stage_lane(struct txn_stage *st, const uint8_t id[16], uint32_t partition);
/* Makes room in the lane, so that lane_put() cannot fail. */
MUST_CHECK int lane_reserve(struct txn_lane *l, const struct stage_record *r);
/* Adds a STAGE record that is stored at offset `at` of the home log. */
void lane_put(struct txn_lane *l, const struct stage_record *r, int64_t at);
/* Takes the hold. */
void lane_put_hold(struct txn_lane *l, struct txn_hold *h);
/* txn_keyed() for a record of the stage. */
struct record stage_keyed(const struct txn_stage *st, uint32_t idx, const struct buf *value,
			  uint8_t key[TXN_KEY_MAX]);
/* A partition of the data log, or NULL. */
struct be_partition *txn_data_log(struct transactions *all, uint32_t partition);
/* Tells stages_collect() that the data log may have records that nothing uses. */
void txn_request_trim(struct transactions *all);

/* transactions_collect.c */
/* Writes tombstones for the stage's last records and, if asked, for its decision. */
MUST_CHECK int stage_remove_records(struct txn_stage *st, bool with_decision);
/* Writes tombstones for discarded stages, and trims the data log. Returns when to call again. */
int64_t stages_collect(struct transactions *all, int64_t mono_ms);

/* transactions_commit.c */
/* Stages one slice of the session's parts, and decides after the last one. A failure discards the
 * stage and answers the commit, whose transaction stays open. */
void stage_write_slice(struct txn_stage *st);
/* Answers the session's commit, unless that is done. */
void stage_answer(struct txn_stage *st, int err, const struct be_why *why);

/* transactions_intent.c: while the log is loaded */
MUST_CHECK int intent_load_head(struct txn_stage *st, const struct record *rec);
/* Fails with -EBADMSG or -EPROTONOSUPPORT. Also sets *ret_number, unless it is the OPEN part. */
MUST_CHECK int intent_decode_part(const struct record *rec, uint32_t idx, struct stage_record *ret,
				  int64_t *ret_number);
/* Call after the scan. Gives a complete intent the decision of a stage. */
MUST_CHECK int intent_decide(struct txn_stage *st);
/* The index of the part that a partition's batch holds, or 0. */
uint32_t intent_part_of(const struct txn_stage *st, const struct batch_head *h);

/* transactions_recover.c */
/* While the log is loaded: the stage that a key belongs to, or NULL. */
struct txn_stage *txn_loading_stage(const struct transactions *all, const struct txn_key *k);
/* Whether its record at that offset is the one that was loaded for this index. */
bool stage_has_loaded(const struct txn_stage *st, uint32_t idx, int64_t offset);
void stage_forget_loaded(struct txn_stage *st);
/* While the log is loaded: whether the stage has a decision. If so, sets st->name. */
bool txn_name_decision(struct txn_stage *st);

/* transactions_verify.c */
/* Reads a batch's entries, which are borrowed until the next read. Fails with -EIO if they are
 * corrupt or missing, and before the decision with -EBUSY if they are not replicated yet. After
 * -EAGAIN, st->cursor waits. Other errors mean that the log is unavailable. */
MUST_CHECK int stage_read(struct txn_stage *st, const struct staged_batch *sb, struct word *ret,
			  struct be_why *why);
/* Reads the batches that are neither verified nor copied. Returns -EINPROGRESS if the budget is
 * used up, or fails like stage_read(). */
MUST_CHECK int lane_verify(struct txn_lane *l, int64_t *budget, struct be_why *why);
/* Verifies an open transaction. After -EINPROGRESS, call again when the token is completed. Fails
 * with -EBUSY if a batch may become readable later, and with -ECONNABORTED if it cannot. */
MUST_CHECK int stage_verify(struct txn_stage *st, struct completion *token);
bool stage_record_is_skip(const struct stage_record *r);
/* Stop a decided commit, and let it continue. A NULL cause stands for missing STAGE records. */
void stage_stop(struct txn_stage *st, const char *cause);
void stage_restart(struct txn_stage *st);

/* transactions_copy.c */
extern const struct commit_ops stage_commit_ops;
/* Persists the decision to commit the id's open transaction. */
MUST_CHECK int stage_commit(struct transactions *all, struct txn_id *id, bool ends_epoch);
/* Makes the stage a commit in progress. */
void stage_begin_commit(struct txn_stage *st, const char *name);
/* Writes the decision, in one batch with the id's record. That gets the status `s`, if any. */
MUST_CHECK int stage_decide(struct txn_stage *st, const struct txn_status *s);
/* Continues a commit that was loaded from the log. */
MUST_CHECK int stage_resume(struct txn_stage *st, const struct stage_head *h);
/* Copies one slice of each decided transaction, and requests a round for the next one. */
void stages_copy(struct transactions *all);

#endif
