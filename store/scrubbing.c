/*
 * Schedules the scrubbing of closed segments (scrub.h), so that corruption is found before a reader
 * needs the data, and starts repairs.
 *
 * The closed segments of all open logs are numbered consecutively and scrubbed one at a time, each
 * once per log.scrub.interval.ms. The wall clock selects the first segment after a startup, so a
 * broker that restarts often still covers all of them.
 */
#include "base/clock.h"
#include "base/log.h"
#include "store/copy.h"
#include "store/log/plog_impl.h"
#include "store/log/scrub.h"
#include "store/store_impl.h"

#include <errno.h>
#include <stdlib.h>

/* Pause between two slices, which leaves the disk to other requests. */
#define PAUSE_MS 100

/* Returns the number of closed segments. p is NULL if the log is not open. */
static uint32_t closed_cnt(const struct plog *p)
{
	return p && p->seg_cnt ? p->seg_cnt - 1 : 0;
}

static uint64_t count_closed(const struct store *s)
{
	uint64_t cnt = 0;

	LIST_FOREACH(node, &s->parts)
		cnt += closed_cnt(LIST_ENTRY(node, struct part, all)->plog);
	return cnt;
}

/* Returns the closed segment with this number, or NULL if there are fewer. */
static struct segment *find_closed(const struct store *s, uint64_t number)
{
	LIST_FOREACH(node, &s->parts) {
		const struct plog *p = LIST_ENTRY(node, struct part, all)->plog;

		if (number < closed_cnt(p))
			return p->segs[number];
		number -= closed_cnt(p);
	}
	return NULL;
}

/* Returns the segment to scrub now, or NULL, and schedules the next one in scrub.due_ms. */
static struct segment *take_next(struct store *s)
{
	int64_t interval_ms = s->config.scrub_ms;
	double part = (double)(MAX(store_steady_ms(s), 0) % interval_ms) / (double)interval_ms;
	uint64_t cnt = count_closed(s);

	if (!s->scrub.has_begun)
		s->scrub.next = (uint64_t)(part * (double)cnt);
	if (s->scrub.next >= cnt)
		s->scrub.next = 0;
	s->scrub.has_begun = cnt > 0;
	s->scrub.turn_ms = s->mono_ms + (cnt ? (int64_t)((uint64_t)interval_ms / cnt)
					     : MIN(interval_ms, STORE_SCRUB_LOOK_MS));
	s->scrub.due_ms = s->scrub.turn_ms;
	return find_closed(s, s->scrub.next++);
}

static void scrub_submit(struct store *s)
{
	int err = store_submit(s, &s->scrub.req, s);

	s->scrub.is_busy = !err;
	/* If too many requests were in flight, the submission is retried after the same pause. */
	s->scrub.due_ms = s->mono_ms + PAUSE_MS;
}

static void scrub_begin(struct store *s, struct segment *seg)
{
	if (scrub_new(seg, &s->scrub.scrub))
		return;
	/* Unlike a reference, a hold does not prevent the segment's files from being replaced. */
	segment_hold(seg);
	s->scrub.seg = seg;
	s->scrub.was_packed = seg->is_packed;
	s->scrub.req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = scrub_step, .buf = s->scrub.scrub
	};
	scrub_submit(s);
}

/* Whether the scrubbed files still belong to the log. */
static bool is_current(const struct store *s)
{
	const struct segment *seg = s->scrub.seg;
	const struct plog *p = seg->plog;

	return p->seg_cnt && p->segs[plog_seg_of_offset(p, seg->base_offset)] == seg &&
	       seg->is_packed == s->scrub.was_packed && !store_part_of(seg->plog)->deleted;
}

/* Notes the batches to fetch from another replica, if the log is replicated. */
static void note_corrupt_batches(struct plog *p, const struct scrub_found *found)
{
	size_t len = found->lack_cnt * sizeof(found->lacks[0]);

	free(p->lacks);
	p->lacks = len && p->watermark != INT64_MAX ? malloc(len) : NULL;
	p->lack_cnt = p->lacks ? found->lack_cnt : 0;
	if (p->lacks)
		memcpy(p->lacks, found->lacks, len);
}

/* Corrupt values are repaired in place. Any other corruption requires a rewrite. */
static void note_corruption(struct segment *seg, const struct scrub_found *found)
{
	struct plog *p = seg->plog;

	seg->damage = found->damage;
	seg->is_broken = found->damage > found->lack_cnt && p->watermark != INT64_MAX;
	p->has_broken |= seg->is_broken;
	if (found->lack_cnt && !seg->is_broken)
		note_corrupt_batches(p, found);
}

/* Schedules the segment to be scrubbed next. */
static void scrub_next(struct store *s, struct segment *seg)
{
	segment_hold(seg);
	s->scrub.again = seg;
	s->scrub.turn_ms = 0;
	if (!s->scrub.scrub)
		s->scrub.due_ms = s->mono_ms;
}

/* A reader has found corruption. Scrub that segment now instead of waiting for its turn. */
static void scrub_reported(struct store *s, struct plog *p)
{
	struct segment *seg = p->seg_cnt ? p->segs[plog_seg_of_offset(p, p->met_base)] : NULL;

	if (s->scrub.again)
		return;
	if (seg && seg != plog_active(p) && !seg->damage && s->config.scrub_ms)
		scrub_next(s, seg);
	p->met_base = -1;
}

int64_t store_lacks(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);
	int64_t end;

	if (p->met_base >= 0)
		scrub_reported(s, p);
	if (p->lack_cnt)
		return p->lacks[p->lack_cnt - 1];
	if (!p->has_broken || s->failed)
		return -1;
	if (s->clean.part)
		return s->clean.part == part && s->clean.mending ? mending_lacks(s->clean.mending)
								 : -1;
	if (part->raise == R_NONE && mending_find(p, &end))
		clean_begin(s, part, end, CLEAN_MEND);
	return -1;
}

int store_mend(struct store *s, struct plog *p, int64_t offset, const void *data, size_t len)
{
	struct segment *seg = p->segs[plog_seg_of_offset(p, offset)];
	int err;

	PRE(p->lack_cnt ? p->lacks[p->lack_cnt - 1] == offset : s->clean.mending != NULL);
	if (!p->lack_cnt)
		return mending_put(s, s->clean.mending, data, len);
	err = s->failed ? -EIO : plog_mend(p, offset, data, len);
	if (err)
		return err;
	sync_begin(s, store_part_of(p));
	if (--p->lack_cnt || s->scrub.again)
		return 0;
	scrub_next(s, seg);
	return 0;
}

void scrub_end(struct store *s)
{
	scrub_free(s->scrub.scrub);
	segment_unhold(s->scrub.seg);
	s->scrub.scrub = NULL;
	s->scrub.seg = NULL;
	s->scrub.due_ms = MAX(s->scrub.turn_ms, s->mono_ms);
}

static void scrub_continue(struct store *s)
{
	struct scrub_found found = scrub_found(s->scrub.scrub);

	if (!found.err && !found.is_done) {
		scrub_submit(s);
		return;
	}
	s->stats.bytes_scrubbed += found.bytes;
	if (!found.err && is_current(s)) {
		note_corruption(s->scrub.seg, &found);
		scrub_tell(s->scrub.scrub, batch_cache_damage(s->cache));
	}
	scrub_end(s);
}

void scrub_tick(struct store *s)
{
	struct segment *seg;

	if (!s->config.scrub_ms || s->scrub.is_busy || s->mono_ms < s->scrub.due_ms)
		return;
	if (s->scrub.scrub) {
		scrub_continue(s);
		return;
	}
	seg = s->scrub.again ? s->scrub.again : take_next(s);
	if (seg)
		scrub_begin(s, seg);
	segment_unhold(s->scrub.again);
	s->scrub.again = NULL;
}

int64_t scrub_deadline(const struct store *s)
{
	return s->config.scrub_ms && !s->scrub.is_busy ? s->scrub.due_ms : INT64_MAX;
}

void scrub_on_disk(struct store *s)
{
	s->scrub.is_busy = false;
}
