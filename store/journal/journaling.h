/*
 * The journal makes the small appends of many partitions durable with one write. This part decides
 * what enters the ring and frees its space. journal.h lays out the bytes.
 *
 * At most one write is in flight. An fsync that arrives meanwhile joins the next one, or becomes a
 * sync in place (sync.h) if it is large, covers a new segment or finds no space:
 *
 *   F_IDLE --> F_WANT -------------------------> F_WRITE --> F_IDLE, or F_WANT for later callers
 *                +--> F_PLACE --> F_POINT --------^
 *                        +--> F_IDLE, if the ring cannot record the synced point
 *
 * A block is reused only after three steps, in this order. Its partitions are synced in place, a
 * checkpoint records that, and a completed write names a later start. Recovery would otherwise miss
 * acknowledged bytes. Likewise, a new ring is used only after a checkpoint has its seed.
 */
#ifndef TOPICFS_STORE_JOURNAL_JOURNALING_H
#define TOPICFS_STORE_JOURNAL_JOURNALING_H

#include "store/journal/journal.h"

enum fsync_state { F_IDLE, F_WANT, F_WRITE, F_PLACE, F_POINT };
/* The steps of the file's creation. In RING_MARK, it waits for the checkpoint. */
enum ring_state { RING_NONE, RING_WANTED, RING_ZEROS, RING_HEAD, RING_DIR, RING_MARK, RING_ON };

struct journaling {
	struct store *store;
	enum ring_state state;
	int fd, old_fd; /* each holds a lock on the data directory, or is -1 */
	bool is_direct;
	uint64_t seed; /* for checkpoints: of the ring that may have entries, or 0 */
	struct journal ring;
	struct journal_head head;
	struct list want, points, writing; /* the parts in F_WANT, F_POINT and F_WRITE */
	struct list parts;     /* those with entries that are not synced in place, oldest first */
	uint8_t *scratch;      /* owned; JOURNAL_FSYNC_MAX bytes */
	int64_t large_paid_ms; /* mono: large pieces have used their allowance until then */

	struct disk_req reqs[2];	       /* a write that wraps around has two pieces */
	unsigned pending_cnt, unsubmitted_cnt; /* the pieces, and the last ones that must wait */
	bool is_half_done;

	bool is_freeing, is_freeing_awaited; /* a truncation or a deletion may wait for that */
	uint64_t free_end;		     /* the blocks before this one are being freed */

	struct ring_creation {
		int fd;
		uint64_t pos, block_cnt;
		void *zeros; /* owned */
		struct disk_req req;
		struct journal_head head; /* a helper thread owns it and err in RING_HEAD */
		int err;
	} creation;
};

/* Starts the next write for all waiting partitions, unless one is in flight. */
void journal_kick(struct journaling *j);
/* Returns false while the write's other piece is in flight. */
bool journal_on_disk(struct journaling *j);
/* Advances the creation: call it in RING_WANTED, and when creation.req is complete. */
void ring_make_step(struct journaling *j);
void ring_step(struct journaling *j);
/* Whether the space that is being freed is needed soon. */
bool ring_is_urgent(const struct journaling *j);
/* The first block that a checkpoint would still need, and the call when that checkpoint is durable.
 */
uint64_t ring_needed_start(const struct journaling *j);
void ring_on_checkpoint(struct journaling *j, uint64_t start, uint64_t seed);
/* Starts the next step that moves ring.usable past this block. */
void ring_release(struct journaling *j, uint64_t block);
/* In place of a write, overwrites up to cnt unused blocks from this slot. Returns their number. */
unsigned ring_zero(struct journaling *j, uint64_t slot, unsigned cnt);
/* Starts an empty ring in a file that has zeros, or the ring `old`. Blocking. */
MUST_CHECK int ring_begin(struct journaling *j, int fd, uint64_t block_cnt,
			  const struct journal_head *old);
/* Discards all entries. Their bytes must be synced in place, and the checkpoint must record that.
 * No write may be in flight. Blocking. */
MUST_CHECK int ring_renew(struct journaling *j);

#endif
