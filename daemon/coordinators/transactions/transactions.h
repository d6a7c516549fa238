/*
 * The transaction coordinator (docs/internals/coordinators.md#transactions). Data written through
 * transactions/ID/ is buffered here, and reaches no log until it is committed.
 *
 *   none -- begin --> open -- commit --> committing --> none
 *                      |                 (cannot be aborted)
 *                      +-- abort, timeout, end of the session: the buffer is discarded
 *
 * A transaction that consists of one batch for one partition is simply appended. Any other
 * transaction is first *staged*: written in full to the coordinator's log, followed by a decision.
 * The commit engine then copies it to its partitions (transactions_copy.c).
 *
 * Kafka producers share the ids, but stage each batch at once (transactions_kafka.h).
 *
 * The ids are divided into *shards*, like the groups. Until a cluster spreads its coordinators
 * (transactions_switch.c), there is one shard. The leader of a shard's partition of
 * __consumer_offsets coordinates it (transactions_owner.c).
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_H
#define TOPICFS_DAEMON_TRANSACTIONS_H

#include "daemon/core/tenure.h"
#include "shared/backend/backend_transactions.h"

struct hold_message;
struct transactions; /* one shard */
struct txn_shards;

/* Loads the transactional ids and completes interrupted commits. Blocks. On failure, `sentence`
 * (SENTENCE_MAX bytes) holds the message. */
MUST_CHECK int transactions_open(struct host *host, struct txn_shards **ret, char *sentence);
/* This function and those below accept NULL `shards`. */
void transactions_free(struct txn_shards *shards);
/* Stages the rest of every large commit, so that the next process completes the commit. */
void transactions_seal(struct txn_shards *shards);
/* As part_events.hurry. */
void transactions_hurry(struct txn_shards *shards);
/* On a standalone broker: whether a record with this key exists only while its transaction is
 * unfinished. These are staged records and the heads of intents. */
#define TRANSACTIONS_SLOT_KEY_LEN 10
bool transactions_is_slot_key(const void *key, size_t len);

uint32_t transactions_shard_of(const struct host *host, const char *name);
/* A shard, by its number or by one of its ids. NULL if this broker has never coordinated it. */
struct transactions *transactions_at(const struct txn_shards *shards, uint32_t shard);
struct transactions *transactions_for(const struct host *host, const char *name);
/* Whether this broker coordinates the shard, and no commit of it can still append to a mirror, even
 * after a power loss. Repeat the call with the same version until it is true. Accepts NULL. */
bool transactions_are_drained(struct transactions *all, uint64_t version);
/* Gets the end and epoch of the shard's log, and the offset in it of the oldest commit through the
 * mount that lacks records, or INT64_MAX. Returns false unless this broker coordinates the shard.
 */
bool transactions_progress(struct transactions *all, int64_t *ret_end, int64_t *ret_oldest,
			   int32_t *ret_epoch);

/* ---- In a cluster ---- */

/* Call when this broker has loaded a shard's groups. Loads the previous coordinator's state and
 * commits the offsets of its unfinished commits. Blocks. On failure, including -EAGAIN, `sentence`
 * holds the message and this broker does not coordinate the shard. */
MUST_CHECK int transactions_take_over(struct txn_shards *shards, uint32_t shard, char *sentence);
/* Gives up the coordinator role. Aborts all open transactions. Waiting requests are retried on the
 * new coordinator. */
void transactions_give_up(struct txn_shards *shards, uint32_t shard);
/* Handles a message from a group's coordinator. `shards` must not be NULL. */
void transactions_on_hold(struct txn_shards *shards, uint32_t node, const struct hold_message *m);
/* For the shard's horizon (daemon/broker/horizon.h). A commit counts from the start of its
 * transaction. An open transaction counts if it writes to a topic with a pending erasure. `shards`
 * must not be NULL. */
int64_t transactions_oldest_commit_ms(struct txn_shards *shards, uint32_t shard);
/* Continues the commits and requests that wait for replication. */
void transactions_look(struct txn_shards *shards);
/* Does the work that is due. mono_ms is monotonic, and the wall clock now_ms decides expiry. */
void transactions_tick(struct txn_shards *shards, int64_t now_ms, int64_t mono_ms);
struct health;
void transactions_health(const struct txn_shards *shards, struct health *h);
/* Appends the transaction metrics, if this broker coordinates any transactional id. */
void transactions_metrics(const struct txn_shards *shards, struct buf *out);
/* The uncommitted bytes of the transactional ids that a user owns. Accepts NULL. */
uint64_t transactions_user_bytes(const struct txn_shards *shards, uint32_t uid);
/* Lets the id's stopped commit continue without its unreadable batches. If `applies` is false, only
 * checks that there is such a commit on this broker. */
MUST_CHECK int transactions_skip_corrupt(struct host *host, const char *name, uint32_t uid,
					 bool applies, struct be_why *why);

#endif
