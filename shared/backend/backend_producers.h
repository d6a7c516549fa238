/*
 * Resumable producers, as the mount uses them. In a cluster, every call about a producer is made on
 * the coordinator of its topic's shard. backend.h has the calling conventions.
 */
#ifndef TOPICFS_FUSEFS_BACKEND_PRODUCERS_H
#define TOPICFS_FUSEFS_BACKEND_PRODUCERS_H

#include "lib/base/hash.h"
#include "shared/backend/backend.h"

/* A topic's producers belong to the shard with this hash modulo the number of shards. The hash is
 * of the name, because requests are forwarded by path and the topic may have been recreated. */
static inline uint32_t producer_shard_hash(const char *topic)
{
	return (uint32_t)hash_murmur2(topic, strlen(topic)) & INT32_MAX;
}

/* A name that ends in this and a byte position opens the same producer, and permits its writes to
 * skip the bad lines that start before that position. */
#define PRODUCER_SKIP_OPTION "@skip="
/* A name that ends in this opens the producer for the commands `delete` and `start`. */
#define PRODUCER_CONTROL_OPTION "@control"

/* The producer topics/T/producers/ID. The pointer stays valid while the producer is open. */
struct be_producer {
	struct be_partition *part; /* the partition for its lines */
	bool is_spread;		   /* keys may send lines to any partition */
	struct be_partition *home; /* holds its record; NULL: there is no record yet */
	uint64_t size;		   /* total bytes received from it */
	int64_t written_ms;
	uint64_t session;  /* the current writer's session */
	unsigned file_cnt; /* the mount counts its open files here */
	uint64_t skip_end; /* the mount sets this position, or 0, before each write() */
};

/* Added to the session, or the 0, that a thin mount has supplied. open() then fails with -EBADMSG
 * if that session cannot have been assigned yet. */
#define BE_SESSION_UNTRUSTED (1ULL << 63)

/* The number of shards. It starts at 1 and rises at most once, to GROUP_SHARDS_MAX or less. */
uint32_t be_producer_shard_cnt(struct host *host);
/* The node ID of a shard's coordinator, or 0 if there is none at the moment. is_asked means that a
 * request is waiting for one. */
uint32_t be_producer_node(struct host *host, uint32_t shard, bool is_asked);
/* Copies the producer's state to *ret. Returns -ENOENT for an invalid name, -EAGAIN while the log
 * is being recovered, or another errno with why. After -EINPROGRESS from this or any call below,
 * wait with be_producer_wait() and retry. */
int be_producer_size(struct read_ctx *rc, struct host *host, struct be_topic *t, const char *name,
		     struct be_producer *ret, struct be_why *why);
/* Iterates in name order over the producers that have data. Returns NULL at the end. */
const char *be_producer_next(struct host *host, struct be_topic *t, const char *after);
/* If `writes` is set, starts a session, which fences all earlier writers. A nonzero `session`
 * continues one that started on another coordinator. */
int be_producer_open(struct read_ctx *rc, struct host *host, struct be_topic *t, const char *name,
		     bool writes, uint64_t session, struct be_producer **ret, struct be_why *why);
/* Reopens a producer that the previous process had open. session is 0 for a read-only file. Fails
 * with -ENOMEM. */
int be_producer_resume(struct host *host, struct be_topic *t, const char *name, uint64_t session,
		       struct be_producer **ret);
void be_producer_close(struct be_producer *p);
/* Deletes the producer, which stays valid until be_producer_close(). The deletion is durable once
 * p->home is. Fails with -EBUSY if the producer has another open file, and with -ENOTEMPTY if
 * it holds an incomplete line and `forces` is not set. */
int be_producer_remove(struct read_ctx *rc, struct be_producer *p, bool forces, struct be_why *why);
/* Like be_producer_remove(), but replaces the producer by one of that size. Fails with -EEXIST if
 * the producer has another valid size. */
int be_producer_start(struct read_ctx *rc, struct host *host, struct be_producer *p, uint64_t size,
		      struct be_why *why);
/* Returns -EINPROGRESS, and completes the token when the last call can be retried. */
int be_producer_wait(void *host, struct completion *token);
/* The fast path, for complete lines at the end of the stream. If it returns false, nothing has
 * changed and the caller must use be_producer_write(). */
bool be_producer_append(struct be_producer *p, uint64_t session, uint64_t pos, const char *data,
			size_t len);
/* A pos of UINT64_MAX appends, and is not allowed in a cluster. *ret_len is the number of bytes
 * that are now stored, including duplicates. */
int be_producer_write(struct read_ctx *rc, struct be_producer *p, uint64_t session, uint64_t pos,
		      const char *data, size_t len, size_t *ret_len, struct be_why *why);
/* Call before a sync. Gives the mount the receipts of earlier coordinators. Returns the position up
 * to which the lines are in their partitions. */
uint64_t be_producer_begin_sync(struct be_producer *p);
/* That sync has succeeded. If is_verified is set, so has lost_writes_check(). */
void be_producer_on_synced(struct be_producer *p, uint64_t pos, bool is_verified);

#endif
