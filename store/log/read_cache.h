/*
 * A cache of the pieces of segments that are expensive to read: decoded batches, or decompressed
 * frames.
 *
 * A merge or a queue visits its partitions in turn, and takes a few records from each. Any fixed
 * number of entries is therefore too small for some topic, and every visit then decodes a whole
 * piece. This cache instead keeps the *current* piece of every reader, as far as its memory allows.
 *
 * A piece is *spent* once a later piece of its log has been loaded. Only a few spent pieces are
 * kept, and the memory of the others is reused, so a reader that moves forward does not make the
 * cache grow. A second reader further back may have to load its piece again, but only once for each
 * piece that the first one loads.
 */
#ifndef TOPICFS_STORE_READ_CACHE_H
#define TOPICFS_STORE_READ_CACHE_H

#include "lib/base/table.h"

#include <stddef.h>

/* Identifies a segment. Any numbers will do, if they are equal only for the same log or segment. */
struct cache_key {
	uint64_t log, segment;
	int64_t base; /* orders the segments of a log */
};

/* The first member of the owner's struct, whose other members start as zeros. */
struct cache_entry {
	struct cache_key key;
	uint64_t pos, end;

	/* Private. */
	struct table_link by_log; /* only while is_valid */
	struct list link;
	uint64_t tick; /* of the last use; 0: it may be reused at once */
	size_t bytes;
	bool is_valid, is_spent;
};

struct read_cache {
	size_t max_bytes; /* the newest entry may exceed it */

	/* Private. */
	size_t entry_size;
	void (*fini)(struct cache_entry *e);
	struct hash_table by_log;
	struct list current, spent; /* the least recently used first */
	unsigned cnt, spent_cnt;
	size_t bytes, spent_bytes;
	uint64_t tick, aged_tick;
};

#define READ_CACHE_BYTES_MIN ((size_t)32 << 20)

/* `fini` frees what an entry owns. */
void read_cache_init(struct read_cache *c, size_t entry_size, void (*fini)(struct cache_entry *e));
/* Frees all entries. The cache stays usable. */
void read_cache_clear(struct read_cache *c);

/* Returns the segment's valid entry after `e`, or its first one if e is NULL. NULL at the end. */
struct cache_entry *read_cache_next(const struct read_cache *c, struct cache_key key,
				    const struct cache_entry *e);
/* The current entry that was used last, or NULL. */
struct cache_entry *read_cache_newest(const struct read_cache *c);
/* Call on a hit. */
void read_cache_use(struct read_cache *c, struct cache_entry *e);
/* No reader is likely to need e again, so the next piece reuses its memory. */
void read_cache_release(struct read_cache *c, struct cache_entry *e);
/* Invalidates all entries of the segment. */
void read_cache_forget(struct read_cache *c, struct cache_key key);

/* Returns an invalid entry for the piece at pos, or NULL without memory. It may still own the
 * buffers of another piece. Any other entry may be freed. */
struct cache_entry *read_cache_take(struct read_cache *c, struct cache_key key, uint64_t pos);
/* Reports the memory that a taken entry owns. */
void read_cache_charge(struct read_cache *c, struct cache_entry *e, size_t bytes);
/* Makes a taken entry valid. The next piece of its segment starts at `end`. */
void read_cache_put(struct read_cache *c, struct cache_entry *e, uint64_t end);

/* Frees the entries that were not used since the last call, except for a few small ones. Returns
 * their bytes. */
size_t read_cache_age(struct read_cache *c);

#endif
