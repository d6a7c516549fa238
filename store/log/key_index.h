/*
 * Maintains the key indexes that plog_keys.h reads. docs/internals/decisions/key-index.md has the
 * design.
 *
 * A segment's index always covers a prefix of the segment. An append extends a complete index. In
 * every other case, key_pool_step() or a lookup reads the rest from the log. A failure of the index
 * therefore never fails an append.
 */
#ifndef TOPICFS_STORE_KEY_INDEX_H
#define TOPICFS_STORE_KEY_INDEX_H

#include "store/log/plog.h"

/* The memory and the background work that the indexes of one store share. */
struct key_pool {
	/* The owner may change these. */
	uint64_t bytes_max;	/* of all tables */
	uint32_t table_entries; /* a table with this many is written as a run */
	uint32_t merge_width;	/* this many runs of one level are merged */
	uint32_t slice_work;	/* of one step or lookup, in records */
	bool is_disk_full;	/* nothing may be written */

	/* The owner may read these. */
	uint64_t bytes;
	uint64_t work; /* rises with all progress */
	uint64_t discard_cnt, failure_cnt;
	uint32_t building_cnt;	   /* logs whose lookups may have to wait */
	struct list queue, failed; /* logs with work to do, and those to retry later */

	/* Private. */
	struct list tables; /* oldest first */
	struct key_merge *merge;
	struct key_scratch *scratch;
};

void key_pool_init(struct key_pool *pool);
/* Call after plog_fini() of all its logs. */
void key_pool_fini(struct key_pool *pool);
/* The memory of the tables and of the fixed buffers. */
uint64_t key_pool_memory(const struct key_pool *pool);

static inline bool key_pool_has_work(const struct key_pool *pool)
{
	return pool->merge || !list_is_empty(&pool->queue);
}

/* Does a slice of work. Returns 0, or -EAGAIN as in disk.h. In both cases, *ret_ready is NULL or a
 * log whose lookups should be repeated. */
MUST_CHECK int key_pool_step(struct key_pool *pool, struct plog **ret_ready);

static inline void key_pool_retry(struct key_pool *pool)
{
	list_put_all(&pool->queue, &pool->failed);
}

/* An open log has an index only between these two calls. */
void plog_keys_attach(struct plog *p, struct key_pool *pool);
void plog_keys_detach(struct plog *p);
/* Schedules a check for work. Call it after a change of config.key_index. */
void plog_keys_wake(struct plog *p);
/* Writes the log's tables, so that the next process need not rebuild them. Best effort. */
void plog_keys_flush(struct plog *p);

/* Call with a batch that has just been appended. Plain lines need no `data`. */
void segment_keys_append(struct segment *seg, const struct batch_head *h, const uint8_t *desc,
			 const uint8_t *data);
/* Call before .meta continues from this length. It removes an index that covers more. Blocking. */
MUST_CHECK int segment_keys_cut(struct segment *seg, uint64_t meta_len, bool syncs);
void segment_keys_close(struct segment *seg);
/* Frees the index in memory. */
void segment_keys_forget(struct segment *seg);
/* Also removes its files. */
MUST_CHECK int segment_keys_unlink(struct segment *seg);
/* Checks the stored manifest and runs. Fails with -EBADMSG if they are corrupt, and
 * with -ENOENT if there is none. The log needs no pool. Blocking. */
MUST_CHECK int segment_keys_verify(struct segment *seg);

#endif
