/*
 * What the store does by itself as time goes by (but retention.c), and where finished requests go.
 */
#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "store/store_impl.h"

#include <stdlib.h>

static uint64_t reserve_bytes(const struct store *s)
{
	uint64_t part =
		(uint64_t)((double)s->reserve.space.total_bytes * s->config.reserve_fraction);

	return MAX(part, s->config.reserve_bytes);
}

/* Asks the file system, and decides; with some distance between "full" and "free again". */
static void space_refresh(struct reserve *rs)
{
	uint64_t reserve;
	int err = disk_space(rs->store->disk, &rs->space);

	rs->appended_bytes = 0;
	rs->left_bytes = STORE_SPACE_BYTES;
	rs->due_ms = rs->store->mono_ms + STORE_SPACE_AGE_MS;
	if (err) {
		LOG_AT(LOG_WARN, "store", err, "cannot determine the free disk space");
		return;
	}
	reserve = reserve_bytes(rs->store);
	rs->store->stats.reserve_bytes = reserve;
	/* Appends and preallocation each get half of the space above the reserve. So the checks
	 * become more frequent as the disk fills, and neither can run far into the reserve. */
	rs->left_bytes = (rs->space.free_bytes - MIN(rs->space.free_bytes, reserve)) / 2;
	rs->store->disk->ahead_left = rs->left_bytes;
	rs->store->disk->is_limited = true;
	if (!rs->is_full && rs->space.free_bytes < reserve) {
		rs->is_full = true;
		store_tell(rs->store, STORE_SPACE, NULL, -ENOSPC,
			   "%llu MiB are free and the reserve is %llu MiB; rejecting writes",
			   (unsigned long long)(rs->space.free_bytes / MIB),
			   (unsigned long long)(reserve / MIB));
	} else if (rs->is_full && rs->space.free_bytes >= reserve + reserve / 8) {
		rs->is_full = false;
		store_tell(rs->store, STORE_SPACE, NULL, 0,
			   "%llu MiB are free; accepting writes again",
			   (unsigned long long)(rs->space.free_bytes / MIB));
	}
}

int space_check(struct reserve *rs)
{
	if (rs->appended_bytes >= STORE_SPACE_BYTES || !rs->space.total_bytes)
		space_refresh(rs);
	return rs->is_full ? -ENOSPC : 0;
}

void store_update_space(struct store *s)
{
	if (!s->reserve.left_bytes && !s->reserve.is_full)
		space_refresh(&s->reserve);
}

int space_check_copy(struct reserve *rs)
{
	/* Replicas may use half of the reserve, for which there is no budget. */
	if (!rs->left_bytes)
		space_refresh(rs);
	return space_check(rs) && rs->space.free_bytes < reserve_bytes(rs->store) / 2 ? -ENOSPC : 0;
}

int store_check_space(struct store *s)
{
	return space_check(&s->reserve);
}

int store_check_room(struct store *s, uint64_t bytes)
{
	space_refresh(&s->reserve);
	if (!s->reserve.space.total_bytes)
		return 0;
	return s->reserve.is_full || s->reserve.space.free_bytes < reserve_bytes(s) + bytes
		       ? -ENOSPC
		       : 0;
}

int store_fsync(struct store *s, struct plog *p, int64_t now_ms, uint64_t token)
{
	struct part *part = store_part_of(p);
	struct store_note *n;
	int err;

	if (s->failed)
		return -EIO;
	if (p->next_offset <= p->synced.next_offset)
		return 0;
	/* What is owed is described with all that comes before the journal's next write. */
	err = store_note_new(s, STORE_SYNCED, token, &n);
	if (err)
		return err;
	n->plog = p;
	list_put(&part->next, &n->link);
	if (part->fsync == F_IDLE) {
		part->fsync = F_WANT;
		list_put(&s->journal.want, &part->fsync_link);
	}
	return -EINPROGRESS;
}

/* Each damaged place is told once, when it is met first. */
static void tell_damage(struct store *s)
{
	const char *object, *sentence;

	while (damage_next(batch_cache_damage(s->cache), &object, &sentence)) {
		s->stats.damaged++;
		LOG_AT(LOG_ERROR, object, -EIO, "%s", sentence);
	}
}

void store_kick(struct store *s)
{
	s->disk->round++;
	tell_damage(s);
	if (!list_is_empty(&s->sync.queue))
		sync_pump(&s->sync);
	if (s->journal.unsubmitted_cnt || !list_is_empty(&s->journal.want) ||
	    !list_is_empty(&s->journal.points) || !list_is_empty(&s->retention.raising))
		journal_kick(&s->journal);
}

void store_on_disk(struct store *s, struct disk_req *req)
{
	PRE(req->owner == STORE_OWNER && s->reqs_under_way);
	s->reqs_under_way--;
	if (s->cuts.has_waiters) {
		s->cuts.has_waiters = false;
		s->backlog.has_waiters = true;
		backlog_wake(&s->backlog);
	}
	if (req == &s->journal.reqs[0] || req == &s->journal.reqs[1]) {
		if (!journal_on_disk(&s->journal))
			return;
	} else if (req == &s->checkpoint.req) {
		ckpt_on_disk(&s->checkpoint);
	} else if (req == &s->journal.creation.req) {
		ring_make_step(&s->journal);
	} else if (req == &s->deletion.req) {
		deletion_on_disk(&s->deletion);
	} else if (req == &s->clean.req) {
		clean_on_disk(&s->clean);
	} else if (req == &s->scrub.req) {
		scrub_on_disk(&s->scrub);
	} else if (req == &s->sequences.req) {
		sequences_job_on_disk(&s->sequences);
	} else if (req == &s->allocation.req) {
		allocation_on_disk(&s->allocation);
	} else if (req == &s->retention.req) {
		s->retention.is_reading = false;
	} else if (req == &s->indexing.req) {
		s->indexing.is_reading = false;
	} else if (req == &s->cuts.req) {
		s->cuts.synced = s->cuts.submitted;
		if (req->res < 0)
			store_fail(s, (int)req->res, "fsync", "debts or the data directory");
	} else if (!backlog_on_disk(&s->backlog, req) && !saving_on_disk(s, req) &&
		   !store_opening_on_disk(&s->recovery, req)) {
		sync_on_disk(&s->sync, req->ctx);
		ring_step(&s->journal);
		sync_aged(&s->sync);
		sync_early(&s->descriptors);
	}
	asks_step(&s->retention);
	store_kick(s);
}

/* One step in raising a log's start, or in making it ready to be cleaned; see retention.h. */
void raise_step(struct store *s, struct part *part)
{
	struct plog *p = part->plog;
	uint64_t bytes = plog_bytes(p);
	int64_t start = p->start_offset;
	uint32_t cnt = p->seg_cnt;
	int err;

	switch (part->raise) {
	case R_SEQUENCES:
		part->raise = R_CKPT_WAIT;
		ckpt_begin(&s->checkpoint);
		return;
	case R_CKPT:
		if (s->journal.state == RING_ON) {
			part->raise = R_FORGET;
			return;
		}
		break;
	case R_FORGET_WRITE:
		break;
	case R_NONE:
	case R_SYNC:
	case R_CKPT_WAIT:
	case R_FORGET:
		return;
	}
	part->raise = R_NONE;
	list_remove(&part->raise_link);
	if (part->cleaning) {
		clean_raised(&s->clean, part);
		return;
	}
	part->e.start_offset = part->raise_offset;
	part->e.start_pos = part->raise_pos;
	err = plog_raise_start(p, part->raise_offset, part->raise_pos);
	if (err)
		LOG_AT(LOG_ERROR, p->dir, err, "segments below the log start cannot be deleted");
	bytes -= MIN(bytes, plog_bytes(p));
	s->stats.segments_deleted += cnt - MIN(cnt, p->seg_cnt);
	s->stats.bytes_deleted += bytes;
	retention_done(&s->retention, part, (uint64_t)(p->start_offset - start), bytes);
	store_tell(s, STORE_START_RAISED, p, 0, "%s", "");
	/* Room may be free now, and writers wait for it. */
	space_refresh(&s->reserve);
}

bool describes_later(int err)
{
	return err == -EAGAIN || err == -EMFILE || err == -ENFILE || err == -ENOMEM ||
	       disk_is_full(err);
}

/* Describes what has been owed for long enough. */
static void describe_due(struct describing *d)
{
	if (d->store->mono_ms < d->due_ms)
		return;
	d->due_ms = 0;
	LIST_FOREACH_SAFE(node, tmp, &d->owing) {
		struct plog *p = LIST_ENTRY(node, struct plog, debt_link);
		struct part *part = store_part_of(p);
		int64_t age = d->store->now_ms - part->debt_since_ms;
		int err;

		/* Ordered by age; a clock that went back counts as due. */
		if (age >= 0 && age < STORE_DEBT_AGE_MS)
			return;
		d->store->disk->round++; /* nobody holds a descriptor of the one before */
		err = plog_describe(p);
		if (describes_later(err)) {
			d->due_ms = d->store->mono_ms + STORE_DEBT_RETRY_MS;
			return;
		}
		if (err)
			store_fail(d->store, err, "describing", p->dir);
		list_remove(node);
	}
}

static void watch_clock(struct store *s, int64_t now_ms, int64_t mono_ms)
{
	int64_t skew = now_ms - mono_ms, jump = s->ticked ? skew - s->skew_ms : 0;

	s->skew_ms = skew;
	s->now_ms = now_ms;
	s->mono_ms = mono_ms;
	steady_tick(&s->steady, jump);
	if (llabs(jump) >= STORE_CLOCK_JUMP_MS)
		store_tell(s, STORE_CLOCK, NULL, 0, "the clock jumped by %lld ms%s",
			   (long long)jump,
			   s->steady.is_held ? "; time-based expiry is paused until the clock is "
					       "steady for an hour"
					     : "");
	if (s->ticked)
		return;
	s->ticked = true;
	s->retention.due_ms = clock_add(mono_ms, s->config.retention_check_ms);
	s->descriptors.idle_due_ms = mono_ms + STORE_IDLE_MS;
	s->clean.due_ms = mono_ms;
	s->scrub.due_ms = mono_ms + MIN(s->config.scrub_ms, SCRUB_IDLE_MS);
	s->checkpoint.due_ms = s->checkpoint.due_ms ? mono_ms + STORE_CHECKPOINT_AGE_MS : 0;
	/* Of logs that were opened before there was a clock. */
	LIST_FOREACH(node, &s->sync.unsynced)
		LIST_ENTRY(node, struct part, unsynced_link)->unsynced_ms = mono_ms;
}

void store_tick(struct store *s, int64_t now_ms, int64_t mono_ms)
{
	s->disk->round++;
	watch_clock(s, now_ms, mono_ms);
	if (s->failed)
		return;
	describe_due(&s->describing);
	spooling_tick(&s->spooling);
	sync_late(&s->sync);
	if (s->journal.state == RING_WANTED)
		ring_make_step(&s->journal);
	if (mono_ms >= s->reserve.due_ms)
		space_refresh(&s->reserve);
	retention_tick(&s->retention);
	idle_tick(&s->descriptors);
	batch_cache_age(s->cache, mono_ms);
	if (s->checkpoint.is_wanted || (s->checkpoint.due_ms && mono_ms >= s->checkpoint.due_ms))
		ckpt_begin(&s->checkpoint);
	backlog_tick(&s->backlog);
	clean_tick(&s->clean);
	scrub_tick(&s->scrub);
	indexing_tick(&s->indexing);
	stall_tick(&s->stall);
	sequences_job_tick(&s->sequences);
	asks_step(&s->retention);
	ring_step(&s->journal);
	sync_aged(&s->sync);
	sync_early(&s->descriptors);
	deletion_tick(&s->deletion);
	erasure_tick(&s->erasure);
	store_kick(s);
}

int64_t store_deadline(const struct store *s)
{
	int64_t due = MIN(MIN(retention_deadline(&s->retention), s->descriptors.idle_due_ms),
			  clean_deadline(&s->clean));

	due = MIN(due, MIN(scrub_deadline(&s->scrub), stall_deadline(&s->stall)));
	due = MIN(due, MIN(indexing_deadline(&s->indexing), spooling_deadline(&s->spooling)));
	if (!s->ticked || s->journal.state == RING_WANTED)
		return s->mono_ms;
	if (!list_is_empty(&s->describing.owing)) {
		const struct plog *p = LIST_ENTRY(s->describing.owing.next, struct plog, debt_link);
		int64_t at = CONTAINER_OF(p, struct plog_box, plog)->part->debt_since_ms +
			     STORE_DEBT_AGE_MS - s->skew_ms;

		/* A clock that jumped since the last tick must not put this off. */
		at = MIN(at, s->mono_ms + STORE_CLOCK_JUMP_MS);
		due = MIN(due, MAX(at, s->describing.due_ms));
	}
	if (s->checkpoint.due_ms)
		due = MIN(due, s->checkpoint.due_ms);
	if (!list_is_empty(&s->sync.late))
		due = MIN(due, s->sync.late_ms);
	if (!list_is_empty(&s->sync.queue) || s->sequences.is_unsubmitted)
		due = MIN(due, s->mono_ms + STORE_DEBT_RETRY_MS);
	if (!list_is_empty(&s->sync.unsynced) && s->sync.cnt < STORE_SYNCS_BACKGROUND) {
		const struct part *part =
			LIST_ENTRY(s->sync.unsynced.next, struct part, unsynced_link);

		due = MIN(due, MAX(part->unsynced_ms, 0) + STORE_UNSYNCED_MS);
	}
	if (s->reserve.is_full || s->backlog.dirty_bytes > s->config.dirty_bytes_max)
		due = MIN(due, s->reserve.due_ms);
	return MIN(due, deletion_deadline(&s->deletion));
}
