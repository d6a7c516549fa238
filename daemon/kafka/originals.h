/*
 * A cache of recently produced batches in their *original* form (lib/protocol/socket.h). A Fetch
 * sends an original instead of reading the log, encoding the records and having them compressed.
 */
#ifndef TOPICFS_DAEMON_KAFKA_ORIGINALS_H
#define TOPICFS_DAEMON_KAFKA_ORIGINALS_H

#include "lib/base/limits.h"
#include "lib/base/list.h"
#include "lib/base/word.h"

#include <stdint.h>

/* The cache takes at most this much, and this share of the memory. */
#define ORIGINALS_BYTES_MAX (256U * MIB)
#define ORIGINALS_MEMORY_SHARE 16U
/* The limits of the cache for consumers at the end of a log. Smaller batches are better merged. */
#define ORIGINALS_TAIL_BYTES (16U * MIB)
#define ORIGINALS_TAIL_MIN (2U * KIB)
/* An entry expires after one or two of these periods. */
#define ORIGINALS_AGE_MS 30000

/* Stored records change only through an election, compaction or an erasure. Each changes the
 * key, so an entry never needs to be invalidated. */
struct original_key {
	uint64_t topic; /* its serial */
	int64_t offset, rewrite_cnt;
	uint32_t partition;
	int32_t leader_epoch;
};

struct original;

/* Zero-initialize it. It has memory only while it has entries. */
struct originals {
	size_t max_bytes; /* at least 2 MiB are used */
	size_t min_len;	  /* of a batch */

	/* Private. The entries form a ring in one mapping, which causes almost no page faults. */
	uint8_t *ring;
	size_t ring_len, head; /* head: the position after the newest entry */
	struct original **buckets;
	struct list entries; /* oldest first */
	unsigned age;
	int64_t aged_ms;
};

void originals_clear(struct originals *c);
/* Stores a copy of the batch, and evicts the oldest entries to make room. Returns that copy, or
 * NULL if the batch is not stored. */
void *originals_put(struct originals *c, const struct original_key *key, struct word batch);
/* The result is empty if there is no entry. It is borrowed until the cache is changed. */
struct word originals_get(const struct originals *c, const struct original_key *key);
/* Drops the expired entries. Returns the next deadline. Times are monotonic. */
int64_t originals_tick(struct originals *c, int64_t mono_ms);

#endif
