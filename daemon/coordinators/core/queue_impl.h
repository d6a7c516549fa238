/*
 * The containers of a queue: its chunks, heaps and keys.
 */
#ifndef TOPICFS_GROUPS_QUEUE_IMPL_H
#define TOPICFS_GROUPS_QUEUE_IMPL_H

#include "daemon/coordinators/core/queue.h"

#define CHUNK_WORDS (QUEUE_CHUNK_LEN / 64)

/*
 * The state of the offsets [base, base + QUEUE_CHUNK_LEN). In addition, all offsets of the *run*
 * [run_from, base) are done. When the last record of a chunk is done, the chunk joins the run of
 * the next one. Chunks and runs never overlap, and mark no offset below the queue's start.
 */
struct queue_chunk {
	int64_t run_from, base; /* multiples of QUEUE_CHUNK_LEN */
	uint64_t done[CHUNK_WORDS];
	struct queue_entry **entries; /* owned; in offset order */
	uint32_t entry_cnt, entry_cap;
	bool is_stored;
	struct list link; /* queue.changed */
	/* From the stored version, until queue_begin(). */
	int64_t top;
	int32_t epoch;
};

static inline bool chunk_has_bit(const struct queue_chunk *c, int64_t idx)
{
	return c->done[idx / 64] >> idx % 64 & 1;
}

/* ---- queue_chunks.c ---- */

/* The index of the first chunk that ends after `off`. */
uint32_t chunks_search(const struct queue *q, int64_t off);
struct queue_chunk *chunks_insert(struct queue *q, uint32_t idx, int64_t base);
/* Frees the chunk and its entries, which must not be in any list. */
void chunks_remove(struct queue *q, uint32_t idx);
uint32_t chunk_done_cnt(const struct queue_chunk *c);
/* Marks the chunk that contains `off` as changed. */
void chunks_touch(struct queue *q, int64_t off);
/* Creates a waiting entry. The record must not be done. */
struct queue_entry *entry_new(struct queue *q, int64_t off);
/* Replaces the entry's reason. Consecutive equal reasons share their memory. */
void entry_set_reason(struct queue_entry *e, const char *text, size_t len);
/* The entry must not be in any list. */
void entry_free(struct queue_entry *e);
/* The first entry at or after `off`, or NULL. */
struct queue_entry *entry_next(const struct queue *q, int64_t off);
/* Marks a range without entries as done, and advances the start. */
void chunks_finish(struct queue *q, int64_t from, int64_t to);
/* These two forget the state before or from an offset. There must be no entries in that part. */
void chunks_cut_from(struct queue *q, int64_t end);

/* ---- queue_keys.c ---- */

void heap_push(struct queue_heap *h, const struct queue_item *item);
struct queue_item heap_pop(struct queue_heap *h);
void heap_clear(struct queue_heap *h);

/* Takes the item's key and returns true, or makes the item wait for it. */
bool keys_acquire(struct queue_keys *k, const struct queue_item *item);
/* Takes a key even if another record has it. */
void keys_force(struct queue_keys *k, uint64_t key);
/* Returns true with the next record if that one holds the key now. */
bool keys_release(struct queue_keys *k, uint64_t key, struct queue_item *ret);
size_t keys_bytes(const struct queue_keys *k);
void keys_clear(struct queue_keys *k);

#endif
