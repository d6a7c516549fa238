/*
 * The stored forms of a queue's state. group_record.h has the keys, and
 * docs/internals/disk-format.md has the layouts. A decoder fails with -EBADMSG, or with
 * -EPROTONOSUPPORT for another version, and then changes nothing.
 */
#ifndef TOPICFS_GROUPS_QUEUE_RECORD_H
#define TOPICFS_GROUPS_QUEUE_RECORD_H

#include "daemon/coordinators/core/queue.h"

/* ---- Chunks ---- */

/* Replaces the chunk at `base` with a stored one, or removes it if data is NULL. */
MUST_CHECK int queue_load(struct queue *q, int64_t base, const void *data, size_t len);
/* Whether `start` or a chunk has changed since queue_on_stored(). */
bool queue_has_changes(const struct queue *q);

/* Iterates over the chunks to store. Start with a zeroed struct, and do not change the queue. */
struct queue_changes {
	const struct list *pos;
	size_t removed_pos;
	bool are_removals;
};
/* Appends the next value to `out`, or nothing for a tombstone. Returns false at the end. Any prefix
 * of the changes is safe to store, if `start` is stored first. */
bool queue_next_change(const struct queue *q, struct queue_changes *it, struct buf *out,
		       int64_t *ret_base);
/* `start` and all changes are stored. */
void queue_on_stored(struct queue *q);
/* Appends the stored chunk without its state from `end` on, or nothing if none remains. */
MUST_CHECK int queue_fit_chunk(int64_t base, const void *data, size_t len, int64_t end,
			       struct buf *out);

/* ---- The dead letters of a partition ---- */

/* `offsets` may be empty. The decoder replaces them, and can also fail with -ENOMEM. */
void queue_letters_encode(uint64_t cnt, const struct marks *offsets, struct buf *out);
MUST_CHECK int queue_letters_decode(const void *data, size_t len, uint64_t *ret_cnt,
				    struct marks *offsets);

/* ---- The head of a queue ---- */

struct queue_head {
	uint64_t token_limit; /* all tokens so far are lower */
	uint32_t mount_cnt;
	const uint8_t *mounts; /* borrowed; the le32 node IDs of the mounts that may hold leases */
};
void queue_head_encode(const struct queue_head *h, struct buf *out);
MUST_CHECK int queue_head_decode(const void *data, size_t len, struct queue_head *ret);

/* ---- Claims, which a mount keeps for each of its streams ---- */

void queue_claim_encode(uint32_t partition, const struct queue_claim *claim, struct buf *out);
MUST_CHECK int queue_claim_decode(struct cursor *c, uint32_t *ret_partition,
				  struct queue_claim *ret);

#endif
