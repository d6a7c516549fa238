#include "store/jobs/repair_schedule.h"
#include "store/log/plog_impl.h"
#include "store/log/scrub.h"
#include "store/store_impl.h"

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
static struct segment *take_next(struct scrubbing *sc)
{
	int64_t interval_ms = sc->store->config.scrub_ms;
	double part =
		(double)(MAX(store_steady_ms(sc->store), 0) % interval_ms) / (double)interval_ms;
	uint64_t cnt = count_segments(sc->store);

	if (!sc->has_begun)
		sc->next = (uint64_t)(part * (double)cnt);
	if (sc->next >= cnt)
		sc->next = 0;
	sc->has_begun = cnt > 0;
	sc->turn_ms = sc->store->mono_ms + (cnt ? (int64_t)((uint64_t)interval_ms / cnt)
						: MIN(interval_ms, SCRUB_IDLE_MS));
	sc->due_ms = sc->turn_ms;
	return find_segment(sc->store, sc->next++);
}

static void scrub_submit(struct scrubbing *sc)
{
	int err = store_submit(sc->store, &sc->req, sc);

	sc->is_busy = !err;
	/* Readers wait for the repair of a suspect segment. If too many requests were in flight,
	 * the submission is retried after the pause. */
	sc->due_ms = sc->store->mono_ms + (!err && sc->seg->is_suspect ? 0 : PAUSE_MS);
}

static void scrub_begin(struct scrubbing *sc, struct segment *seg)
{
	PRE(!sc->scrub && !sc->is_busy);
	if (scrub_new(seg, &sc->scrub))
		return;
	/* Unlike a reference, a hold does not prevent the segment's files from being replaced. */
	segment_hold(seg);
	sc->seg = seg;
	/* The scrub loads the pages from the disk again. */
	buf_fini(&sc->seg->sendable);
	sc->was_packed = seg->is_packed;
	seg->was_cut = false;
	sc->req = (struct disk_req){
		.op = DISK_OP_CALL, .fd = -1, .call = scrub_step, .buf = sc->scrub
	};
	scrub_submit(sc);
}

static bool is_in_log(const struct segment *seg)
{
	const struct plog *p = seg->plog;

	return p->seg_cnt && p->segs[plog_seg_of_offset(p, seg->base_offset)] == seg &&
	       !store_part_of(seg->plog)->deleted;
}

/* Whether the scrubbed files still belong to the log, unchanged. */
static bool is_current(const struct scrubbing *sc)
{
	const struct segment *seg = sc->seg;

	return is_in_log(seg) && seg->is_packed == sc->was_packed && !seg->was_cut;
}

void scrub_soon(struct scrubbing *sc, struct segment *seg)
{
	if (sc->again || sc->seg == seg)
		return;
	segment_hold(seg);
	sc->again = seg;
	sc->due_ms = MIN(sc->due_ms, sc->store->mono_ms);
}

static void scrub_end(struct scrubbing *sc)
{
	scrub_free(sc->scrub);
	segment_unhold(sc->seg);
	sc->scrub = NULL;
	sc->seg = NULL;
	sc->due_ms = sc->again ? sc->store->mono_ms : MAX(sc->turn_ms, sc->store->mono_ms);
}

void scrub_stop(struct scrubbing *sc)
{
	if (sc->scrub)
		scrub_end(sc);
	segment_unhold(sc->again);
	sc->again = NULL;
}

static void scrub_continue(struct scrubbing *sc)
{
	struct scrub_found found = scrub_found(sc->scrub);

	if (!found.err && !found.is_done) {
		scrub_submit(sc);
		return;
	}
	sc->store->stats.bytes_scrubbed += found.bytes;
	if (!found.err && is_current(sc)) {
		if (found.damage)
			segment_distrust(sc->seg);
		if (is_replicated(sc->seg->plog))
			repair_on_scrubbed(sc->store, sc->seg, &found);
		else
			sc->seg->damage = found.damage;
		scrub_tell(sc->scrub, batch_cache_damage(sc->store->cache));
	}
	scrub_end(sc);
}

/* A repair needs its scrubs even if periodic scrubbing is disabled. */
static bool has_work(const struct scrubbing *sc)
{
	return !sc->is_busy && (sc->store->config.scrub_ms || sc->scrub || sc->again);
}

void scrub_tick(struct scrubbing *sc)
{
	struct segment *seg = sc->again;

	if (!has_work(sc) || sc->store->mono_ms < sc->due_ms)
		return;
	if (sc->scrub && seg && !sc->seg->is_suspect) {
		/* The periodic scrub yields, and repeats its segment afterward. */
		sc->next--;
		sc->turn_ms = 0;
		scrub_end(sc);
	}
	if (sc->scrub) {
		scrub_continue(sc);
		return;
	}
	if (!seg)
		seg = take_next(sc);
	else if (!is_in_log(seg) || seg == plog_active(seg->plog))
		seg = NULL;
	if (seg)
		scrub_begin(sc, seg);
	segment_unhold(sc->again);
	sc->again = NULL;
}

int64_t scrub_deadline(const struct scrubbing *sc)
{
	return has_work(sc) ? sc->due_ms : INT64_MAX;
}

void scrub_on_disk(struct scrubbing *sc)
{
	PRE(sc->is_busy);
	sc->is_busy = false;
}
