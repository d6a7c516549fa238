/*
 * The store's operations on replicas: export, import and truncation.
 *
 * Several mechanisms protect a log from losing its tail. Truncation must make each of them forget
 * the old end first, in this order:
 *
 * 1. Wait for the log's requests in flight.
 * 2. Write a checkpoint with the new end, if the current one claims that more is durable.
 * 3. Restart the journal, if one of its entries refers to the log. Before that, data that other
 *    logs have only in the journal is synced in place.
 * 4. Erase the log's slots in the `debts` file, and remove `spool` if it has bytes of the log.
 * 5. Truncate the files (plog_truncate.c).
 *
 * After a crash between any two steps, the log ends at its old end or between that and the new end.
 *
 * release_end() does the first four steps in the background. Instead of restarting the journal, it
 * moves the journal's start past the log's entries.
 */
#include "store/replica/copy.h"

#include "lib/base/log.h"
#include "store/log/copy_mark.h"
#include "store/log/staged.h"
#include "store/log/start_mark.h"
#include "store/store_impl.h"

int store_export(struct store *s, struct plog *p, int64_t offset, size_t max_bytes, struct buf *b,
		 int64_t *ret_next)
{
	return s->failed ? -EIO : plog_export(p, offset, max_bytes, b, ret_next);
}

int store_defer_import(struct store *s, struct part *part)
{
	part->has_deferred_import = true;
	sync_begin(&s->sync, part);
	return -EINPROGRESS;
}

bool store_prepare_import(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);

	if (!part->has_deferred_import)
		return true;
	sequences_job_cancel(&s->sequences, part);
	part->has_deferred_import = part->syncing || !list_is_empty(&part->sync_link) ||
				    sequences_job_has(&s->sequences, part);
	s->cuts.has_waiters |= part->has_deferred_import;
	return !part->has_deferred_import;
}

static int import(struct store *s, struct plog *p, int64_t now_ms, const void *data, size_t len,
		  bool is_internal, bool syncs)
{
	int64_t old_end = p->next_offset;
	int err = s->failed ? -EIO : 0;

	if (!err && !is_internal)
		err = space_check_copy(&s->reserve);
	if (!err && s->version < STORE_FORMAT_VERSION)
		err = store_require_version(s, copy_directory_version(data, len));
	if (!err)
		err = store_part_make(s, p);
	if (!err)
		err = plog_import(p, now_ms, data, len, syncs);
	if (err && p->sync_failed)
		store_fail(s, err, "fsync", p->dir);
	if (p->next_offset != old_end)
		store_appended(s, p, len);
	if (err == -EINPROGRESS)
		return store_defer_import(s, store_part_of(p));
	/* Sync compacted data early, because the next segment has to wait until it is durable. */
	if (p->next_offset != old_end && p->segs[p->seg_cnt - 1]->generation &&
	    store_part_of(p)->unsynced_bytes > STORE_CLEANED_BYTES)
		sync_begin(&s->sync, store_part_of(p));
	return err;
}

int store_import(struct store *s, struct plog *p, int64_t now_ms, const void *data, size_t len,
		 bool is_internal)
{
	return import(s, p, now_ms, data, len, is_internal, true);
}

int store_import_soon(struct store *s, struct plog *p, int64_t now_ms, const void *data, size_t len,
		      bool is_internal)
{
	return import(s, p, now_ms, data, len, is_internal, false);
}

int store_mark_copy(struct store *s, struct plog *p, struct copy_mark m, bool syncs)
{
	const int err = store_part_make(s, p) ?: copy_mark_set(p, m, syncs);

	if (!err && staged_needs_sync(p))
		sync_begin(&s->sync, store_part_of(p));
	return err;
}

/* Whether no request in flight concerns this log, apart from compaction. */
static bool is_quiet(const struct store *s, const struct part *part)
{
	return !part->syncing && part->fsync == F_IDLE && list_is_empty(&part->sync_link) &&
	       part->raise == R_NONE && !sequences_job_has(&s->sequences, part) &&
	       !s->allocation.is_running;
}

static bool is_journal_idle(struct store *s, void *unused)
{
	return !s->journal.pending_cnt && !s->checkpoint.is_busy && !s->clean.is_busy;
}

/* Whether nothing in flight can write state of this log, the journal or the checkpoint. */
static bool is_idle(struct store *s, void *part)
{
	return is_journal_idle(s, NULL) && is_quiet(s, part);
}

/* Whether recovery could still replay a journal entry that refers to the log. */
static bool is_in_journal(const struct store *s, const struct part *part)
{
	return s->journal.state == RING_ON && part->ring_named != NO_BLOCK &&
	       part->ring_named >= s->journal.ring.usable;
}

int store_settle_log(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);
	struct plog_point point;
	bool has_new = false;
	int err;

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		has_new |= !p->segs[i]->head_synced;
	s->disk->round++; /* descriptors from the previous round are not in use and may be closed */
	err = plog_find_end(p, p->next_offset, &point);
	if (!err)
		err = store_plog_settle(s->disk, p);
	if (!err && has_new)
		err = disk_sync_dir(s->disk, ".");
	if (!err)
		part_synced(s, part, &point);
	return err;
}

/* Calls store_settle_log() for the chosen open logs. If they are many, it syncs them in parallel.
 */
static int settle_logs(struct store *s, store_part_fn *is_chosen, void *ctx)
{
	unsigned cnt = 0;
	int err = 0;

	PART_FOREACH(part, &s->parts, all)
		cnt += part->plog && is_chosen(ctx, part);
	if (cnt >= STORE_BATCH_MIN)
		err = sync_segments(s, is_chosen, ctx) ?: disk_sync_dir(s->disk, ".");
	if (err)
		store_fail(s, err, "fsync", "several partitions");
	PART_FOREACH(part, &s->parts, all)
		if (!err && part->plog && is_chosen(ctx, part))
			err = store_settle_log(s, part->plog);
	return err;
}

static bool is_unsynced_of(void *topic_id, const struct part *part)
{
	return part->plog->synced.next_offset < part->plog->next_offset &&
	       !memcmp(part->e.topic_id, topic_id, 16);
}

int store_settle_topic(struct store *s, const uint8_t topic_id[16])
{
	return settle_logs(s, is_unsynced_of, (void *)topic_id);
}

static bool is_journaled(void *unused, const struct part *part)
{
	return part->ring_first != NO_BLOCK;
}

/* Syncs in place all data that is durable only in the journal. */
static int settle_journal(struct store *s)
{
	return kept_settle(s) ?: settle_logs(s, is_journaled, NULL);
}

/* Erases the partition's slots in `debts`, so that they cannot restore truncated lines. Returns
 * whether the file and the data directory need a sync. */
static bool erase_debts(struct store *s, const struct part *part)
{
	bool found = false;

	for (size_t at = 0; s->describing.mem && at < DEBT_FILE_LEN; at += DEBT_SLOT_LEN / 2) {
		uint8_t *copy = (uint8_t *)s->describing.mem + at;

		if (memcmp(copy + 16, part->e.topic_id, 16) != 0 ||
		    le32_load(copy + 32) != part->e.partition)
			continue;
		memset(copy, 0, DEBT_SLOT_LEN / 2);
		found = true;
	}
	s->cuts.erased += found;
	return s->cuts.synced < s->cuts.erased;
}

static int forget_debts(struct store *s, const struct part *part)
{
	int err = spooling_forget(&s->spooling, part->plog);

	if (!err && erase_debts(s, part))
		err = (s->describing.mem ? disk_fsync(s->disk, s->describing.fd) : 0)
			      ?: disk_sync_dir(s->disk, ".");
	if (!err && s->cuts.submitted == s->cuts.synced)
		s->cuts.submitted = s->cuts.synced = s->cuts.erased;
	return err;
}

/* An empty segment has no later offset than `at`, but it is deleted too if it comes after it. */
static bool is_after(const struct plog_point *point, const struct plog_point *at)
{
	return point->next_offset > at->next_offset ||
	       (point->next_offset == at->next_offset && point->segment_base > at->segment_base);
}

/* Lowers every record of the log's durable end to `at`: the checkpoint, the journal and `debts`. */
static int forget_end(struct store *s, struct part *part, const struct plog_point *at)
{
	bool in_journal = is_in_journal(s, part);
	bool is_checkpointed = is_after(&part->e.point, at);
	int err = 0;

	if (is_checkpointed)
		part->e.point = *at;
	if (is_after(&part->plog->synced, at))
		part->plog->synced = *at;
	kept_part(s, part);
	if (is_checkpointed || in_journal || s->checkpoint.sequence < part->lowered_ckpt)
		err = ckpt_write_now(&s->checkpoint);
	if (!err && in_journal)
		err = ring_renew(&s->journal);
	return err ? err : forget_debts(s, part);
}

/* Prepares for truncation. Stops all background work on the log, and syncs the journal's contents
 * in place if the journal must be restarted. */
static int truncate_begin(struct store *s, struct part *part)
{
	struct plog_point point;
	int err;

	store_kick(s);
	sequences_job_cancel(&s->sequences, part);
	err = store_wait(s, is_idle, part);
	if (s->failed)
		return -EIO;
	/* Abort compaction. A later run handles the remaining segments. */
	if (!err && s->clean.part == part) {
		s->clean.is_ready = false;
		err = clean_stop(&s->clean);
		if (err)
			store_fail(s, err, "cleaning", part->plog->dir);
	}
	if (!err)
		err = store_part_make(s, part->plog);
	if (!err)
		err = plog_find_end(part->plog, part->plog->next_offset, &point);
	if (!err)
		err = spooling_forget(&s->spooling, part->plog);
	if (!err && is_in_journal(s, part))
		err = settle_journal(s);
	return describes_later(err) ? -EAGAIN : err;
}

/* A failure halfway leaves the log as a crash would, so the store fails and recovery resolves
 * it. */
static int truncate_end(struct store *s, struct plog *p, int err)
{
	if (err)
		store_fail(s, err, "cutting", p->dir);
	else
		p->tail_missing |= !store_owns_tail(p);
	return err ? -EIO : 0;
}

/* Truncates the log to `at`. `next` is the offset at which the log continues afterward. */
static int truncate_at(struct store *s, struct part *part, const struct plog_point *at,
		       int64_t next)
{
	int err = sequences_cut(s->disk, part->plog, next);

	if (part->sequences_offset > next)
		part->sequences_offset = 0;
	part->merged_tag = part->plog->staged.tag = 0;
	if (!err)
		err = forget_end(s, part, at);
	return err ? err : plog_truncate(part->plog, at, !part->has_unsynced_cut);
}

static void continue_at(struct store *s, struct part *part, int64_t offset, uint64_t pos)
{
	struct plog *p = part->plog;

	p->start_offset = p->next_offset = part->e.start_offset = offset;
	p->start_pos = p->end_pos = part->e.start_pos = pos;
	part->e.point = p->synced = (struct plog_point){
		.segment_base = -1, .next_offset = offset, .end_pos = pos, .max_ts_ms = p->max_ts_ms
	};
	kept_part(s, part);
}

void store_move_empty_log(struct store *s, struct plog *p, int64_t offset, uint64_t pos)
{
	PRE(!p->seg_cnt);
	continue_at(s, store_part_of(p), offset, pos);
}

/* Removes all records from the log, which then continues at the given offset and position. */
static int restart(struct store *s, struct part *part, int64_t offset, uint64_t pos, bool saves)
{
	struct plog *p = part->plog;
	struct plog_point at = { .segment_base = -1,
				 .next_offset = p->start_offset,
				 .end_pos = p->start_pos,
				 .max_ts_ms = p->max_ts_ms };
	int err = truncate_at(s, part, &at, offset) ?: start_mark_remove(p);

	if (err)
		return err;
	continue_at(s, part, offset, pos);
	if (saves)
		return ckpt_write_now(&s->checkpoint);
	part->start_ckpt = s->checkpoint.sequence + 1 + s->checkpoint.is_busy;
	s->checkpoint.is_wanted = true;
	return 0;
}

static int truncate_to(struct store *s, struct part *part, const struct plog_point *at)
{
	struct plog *p = part->plog;

	/* The cut falls in the batch that contains the log start, so no record remains. */
	if (at->next_offset < p->start_offset)
		return truncate_end(s, p, restart(s, part, p->start_offset, p->start_pos, true));
	return truncate_end(s, p, truncate_at(s, part, at, at->next_offset));
}

static int truncate_log(struct store *s, struct part *part, int64_t offset)
{
	struct plog_point at;
	int err = truncate_begin(s, part);

	if (!err)
		err = plog_find_end(part->plog, offset, &at);
	return err ? err : truncate_to(s, part, &at);
}

int store_cut_damaged(struct store *s, struct plog *p, int32_t epoch, int64_t offset)
{
	struct plog_point at;
	int err;

	STORE_MAY_BLOCK(s);
	err = truncate_begin(s, store_part_of(p));
	if (!err)
		err = plog_find_intact_end(p, epoch, offset, &at);
	if (!err)
		err = truncate_to(s, store_part_of(p), &at);
	return err;
}

int store_cut(struct store *s, struct plog *p, int64_t offset, int64_t *ret_end)
{
	int err = 0;

	if (offset < p->start_offset)
		return -ESTALE;
	STORE_MAY_BLOCK(s);
	if (offset < p->next_offset)
		err = truncate_log(s, store_part_of(p), offset);
	if (!err)
		*ret_end = p->next_offset;
	return err;
}

static int empty_log(struct store *s, struct plog *p, int64_t offset, uint64_t pos, bool saves)
{
	struct part *part = store_part_of(p);
	int err;

	STORE_MAY_BLOCK(s);
	err = truncate_begin(s, part);
	if (!err)
		err = truncate_end(s, p, restart(s, part, offset, pos, saves));
	return err;
}

static struct plog_point start_of(const struct plog *p)
{
	return (struct plog_point){ .segment_base = -1,
				    .next_offset = p->start_offset,
				    .end_pos = p->start_pos,
				    .max_ts_ms = -1 };
}

/* The checkpoint entry outlives the directory until the next checkpoint, so it must not name a
 * segment. The files stay, because deleting a large log here would block the broker. */
static int forget_segments(struct store *s, struct part *part)
{
	const struct plog *p = part->plog;
	const struct plog_point start = start_of(p);
	int err;

	store_kick(s);
	sequences_job_cancel(&s->sequences, part);
	err = store_wait(s, is_idle, part);
	if (err || s->failed)
		return s->failed ? -EIO : err;
	/* A pending fsync may have written a journal entry during the wait. */
	if (is_in_journal(s, part))
		return empty_log(s, part->plog, 0, 0, true);
	err = forget_end(s, part, &start);
	if (err)
		store_fail(s, err, "deleting", p->dir);
	return err ? -EIO : 0;
}

int store_forget_log(struct store *s, struct plog *p)
{
	struct part *part = store_part_of(p);

	if (is_in_journal(s, part))
		return empty_log(s, p, 0, 0, true);
	return p->next_offset ? forget_segments(s, part) : 0;
}

static bool has_segments(const struct part *part)
{
	return part->e.flags & CHECKPOINT_HAS_POINT && part->e.point.segment_base >= 0;
}

static void forget_unopened_end(struct part *part)
{
	part->exact = false;
	part->e.point = (struct plog_point){ .segment_base = -1,
					     .next_offset = part->e.start_offset,
					     .end_pos = part->e.start_pos,
					     .max_ts_ms = -1 };
}

static int forget_ends(struct store *s, store_part_fn *is_chosen, void *ctx, bool in_journal)
{
	int err;

	PART_FOREACH(part, &s->parts, all)
		if (is_chosen(ctx, part))
			forget_unopened_end(part);
	err = ckpt_write_now(&s->checkpoint);
	if (!err && in_journal)
		err = ring_renew(&s->journal);
	if (err)
		store_fail(s, err, "deleting", "a replica");
	return err;
}

int store_forget_parts(struct store *s, store_part_fn *is_chosen, void *ctx)
{
	bool in_journal = false, in_checkpoint = false;
	int err;

	PART_FOREACH(part, &s->parts, all) {
		if (!is_chosen(ctx, part))
			continue;
		in_journal |= is_in_journal(s, part);
		in_checkpoint |= has_segments(part);
	}
	if (!in_journal && !in_checkpoint)
		return 0;
	STORE_MAY_BLOCK(s);
	store_kick(s);
	err = store_wait(s, is_journal_idle, NULL) ?: s->failed ? -EIO : 0;
	if (!err && in_journal)
		err = settle_journal(s);
	if (!err)
		err = forget_ends(s, is_chosen, ctx, in_journal);
	return err;
}

static bool is_same_part(void *wanted, const struct part *part)
{
	return part == wanted;
}

int store_forget_unopened(struct store *s, const uint8_t topic_id[16], uint32_t partition)
{
	struct part *part = store_part_find(s, topic_id, partition);

	return part ? store_forget_parts(s, is_same_part, part) : 0;
}

static int tell_restarted(struct store *s, struct plog *p, int err)
{
	if (!err)
		store_tell(s, STORE_START_RAISED, p, 0, "%s", "");
	return err;
}

int store_restart_log(struct store *s, struct plog *p, int64_t offset, uint64_t pos)
{
	return tell_restarted(s, p, empty_log(s, p, offset, pos, true));
}

int store_restart_log_soon(struct store *s, struct plog *p, int64_t offset, uint64_t pos)
{
	return tell_restarted(s, p, empty_log(s, p, offset, pos, false));
}

bool store_is_start_saved(const struct store *s, struct plog *p)
{
	return s->checkpoint.sequence >= store_part_of(p)->start_ckpt;
}

int store_save_start(struct store *s, struct plog *p)
{
	int err;

	if (store_is_start_saved(s, p))
		return 0;
	STORE_MAY_BLOCK(s);
	store_kick(s);
	err = store_wait(s, is_journal_idle, NULL) ?: s->failed ? -EIO : 0;
	if (!err && !store_is_start_saved(s, p))
		err = truncate_end(s, p, ckpt_write_now(&s->checkpoint));
	return err;
}

/* ---- In the background ---- */

/* After a killed process, the journal can have the only durable copy of an unopened log's data. */
static bool is_journal_pinned(const struct store *s)
{
	if (!s->recovery.is_resumed)
		return false;
	LIST_FOREACH(node, &s->journal.parts)
		if (!LIST_ENTRY(node, struct part, ring_link)->plog)
			return !s->recovery.opening_cnt;
	return false;
}

static int wait_for_disk(struct store *s)
{
	s->cuts.has_waiters = true;
	return -EINPROGRESS;
}

/* Returns 0 once the checkpoint has the partition's lowered end, and -EBUSY if none can start. */
static int await_lowered(struct store *s, const struct part *part)
{
	if (s->checkpoint.sequence >= part->lowered_ckpt)
		return 0;
	if (!s->checkpoint.is_busy)
		ckpt_begin(&s->checkpoint);
	return s->checkpoint.is_busy ? wait_for_disk(s) : -EBUSY;
}

static int leave_journal(struct store *s, struct part *part)
{
	if (s->failed || part->cleaning || part->unmade || !list_is_empty(&s->sync.late))
		return -EBUSY;
	sequences_job_cancel(&s->sequences, part);
	if (!is_quiet(s, part))
		return wait_for_disk(s);
	if (!is_in_journal(s, part))
		return 0;
	if (is_journal_pinned(s))
		return -EBUSY;
	ring_release(&s->journal, part->ring_named);
	return wait_for_disk(s);
}

/*
 * Returns 0 once forget_end() has nothing left to sync for *ret, which is the point of `offset`, or
 * of an empty log if that is -1. After any error but -EINPROGRESS, use the blocking steps.
 */
static int release_end(struct store *s, struct part *part, int64_t offset, struct plog_point *ret)
{
	struct plog *p = part->plog;
	int err = leave_journal(s, part) ?: plog_find_end(p, offset < 0 ? INT64_MAX : offset, ret);

	if (err)
		return err;
	if (offset < 0)
		*ret = start_of(p);
	if (ret->next_offset < p->start_offset)
		return -ESTALE;
	if (is_after(&part->e.point, ret)) {
		part->e.point = *ret;
		part->lowered_ckpt = s->checkpoint.sequence + 1 + s->checkpoint.is_busy;
	}
	err = await_lowered(s, part);
	if (err)
		return err;
	if (spooling_forget(&s->spooling, p))
		return -EBUSY;
	if (!erase_debts(s, part))
		return 0;
	if (!s->describing.mem)
		return -EBUSY;
	if (s->cuts.submitted == s->cuts.synced) {
		s->cuts.req = (struct disk_req){ .op = DISK_OP_SYNC_SEGMENT,
						 .fd = s->describing.fd,
						 .fd2 = s->describing.fd,
						 .dir = "." };
		if (store_submit(s, &s->cuts.req, s))
			return -EBUSY;
		s->cuts.submitted = s->cuts.erased;
	}
	return wait_for_disk(s);
}

bool store_prepare_cut(struct store *s, struct plog *p, int64_t offset)
{
	struct part *part = store_part_of(p);
	struct plog_point at;

	PRE(offset >= 0);
	if (offset < p->next_offset)
		return release_end(s, part, offset, &at) != -EINPROGRESS;
	s->cuts.has_waiters |= part->has_unsynced_cut;
	return !part->has_unsynced_cut;
}

int store_cut_soon(struct store *s, struct plog *p, int64_t offset)
{
	struct part *part = store_part_of(p);
	bool in_order = false;
	struct plog_point at;
	int err;

	PRE(offset >= 0 && offset < p->next_offset);
	err = release_end(s, part, offset, &at);
	if (err == -EINPROGRESS)
		return err;
	STORE_MAY_BLOCK(s);
	if (err || plog_truncates_in_order(p, &at, &in_order) || in_order) {
		err = store_cut(s, p, offset, &offset);
	} else {
		kept_set_cut(s, part, true);
		err = truncate_to(s, part, &at);
	}
	if (!err && part->has_unsynced_cut && !part->syncing)
		sync_begin(&s->sync, part);
	return err;
}

int store_forget_log_soon(struct store *s, struct plog *p)
{
	struct plog_point at;
	int err = release_end(s, store_part_of(p), -1, &at);

	if (err)
		return err == -EINPROGRESS ? err : store_forget_log(s, p);
	return forget_end(s, store_part_of(p), &at);
}

int store_forget_unopened_soon(struct store *s, const uint8_t topic_id[16], uint32_t partition)
{
	struct part *part = store_part_find(s, topic_id, partition);
	int err;

	if (!part || s->failed || is_in_journal(s, part))
		return store_forget_unopened(s, topic_id, partition);
	if (part->opening)
		return wait_for_disk(s);
	if (has_segments(part)) {
		forget_unopened_end(part);
		part->lowered_ckpt = s->checkpoint.sequence + 1 + s->checkpoint.is_busy;
	}
	err = await_lowered(s, part);
	return err == -EBUSY ? forget_ends(s, is_same_part, part, false) : err;
}

void store_raise_version(struct store *s)
{
	(void)!store_require_version(s, STORE_FORMAT_VERSION);
}

int store_adopt_cluster(struct store *s, const uint8_t cluster_id[16])
{
	uint8_t old[16];
	int err;

	PART_FOREACH(part, &s->parts, all)
		if (part->plog ? part->plog->next_offset : part->e.point.next_offset)
			return -ENOTEMPTY;
	memcpy(old, s->cluster_id, 16);
	memcpy(s->cluster_id, cluster_id, 16);
	err = store_write_meta(s);
	if (err)
		memcpy(s->cluster_id, old, 16);
	return err;
}
