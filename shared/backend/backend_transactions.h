/*
 * The transaction coordinator, as the mount uses it. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_TRANSACTIONS_H
#define TOPICFS_FUSEFS_BACKEND_TRANSACTIONS_H

#include "lib/base/hash.h"
#include "shared/backend/backend.h"

#include <string.h>

/* Selects the shard of "ID", "ID@N" or a path that starts with one of them. */
static inline uint32_t transaction_hash(const char *name)
{
	return hash_murmur2(name, strcspn(name, "@/")) & 0x7fffffffU;
}

/* The producer and the sequence number of a batch's first record. */
struct be_numbered {
	int64_t producer; /* -1: the batch has no sequence numbers */
	uint32_t sequence;
	uint16_t epoch;	 /* the producer epoch; also mixed into `producer` */
	bool is_checked; /* it comes from a Kafka producer, and may not skip numbers */
	bool is_once;	 /* drop duplicates outside transactions too */
};

/* Identifies a commit, so that the next process can find out whether it happened. */
struct be_commit {
	uint64_t session, turn;
	int64_t number; /* the producer id of its batches; 0: nothing to write */
	uint64_t topic; /* serial of a single batch's topic; 0: the commit has an intent */
	uint32_t partition;
	int64_t from; /* the end of that partition's log before the append */
};

/* Finds "ID" or "ID@N". Returns -ENOENT, or -ESTALE for a session that has ended. */
int be_txn_find(struct host *host, const char *name, struct be_transaction **ret);
struct be_transaction *be_txn_by_serial(struct host *host, uint64_t serial);
/* Iterates over a shard's ids in name order, without their sessions. */
struct be_transaction *be_txn_next(struct host *host, uint32_t shard, const char *after);
void be_txn_unref(struct be_transaction *t);
/* After -EINPROGRESS, wait with be_producer_wait() and retry. */
int be_txn_create(struct host *host, const char *name, const struct be_caller *c, uint32_t mode,
		  struct be_why *why);
int be_txn_delete(struct host *host, struct be_transaction *t, const struct be_caller *c,
		  struct be_why *why);
/* Makes the creation or removal of an id durable. Returns 0 or -EINPROGRESS on success. */
int be_txn_sync(struct host *host, const char *name, struct completion *token);
/*
 * Returns, with a ref, the session that a file of t writes to. If `begins` is set, starts a
 * new session for the caller and ends the previous one. c->tgid must be set. After
 * -EINPROGRESS, call be_txn_wait() and retry.
 */
int be_txn_open(struct be_transaction *t, const struct be_caller *c, bool begins,
		struct be_transaction **ret, struct be_why *why);
/* Continues a session of the previous process or coordinator. Its uncommitted data is lost. Returns
 * -EINPROGRESS like be_txn_open(). */
int be_txn_resume(struct host *host, const char *id, uint64_t session, uint64_t turn, int32_t tgid,
		  struct be_transaction **ret);
/* Returns -EINPROGRESS, and completes the token when the last call can be retried. */
int be_txn_wait(struct host *host, uint32_t shard, struct completion *token);
/* Ends the session when `control` is closed. */
void be_txn_end(struct be_transaction *s);
/* Fails unless a transaction is open. The calls that add data make the same check. */
int be_txn_check(struct be_transaction *s, struct be_why *why);
/* Checks that the buffer can hold all these records, which may span partitions. */
int be_txn_room(struct be_transaction *s, const struct record *recs, uint32_t cnt,
		struct be_why *why);
/* Buffers records. A retry of numbered records is acknowledged and dropped. Returns -ERANGE for a
 * gap in the sequence numbers. */
int be_txn_append(struct be_transaction *s, struct be_partition *p, const struct record *recs,
		  uint32_t cnt, const struct be_numbered *n, struct be_why *why);
int be_txn_append_lines(struct be_transaction *s, struct be_partition *p, const struct iovec *iov,
			int iov_cnt, uint32_t cnt, struct be_why *why);
/* Buffers an offset commit. Returns -EAGAIN while logs are being recovered. */
int be_txn_offsets(struct read_ctx *rc, struct be_transaction *s, struct be_group *g,
		   const struct be_caller *c, const char *text, size_t len, struct be_why *why);
/* A timeout_ms of 0 selects the default. */
int be_txn_begin(struct be_transaction *s, int64_t timeout_ms, struct be_why *why);
/* Aborts the open transaction. If by_other is set, the caller does not own the session, and the
 * owner gets an error. */
int be_txn_abort(struct be_transaction *t, const struct be_caller *c, bool by_other,
		 struct be_why *why);
/* Confirms that this broker still coordinates t. Returns 0 or -EINPROGRESS on success. */
int be_txn_confirm(struct be_transaction *t, struct completion *token);
/* be_txn_prepare() validates the commit, and may return -EAGAIN like be_txn_offsets().
 * be_txn_commit() performs it and returns 0 or -EINPROGRESS. Any other result leaves the
 * transaction unchanged. */
int be_txn_prepare(struct read_ctx *rc, struct be_transaction *s, struct be_commit *ret,
		   struct be_why *why);
int be_txn_commit(struct be_transaction *s, const struct be_commit *c, struct completion *token,
		  struct be_why *why);
/* Whether a commit that the previous process started has taken effect. */
bool be_txn_was_committed(struct host *host, struct be_transaction *s, const struct be_commit *c);
/* Returns 0 once no later coordinator can commit a transaction that this one does not know. Call it
 * before reporting one as not committed. Returns -EINPROGRESS like be_txn_open(). */
int be_txn_settle(struct be_transaction *t);
/* The text of `state`. */
int be_txn_text(struct be_transaction *t, struct buf *out);

#endif
