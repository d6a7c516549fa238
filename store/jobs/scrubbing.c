/*
 * Schedules the scrubbing of segments (scrub.h), so that corruption is found before a reader needs
 * the data. repair_schedule.c acts on the results.
 *
 * The closed segments of all open logs, and the active segments of replicated logs, are numbered
 * consecutively and scrubbed one at a time, each once per log.scrub.interval.ms. The wall clock
 * selects the first segment after a startup, so a broker that restarts often still covers all of
 * them.
 */
#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "store/jobs/repair_schedule.h"
#include "store/log/plog_impl.h"
#include "store/log/scrub.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* Pause between two slices, which leaves the disk to other requests. */
#define PAUSE_MS 100

static bool is_replicated(const struct plog *p)
{
	return p->watermark != INT64_MAX;
}

/* Returns the number of segments to scrub. p is NULL if the log is not open. */
static uint32_t segment_cnt(const struct plog *p)
{
	const struct segment *active = p ? plog_active(p) : NULL;

	if (!active)
		return 0;
	if (is_replicated(p) && active->sized && (active->data_len || active->is_mirrored) &&
	    !plog_owes(p))
		return p->seg_cnt;
	return p->seg_cnt - 1;
}

static uint64_t count_segments(const struct store *s)
{
	uint64_t cnt = 0;

	LIST_FOREACH(node, &s->parts)
		cnt += segment_cnt(LIST_ENTRY(node, struct part, all)->plog);
	return cnt;
}

/* Returns the segment with this number, or NULL if there are fewer. */
static struct segment *find_segment(const struct store *s, uint64_t number)
{
	LIST_FOREACH(node, &s->parts) {
		const struct plog *p = LIST_ENTRY(node, struct part, all)->plog;

		if (number < segment_cnt(p))
			return p->segs[number];
		number -= segment_cnt(p);
	}
	return NULL;
}

/* Returns the segment to scrub now, or NULL, and schedules the next one in scrub.due_ms. */
static struct segment *take_next(struct store *s)
{
	int64_t interval_ms = s->config.scrub_ms;
	double part = (double)(MAX(store_steady_ms(s), 0) % interval_ms) / (double)interval_ms;
	uint64_t cnt = count_segments(s);

	if (!s->scrub.has_begun)
		s->scrub.next = (uint64_t)(part * (double)cnt);
	if (s->scrub.next >= cnt)
		s->scrub.next = 0;
	s->scrub.has_begun = cnt > 0;
	s->scrub.turn_ms = s->mono_ms + (cnt ? (int64_t)((uint64_t)interval_ms / cnt)
					     : MIN(interval_ms, STORE_SCRUB_LOOK_MS));
	s->scrub.due_ms = s->scrub.turn_ms;
	return find_segment(s, s->scrub.next++);
}

static void scrub_submit(struct store *s)
{
	int err = store_submit(s, &s->scrub.req, s);

	s->scrub.is_busy = !err;
	/* Readers wait for the repair of a suspect segment. If too many requests were in flight,
	 * the submission is retried after the pause. */
	s->scrub.due_ms = s->mono_ms + (!err && s->scrub.seg->is_suspect ? 0 : PAUSE_MS);
}

static void scrub_begin(struct store *s, struct segment *seg)
{
	if (scrub_new(seg, &s->scrub.scrub))
		return;
	/* Unlike a reference, a hold does not prevent the segment's files from being replaced. */
	segment_hold(seg);
	s->scrub.seg = seg;
	/* The scrub loads the pages from the disk again. */
	buf_fini(&s->scrub.seg->sendable);
	s->scrub.was_packed = seg->is_packed;
	seg->was_cut = false;
	s->scrub.req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = scrub_step, .buf = s->scrub.scrub
	};
	scrub_submit(s);
}

static bool is_in_log(const struct segment *seg)
{
	const struct plog *p = seg->plog;

	return p->seg_cnt && p->segs[plog_seg_of_offset(p, seg->base_offset)] == seg &&
	       !store_part_of(seg->plog)->deleted;
}

/* Whether the scrubbed files still belong to the log, unchanged. */
static bool is_current(const struct store *s)
{
	const struct segment *seg = s->scrub.seg;

	return is_in_log(seg) && seg->is_packed == s->scrub.was_packed && !seg->was_cut;
}

void scrub_soon(struct store *s, struct segment *seg)
{
	if (s->scrub.again || s->scrub.seg == seg)
		return;
	segment_hold(seg);
	s->scrub.again = seg;
	s->scrub.due_ms = MIN(s->scrub.due_ms, s->mono_ms);
}

void scrub_end(struct store *s)
{
	scrub_free(s->scrub.scrub);
	segment_unhold(s->scrub.seg);
	s->scrub.scrub = NULL;
	s->scrub.seg = NULL;
	s->scrub.due_ms = s->scrub.again ? s->mono_ms : MAX(s->scrub.turn_ms, s->mono_ms);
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
		if (found.damage)
			segment_distrust(s->scrub.seg);
		if (is_replicated(s->scrub.seg->plog))
			repair_on_scrubbed(s, s->scrub.seg, &found);
		else
			s->scrub.seg->damage = found.damage;
		scrub_tell(s->scrub.scrub, batch_cache_damage(s->cache));
	}
	scrub_end(s);
}

/* A repair needs its scrubs even if periodic scrubbing is disabled. */
static bool has_work(const struct store *s)
{
	return !s->scrub.is_busy && (s->config.scrub_ms || s->scrub.scrub || s->scrub.again);
}

void scrub_tick(struct store *s)
{
	struct segment *seg = s->scrub.again;

	if (!has_work(s) || s->mono_ms < s->scrub.due_ms)
		return;
	if (s->scrub.scrub && seg && !s->scrub.seg->is_suspect) {
		/* The periodic scrub yields, and repeats its segment afterward. */
		s->scrub.next--;
		s->scrub.turn_ms = 0;
		scrub_end(s);
	}
	if (s->scrub.scrub) {
		scrub_continue(s);
		return;
	}
	if (!seg)
		seg = take_next(s);
	else if (!is_in_log(seg) || seg == plog_active(seg->plog))
		seg = NULL;
	if (seg)
		scrub_begin(s, seg);
	segment_unhold(s->scrub.again);
	s->scrub.again = NULL;
}

int64_t scrub_deadline(const struct store *s)
{
	return has_work(s) ? s->scrub.due_ms : INT64_MAX;
}

void scrub_on_disk(struct store *s)
{
	s->scrub.is_busy = false;
}
