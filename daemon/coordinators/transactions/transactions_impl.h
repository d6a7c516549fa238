/*
 * Internal declarations shared by transactions*.c, and the format of their records in
 * __transaction_state. That topic also holds the producers' records
 * (daemon/coordinators/producers/producer.h). All numbers are little-endian.
 *
 *   key  u8 version (1), u8 type; ID (2): the name; PART (3) and STAGE (4): u32 slot, u32 index
 *   ID   u8 version (1), u64 serial, u64 last serial, u64 sessions, u32 uid, gid, mode,
 *        i64 creation time; u64 session, u64 turn of the last commit with a decision;
 *        u64 session: the last one that accepted batches of a Kafka producer
 *
 * A turn is the number of a transaction within its session. In a cluster, the records are in the
 * shard's partition of __consumer_offsets, and 8 (GROUP_KEY_OTHER) is added to their types.
 *
 * transactions_stage.h has the STAGE records, and transactions_intent.c the PART records.
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_IMPL_H
#define TOPICFS_DAEMON_TRANSACTIONS_IMPL_H

#include "daemon/coordinators/commit/commit.h"
#include "daemon/coordinators/core/group_record.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/groups/offsets/hold_message.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/coordinators/transactions/transactions_kafka.h"
#include "daemon/coordinators/transactions/transactions_sequence.h"
#include "lib/base/producer_id.h"
#include "lib/base/time/backoff.h"

/* Once a transaction's batch reaches this size, further records start a new batch. */
#define TXN_BATCH_BYTES MIB
/* The budget of a session's commit for one round, and the cost of a part besides its length. */
#define TXN_SLICE_COST ((int64_t)TXN_BATCH_BYTES)
#define TXN_PART_COST (TXN_SLICE_COST / 64)
/* The length of a STAGE record of version 1 without its entries. */
#define STAGE_RECORD_LEN 59U
#define TXN_KEY_MAX (2 + TOPIC_NAME_MAX + 1)

enum txn_key_type { TXN_KEY_ID = 2, TXN_KEY_PART, TXN_KEY_STAGE };

struct txn_key {
	enum txn_key_type type;
	char name[TOPIC_NAME_MAX + 1];
	uint32_t slot, idx;
};

enum txn_kind { TXN_RECORDS = 1, TXN_OFFSETS, TXN_HELD, TXN_OPEN_PART };

/* transactions_record.c */
/* Returns the length of the key. */
size_t txn_key_encode(const struct txn_key *k, uint8_t ret[TXN_KEY_MAX]);
/* Returns -ENOENT for a key of another type. All decoders can fail with -EBADMSG or
 * -EPROTONOSUPPORT. */
MUST_CHECK int txn_key_decode(const void *data, size_t len, struct txn_key *ret);
void txn_record_put(struct buf *b, const struct record *r);
/* The number of bytes that txn_record_put() writes. */
size_t txn_record_len(const struct record *r);
/* Adds one record per line. The last line must also end in a newline. */
void txn_lines_put(struct buf *b, const struct iovec *iov, int iov_cnt);
/* *ret points into the cursor's data. */
MUST_CHECK int txn_record_get(struct cursor *c, struct record *ret);
/* Decodes cnt records. The caller frees *ret, even on failure. */
MUST_CHECK int txn_records(struct cursor *entries, uint32_t cnt, struct record **ret);

enum txn_hold_state { TXN_HOLD_ASKING, TXN_HOLD_HELD, TXN_HOLD_COMMITTING, TXN_HOLD_OVER };

/* A request to a group's coordinator, and the hold that results from it (transactions_holds.c). */
struct txn_hold {
	struct list link;	 /* in all->holds until it is over */
	struct list of_owner;	 /* in a lane's holds or a session's checks */
	struct txn_stage *stage; /* of that lane, or NULL */
	enum txn_hold_state state;
	bool is_recorded; /* the log refers to it, so it does not time out */
	uint64_t token;
	uint8_t group_id[16];
	int64_t instance;
	uint32_t cnt; /* of offsets */
	struct buf request;
	struct completion *waiter;
	uint32_t node;
	int64_t since_ms, due_ms; /* monotonic */
	unsigned send_cnt;
	int err;
	struct be_why why;
};

/* One batch that a session has buffered for a partition, or its offsets for one group. */
struct txn_part {
	struct list link;
	enum txn_kind kind;
	struct be_topic *topic; /* holds a ref; RECORDS only */
	struct be_group *group; /* holds a ref; OFFSETS only */
	struct be_partition *part;
	struct buf value; /* STAGE_RECORD_LEN bytes for the commit to fill in, and the entries */
	struct buf lines; /* OFFSETS: the text as written, validated again at commit */
	uint32_t cnt;
	struct txn_hold *hold; /* owned; OFFSETS only; NULL if they are committed directly */
};

struct txn_id;
struct txn_producer;

enum txn_state { TXN_NONE, TXN_OPEN, TXN_COMMITTING };

struct txn_session {
	struct be_transaction be; /* first member; the mount points here */
	struct transactions *all;
	struct txn_id *id; /* NULL: the session has ended */
	struct list link;  /* in all->open while a transaction is open */
	enum txn_state state;
	int64_t deadline_ms, timeout_ms;
	struct timer timeout; /* armed while it is in all->open */
	struct list parts;
	struct list checks; /* struct txn_hold: writes of offsets that are being validated */
	/* When the offsets began to wait for records that are not visible here, or 0. */
	int64_t late_ms;
	struct txn_sequences sequences;
	bool has_lost_sequences; /* it ran transactions under another broker process */
	bool delays_switch;	 /* its transaction began before the spread was requested */
	/* Why the transaction was aborted. Reported until the next begin. */
	int err;
	char why[200];
};

struct txn_id {
	struct be_transaction be; /* first */
	struct transactions *all;
	int64_t loaded_at; /* the offset of the record that it was loaded from */
	/* The newest session, through the files or of a Kafka producer. At most one is set. */
	struct txn_session *session;
	struct txn_producer *producer; /* owned */
	uint64_t session_cnt;
	int64_t created_ms;
	int64_t persisted_ms; /* when its record was written; restores be.changed_ms */
	unsigned commit_cnt;  /* commits in flight; a new session waits for them */
	/* In a cluster: the end offset and time of the record of a new session that is not assigned
	 * yet. new_end is 0 if there is no such session. */
	int64_t new_end, new_ms;
	/* The last transaction that was committed with a decision. */
	uint64_t done_session, done_turn;
	/* The session whose last transaction was committed; 0 if there is none or it is unknown.
	 * The next coordinator must learn that a later transaction has begun. The record that says
	 * so ends at begun_end. */
	uint64_t committed;
	int64_t begun_end;
	/* The last session that accepted batches of a Kafka producer. Its sequence numbers are lost
	 * with this process, so no other process resumes it. */
	uint64_t sequenced_session;
	struct state_charge charge;
};

/* The corrupt ranges that a scan has passed so far. */
struct txn_corruption {
	int64_t from, end;    /* the last one */
	int64_t previous_end; /* of the one before it */
	int64_t keyless_end;  /* of the last one whose keys are unknown too */
};

/* The staged transactions (transactions_stage.h). */
struct txn_stages {
	/* struct txn_stage, in the order of its life. */
	struct list open, commits, copied, discarded;
	struct list uploads;
	int64_t timeout_ms, retire_ms, trim_ms; /* monotonic; when these jobs are due */
	bool may_trim, is_trimming;
	bool has_trimmed;    /* a trim has started since the shard was loaded */
	uint64_t trim_since; /* parts_round() at the last txn_request_trim() */
	int64_t trim_to;
	struct completion trimmed;
	uint32_t doubt_cnt; /* open stages whose decision may be lost */
	/* While the log is loaded: the stages and the intents by slot, and the corrupt ranges. */
	struct buf loading[2];
	struct txn_corruption corrupt;
};

/* The progress of transactions_switch.c on the broker that makes the switch. */
struct txn_switch {
	enum { SWITCH_NONE, SWITCH_PAUSED, SWITCH_COPIED, SWITCH_PROPOSED } step;
	int64_t term;		  /* of the tenure that was paused */
	int64_t since_ms, due_ms; /* monotonic */
};

/* How the transactions of a single broker differ from those of a cluster. */
struct txn_mode {
	const char *topic;	  /* of the coordinator's log */
	uint8_t key_flag;	  /* sets the keys apart from those of the topic's other records */
	unsigned commit_flags;	  /* for the commits of sessions */
	uint64_t bytes_max;	  /* of a session's transaction */
	const char *restart_text; /* why a session has lost its transaction */
	/* Another broker can take over, so every response waits until its record is synced. */
	bool has_successors;
};

struct txn_shards {
	struct host *host;
	const struct txn_mode *mode;
	struct commit_engine engine;
	struct transactions **v; /* owned; by number; all but the first may be NULL */
	uint32_t cnt;
	/* By the owner of the transactional id. */
	struct tally bytes;			  /* buffered by open transactions */
	struct tally staged_bytes, staged_memory; /* of Kafka transactions */
	uint64_t commits, drops;
	uint32_t hold_serial;
	struct txn_switch change;
};

/* transactions_drain.c: the end of the home log when it was first found drained. */
struct txn_drain {
	uint64_t version;
	int64_t end;
	int32_t epoch;
};

struct transactions {
	struct host *host;
	struct txn_shards *shards;
	uint32_t shard;
	struct txn_id **ids; /* owned; sorted by name */
	uint32_t id_cnt, id_cap;
	struct serials serials; /* ids, and sessions that were looked up by ID@N */
	struct list open;	/* sessions with an open transaction */
	int64_t slice_ms;	/* monotonic; when the next slice of a large commit is due */
	uint64_t *slots;	/* owned; a bitmap of the slots in use */
	uint32_t slot_words;
	int64_t expiry_ms;  /* monotonic; the next expiry scan; 0: none has run yet */
	struct buf waiting; /* tokens (u64) of requests that wait for a commit */
	struct buf scratch;
	struct txn_stages stages;
	struct txn_drain drain;
	/* In a cluster: */
	bool is_away;			 /* this broker is not the coordinator */
	int64_t wake_ms;		 /* monotonic; when the requests in `waiting` are retried */
	int64_t inherited_end, since_ms; /* the log's end and the monotonic time at the takeover */
	/* transactions_holds.c */
	struct list holds, aborts;
	/* u32: the blocks of this shard's range that ids of any shard took before the spread. */
	struct buf old_blocks;
};

/* Iterates over the shards that this broker has ever coordinated. */
#define EACH_SHARD(all, shards)                                                                    \
	for (uint32_t idx = 0; (shards) && idx < (shards)->cnt; idx++)                             \
		if (((all) = (shards)->v[idx]))

static inline struct txn_id *txn_id_of(struct be_transaction *t)
{
	return CONTAINER_OF(t, struct txn_id, be);
}

static inline struct txn_session *txn_session_of(struct be_transaction *t)
{
	PRE(t->session);
	return CONTAINER_OF(t, struct txn_session, be);
}

static inline struct transactions *txn_shard_of(struct be_transaction *t)
{
	return t->session ? txn_session_of(t)->all : txn_id_of(t)->all;
}

/* The block of a transactional producer id, counted from the first one. */
static inline uint32_t txn_block_of(uint64_t producer)
{
	return (uint32_t)((producer - PRODUCER_ID_TRANSACTIONAL_MIN) >> PRODUCER_ID_BLOCK_BITS);
}

/* Whether that session of the id belongs to a Kafka producer. */
static inline bool txn_is_kafka(const struct txn_id *id, uint64_t session)
{
	return session >= PRODUCER_ID_TRANSACTIONAL_MIN ||
	       (session && session == id->sequenced_session);
}

/*
 * Whether the log must always show if the session's last transaction was committed. A new
 * coordinator needs that, and so does a Kafka producer, which retries a commit after any crash.
 * Every commit then has a decision, and every begin first clears the last outcome in the id's
 * record.
 */
static inline bool txn_persists_outcome(const struct transactions *all, const struct txn_id *id,
					uint64_t session)
{
	return all->shards->mode->has_successors || txn_is_kafka(id, session);
}

/* Such an ID is loaded, but nothing else happens to it or to its transactions. */
static inline bool txn_is_quarantined(const char *name)
{
	return quarantine_has(OF_TRANSACTIONS, name);
}

/* transactions_lookup.c */
/* Opens the coordinator's log. Fails with -EHOSTUNREACH if this broker is not the coordinator, and
 * with -ENOENT if a single broker has not created the topic yet. */
MUST_CHECK int txn_home(struct transactions *all, struct be_partition **ret);
/* The id's shard after the spread. Only in a cluster. */
uint32_t txn_final_shard(struct host *host, const char *name);

/* transactions_switch.c */
void txn_switch_step(struct txn_shards *shards);
MUST_CHECK int txn_load_base(struct transactions *all, const struct record *rec);
/* Call after txn_read(). Removes the records that were copied to other shards. */
MUST_CHECK int txn_drop_moved(struct transactions *all);

/* transactions.c */
/* Adds the session to all->open, and aborts its transaction at s->deadline_ms. */
void txn_put_open(struct txn_session *s);
/* Removes the id from the table, without writing a tombstone. */
void txn_unlink_id(struct transactions *all, struct txn_id *id);
/* Writes the id's tombstone and frees the id. */
MUST_CHECK int txn_remove_id(struct transactions *all, struct txn_id *id);
struct txn_id *txn_find(const struct transactions *all, const char *name);
/* Adds an id that does not exist yet. Returns NULL if out of memory. */
struct txn_id *txn_add(struct transactions *all, const char *name);
/* Adds a new id and writes its record. */
MUST_CHECK int txn_create(struct transactions *all, const char *name, const struct be_caller *c,
			  uint32_t mode, struct txn_id **ret);
/* Moves the id's session numbers to its own block of producer ids, unless they are there. */
MUST_CHECK int txn_reserve_block(struct transactions *all, struct txn_id *id);
/* Frees the session's buffered data after a commit or an abort. */
void txn_drop(struct transactions *all, struct txn_session *s);
/* Ends the session. A commit that is in progress continues. */
void txn_end(struct transactions *all, struct txn_session *s);
void txn_part_free(struct transactions *all, struct txn_part *p);
/* Retries the requests that wait for a commit. */
void txn_wake(struct transactions *all);
/* Removes all ids and sessions from memory. */
void txn_clear(struct transactions *all);

/* transactions_buffer.c: writes and `state` */
/* One element of "participants". */
void txn_put_part_text(const struct be_partition *p, uint32_t cnt, struct buf *out);
void txn_put_group_text(const struct be_group *g, uint32_t cnt, struct buf *out);

/* transactions_commit.c */
/* Sets *ret to whether a local log has the batch with that label, or may have had it once. */
MUST_CHECK int txn_find_batch(struct be_partition *p, int64_t from, int64_t number, uint32_t idx,
			      bool *ret);

/* transactions_load.c */
/* A record of the log, whose key is stored in `key`. A NULL value makes it a tombstone. */
struct record txn_keyed(const struct transactions *all, const struct txn_key *k,
			const struct buf *value, uint8_t key[TXN_KEY_MAX]);
/* Appends one batch to the log. ret_offset may be NULL. */
MUST_CHECK int txn_append_home(struct transactions *all, const struct record *recs, uint32_t cnt,
			       int64_t *ret_offset);
MUST_CHECK int txn_write_id(struct transactions *all, struct txn_id *id, bool is_end);
/* Writes the id's record and `more`, which may be NULL, atomically. */
MUST_CHECK int txn_write_id_with(struct transactions *all, struct txn_id *id,
				 const struct record *more);
MUST_CHECK int txn_load(struct transactions *all, char *sentence);
typedef int txn_visit_fn(void *ctx, const struct txn_key *k, const struct record *rec);
/* Whether only the key of a visited record is known. */
static inline bool txn_is_corrupt(const struct record *rec)
{
	return !rec->value && rec->value_len != RECORD_NULL;
}
#define TXN_CORRUPT_COMMIT_TEXT                                                                    \
	"the record of a commit is corrupt: if the broker stopped during that commit, some of "    \
	"its partitions may lack their records"
/* Visits the transaction records of a log, and the keys of corrupt ones. Updates *corrupt after
 * each corrupt range. Fails with -EIO if another replica may repair that range. */
MUST_CHECK int txn_scan(const struct transactions *all, struct be_partition *home,
			txn_visit_fn *visit, void *ctx, struct txn_corruption *corrupt);
/* Loads the ids, and collects the records of the stages. */
MUST_CHECK int txn_read(struct transactions *all, struct be_partition *home);

/* transactions_owner.c */
/* As their namesakes in transactions.h, for one shard. txn_give_up() accepts NULL. */
MUST_CHECK int txn_take_over(struct transactions *all);
void txn_give_up(struct transactions *all);
void txn_look(struct transactions *all);
/* Maps the result r of coordinator_check_offsets(). If the offsets refer to records that are not
 * visible here yet, returns -EINPROGRESS for up to request.timeout.ms, and then -EINVAL. */
MUST_CHECK int txn_await_records(const struct transactions *all, struct txn_session *s, int r);
/* Waits until all records written so far are synced on all in-sync replicas. Returns 0,
 * -EINPROGRESS or an errno. */
MUST_CHECK int txn_wait_durable(struct transactions *all, struct completion *token);
/* See be_txn_settle(). */
MUST_CHECK int txn_settle(struct transactions *all);
/* Retries the waiting requests if that is due, and requests a round for the next time. */
void txn_poll_waiting(struct transactions *all, int64_t mono_ms);
/* Clears the id's last outcome, so that no coordinator mistakes the new transaction for the one
 * committed before. Returns -EINPROGRESS until that is durable. */
MUST_CHECK int txn_clear_outcome(struct transactions *all, struct txn_id *id);
/* Persists the id's next session number. Returns -EINPROGRESS until it is durable. */
MUST_CHECK int txn_new_session(struct transactions *all, struct txn_id *id);

/* transactions_holds.c */
/* Sends m, with the group and a new token. Completes `token`, if any, when there is a result. */
MUST_CHECK int txn_hold_begin(struct transactions *all, const char *name, const struct be_group *g,
			      struct hold_message *m, struct completion *token,
			      struct txn_hold **ret);
/* Returns -EINPROGRESS until the group's coordinator has responded. */
MUST_CHECK int txn_hold_result(const struct txn_hold *h, struct be_why *why);
/* Encode and decode the entry of a HELD record. */
void txn_hold_put(struct buf *b, const struct txn_hold *h);
MUST_CHECK int txn_hold_load(struct transactions *all, const uint8_t group_id[16], struct cursor *c,
			     struct txn_hold **ret);
/* Call repeatedly once the commit is durable. Returns true when the offsets are durable too. */
bool txn_hold_commit(struct transactions *all, struct txn_hold *h);
void txn_on_hold(struct transactions *all, uint32_t node, const struct hold_message *m);
void txn_holds_step(struct transactions *all, struct be_partition *home);
/* Ends all holds here. Their owners still free them. */
void txn_holds_clear(struct transactions *all, bool is_shutdown);

/* transactions_kafka.c */
/* Accepts NULL. Discards the open transaction. */
void txn_producer_free(struct txn_producer *p);
/* Appends the producer's fields of the ID record. */
void txn_producer_put(struct buf *b, const struct txn_producer *p);
bool txn_producer_is_open(const struct txn_id *id);
/* Aborts the open transaction, if any. The producer must then abort it too. */
MUST_CHECK int txn_producer_fail(struct transactions *all, struct txn_id *id, const char *why);
void txn_producer_text(const struct txn_id *id, struct buf *out);
/* Does the work that is due. */
void txn_stages_step(struct transactions *all, int64_t mono_ms);

/* transactions_stage.c */
/* Writes a record without meaning. Its replication proves that this broker is the coordinator. */
MUST_CHECK int txn_write_marker(struct transactions *all);

/* transactions_recover.c */
void txn_stages_init(struct txn_stages *k);
/* Loads the rest of an ID record that ends at offset `end`. */
MUST_CHECK int txn_load_producer(struct txn_id *id, struct cursor *c, int64_t end);
MUST_CHECK int txn_load_stage(struct transactions *all, const struct txn_key *k,
			      const struct record *rec);
/* Call after txn_read(). */
MUST_CHECK int txn_stages_recover(struct transactions *all);
/* Removes all transactions from memory. */
void txn_stages_clear(struct transactions *all, bool is_shutdown);

/* transactions_lookup.c: whether the user's quota allows more uncommitted bytes. Sets why if not.
 */
bool txn_quota_allows(const struct txn_shards *shards, uint32_t uid, uint64_t more,
		      struct be_why *why);

#endif
