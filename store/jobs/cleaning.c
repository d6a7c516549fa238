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

void clean_begin(struct cleaning *c, struct part *part, int64_t end, enum clean_job job)
{
	struct plog *p = part->plog;

	PRE(!c->part);
	c->due_ms = c->store->mono_ms;
	c->job = job;
	c->part = part;
	part->cleaning = true;
	part->clean_base = end;
	raise_begin(&c->store->retention, part, p->start_offset, p->start_pos);
}

static void clean_end(struct cleaning *c)
{
	struct part *part = c->part;
	struct cleaner_stats st = { 0 };

	PRE(part->cleaning);
	if (c->cleaner)
		cleaner_stats(c->cleaner, &st);
	if (c->packing)
		packing_tell(c->packing, &c->store->stats);
	c->store->stats.segments_cleaned += st.segments;
	c->store->stats.bytes_cleaned += st.bytes_before - MIN(st.bytes_before, st.bytes_after);
	cleaner_free(c->cleaner);
	packing_free(c->packing);
	mending_free(c->mending);
	free(c->store->erasure.keys.v);
	c->store->erasure.keys = (struct erased_keys){};
	part->cleaning = false;
	c->cleaner = NULL;
	c->packing = NULL;
	c->mending = NULL;
	c->part = NULL;
	/* There may be more to do. */
	c->due_ms = clock_add(c->store->mono_ms,
			      st.segments || c->job != CLEAN_RECORDS ? 0 : check_ms(c->store));
}

/* What is begun is removed, and the log stays as it is. */
static void clean_give_up(struct cleaning *c, int err)
{
	static const char *const done[] = { [CLEAN_RECORDS] = "compacted",
					    [CLEAN_PACK] = "compressed",
					    [CLEAN_MEND] = "repaired",
					    [CLEAN_TRIM] = "trimmed",
					    [CLEAN_ERASE] = "erased" };
	const char *what = done[c->job];
	struct part *part = c->part;

	if (err == -EIO)
		LOG_AT(LOG_ERROR, part->plog->dir, err, "cannot be %s: %s", what,
		       part->plog->fault);
	else if (err != -ECANCELED)
		LOG_AT(LOG_WARN, part->plog->dir, err, "cannot be %s now", what);
	if ((c->cleaner && cleaner_stop(c->cleaner)) ||
	    (c->packing && packing_forget(c->packing)) || (c->mending && mending_stop(c->mending)))
		LOG_AT(LOG_WARN, part->plog->dir, 0, "cannot remove temporary segment files");
	if (c->job != CLEAN_MEND)
		part->clean_after_ms = c->store->mono_ms + CLEAN_RETRY_MS;
	clean_end(c);
}

static uint32_t slots_max(const struct store *s)
{
	uint64_t cnt = s->config.clean_map_bytes / sizeof(struct clean_slot);

	return cnt ? (uint32_t)MIN(cnt, (uint64_t)UINT32_MAX) : CLEAN_SLOTS_MAX;
}

void clean_raised(struct cleaning *c, struct part *part)
{
	struct plog *p = part->plog;
	int err = 0;

	PRE(c->part == part && part->e.point.segment_base >= part->clean_base);
	/* A write of the journal may have told an earlier point of the same offset since. */
	if (p->synced.next_offset <= part->e.point.next_offset)
		p->synced = part->e.point;
	kept_part(c->store, part);
	switch (c->job) {
	case CLEAN_RECORDS:
	case CLEAN_TRIM:
	case CLEAN_ERASE:
		err = cleaner_new(p, part->clean_base, store_steady_ms(c->store),
				  slots_max(c->store), &c->cleaner);
		if (err)
			break;
		cleaner_set_stamp(c->cleaner, c->store->now_ms);
		cleaner_hold_tombstones(c->cleaner, hold_of(part));
		if (c->job == CLEAN_TRIM)
			cleaner_set_trim(c->cleaner);
		if (c->job == CLEAN_ERASE)
			cleaner_set_erasure(c->cleaner, &c->store->erasure.keys);
		break;
	case CLEAN_PACK:
		err = packing_new(p, part->clean_base, &c->packing);
		break;
	case CLEAN_MEND:
		err = mending_new(p, &c->mending);
		break;
	}
	if (err)
		clean_give_up(c, err);
	c->tries = 0;
}

static void clean_submit(struct cleaning *c)
{
	int err = store_submit(c->store, &c->req, c);

	c->is_ready = err == -EAGAIN;
	c->is_busy = !err;
	if (err && err != -EAGAIN)
		store_fail(c->store, err, "sync", c->part->plog->dir);
}

static void clean_sync(struct cleaning *c)
{
	c->req = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT, .dir = c->part->plog->dir };
	cleaner_fds(c->cleaner, &c->req.fd, &c->req.fd2);
	clean_submit(c);
}

/* Bytes that are not in the page cache: they are read in beside. */
static void clean_warm(struct cleaning *c)
{
	/* The descriptor may be closed before a retry, so the step is repeated instead. */
	const int err = store_read_cold(c->store, &c->req, 0);

	c->tries++;
	c->is_busy = !err;
	if (err && err != -EAGAIN)
		store_fail(c->store, err, "sync", c->part->plog->dir);
}

static void clean_tell(struct cleaning *c)
{
	struct cleaner_stats st;

	cleaner_stats(c->cleaner, &st);
	if (c->job == CLEAN_ERASE)
		erasure_on_rewritten(&c->store->erasure);
	/* There were no tombstones that could go. */
	if (!st.segments) {
		clean_end(c);
		return;
	}
	LOG_AT(LOG_INFO, c->part->plog->dir, 0,
	       "%s: %u segments, %llu records removed, %llu bytes reduced to %llu",
	       c->job == CLEAN_ERASE ? "erased" : "compacted", st.segments,
	       (unsigned long long)st.records_gone, (unsigned long long)st.bytes_before,
	       (unsigned long long)st.bytes_after);
	clean_end(c);
}

/* A rename was begun that is not known to be stable. */
static void clean_later(struct cleaning *c, int err)
{
	if (err == -EIO)
		store_fail(c->store, err, "rename", c->part->plog->dir);
	else
		LOG_AT(LOG_WARN, c->part->plog->dir, err, "compaction is waiting for disk space");
	c->due_ms = clock_add(c->store->mono_ms, check_ms(c->store));
}

/* Returns whether the next step can follow at once. */
static bool clean_step(struct cleaning *c)
{
	enum cleaner_need need;
	bool nowait = c->store->disk->nowait;
	struct cleaner_stats before, st;
	int err;

	c->store->disk->nowait = c->tries < DISK_MISSES_MAX;
	cleaner_stats(c->cleaner, &before);
	err = cleaner_step(c->cleaner, &need);
	cleaner_stats(c->cleaner, &st);
	c->store->disk->nowait = nowait;
	if (st.set_aside != before.set_aside)
		LOG_AT(LOG_ERROR, c->part->plog->dir, -EIO,
		       "compaction skipped %u corrupt segments: %s",
		       st.set_aside - before.set_aside, c->part->plog->fault);
	if (err == -EAGAIN) {
		clean_warm(c);
		return false;
	}
	c->tries = 0;
	if (err && cleaner_is_committed(c->cleaner)) {
		clean_later(c, err);
		return false;
	}
	if (err) {
		clean_give_up(c, err);
		return false;
	}
	switch (need) {
	case CLEANER_STEP:
		break;
	case CLEANER_SYNC_FILES:
	case CLEANER_SYNC_DIR:
		clean_sync(c);
		break;
	case CLEANER_END:
		clean_tell(c);
		break;
	}
	return need == CLEANER_STEP;
}

/* A step ends with its segment. With one step per tick, a log of small segments would be compacted
 * more slowly the longer the broker's rounds take. */
static void clean_slice(struct cleaning *c)
{
	uint32_t bytes = 0;

	c->has_worked = true;
	while (bytes < CLEAN_SLICE_BYTES && clean_step(c))
		bytes += MAX(cleaner_step_bytes(c->cleaner), STEP_BYTES_MIN);
}

/* The other jobs. */
static void beside_step(struct cleaning *c)
{
	bool nowait = c->store->disk->nowait, has_req, is_end;
	struct mending *m = c->mending;
	struct disk_req req;
	int err;

	c->store->disk->nowait = c->tries < DISK_MISSES_MAX;
	err = m ? mending_step(c->store, m, &req, &has_req, &is_end)
		: packing_step(c->store, c->packing, &req, &has_req, &is_end);
	c->store->disk->nowait = nowait;
	if (err == -EAGAIN) {
		clean_warm(c);
		return;
	}
	c->tries = 0;
	if (err && m && mending_is_committed(m)) {
		clean_later(c, err);
	} else if (err) {
		clean_give_up(c, err);
	} else if (is_end) {
		clean_end(c);
	} else if (has_req) {
		c->req = req;
		clean_submit(c);
	}
}

void clean_tick(struct cleaning *c)
{
	enum clean_job job = CLEAN_RECORDS;
	struct part *part;
	int64_t end;

	c->has_worked = false;
	if (c->is_ready) {
		clean_submit(c);
		return;
	}
	if (c->store->mono_ms < c->due_ms)
		return;
	if (c->part) {
		if (c->cleaner && !c->is_busy)
			clean_slice(c);
		if ((c->packing || c->mending) && !c->is_busy)
			beside_step(c);
		return;
	}
	if (c->store->reserve.is_full && retention_trim(c->store))
		return;
	if (c->store->erasure.wants_turn) {
		c->store->erasure.wants_turn = false;
		c->due_ms = c->store->mono_ms + ERASURE_TURN_MS;
		return;
	}
	part = find_due(c->store, &end);
	/* All logs have been looked at, and none is to be cleaned. */
	if (!part && c->due_ms > c->store->mono_ms) {
		job = CLEAN_PACK;
		part = packing_find(c->store, &end);
	}
	if (part)
		clean_begin(c, part, end, job);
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

int64_t clean_deadline(const struct cleaning *c)
{
	bool has_begun = c->cleaner || c->packing || c->mending;

	if (c->part && (!has_begun || c->is_busy))
		return INT64_MAX;
	return MAX(c->due_ms, c->store->mono_ms);
}

void clean_on_disk(struct cleaning *c)
{
	PRE(c->is_busy && c->part);
	c->is_busy = false;
	if (c->part->deleted)
		clean_end(c);
	else if (c->req.res < 0 && c->req.op != DISK_OP_READ)
		store_fail(c->store, (int)c->req.res, "sync", c->part->plog->dir);
}

void clean_deleted(struct cleaning *c, struct part *part)
{
	if (c->part != part || c->is_busy)
		return;
	c->is_ready = false;
	clean_end(c);
}

int clean_stop(struct cleaning *c)
{
	int err = 0;

	if (!c->part)
		return 0;
	if (c->cleaner && !c->part->deleted) {
		err = cleaner_stop(c->cleaner);
		if (err && !cleaner_is_committed(c->cleaner)) {
			LOG_AT(LOG_WARN, c->part->plog->dir, err,
			       "cannot remove temporary segment files");
			err = 0;
		}
	}
	if (c->mending && !c->part->deleted) {
		err = mending_stop(c->mending);
		if (!mending_is_committed(c->mending))
			err = 0;
	}
	/* What stays behind is removed by the next start. */
	if (c->packing && !c->part->deleted && packing_forget(c->packing))
		LOG_AT(LOG_WARN, c->part->plog->dir, 0, "cannot remove temporary segment files");
	clean_end(c);
	return err;
}
