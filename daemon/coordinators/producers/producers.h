/*
 * The resumable producers in topics/T/producers/. This module tracks how many bytes each producer
 * has written and checks new writes against that position.
 *
 * The partition log is authoritative (see producer.h). A record in an internal topic holds the
 * remaining state. The record is written before the first line is appended, at each write that
 * leaves an incomplete line, a few seconds after other writes, and before retention deletes
 * anything.
 *
 * In a cluster, the leader of the partition with that record coordinates the producer
 * (producers_shards.c, producers_owner.c).
 */
#ifndef TOPICFS_DAEMON_PRODUCERS_H
#define TOPICFS_DAEMON_PRODUCERS_H

#include "daemon/core/host.h"
#include "shared/backend/backend_producers.h"

#define PRODUCERS_TOPIC "__transaction_state"

struct producer_shards;
struct tenure;

/* Loads the producers. Blocks. On failure, `sentence` (SENTENCE_MAX bytes) holds the message. */
MUST_CHECK int producers_open(struct host *host, struct producer_shards **ret, char *sentence);
/* This function and those below accept a NULL `shards`. */
void producers_free(struct producer_shards *shards);
/* Call when a partition has been opened. Recovers its producers' positions from the log. */
MUST_CHECK int producers_on_opened(struct producer_shards *shards, struct be_partition *p);
/* Call when a topic creation has succeeded or failed. Retries the requests that wait for
 * __transaction_state. */
void producers_on_topic(struct producer_shards *shards);
/* Removes the producers of a deleted topic. */
void producers_on_deleted(struct producer_shards *shards, struct be_topic *t);
/* Call before handling the store's completed requests, because one of them may delete records. */
void producers_step(struct producer_shards *shards);
/* On a standalone broker: makes the producers' positions durable, so that recovery does not need
 * the partition's present records. Returns 0, an error, or -EINPROGRESS and completes the token. */
MUST_CHECK int producers_save(struct producer_shards *shards, struct be_partition *p,
			      struct completion *token);
/* Does the work that is due. mono_ms is monotonic. */
void producers_tick(struct producer_shards *shards, int64_t mono_ms);
/* Persists all positions at a clean shutdown, so that the next startup need not scan the logs. */
void producers_keep(struct producer_shards *shards);
/* In a cluster, takes over or gives up the shards whose leader has changed. */
void producers_place(struct producer_shards *shards);
/* These two are for the shard's horizon (daemon/broker/horizon.h). The second one also continues
 * the commits that no request waits for, which would otherwise hold the horizon back for good. */
const struct tenure *producers_tenure(struct host *host, uint32_t shard);
int64_t producers_oldest_commit_ms(struct host *host, uint32_t shard);
/* part_events.term: the term of the coordinator of the producers that append to p. */
int32_t producers_term(void *ctx, const struct be_partition *p);
void producers_metrics(const struct producer_shards *shards, struct buf *out);
/* Creates PRODUCERS_TOPIC. Returns -EINPROGRESS or an error. */
MUST_CHECK int producers_create_topic(struct producer_shards *shards, struct completion *token);

#endif
