/*
 * When logs are cleaned, or packed (packing.c), or mended (repair.c), and what must be stable
 * before: one log at a time, in slices of the tick.
 *
 *   C_IDLE --due--> C_RAISE --stable--> C_WORK --end, or an error--> C_IDLE
 *
 * C_RAISE goes through the states of a raised log start (enum raise_state), without raising it: all
 * of the log is synced in place, the checkpoint says so, and the journal forgets the segments that
 * are to be cleaned. From then on recovery neither begins in one of them nor puts anything back
 * into it, whatever generation it has.
 */
#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "store/log/clean.h"
#include "store/log/plog_impl.h"
#include "store/store_impl.h"

#include <stdlib.h>

/* Logs are looked at that often. */
#define CLEAN_CHECK_MS 15000
/* One that could not be cleaned is left alone for so long. */
#define CLEAN_RETRY_MS 600000
/* Other jobs wait this long for an erasure to ask again. */
#define ERASURE_TURN_MS 200
/* A step can open or create files, so it counts as at least this many bytes of a slice. */
#define STEP_BYTES_MIN (CLEAN_SLICE_BYTES / 16)

static int64_t check_ms(const struct store *s)
{
	return s->config.clean_check_ms ? s->config.clean_check_ms : CLEAN_CHECK_MS;
}

static int64_t hold_of(const struct part *part)
{
	return part->hold_offset ?: INT64_MAX;
}

/* What a look at a log has found. */
struct look {
	struct clean_state st;
	int64_t ready_end;   /* segments below may be cleaned */
	int64_t dirty;	     /* base offset of the first that is dirty, or ready_end */
	int64_t expired_end; /* behind the last one whose tombstones may go; 0: there is none */
};

/* Whether nobody may repeat what he wrote in segment idx, which is closed, and it is old enough. */
static int is_ready(struct store *s, struct plog *p, uint32_t idx, bool *ret)
{
	int64_t lag_ms = p->config.min_clean_lag_ms, newest_ms = INT64_MIN;
	const struct segment *seg = p->segs[idx];
	struct segment *next = p->segs[idx + 1];
	int r = segment_load(next);

	if (r)
		return r;
	*ret = p->watermark == INT64_MAX || next->generation || next->bad_head ||
	       seg->base_offset < store_part_of(p)->erase_end ||
	       next->created_ms <= s->now_ms - s->config.clean_copies_ms;
	if (!*ret || !lag_ms || !clean_is_dirty(seg->generation, seg->created_ms))
		return 0;
	r = plog_seg_max_ts(p, idx, &newest_ms);
	*ret = newest_ms <= store_steady_ms(s) - lag_ms;
	return r;
}

static void look_at_segment(struct store *s, struct plog *p, uint32_t idx, struct look *l)
{
	const struct segment *seg = p->segs[idx];
	uint64_t bytes = seg->meta_len + seg->data_len;

	l->st.sealed_bytes += bytes;
	if (clean_is_dirty(seg->generation, seg->created_ms)) {
		if (!l->st.dirty_bytes)
			l->dirty = seg->base_offset;
		l->st.dirty_bytes += bytes;
		if (!seg->generation)
			l->st.dirty_since_ms = MIN(l->st.dirty_since_ms, seg->created_ms);
	} else if (!seg->no_tombstones &&
		   p->segs[idx + 1]->base_offset <= hold_of(store_part_of(p)) &&
		   clean_drops_tombstones(seg->generation, seg->created_ms, store_steady_ms(s),
					  p->config.delete_retention_ms)) {
		l->expired_end = p->segs[idx + 1]->base_offset;
	}
}

/* loads: so many heads may be read for it. -EINPROGRESS: it would take more. */
static int look_at(struct store *s, struct plog *p, unsigned *loads, struct look *ret)
{
	struct look l = { .st = { .dirty_since_ms = INT64_MAX, .idle_since_ms = p->mtime_ms } };

	/* Not the last one, nor what may be cut yet. */
	for (uint32_t i = 0; !p->is_unconfirmed && i + 1 < p->seg_cnt &&
			     p->segs[i + 1]->base_offset <= p->watermark;
	     i++) {
		struct segment *seg = p->segs[i];
		bool is_new = !p->segs[i + 1]->loaded, ready = false;
		int r;

		if (p->config.awaits_upload && p->segs[i + 1]->base_offset > p->uploaded_end)
			break;
		if (p->segs[i + 1]->base_offset > p->pinned_offset)
			break;
		if (is_new && !*loads)
			return -EINPROGRESS;
		*loads -= is_new;
		r = segment_load(seg);
		if (!r)
			r = is_ready(s, p, i, &ready);
		if (r && r != -EIO)
			return r;
		if (!r && !ready)
			break;
		l.ready_end = p->segs[i + 1]->base_offset;
		/* Of what stays as it is nothing is due. */
		if (!r && !seg->set_aside)
			look_at_segment(s, p, i, &l);
	}
	if (!l.st.dirty_bytes)
		l.dirty = l.ready_end;
	*ret = l;
	return 0;
}

/* Up to where the log is to be cleaned, and why it more than others: dirty bytes. False: it is not
 * due. */
static bool is_due(struct store *s, struct part *part, const struct look *l, int64_t *ret_end,
		   uint64_t *ret_weight)
{
	const struct plog *p = part->plog;
	bool is_dirty = clean_is_due(&l->st, &p->config, store_steady_ms(s)) ||
			(l->st.dirty_bytes && l->dirty < MAX(part->erase_end, part->wanted_end));

	*ret_end = is_dirty ? l->ready_end : l->expired_end;
	*ret_weight = is_dirty ? l->st.dirty_bytes : 1;
	return *ret_end > 0;
}

/* The log with the most to clean, and its end. */
static struct part *find_due(struct store *s, int64_t *ret_end)
{
	unsigned loads = CLEAN_LOADS_MAX;
	struct part *best = NULL;
	uint64_t most = 0, dirty = 0;

	PART_FOREACH(part, &s->parts, all) {
		struct look l;
		uint64_t weight;
		int64_t end;
		int r;

		if (!part->plog || !part->plog->config.compact || part->raise != R_NONE ||
		    s->mono_ms < part->clean_after_ms)
			continue;
		r = plog_roll_idle(part->plog, s->now_ms);
		/* On a full disk it stays open. */
		if (!r || r == -ENOSPC)
			r = look_at(s, part->plog, &loads, &l);
		/* The next tick goes on. */
		if (r == -EINPROGRESS)
			return NULL;
		if (r) {
			part->clean_after_ms = s->mono_ms + CLEAN_RETRY_MS;
			continue;
		}
		part->plog->cleaned_offset = l.dirty;
		dirty += l.st.dirty_bytes;
		if (is_due(s, part, &l, &end, &weight) && weight > most) {
			most = weight;
			best = part;
			*ret_end = end;
		}
	}
	s->stats.dirty_bytes = dirty;
	if (!best)
		s->clean.due_ms = clock_add(s->mono_ms, check_ms(s));
	return best;
}

void clean_begin(struct store *s, struct part *part, int64_t end, enum clean_job job)
{
	struct plog *p = part->plog;

	PRE(!s->clean.part);
	s->clean.due_ms = s->mono_ms;
	s->clean.job = job;
	s->clean.part = part;
	part->cleaning = true;
	part->clean_base = end;
	raise_begin(s, part, p->start_offset, p->start_pos);
}

static void clean_end(struct store *s)
{
	struct part *part = s->clean.part;
	struct cleaner_stats st = { 0 };

	if (s->clean.cleaner)
		cleaner_stats(s->clean.cleaner, &st);
	if (s->clean.packing)
		packing_tell(s->clean.packing, &s->stats);
	s->stats.segments_cleaned += st.segments;
	s->stats.bytes_cleaned += st.bytes_before - MIN(st.bytes_before, st.bytes_after);
	cleaner_free(s->clean.cleaner);
	packing_free(s->clean.packing);
	mending_free(s->clean.mending);
	free(s->erasure.keys.v);
	s->erasure.keys = (struct erased_keys){};
	part->cleaning = false;
	s->clean.cleaner = NULL;
	s->clean.packing = NULL;
	s->clean.mending = NULL;
	s->clean.part = NULL;
	/* There may be more to do. */
	s->clean.due_ms = clock_add(s->mono_ms,
				    st.segments || s->clean.job != CLEAN_RECORDS ? 0 : check_ms(s));
}

/* What is begun is removed, and the log stays as it is. */
static void clean_give_up(struct store *s, int err)
{
	static const char *const done[] = { [CLEAN_RECORDS] = "compacted",
					    [CLEAN_PACK] = "compressed",
					    [CLEAN_MEND] = "repaired",
					    [CLEAN_TRIM] = "trimmed",
					    [CLEAN_ERASE] = "erased" };
	const char *what = done[s->clean.job];
	struct part *part = s->clean.part;

	if (err == -EIO)
		LOG_AT(LOG_ERROR, part->plog->dir, err, "cannot be %s: %s", what,
		       part->plog->fault);
	else if (err != -ECANCELED)
		LOG_AT(LOG_WARN, part->plog->dir, err, "cannot be %s now", what);
	if ((s->clean.cleaner && cleaner_stop(s->clean.cleaner)) ||
	    (s->clean.packing && packing_forget(s->clean.packing)) ||
	    (s->clean.mending && mending_stop(s->clean.mending)))
		LOG_AT(LOG_WARN, part->plog->dir, 0, "cannot remove temporary segment files");
	if (s->clean.job != CLEAN_MEND)
		part->clean_after_ms = s->mono_ms + CLEAN_RETRY_MS;
	clean_end(s);
}

static uint32_t slots_max(const struct store *s)
{
	uint64_t cnt = s->config.clean_map_bytes / sizeof(struct clean_slot);

	return cnt ? (uint32_t)MIN(cnt, (uint64_t)UINT32_MAX) : CLEAN_SLOTS_MAX;
}

void clean_raised(struct store *s, struct part *part)
{
	struct plog *p = part->plog;
	int err = 0;

	PRE(s->clean.part == part && part->e.point.segment_base >= part->clean_base);
	/* A write of the journal may have told an earlier point of the same offset since. */
	if (p->synced.next_offset <= part->e.point.next_offset)
		p->synced = part->e.point;
	kept_part(s, part);
	switch (s->clean.job) {
	case CLEAN_RECORDS:
	case CLEAN_TRIM:
	case CLEAN_ERASE:
		err = cleaner_new(p, part->clean_base, store_steady_ms(s), slots_max(s),
				  &s->clean.cleaner);
		if (err)
			break;
		cleaner_set_stamp(s->clean.cleaner, s->now_ms);
		cleaner_hold_tombstones(s->clean.cleaner, hold_of(part));
		if (s->clean.job == CLEAN_TRIM)
			cleaner_set_trim(s->clean.cleaner);
		if (s->clean.job == CLEAN_ERASE)
			cleaner_set_erasure(s->clean.cleaner, &s->erasure.keys);
		break;
	case CLEAN_PACK:
		err = packing_new(p, part->clean_base, &s->clean.packing);
		break;
	case CLEAN_MEND:
		err = mending_new(p, &s->clean.mending);
		break;
	}
	if (err)
		clean_give_up(s, err);
	s->clean.tries = 0;
}

static void clean_submit(struct store *s)
{
	int err = store_submit(s, &s->clean.req, s);

	s->clean.is_ready = err == -EAGAIN;
	s->clean.is_busy = !err;
	if (err && err != -EAGAIN)
		store_fail(s, err, "sync", s->clean.part->plog->dir);
}

static void clean_sync(struct store *s)
{
	s->clean.req =
		(struct disk_req){ .op = DISK_OP_SYNC_SEGMENT, .dir = s->clean.part->plog->dir };
	cleaner_fds(s->clean.cleaner, &s->clean.req.fd, &s->clean.req.fd2);
	clean_submit(s);
}

/* Bytes that are not in the page cache: they are read in beside. */
static void clean_warm(struct store *s)
{
	/* The descriptor may be closed before a retry, so the step is repeated instead. */
	const int err = store_read_cold(s, &s->clean.req, 0);

	s->clean.tries++;
	s->clean.is_busy = !err;
	if (err && err != -EAGAIN)
		store_fail(s, err, "sync", s->clean.part->plog->dir);
}

static void clean_tell(struct store *s)
{
	struct cleaner_stats st;

	cleaner_stats(s->clean.cleaner, &st);
	if (s->clean.job == CLEAN_ERASE)
		erasure_on_rewritten(s);
	/* There were no tombstones that could go. */
	if (!st.segments) {
		clean_end(s);
		return;
	}
	LOG_AT(LOG_INFO, s->clean.part->plog->dir, 0,
	       "%s: %u segments, %llu records removed, %llu bytes reduced to %llu",
	       s->clean.job == CLEAN_ERASE ? "erased" : "compacted", st.segments,
	       (unsigned long long)st.records_gone, (unsigned long long)st.bytes_before,
	       (unsigned long long)st.bytes_after);
	clean_end(s);
}

/* A rename was begun that is not known to be stable. */
static void clean_later(struct store *s, int err)
{
	if (err == -EIO)
		store_fail(s, err, "rename", s->clean.part->plog->dir);
	else
		LOG_AT(LOG_WARN, s->clean.part->plog->dir, err,
		       "compaction is waiting for disk space");
	s->clean.due_ms = clock_add(s->mono_ms, check_ms(s));
}

/* Returns whether the next step can follow at once. */
static bool clean_step(struct store *s)
{
	enum cleaner_need need;
	bool nowait = s->disk->nowait;
	struct cleaner_stats before, st;
	int err;

	s->disk->nowait = s->clean.tries < DISK_MISSES_MAX;
	cleaner_stats(s->clean.cleaner, &before);
	err = cleaner_step(s->clean.cleaner, &need);
	cleaner_stats(s->clean.cleaner, &st);
	s->disk->nowait = nowait;
	if (st.set_aside != before.set_aside)
		LOG_AT(LOG_ERROR, s->clean.part->plog->dir, -EIO,
		       "compaction skipped %u corrupt segments: %s",
		       st.set_aside - before.set_aside, s->clean.part->plog->fault);
	if (err == -EAGAIN) {
		clean_warm(s);
		return false;
	}
	s->clean.tries = 0;
	if (err && cleaner_is_committed(s->clean.cleaner)) {
		clean_later(s, err);
		return false;
	}
	if (err) {
		clean_give_up(s, err);
		return false;
	}
	switch (need) {
	case CLEANER_STEP:
		break;
	case CLEANER_SYNC_FILES:
	case CLEANER_SYNC_DIR:
		clean_sync(s);
		break;
	case CLEANER_END:
		clean_tell(s);
		break;
	}
	return need == CLEANER_STEP;
}

/* A step ends with its segment. With one step per tick, a log of small segments would be compacted
 * more slowly the longer the broker's rounds take. */
static void clean_slice(struct store *s)
{
	uint32_t bytes = 0;

	s->clean.has_worked = true;
	while (bytes < CLEAN_SLICE_BYTES && clean_step(s))
		bytes += MAX(cleaner_step_bytes(s->clean.cleaner), STEP_BYTES_MIN);
}

/* The other jobs. */
static void beside_step(struct store *s)
{
	bool nowait = s->disk->nowait, has_req, is_end;
	struct mending *m = s->clean.mending;
	struct disk_req req;
	int err;

	s->disk->nowait = s->clean.tries < DISK_MISSES_MAX;
	err = m ? mending_step(s, m, &req, &has_req, &is_end)
		: packing_step(s, s->clean.packing, &req, &has_req, &is_end);
	s->disk->nowait = nowait;
	if (err == -EAGAIN) {
		clean_warm(s);
		return;
	}
	s->clean.tries = 0;
	if (err && m && mending_is_committed(m)) {
		clean_later(s, err);
	} else if (err) {
		clean_give_up(s, err);
	} else if (is_end) {
		clean_end(s);
	} else if (has_req) {
		s->clean.req = req;
		clean_submit(s);
	}
}

void clean_tick(struct store *s)
{
	enum clean_job job = CLEAN_RECORDS;
	struct part *part;
	int64_t end;

	s->clean.has_worked = false;
	if (s->clean.is_ready) {
		clean_submit(s);
		return;
	}
	if (s->mono_ms < s->clean.due_ms)
		return;
	if (s->clean.part) {
		if (s->clean.cleaner && !s->clean.is_busy)
			clean_slice(s);
		if ((s->clean.packing || s->clean.mending) && !s->clean.is_busy)
			beside_step(s);
		return;
	}
	if (s->space_full && retention_trim(s))
		return;
	if (s->erasure.wants_turn) {
		s->erasure.wants_turn = false;
		s->clean.due_ms = s->mono_ms + ERASURE_TURN_MS;
		return;
	}
	part = find_due(s, &end);
	/* All logs have been looked at, and none is to be cleaned. */
	if (!part && s->clean.due_ms > s->mono_ms) {
		job = CLEAN_PACK;
		part = packing_find(s, &end);
	}
	if (part)
		clean_begin(s, part, end, job);
}

void store_set_cleaning(struct store *s, int64_t interval_ms, uint64_t map_bytes)
{
	/* The next check may have been scheduled with a much longer interval. */
	if (interval_ms != s->config.clean_check_ms && !s->clean.part)
		s->clean.due_ms = MIN(s->clean.due_ms, s->mono_ms);
	s->config.clean_check_ms = interval_ms;
	s->config.clean_map_bytes = map_bytes;
}

void store_rest_cleaning(struct store *s, int64_t mono_ms)
{
	if (s->clean.cleaner && s->clean.has_worked)
		s->clean.due_ms = MAX(s->clean.due_ms, mono_ms);
}

int64_t clean_deadline(const struct store *s)
{
	bool has_begun = s->clean.cleaner || s->clean.packing || s->clean.mending;

	if (s->clean.part && (!has_begun || s->clean.is_busy))
		return INT64_MAX;
	return MAX(s->clean.due_ms, s->mono_ms);
}

void clean_on_disk(struct store *s)
{
	s->clean.is_busy = false;
	if (s->clean.part->deleted)
		clean_end(s);
	else if (s->clean.req.res < 0 && s->clean.req.op != DISK_OP_READ)
		store_fail(s, (int)s->clean.req.res, "sync", s->clean.part->plog->dir);
}

void clean_deleted(struct store *s, struct part *part)
{
	if (s->clean.part != part || s->clean.is_busy)
		return;
	s->clean.is_ready = false;
	clean_end(s);
}

int clean_stop(struct store *s)
{
	int err = 0;

	if (!s->clean.part)
		return 0;
	if (s->clean.cleaner && !s->clean.part->deleted) {
		err = cleaner_stop(s->clean.cleaner);
		if (err && !cleaner_is_committed(s->clean.cleaner)) {
			LOG_AT(LOG_WARN, s->clean.part->plog->dir, err,
			       "cannot remove temporary segment files");
			err = 0;
		}
	}
	if (s->clean.mending && !s->clean.part->deleted) {
		err = mending_stop(s->clean.mending);
		if (!mending_is_committed(s->clean.mending))
			err = 0;
	}
	/* What stays behind is removed by the next start. */
	if (s->clean.packing && !s->clean.part->deleted && packing_forget(s->clean.packing))
		LOG_AT(LOG_WARN, s->clean.part->plog->dir, 0,
		       "cannot remove temporary segment files");
	clean_end(s);
	return err;
}
