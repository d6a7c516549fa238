/*
 * The next sequence number of each producer in each partition, for one session of a transactional
 * id. Aborted batches never reach a log, so no partition leader can check these numbers: the
 * transaction coordinator does. The table has no I/O.
 *
 * Entries are keyed by topic name, because clients keep counting when a topic is recreated.
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_SEQUENCE_H
#define TOPICFS_DAEMON_TRANSACTIONS_SEQUENCE_H

#include "lib/base/buf.h"

#include <stdint.h>

struct txn_sequence {
	char *topic; /* owned */
	uint64_t topic_serial;
	uint32_t partition;
	int64_t producer;
	uint32_t first, next; /* the range that the open transaction holds */
};

/* A zeroed struct is an empty table. */
struct txn_sequences {
	struct txn_sequence *v; /* owned; sorted */
	uint32_t cnt, cap;
};

struct txn_batch {
	const char *topic; /* borrowed */
	uint64_t topic_serial;
	uint32_t partition;
	int64_t producer;
	uint32_t sequence, cnt;
};

void txn_sequences_fini(struct txn_sequences *all);
/* Finds or adds the entry for the batch, valid until the next call. A new entry expects the
 * sequence `start`. Fails with -ENOMEM or -ENOBUFS. */
MUST_CHECK int txn_sequences_get(struct txn_sequences *all, const struct txn_batch *b,
				 uint32_t start, struct txn_sequence **ret);
/* The transaction was committed or aborted. The next one continues each sequence. */
void txn_sequences_on_end(struct txn_sequences *all);
/* Empties the table, and adds its partitions to `earlier` as far as that has room. */
void txn_sequences_retire(struct txn_sequences *all, struct txn_sequences *earlier);
/* Whether the table has an entry with the same key. */
bool txn_sequences_have(const struct txn_sequences *all, const struct txn_sequence *s);

/* Encodes a table that has only producer 0, as transactions_stage.h describes. Unless is_ended is
 * set, the open transaction's batches are left out. */
void txn_sequences_encode(const struct txn_sequences *all, bool is_ended, struct buf *out);
/* Fills an empty table, which the caller frees even after -EBADMSG, -ENOBUFS or -ENOMEM. */
MUST_CHECK int txn_sequences_decode(struct cursor *c, struct txn_sequences *all);

/* 0: the batch comes next. -EALREADY: the open transaction holds it. -ERANGE: accepting it would
 * leave a gap, or it overlaps records that were accepted earlier. */
MUST_CHECK int txn_sequence_check(const struct txn_sequence *s, const struct txn_batch *b);
/* The batch, which comes next, was added to the open transaction. */
void txn_sequence_put(struct txn_sequence *s, const struct txn_batch *b);

#endif
