/*
 * The transaction coordinator, as the mount uses it. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_TRANSACTIONS_H
#define TOPICFS_FUSEFS_BACKEND_TRANSACTIONS_H

#include "fusefs/backend.h"

/* Which of all records that a producer sends to one partition a batch begins with. */
struct be_numbered {
	int64_t producer; /* -1: it does not say */
	uint32_t sequence;
	uint16_t epoch;	 /* of the producer; `producer` has it mixed in */
	bool is_checked; /* it comes from a Kafka producer, and may not skip numbers */
	bool is_once;	 /* also outside of transactions it is to be stored once */
};

/* A commit, as the next process is to find it. */
struct be_commit {
	uint64_t session, turn;
	int64_t number; /* of its batches; 0: it has nothing to write */
	uint64_t topic; /* serial; 0: it is written down before it is appended */
	uint32_t partition;
	int64_t from; /* the log's end before */
};

struct transaction_backend {
	void *ctx;

	/* -ENOENT; -ESTALE: a session that is over. */
	int (*find)(void *ctx, const char *name, struct be_transaction **ret);
	struct be_transaction *(*by_serial)(void *ctx, uint64_t serial);
	/* Ids alone. */
	struct be_transaction *(*next)(void *ctx, const char *after);
	void (*unref)(void *ctx, struct be_transaction *t);
	/* -EINPROGRESS: producer_backend.begin() first. */
	int (*create)(void *ctx, const char *name, const struct be_caller *c, uint32_t mode,
		      struct be_why *why);
	int (*delete)(void *ctx, struct be_transaction *t, const struct be_caller *c,
		      struct be_why *why);
	/* Has ids that were made and removed on stable storage: 0, -EINPROGRESS (token). */
	int (*sync)(void *ctx, struct completion *token);
	/*
	 * The session that a file of t is written through, with a ref. begins: it is a new one, the
	 * caller's, and the one before is over. -EINPROGRESS: wait() first. c->tgid
	 * must be known.
	 */
	int (*open)(void *ctx, struct be_transaction *t, const struct be_caller *c, bool begins,
		    struct be_transaction **ret, struct be_why *why);
	/* One that the process before has begun, or another broker; what it kept is gone.
	 * -EINPROGRESS as above. */
	int (*resume)(void *ctx, const char *id, uint64_t session, uint64_t turn, int32_t tgid,
		      struct be_transaction **ret);
	/* -EINPROGRESS: the token comes back when a commit is over. */
	int (*wait)(void *ctx, struct completion *token);
	/* `control` was closed: the session is over. */
	void (*end)(void *ctx, struct be_transaction *s);
	/* Whether it takes anything now; below the same refusals. */
	int (*check)(void *ctx, struct be_transaction *s, struct be_why *why);
	/* Whether there is room for all of these records: they may go to several partitions. */
	int (*room)(void *ctx, struct be_transaction *s, const struct record *recs, uint32_t cnt,
		    struct be_why *why);
	/* Numbered records that come again are not kept twice. -ERANGE: some before them are
	 * missing. */
	int (*append)(void *ctx, struct be_transaction *s, struct be_partition *p,
		      const struct record *recs, uint32_t cnt, const struct be_numbered *n,
		      struct be_why *why);
	int (*append_lines)(void *ctx, struct be_transaction *s, struct be_partition *p,
			    const struct iovec *iov, int iov_cnt, uint32_t cnt, struct be_why *why);
	/* -EAGAIN: logs are being recovered. */
	int (*offsets)(void *ctx, struct be_transaction *s, struct be_group *g, const char *text,
		       size_t len, struct be_why *why);
	/* timeout_ms 0: the default. */
	int (*begin)(void *ctx, struct be_transaction *s, int64_t timeout_ms, struct be_why *why);
	/* Later sessions of the id get numbers that no other id has: base/producer_id.h. */
	int (*reserve)(void *ctx, struct be_transaction *s, struct be_why *why);
	/* Of the present transaction. by_other: not by the program whose it is, which is told. */
	int (*abort)(void *ctx, struct be_transaction *t, const struct be_caller *c, bool by_other,
		     struct be_why *why);
	/* Checks everything that can be checked; -EAGAIN as above. Then commit() does it: 0,
	 * -EINPROGRESS (token), others: the transaction is as it was. */
	int (*prepare)(void *ctx, struct be_transaction *s, struct be_commit *ret,
		       struct be_why *why);
	int (*commit)(void *ctx, struct be_transaction *s, const struct be_commit *c,
		      struct completion *token, struct be_why *why);
	/* Whether a commit of the process before was done. */
	bool (*was_committed)(void *ctx, struct be_transaction *s, const struct be_commit *c);
	/* The text of `state`. */
	int (*text)(void *ctx, struct be_transaction *t, struct buf *out);
};

#endif
