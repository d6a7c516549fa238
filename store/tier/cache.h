/*
 * The cache of everything that readers download, shared by all partitions. No call waits.
 *
 * A lookup that misses queues a load and returns -EAGAIN. The load belongs to the cache, so it
 * continues if the reader gives up. tier_cache_step() starts the loads for which there is room, and
 * is the only call that frees data. Blocks are decoded on the disk's helper threads.
 *
 *   queued -> fetching -> fetched -> decoding -> ready     (only blocks have the middle two)
 *                 |  \--> confirming ---\
 *                 \---------------------+-> failed
 *
 * Three rules let any number of readers progress within the memory bound:
 *
 * - A block that is still being read is evicted to the *spill file*. A lookup reads a *slice* of it
 *   from there at once, so the block is downloaded only once.
 * - If that file is full, an item that a reader has asked for is not evicted before its first use,
 *   and a block that is being read shrinks to the batches that come next.
 * - A *memo* records the progress or the result of a lookup. A retried request therefore does not
 *   need the earlier objects again.
 */
#ifndef TOPICFS_TIER_CACHE_H
#define TOPICFS_TIER_CACHE_H

#include "lib/disk/disk.h"
#include "store/tier/manifest.h"

/* The bound for objects, including those in flight. Only a single larger batch can exceed it. */
#define TIER_CACHE_BYTES (14 * MIB)
/* The share of it for read-ahead, which all sequential readers divide among themselves. */
#define TIER_AHEAD_BYTES (8 * MIB)
/* Read-ahead fetches the blocks that start in one such part of an object with one GET. */
#define TIER_CHUNK_BYTES (2 * MIB)
/* The slices that are read between two steps may exceed the bound by about this much. */
#define TIER_SLICES_BYTES (4 * MIB)
/* The spill file holds this many blocks. A slot fits a block of the smallest batches. */
#define TIER_SPILL_SLOTS 4096U
#define TIER_SPILL_SLOT_BYTES (2 * MIB)
/* Enough for a request that names 10,000 partitions. They take about 6 MiB. */
#define TIER_MEMOS_MAX 20480U

struct tier_cache;

struct tier_fault {
	const struct tier_owner *owner;
	const struct tier_name *name;
	int err; /* -ENOENT, -EIO or -EHOSTUNREACH */
	const char *text;
};

struct tier_cache_options {
	struct bucket *bucket; /* borrowed; NULL if none is configured */
	struct disk *disk;     /* borrowed */
	unsigned disk_owner;   /* for disk_req.owner */
	size_t max_bytes;
	unsigned slot_cnt; /* of the spill file; may be 0 */
	size_t slot_bytes;
	/*
	 * An object may be missing because of a change that this process has not heard of yet. The
	 * cache then calls confirm(), and reports the failure once is_confirmed() accepts the
	 * result. If confirm() is NULL or returns 0, the extents are always current.
	 */
	void *ctx;
	uint64_t (*confirm)(void *ctx);
	bool (*is_confirmed)(void *ctx, uint64_t confirmation);
	/* A failed load has reached a reader for the first time. May be NULL. */
	void (*on_fault)(void *ctx, const struct tier_fault *fault);
};

/* Returns NULL if out of memory. */
struct tier_cache *tier_cache_new(const struct tier_cache_options *o);
/* Accepts NULL. The disk must have stopped, and the bucket must still exist. All waiters are moved
 * to `woken`. */
void tier_cache_free(struct tier_cache *c, struct list *woken);
/* Call this between requests. Moves the waiters that should retry to `woken`. Returns whether a
 * load has ended since the last call. */
bool tier_cache_step(struct tier_cache *c, struct list *woken);
bool tier_cache_has_more(const struct tier_cache *c);
/* Advances the clock. Returns when to call it again. */
int64_t tier_cache_tick(struct tier_cache *c, int64_t mono_ms);
/* Handles a finished disk request. Returns false if it is not the cache's. */
bool tier_cache_on_disk(struct tier_cache *c, struct disk_req *req);
/* After -EAGAIN: the list of waiters for the missing item, or NULL if the caller should
 * retry after the next step. */
struct list *tier_cache_waiters(struct tier_cache *c);
/* At shutdown: fails all downloads, including later ones. */
void tier_cache_give_up(struct tier_cache *c);
/* Removes the partition's records from the disk. That discards the whole spill file, because a slot
 * also has the remains of its earlier blocks. */
void tier_cache_erase(struct tier_cache *c, const struct tier_owner *o);
size_t tier_cache_bytes(const struct tier_cache *c);

/* The rest is for reader.c. */

/* A manifest, or a block of the range that ref names. */
struct tier_place {
	struct tier_ref ref;
	struct tier_block block; /* of a manifest only the span is set */
	uint8_t level;		 /* of a page */
	int32_t epoch_before;	 /* of the record before the span, or -1 */
};

enum tier_need {
	TIER_NOW,
	TIER_IF_WAITED, /* load it only if tier_cache_waiters() follows */
	TIER_AHEAD,	/* load it only if there is room, and ignore a failure */
};

/* The part of a block that a reader needs. A block that has shrunk may still have it. */
struct tier_point {
	enum { TIER_WHOLE, TIER_OFFSET, TIER_POS } kind;
	int64_t at;
	size_t len; /* a hint: the bytes that will be read from there on */
};

/*
 * The results are borrowed until the next step. These fail with -EAGAIN, -ENOMEM, -ENOENT, -EIO or
 * -EHOSTUNREACH. After the last three, tier_cache_fault() has the message. *ret_idx is the first
 * batch that ends after the point, or batch_cnt.
 */
MUST_CHECK int tier_cache_manifest(struct tier_cache *c, const struct tier_owner *o,
				   const struct tier_place *at, enum tier_need need,
				   const struct tier_manifest **ret);
MUST_CHECK int tier_cache_block(struct tier_cache *c, const struct tier_owner *o,
				const struct tier_place *at, enum tier_need need,
				struct tier_point point, const struct tier_decoded **ret,
				uint32_t *ret_idx);
const char *tier_cache_fault(const struct tier_cache *c);
/* The reader passes that failure on to its caller. */
void tier_cache_report(struct tier_cache *c, const struct tier_owner *o);
/* Reads ahead: fetches len bytes of the range, from this block to the end of its chunk. */
void tier_cache_chunk(struct tier_cache *c, const struct tier_owner *o, const struct tier_place *at,
		      uint32_t len);
/* A sequential reader has moved on to the next block, so the previous one is evicted first. */
void tier_cache_pass(struct tier_cache *c, const struct tier_owner *o,
		     const struct tier_place *from, const struct tier_place *to);
/* Counts a sequential reader, and returns its share of TIER_AHEAD_BYTES. *counted is its state. */
size_t tier_cache_share(struct tier_cache *c, int64_t *counted);
/* A number that no other caller gets. */
uint64_t tier_cache_serial(struct tier_cache *c);

struct tier_memo {
	struct tier_place place; /* the deepest one reached; ref.name.kind is TIER_NONE if new */
	uint64_t root_hash;	 /* of the root at which the lookup began */
	bool is_done, is_found;
	int64_t v[4];
};

/* Finds the memo for these bytes, or creates a zeroed one. The result is borrowed until the next
 * call. Returns NULL if there is no memory. */
struct tier_memo *tier_cache_memo(struct tier_cache *c, const void *key, size_t len);

/* Decodes a batch. The result is borrowed until the next call. Fails with -ENOMEM or -EBADMSG. */
struct batch;
MUST_CHECK int tier_cache_batch(struct tier_cache *c, const struct tier_decoded *d, uint32_t idx,
				const struct batch **ret);
/* The decoding work so far, in the unit of plog_work(). */
uint64_t tier_cache_work(const struct tier_cache *c);

#endif
