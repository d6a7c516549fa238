/*
 * What the files of transactions share, and their records in __transaction_state (beside those of
 * producers, daemon/producers/producer.h). All numbers are little-endian.
 *
 *   key     u8 version (1), u8 type; ID (2): the name; PART (3): u32 slot, u32 index
 *   ID      u8 version (1), u64 serial, u64 last serial, u64 sessions, u32 uid, gid, mode,
 *           i64 made; u64 session, u64 turn: of what an intent has committed last;
 *           u64 session: the last one that accepted batches of a Kafka producer
 *   PART 0  u8 version (1), u64 session, u64 turn, the name: begins an intent
 *   PART n  u8 version (1), u8 kind, u64 number, 16 id, u32 partition, i64 from, u32 count,
 *           entries
 *
 * The records of an intent are one batch. A slot is used again when its intent was removed. Of kind
 * RECORDS the id is the topic's, and an entry is i64 timestamp, u32 lengths of key, value and
 * headers, and their bytes; of OFFSETS it is the group's, and coordinator.h has the entries.
 * `from`: the part is in that log at this offset or behind it, or was not appended yet.
 *
 * In a cluster they stand in partition 0 of __consumer_offsets, whose leader coordinates the
 * groups, and 8 is added to the types (GROUP_KEY_OTHER).
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_IMPL_H
#define TOPICFS_DAEMON_TRANSACTIONS_IMPL_H

#include "base/producer_id.h"
#include "daemon/coordinator/coordinator.h"
#include "daemon/transactions/transactions.h"
#include "daemon/transactions/transactions_sequence.h"
#include "groups/group_record.h"

/* A batch of a transaction that is longer ends there, and another one begins. */
#define TXN_BATCH_BYTES MIB
#define TXN_KEY_MAX (2 + TOPIC_NAME_MAX + 1)

enum txn_key_type { TXN_KEY_ID = 2, TXN_KEY_PART };

struct txn_key {
	enum txn_key_type type;
	char name[TOPIC_NAME_MAX + 1];
	uint32_t slot, idx;
};

enum txn_kind { TXN_RECORDS = 1, TXN_OFFSETS };

struct txn_head {
	enum txn_kind kind;
	int64_t number;
	uint8_t id[16];
	uint32_t partition;
	int64_t from;
	uint32_t cnt;
};

/* transactions_record.c */
/* Returns the length of the key. */
size_t txn_key_encode(const struct txn_key *k, uint8_t ret[TXN_KEY_MAX]);
/* -ENOENT: it is of another type. -EBADMSG, -EPROTONOSUPPORT: as all decoders. */
MUST_CHECK int txn_key_decode(const void *data, size_t len, struct txn_key *ret);
/* A part begins with its head, which is set again when all is known. */
void txn_head_put(struct buf *b, const struct txn_head *h);
void txn_head_set(struct buf *b, const struct txn_head *h);
/* The cursor is at the first entry then. */
MUST_CHECK int txn_head_decode(const void *data, size_t len, struct txn_head *ret,
			       struct cursor *ret_entries);
void txn_record_put(struct buf *b, const struct record *r);
/* So many bytes that puts. */
size_t txn_record_len(const struct record *r);
/* Lines as they came, of which the last one ends in a newline, too. */
void txn_lines_put(struct buf *b, const struct iovec *iov, int iov_cnt);
/* Borrows the bytes. */
MUST_CHECK int txn_record_get(struct cursor *c, struct record *ret);

/* What a transaction appends to one log. */
struct txn_part {
	struct list link;
	enum txn_kind kind;
	struct be_topic *topic; /* ref; of RECORDS */
	struct be_group *group; /* ref; of OFFSETS; NULL: of a start */
	struct be_partition *part;
	struct buf value; /* as the record has it */
	struct buf lines; /* of OFFSETS, as they were written: what a commit checks again */
	uint32_t cnt;
	uint32_t idx;
	int64_t end;	 /* it was appended, before that offset; -1: not yet */
	bool is_removed; /* from the intent: it is on stable storage */
	/* In a cluster: */
	struct txn_intent *intent;
	struct completion committed;
	bool is_sent;	/* its token is to come back */
	bool is_unsure; /* it may be there: the owner before has sent it, or nobody has answered */
	uint64_t since; /* ... as of then: parts_since() */
};

struct txn_id;

enum txn_state { TXN_NONE, TXN_OPEN, TXN_COMMITTING };

struct txn_session {
	struct be_transaction be; /* first: the mount's pointer leads here */
	struct txn_id *id;	  /* NULL: it is over */
	struct list link;	  /* all->open, while a transaction is */
	enum txn_state state;
	int64_t deadline_ms, timeout_ms;
	struct list parts;
	int64_t late_ms; /* since when offsets wait for records that are not here yet; 0: none do */
	struct txn_sequences sequences;
	bool has_lost_sequences; /* it ran transactions under another broker process */
	/* Until the next begin. */
	int err;
	char why[200];
};

struct txn_id {
	struct be_transaction be; /* first */
	struct txn_session *session;
	uint64_t session_cnt;
	int64_t created_ms;
	int64_t kept_ms;     /* when its record was written: a start takes that for be.changed_ms */
	unsigned commit_cnt; /* under way: who begins a session waits for them */
	/* In a cluster: the newest session was written down before that offset, and nobody has it
	 * yet; 0: there is none such. */
	int64_t new_end, new_ms;
	/* What was committed last by an intent. */
	uint64_t done_session, done_turn;
	/* The session whose last transaction was committed; 0: none, or that is not known. In a
	 * cluster the next owner is to know that another one has begun: so it was written down
	 * before that offset. */
	uint64_t committed;
	int64_t begun_end;
	/* The last session that accepted batches of a Kafka producer. Its sequence numbers are lost
	 * with this process, so no other process resumes it. */
	uint64_t sequenced_session;
};

/* A commit from its intent on. */
struct txn_intent {
	struct list link; /* all->intents */
	struct transactions *all;
	struct completion synced; /* without a cluster: the intent is durable */
	uint32_t slot;
	uint32_t part_cnt;
	int64_t number;
	struct list parts;
	struct txn_session *session;   /* ref, until it is answered */
	struct txn_id *id;	       /* the same */
	char name[TOPIC_NAME_MAX + 1]; /* of a start: whose it was */
	struct completion *token;
	bool is_late;	  /* it has failed, which was said */
	int64_t due_ms;	  /* mono: when it is looked at next */
	int64_t done_ms;  /* mono: all parts are appended since; 0: not yet */
	int64_t since_ms; /* mono: when somebody began to wait for it */
	bool is_kept;	  /* it is stable, in a cluster on all in sync: there is no way back */
	/* In a cluster: */
	int64_t end;	  /* it stands before that offset */
	unsigned pending; /* tokens that are to come back */
	bool is_gone;	  /* another broker goes on with it */
};

/* In a cluster: a change that is told when others have it. */
struct txn_keep {
	struct list link;
	int64_t end, since_ms;
	struct completion *token;
	bool is_there;
};

struct transactions {
	struct host *host;
	struct completion synced; /* of syncs that belong to no intent: wakes `waiting` */
	struct txn_id **ids;	  /* owned; in the order of names */
	uint32_t id_cnt, id_cap;
	struct serials serials; /* ids, and sessions that were looked up by ID@N */
	struct list open;	/* sessions */
	struct list intents;
	uint64_t *slots; /* owned; a bit for each that is taken */
	uint32_t slot_words;
	uint64_t bytes; /* that open transactions keep */
	uint64_t commits, drops;
	int64_t expiry_ms;  /* mono: when ids expire; 0: not looked at yet */
	struct buf waiting; /* tokens (u64) of those who wait for a commit */
	struct buf scratch;
	/* In a cluster: */
	bool is_away;	   /* another broker owns them, or none does */
	struct list keeps; /* who waits until others have what was written */
	int64_t wake_ms;   /* mono: when those in `waiting` look again */
};

static inline struct transactions *transactions_of(void *ctx)
{
	return ((struct host *)ctx)->transactions;
}

static inline struct txn_id *txn_id_of(struct be_transaction *t)
{
	return CONTAINER_OF(t, struct txn_id, be);
}

static inline struct txn_session *txn_session_of(struct be_transaction *t)
{
	PRE(t->session);
	return CONTAINER_OF(t, struct txn_session, be);
}

/* Whether that session of the id belongs to a Kafka producer. */
static inline bool txn_is_kafka(const struct txn_id *id, uint64_t session)
{
	return session >= PRODUCER_ID_TRANSACTIONAL_MIN ||
	       (session && session == id->sequenced_session);
}

/* Whether the log tells at all times if the session's last transaction was committed. A new
 * coordinator needs that, and so does a Kafka producer, which retries a commit after any crash.
 * Every commit then has an intent, and every begin first clears the id's record of the last one. */
static inline bool txn_persists_outcome(const struct transactions *all, const struct txn_id *id,
					uint64_t session)
{
	return all->host->cluster || txn_is_kafka(id, session);
}

/* transactions.c */
struct txn_id *txn_find(const struct transactions *all, const char *name);
/* One that is not there yet. NULL: no memory. */
struct txn_id *txn_add(struct transactions *all, const char *name);
/* What the session keeps is gone: it was committed, or is dropped. */
void txn_drop(struct transactions *all, struct txn_session *s);
/* Ends the session. A commit that is in progress continues. */
void txn_end(struct transactions *all, struct txn_session *s);
void txn_part_free(struct transactions *all, struct txn_part *p);
void txn_unref(void *ctx, struct be_transaction *t);
/* As transaction_backend.check. */
MUST_CHECK int txn_check(void *ctx, struct be_transaction *t, struct be_why *why);
/* A commit is over: whoever waits for that goes on. */
void txn_wake(struct transactions *all);
/* All ids and sessions. */
void txn_clear(struct transactions *all);

/* transactions_buffer.c: what is written, `state` and metrics */
void txn_kept_backend(struct transaction_backend *ret);

/* transactions_commit.c */
MUST_CHECK int txn_home(struct transactions *all, struct be_partition **ret);
/* As transaction_backend.prepare, _commit and _outcome. */
MUST_CHECK int txn_prepare(void *ctx, struct be_transaction *t, struct be_commit *ret,
			   struct be_why *why);
MUST_CHECK int txn_commit(void *ctx, struct be_transaction *t, const struct be_commit *c,
			  struct completion *token, struct be_why *why);
bool txn_was_committed(void *ctx, struct be_transaction *t, const struct be_commit *c);
/* Appends what of the intent is missing, and answers. */
void txn_finish(struct transactions *all, struct txn_intent *i);
/* One part. */
MUST_CHECK int txn_append_part(struct transactions *all, struct txn_part *p);
/* The records of a part; the caller frees them. */
MUST_CHECK int txn_records(struct cursor *entries, uint32_t cnt, struct record **ret);
/* It is committed, and who looks at its id sees that. */
void txn_tell_id(struct txn_intent *i);
/* All parts are appended: answers. */
void txn_done(struct transactions *all, struct txn_intent *i);
/* Why it is not known whether something is done. */
extern const struct be_why txn_unknown;
/* Tells whoever waits for it. There is a session. err: 0, or nobody knows what becomes of it. */
void txn_answer(struct transactions *all, struct txn_intent *i, int err);
/* What is missing waits for its partition, for however long. Its program waits for
 * request.timeout.ms: it is committed, or, as long as the others do not have the intent, nobody
 * knows. Who asks then by another session waits until that is known. */
void txn_answer_late(struct transactions *all, struct txn_intent *i);
/* 0: all of the intent is removed. */
MUST_CHECK int txn_remove_all(struct transactions *all, struct txn_intent *i);
void txn_intent_free(struct transactions *all, struct txn_intent *i);
MUST_CHECK int txn_take_slot(struct transactions *all, uint32_t slot);
/* Removes intents of which all is on stable storage. */
void txn_remove_done(struct transactions *all, int64_t mono_ms);
/* Whether the log has that batch, or had it. -EIO and others. */
MUST_CHECK int txn_look(struct be_partition *p, int64_t from, int64_t number, uint32_t idx,
			bool *ret);

/* transactions_load.c */
MUST_CHECK int txn_write_id(struct transactions *all, struct txn_id *id, bool is_end);
MUST_CHECK int txn_load(struct transactions *all, char *sentence);
/* Ids and intents as they are written down. */
MUST_CHECK int txn_read(struct transactions *all, struct be_partition *home);

/* transactions_owner.c */
/* r is that of coordinator_check_offsets(). -EINPROGRESS: the records may come yet. */
MUST_CHECK int txn_late(const struct transactions *all, struct txn_session *s, int r);
/* Until others have all that was written: 0, -EINPROGRESS (token). */
MUST_CHECK int txn_keep(struct transactions *all, struct completion *token);
/* When it is to be looked at what is under way. */
int64_t txn_due(const struct transactions *all, int64_t mono_ms);
/* What begins now is not taken for what was committed before, by the next owner neither.
 * -EINPROGRESS: that is not replicated yet, or on a single broker not synced. */
MUST_CHECK int txn_begin_anew(struct transactions *all, struct txn_id *id);
/* The id's next session is written down. -EINPROGRESS: others do not have that yet. */
MUST_CHECK int txn_new_session(struct transactions *all, struct txn_id *id);

#endif
