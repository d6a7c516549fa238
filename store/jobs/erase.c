#include "store/jobs/erase.h"

#include "lib/base/log.h"
#include "store/replica/copy.h"
#include "store/replica/tombstones.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* An fsync can wait for one write of this size. */
#define ZERO_BLOCKS 64
/* An erasure shortens the pause after a failed rewrite to this. */
#define RETRY_MS 10000

void store_erase_journal(struct store *s)
{
	s->erasure.is_wanted = s->erasure.has_spooled = true;
	s->erasure.end_block = -1;
}

bool store_is_erasing_journal(const struct store *s)
{
	return s->erasure.is_wanted || s->erasure.has_spooled;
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

/* Closes the active segment if it has records before `end`. Returns false if it must wait. */
static bool close_before(struct store *s, struct part *part, int64_t end)
{
	struct plog *p = part->plog;

	part->clean_after_ms = MIN(part->clean_after_ms, s->mono_ms + RETRY_MS);
	if (p->segs[p->seg_cnt - 1]->base_offset >= end)
		return true;
	return !s->failed && !part->cleaning && part->raise == R_NONE && !plog_roll(p, s->now_ms);
}

bool store_log_is_erased(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);
	const int64_t end = MIN(part->erase_end, p->next_offset);

	if (!p->seg_cnt || p->segs[0]->base_offset >= end)
		return true;
	return close_before(s, part, end) && p->config.compact && !p->is_damaged &&
	       !tombstones_await(s, p, end);
}

/* ---- Keys ---- */

/* The cleaner skips a segment that it has set aside. */
static bool is_intact(const struct plog *p, int64_t end)
{
	for (uint32_t i = 0; i < p->seg_cnt && p->segs[i]->base_offset < end; i++)
		if (p->segs[i]->set_aside)
			return false;
	return !p->is_damaged;
}

/* Replicas are compared by their last record, so it must stay. It can be an erased one only if an
 * unclean election has lost the tombstone, and then only until the next append. */
static bool may_erase_last(struct plog *p, const struct erased_keys *keys)
{
	int32_t epoch;

	return p->watermark != INT64_MAX && p->next_offset <= keys->end &&
	       (plog_epoch_before(p, p->next_offset, &epoch) || epoch <= keys->epoch);
}

/* Takes the array of the keys if it starts a job. */
static enum erase_result start_erasing(struct erasing *e, struct plog *p, struct erased_keys *keys)
{
	struct part *part = store_part_of(p);
	int64_t end = MIN(keys->end, p->next_offset);
	uint32_t idx = 0;

	if (!p->seg_cnt || p->segs[0]->base_offset >= end)
		return ERASE_DONE;
	if (may_erase_last(p, keys) || !close_before(e->store, part, end))
		return ERASE_BLOCKED;
	while (idx + 1 < p->seg_cnt && p->segs[idx]->base_offset < end)
		idx++;
	end = p->segs[idx]->base_offset;
	if (e->store->failed || p->is_unconfirmed || end > MIN(p->watermark, p->pinned_offset) ||
	    !is_intact(p, end) || e->store->mono_ms < part->clean_after_ms)
		return ERASE_BLOCKED;
	e->wants_turn = e->store->clean.part || part->raise != R_NONE;
	if (e->wants_turn)
		return ERASE_RUNNING;
	e->keys = *keys;
	keys->v = NULL;
	clean_begin(&e->store->clean, part, end, CLEAN_ERASE);
	return ERASE_RUNNING;
}

enum erase_result store_erase_keys(struct store *s, struct plog *p, const struct erased_keys *keys,
				   uint64_t index)
{
	struct erased_keys left = {};
	enum erase_result result;

	if (p->erased_index >= index)
		return ERASE_DONE;
	if (s->clean.part == store_part_of(p)) {
		s->erasure.wants_turn = s->clean.job != CLEAN_ERASE;
		return ERASE_RUNNING;
	}
	left.v = calloc(keys->cnt, sizeof(*left.v));
	if (!left.v)
		return ERASE_BLOCKED;
	for (const struct erased_key *k = keys->v; k < keys->v + keys->cnt; k++)
		if (k->index > p->erased_index && k->index <= index)
			erased_keys_add(&left, k);
	left.index = index;
	result = start_erasing(&s->erasure, p, &left);
	if (result == ERASE_DONE)
		p->erased_index = index;
	free(left.v);
	return result;
}

void erasure_on_rewritten(struct erasing *e)
{
	struct part *part = e->store->clean.part;

	if (is_intact(part->plog, part->clean_base))
		part->plog->erased_index = e->keys.index;
}

void store_erase_again(struct store *s, struct plog *p)
{
	p->erased_index = 0;
	if (s->clean.part == store_part_of(p))
		s->erasure.keys.index = 0;
}

void store_withdraw_segments(struct plog *p)
{
	LIST_FOREACH(pos, &p->gone)
		LIST_ENTRY(pos, struct segment, gone_link)->gone_end_pos = 0;
}

/* ---- The journal ---- */

bool store_is_deleting(const struct store *s)
{
	const struct deletion *d = &s->deletion;

	return d->topics.len || d->can_free || d->is_running || d->has_renamed ||
	       d->pos < d->names.len;
}

bool store_is_opening_logs(const struct store *s)
{
	return s->recovery.opening_cnt;
}

/* A journal that was turned off still has its contents. The checkpoint no longer refers to it. */
static void truncate_unused(struct erasing *e)
{
	int err = disk_truncate(e->store->disk, e->store->journal.fd, 0);

	if (err)
		LOG_AT(LOG_WARN, "journal", err, "cannot erase purged records");
	e->is_wanted = false;
}

void erasure_tick(struct erasing *e)
{
	const struct journal *j = &e->store->journal.ring;
	const int64_t cnt = (int64_t)j->block_cnt;
	int64_t at;

	if (e->has_spooled)
		e->has_spooled = spooling_stop(&e->store->spooling);
	if (e->is_wanted && e->store->journal.state == RING_NONE)
		truncate_unused(e);
	if (!e->is_wanted || e->store->journal.state != RING_ON || e->store->journal.pending_cnt)
		return;
	/* A renewed ring starts again at its first block. */
	if (e->seed != j->seed) {
		e->seed = j->seed;
		e->next_block = -cnt;
		e->end_block = -1;
	}
	if (e->end_block < 0)
		e->end_block = (int64_t)j->next_block;
	/* Ordinary writes have replaced the earlier blocks. */
	at = MAX(e->next_block, (int64_t)j->next_block - cnt);
	e->is_wanted = at < e->end_block;
	if (!e->is_wanted)
		return;
	if ((int64_t)j->usable < e->end_block) {
		ring_release(&e->store->journal, (uint64_t)e->end_block - 1);
		return;
	}
	/* Zeros and fsyncs take turns. */
	e->has_zeroed = !e->has_zeroed || list_is_empty(&e->store->journal.want);
	if (e->has_zeroed)
		e->next_block = at + ring_zero(&e->store->journal, (uint64_t)((at + cnt) % cnt),
					       (unsigned)MIN(e->end_block - at, ZERO_BLOCKS));
}
