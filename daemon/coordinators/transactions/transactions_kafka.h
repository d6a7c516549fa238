/*
 * The transaction coordinator, as Kafka's requests use it
 * (docs/internals/coordinators.md#transactions).
 *
 * A Kafka producer's transaction is durable. Its batches are *staged* in a log before they are
 * acknowledged, and are copied to their partitions after the commit is decided.
 *
 * A result may be reported to the client only after transactions_confirm(). The functions share
 * these errors:
 *
 *   -EACCES        the user may not use the transactional id
 *   -EIDRM         the producer was fenced by a newer one
 *   -ESRCH         the producer is unknown and must initialize again
 *   -ECONNABORTED  the transaction cannot commit, and the producer must abort it
 *   -EPROTO        the request contradicts the outcome of the transaction
 *   -EBUSY         the previous commit is still in progress
 *   -EHOSTUNREACH  this broker is not the coordinator
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_KAFKA_H
#define TOPICFS_DAEMON_TRANSACTIONS_KAFKA_H

#include "daemon/coordinators/transactions/transactions.h"
#include "lib/base/identity.h"
#include "lib/base/word.h"
#include "lib/record/compressed.h"

/* The sender of a request. */
struct txn_client {
	char name[TOPIC_NAME_MAX + 1]; /* from txn_name_of() */
	int64_t producer;
	int16_t epoch;
	/* The request follows transaction.version 2 (KIP-890): a batch or an offset begins a
	 * transaction, and the end of a transaction also ends its epoch. */
	bool is_v2;
	const struct identity *who;
};

/* Maps any transactional id to its name in transactions/. A valid name maps to itself. */
void txn_name_of(struct word id, char ret[TOPIC_NAME_MAX + 1]);

/* A point in the coordinator's history: a leader epoch of its log, and an offset. */
struct txn_moment {
	int32_t epoch;
	int64_t offset;
};

/* Fails with -EHOSTUNREACH unless this broker is the coordinator. */
MUST_CHECK int transactions_now(struct transactions *all, struct txn_moment *ret);
/* Whether the id's state may have changed after that moment. */
bool transactions_changed_since(struct transactions *all, const char *name,
				const struct txn_moment *since);
/* Whether the client must repeat its EndTxn, which may have been sent for an earlier transaction.
 * The request is known to have been sent after the moment `seen`. */
bool transactions_doubt_end(struct transactions *all, const struct txn_client *c,
			    const struct txn_moment *seen);
/* Waits until the state that the caller has seen since `began` survives a crash or failover, and
 * until it is certain that this broker was the coordinator then. If the request only adds to a
 * transaction, a single broker syncs only its begin. Returns 0, -EINPROGRESS or an error. */
MUST_CHECK int transactions_confirm(struct transactions *all, const char *name, bool adds,
				    const struct txn_moment *began, struct completion *token);

/* Creates the internal topics. After -EINPROGRESS, call again. */
MUST_CHECK int transactions_create_topics(struct transactions *all, struct completion *token);
/* Aborts the id's open transaction, and sets c->producer and c->epoch to their next values. They
 * are -1 on entry for a new producer. A missing id is created with that mode. text is the
 * transactional ID as the client sent it. With c->is_v2, this counts as an abort by EndTxn. */
MUST_CHECK int transactions_init_producer(struct transactions *all, struct txn_client *c,
					  struct word text, int32_t timeout_ms, uint32_t mode);

enum txn_expiry {
	TXN_NOT_EXPIRED,
	TXN_EXPIRED,	/* the transaction has outlived its timeout or its group member */
	TXN_ID_EXPIRED, /* the transactional ID does not exist */
};

/* Explains why a request of the client was rejected. */
enum txn_expiry transactions_expiry(struct transactions *all, const struct txn_client *c);
/* Checks only that the user may use the id. */
MUST_CHECK int transactions_check_permission(struct transactions *all, const struct txn_client *c);
/* Records whether a TxnOffsetCommit has followed the client's last AddOffsetsToTxn. */
void transactions_note_offsets(struct transactions *all, const struct txn_client *c,
			       bool have_arrived);
/* Begins a transaction unless one is open. */
MUST_CHECK int transactions_begin(struct transactions *all, const struct txn_client *c);
/* Fails unless the client has an open transaction, or its request can begin one. */
MUST_CHECK int transactions_check_open(struct transactions *all, const struct txn_client *c);
/* Adds offsets, encoded with coordinator_encode_offset(), to the open transaction. `member` is
 * from sender_member(). */
MUST_CHECK int transactions_stage_offsets(struct transactions *all, const struct txn_client *c,
					  struct be_group *g, uint64_t member,
					  const struct buf *entries);

struct hold_message;
struct txn_hold;

/* Whether offsets go through the group's coordinator, with the next three functions. */
bool transactions_use_holds(const struct transactions *all);
/* Asks the group's coordinator to hold the offsets in m. Returns -EINPROGRESS, and completes the
 * token when transactions_stage_hold() can be called. The caller owns *ret. */
MUST_CHECK int transactions_hold_offsets(struct transactions *all, const struct txn_client *c,
					 const struct be_group *g, struct hold_message *m,
					 struct completion *token, struct txn_hold **ret);
/* Adds the hold to the open transaction, and takes it on success. Fails with -ESRCH or -ESTALE as
 * coordinator_check_member() does. */
MUST_CHECK int transactions_stage_hold(struct transactions *all, const struct txn_client *c,
				       struct txn_hold *h);
/* Accepts NULL. Aborts the hold unless it is committed. */
void txn_hold_free(struct txn_hold *h);

/* Commits or aborts. It may be repeated. After -EINPROGRESS, call again. On success, c has the
 * producer ID and the epoch for the next transaction. */
MUST_CHECK int transactions_end(struct transactions *all, struct txn_client *c, bool commits,
				struct completion *token);
/* Waits until the id's commit is visible, for at most half of request.timeout.ms. Returns 0,
 * -EINPROGRESS or -ENOMEM. */
MUST_CHECK int transactions_await_commit(struct transactions *all, const char *name,
					 struct completion *token);

/* Whether the client's open transaction has a batch for the partition. */
bool transactions_has_batches(struct transactions *all, const struct txn_client *c,
			      const struct be_partition *p);

/*
 * A *checked batch* replaces a compressed batch in a Produce request, once the broker with the
 * client's connection has validated its records. docs/internals/wire-format.md has the encoding.
 */
struct txn_checked {
	uint8_t topic_id[16]; /* the records are valid for this topic */
	int64_t producer;
	int16_t epoch;
	uint32_t sequence;
	struct compressed batch;
};

/* Whether the bytes claim to be a checked batch. */
bool txn_is_checked(struct word bytes);
void txn_checked_put(struct buf *b, const struct txn_checked *c);
/* Borrows from `bytes`. Fails with -EBADMSG. */
MUST_CHECK int txn_checked_decode(struct word bytes, struct txn_checked *ret);

/* One batch on its way into a transaction. Zero-initialize it. */
struct txn_upload {
	/* Set by the caller. */
	struct be_partition *part;
	uint32_t sequence, cnt;
	uint8_t codec; /* as in struct part_payload */
	/* The result: a lower bound of the offset that the first record will have. */
	int64_t offset;

	/* Private. */
	struct transactions *all;
	struct list link; /* in all->stages.uploads while `all` is set */
	struct completion stored, *token;
	struct txn_moment began;
	int64_t floor; /* the batch is stored at or after this data offset */
	int64_t at;    /* its data offset; -1: not known */
	uint64_t hash;
	uint32_t len, expanded_len, ticket;
	int err;
};

/* Adds a batch to the open transaction, or acknowledges a retry. Fails with -ERANGE for a gap in
 * the sequence numbers. After -EINPROGRESS, wait for the token and call transactions_uploaded(). */
MUST_CHECK int transactions_stage(struct transactions *all, const struct txn_client *c,
				  struct txn_upload *u, const struct record *recs,
				  struct completion *token, struct be_why *why);
/* The same for a compressed batch. It is expanded unless part_keeps_compressed(). */
MUST_CHECK int transactions_stage_compressed(struct transactions *all, const struct txn_client *c,
					     struct txn_upload *u, const struct compressed *batch,
					     struct completion *token, struct be_why *why);
MUST_CHECK int transactions_uploaded(const struct txn_client *c, struct txn_upload *u,
				     struct be_why *why);
/* Releases an upload for which transactions_uploaded() was not called. */
void txn_upload_fini(struct txn_upload *u);

#endif
