/*
 * Maintains the key indexes that plog_keys.h reads. docs/internals/decisions/key-index.md has the
 * design.
 *
 * A log's index is a sequence of *runs*, which are files with the sorted keys of adjacent ranges of
 * offsets, and a *table* in memory for the newest records. An append extends a complete index. In
 * every other case, key_pool_step() or a lookup reads the rest from the log. A failure of the index
 * therefore never fails an append.
 */
#ifndef TOPICFS_STORE_KEY_INDEX_H
#define TOPICFS_STORE_KEY_INDEX_H

#include "store/log/plog.h"

/* The memory and the background work that the indexes of one store share. */
struct key_pool {
	/* The owner may change these. */
	uint64_t bytes_max;	/* of all tables; the cache of blocks may take an eighth more */
	uint32_t table_entries; /* a table with this many is written as a run */
	uint32_t merge_width;	/* this many runs of one size are merged; at most 8 */
	uint32_t slice_work;	/* of one step or lookup, in records */
	bool is_disk_full;	/* nothing may be written */

	/* The owner may read these. */
	uint64_t bytes;
	uint64_t work; /* rises with all progress */
	uint64_t discard_cnt, failure_cnt;
	uint32_t building_cnt; /* logs whose lookups may have to wait */
	/* Logs with work to do now, after a failure, and later for another reason. */
	struct list queue, failed, resting;

	/* Private. */
	struct list tables;	 /* oldest first */
	struct key_merge *merge; /* a stack, with the smallest on top */
	struct key_scratch *scratch;
	uint64_t retry_cnt;
};

void key_pool_init(struct key_pool *pool);
/* Call after plog_fini() of all its logs. */
void key_pool_fini(struct key_pool *pool);
/* The memory of the tables, the cache and the buffers. */
uint64_t key_pool_memory(const struct key_pool *pool);

static inline bool key_pool_has_work(const struct key_pool *pool)
{
	return pool->merge || !list_is_empty(&pool->queue);
}

/* Does a slice of work. Returns 0, or -EAGAIN as in disk.h. In both cases, *ret_ready is NULL or a
 * log whose lookups should be repeated. */
MUST_CHECK int key_pool_step(struct key_pool *pool, struct plog **ret_ready);

static inline bool key_pool_needs_retry(const struct key_pool *pool)
{
	return !list_is_empty(&pool->failed) || !list_is_empty(&pool->resting);
}

/* Call about once a second while key_pool_needs_retry(). */
static inline void key_pool_retry(struct key_pool *pool)
{
	pool->retry_cnt++;
	list_put_all(&pool->queue, &pool->failed);
	list_put_all(&pool->queue, &pool->resting);
}

/* An open log's index is maintained only between these two calls. */
void plog_keys_attach(struct plog *p, struct key_pool *pool);
void plog_keys_detach(struct plog *p);
/* Schedules a check for work. Call it after a change of config.key_index or of the log start. */
void plog_keys_wake(struct plog *p);
/* Writes the log's table, so that the next process need not rebuild it. Best effort. */
void plog_keys_flush(struct plog *p);
/* Closes the descriptors of the runs, and returns their number. */
unsigned plog_keys_close(struct plog *p);

/* Call with a batch that has just been appended. Plain lines need no `data`. */
void segment_keys_append(struct segment *seg, const struct batch_head *h, const uint8_t *desc,
			 const uint8_t *data);
/* Call when segment idx is replaced or removed. Unless the rewrite only removes records, lookups
 * wait until the segment has been indexed again. */
void plog_keys_on_rewrite(struct plog *p, uint32_t idx, bool only_removes);
/* Call before the log continues at this offset. It deletes the runs that reach past it. The log
 * needs no pool. Blocking. */
MUST_CHECK int plog_keys_cut(struct plog *p, int64_t offset, bool syncs);
/* Checks the headers and blocks of the runs. Fails with -EBADMSG and the first offset of a corrupt
 * run. The log needs no pool. Blocking. */
MUST_CHECK int plog_keys_verify(struct plog *p, int64_t *ret_start);

#endif
