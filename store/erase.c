/*
 * The journal is erased by ordinary writes, padded with empty blocks, until the ring has wrapped.
 * Recovery therefore needs no special case, and a block that it still needs is never overwritten.
 */
#include "store/erase.h"

#include "lib/base/log.h"
#include "store/store_impl.h"

/* An fsync can wait for one write of this size. */
#define PAD_BLOCKS 64U

void store_erase_journal(struct store *s)
{
	s->erasure.is_wanted = s->erasure.has_spooled = true;
	s->erasure.seed = 0;
}

void store_erase_log(struct store *s, struct plog *p)
{
	struct part *part = CONTAINER_OF(p, struct plog_box, plog)->part;

	if (s->failed)
		return;
	if (!part->cleaning && part->raise == R_NONE && plog_roll(p, s->now_ms))
		LOG_AT(LOG_WARN, p->dir, 0,
		       "cannot start a segment, so erasing purged records waits");
	part->erase_end = p->next_offset;
	if (!s->clean.part)
		s->clean.due_ms = MIN(s->clean.due_ms, s->mono_ms);
}

bool store_is_deleting(const struct store *s)
{
	const struct deletion *d = &s->deletion;

	return d->topics.len || d->can_free || d->is_running || d->has_renamed ||
	       d->pos < d->names.len;
}

bool store_is_opening_logs(const struct store *s)
{
	return s->opening_cnt;
}

/* A journal that was turned off still has its contents. The checkpoint no longer refers to it. */
static void truncate_unused(struct store *s)
{
	int err = disk_truncate(s->disk, s->lock_fd, 0);

	if (err)
		LOG_AT(LOG_WARN, "journal", err, "cannot erase purged records");
	s->erasure.is_wanted = false;
}

bool erasure_tick(struct store *s)
{
	struct journal *j = &s->journal;

	if (s->erasure.has_spooled)
		s->erasure.has_spooled = spooling_stop(s);
	if (s->erasure.is_wanted && s->ring == RING_NONE)
		truncate_unused(s);
	if (!s->erasure.is_wanted || s->ring != RING_ON || s->ring_pending)
		return false;
	/* A renewed ring starts again at its first block. */
	if (s->erasure.seed != j->seed) {
		s->erasure.seed = j->seed;
		s->erasure.end_block = j->next_block + j->block_cnt;
	}
	s->erasure.is_wanted = j->next_block < s->erasure.end_block;
	/* ring_step() frees space once half of the ring is used. The rest is left to fsync. */
	if (s->erasure.is_wanted && journal_used(j) <= j->block_cnt / 2 * JOURNAL_BLOCK)
		j->pad_blocks = MIN(j->mem_blocks, (size_t)PAD_BLOCKS);
	return true;
}
