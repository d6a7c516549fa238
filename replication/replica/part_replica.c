#include "replication/replica/part_replica.h"
#include "replication/keys/part_erase.h"
#include "replication/replica/part_fitness.h"

#include "lib/base/assert.h"
#include "lib/base/log.h"
#include "replication/append/part_receipts.h"
#include "replication/tier/part_tier_log.h"
#include "store/log/copy_mark.h"
#include "store/replica/copy.h"
#include "store/replica/sequences_log.h"

#include <errno.h>
#include <stdlib.h>

/* While a partition has no leader, its log end is reported to the controller at this interval. */
#define REPORT_MS 500
/* A follower gets each high watermark at once for this long after it has had a reader. */
#define READ_MS 10000
/* If the other replicas can commit without its sync, a follower delays its fetch only this long. */
#define PATIENCE_MS 3
/* The size of part_replica.ends. */
#define END_CNT 32U

/* ---- The view ---- */

static void remember_end(struct part_replica *pr)
{
	const struct plog *log = pr->part->log;

	/* Without the table, find_pos() uses the log's index. */
	if (!pr->ends)
		pr->ends = malloc(END_CNT * sizeof(*pr->ends));
	if (pr->ends)
		pr->ends[pr->end_cnt++ % END_CNT] =
			(struct log_end){ log->next_offset, log->end_pos };
}

/* Finds the position of an offset, using the recent log ends if possible. */
static int find_pos(struct part_replica *pr, int64_t offset, uint64_t *ret)
{
	if (offset == pr->part->log->next_offset) {
		*ret = pr->part->log->end_pos;
		return 0;
	}
	for (unsigned i = 0; i < MIN(pr->end_cnt, END_CNT); i++) {
		if (pr->ends[i].offset != offset)
			continue;
		*ret = pr->ends[i].pos;
		return 0;
	}
	return plog_offset_to_pos(pr->part->log, offset, ret);
}

/* Calls on_open when the view's end becomes authoritative, so that consumers positioned past it
 * learn that records were lost. Returns whether that has just happened. */
static bool notify_settled(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);
	bool was = pr->was_settled;

	if (!part_end_is(pr->part, END_SETTLED))
		pr->was_settled = false;
	else if (!pr->was_settled)
		pr->was_settled = !all->events.on_open(all->events.ctx, pr->part);
	return pr->was_settled && !was;
}

/* Publishes the high watermark to readers and wakes waiters, if it has risen. */
void part_replica_show(struct part_replica *pr)
{
	struct be_partition *p = pr->part;
	bool has_risen, is_settled;
	int64_t to;

	part_trim_catch_up(pr);
	/* A new leader may be unable to commit for a long time, and must not hide its own mount's
	 * writes until then. The previous leader committed them. */
	if (replica_leads(&pr->r))
		replica_on_watermark(&pr->r, MIN(pr->committed_end, pr->r.elected_end));
	to = MIN(pr->r.watermark, p->log->next_offset);
	has_risen = to > pr->visible;
	if (has_risen && find_pos(pr, to, &pr->visible_pos)) {
		LOG_AT(LOG_ERROR, p->log->dir, -EIO,
		       "cannot locate the high watermark in the log: %s", p->log->fault);
		return;
	}
	/* Readers use this byte position without a further check. */
	ERGO(has_risen, pr->visible_pos <= p->log->end_pos);
	pr->visible = MAX(pr->visible, to);
	parts_of(pr)->has_unsaved |= has_risen;
	p->log->watermark = MAX(pr->visible, p->log->start_offset);
	p->log->is_unconfirmed &= !pr->is_current && !part_is_led(p);
	part_source_step(pr);
	is_settled = notify_settled(pr);
	part_sure_update(pr, has_risen);
	if (has_risen || is_settled)
		parts_of(pr)->events.on_risen(parts_of(pr)->events.ctx, p, true);
}

void part_report_log(struct part_replica *pr)
{
	const struct plog *log = pr->part->log;

	replica_on_log(&pr->r, log->start_offset, log->next_offset,
		       MIN(log->synced.next_offset, log->next_offset));
}

bool part_replica_acknowledge(struct part_replica *pr, enum part_until until, int64_t end)
{
	if (until == PART_STABLE)
		return replica_stable_end(&pr->r) >= end && replica_is_flushed(&pr->r, end);
	if (!replica_is_flushed(&pr->r, end))
		return false;
	if (until != PART_REPLICATED)
		return until < PART_COMMITTED || pr->r.watermark >= end;
	pr->plain_end = MAX(pr->plain_end, end);
	if (!replica_promise(&pr->r, end))
		return false;
	part_sure_update(pr, false);
	return true;
}

static void begin_sync(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);
	int r;

	if (pr->is_syncing)
		return;
	r = store_fsync(all->store, pr->part->log, all->events.now_ms(all->events.ctx),
			completion_id(&pr->sync_wait.done));
	pr->is_syncing = replica_wait_begin(pr, r);
	if (pr->is_syncing && pr->r.set.slack && !replica_leads(&pr->r))
		timer_arm(all->timers, &pr->patience, all->timers->now_ms + PATIENCE_MS);
	if (!r)
		part_report_log(pr);
}

void part_replica_want_stable(struct part_replica *pr, int64_t end)
{
	replica_want_stable(&pr->r, end);
	begin_sync(pr);
}

void part_replica_appended(struct be_partition *p)
{
	struct part_replica *pr = p->replica;

	/* Only the leader adds records, and stamps them with its epoch. */
	PRE(replica_leads(&pr->r) && p->log->leader_epoch == pr->r.set.epoch);
	PRE(p->log->next_offset >= pr->r.end);
	remember_end(pr);
	part_report_log(pr);
	part_replica_show(pr);
	part_replica_touch(pr);
}

/* ---- Follower ---- */

/* The epoch of the last record. */
static int last_epoch(struct part_replica *pr, int32_t *ret)
{
	struct plog *log = pr->part->log;
	int r = plog_epoch_before(log, log->next_offset, ret);

	if (r != -EIO || pr->r.watermark < log->next_offset || !part_is_beyond_repair(pr->part))
		return r;
	/* The epoch is lost for good. A committed log needs no comparison
	 * (store/replica/plog_epoch.c). */
	*ret = -1;
	return 0;
}

/* Whether the follower must hear the high watermark from this leader, even if it has not changed.
 * An orphaned copy needs any response, because only that discards it. */
static bool needs_watermark(const struct part_replica *pr)
{
	return !pr->is_current || pr->matched_epoch < pr->r.set.epoch ||
	       part_is_orphaned_copy(pr) || (!pr->is_settled && replica_set_can_commit(&pr->r.set));
}

/* Whether the next response could be applied without waiting for the disk. */
static bool is_ready_to_fetch(struct part_replica *pr)
{
	struct plog *log = pr->part->log;

	if (!store_prepare_cut(parts_of(pr)->store, log, pr->cut_offset) ||
	    !store_prepare_import(parts_of(pr)->store, log))
		return false;
	pr->cut_offset = INT64_MAX;
	return !part_is_backlogged(pr->part) && part_prefetch_last_epoch(pr);
}

/* A reader that this misses sees new records a little later, or calls part_replica_on_reader().
 * Tiering counts as a reader, because it repairs objects only from a replica that is up to date. */
static bool is_unread(struct part_replica *pr)
{
	const struct be_partition *p = pr->part;

	if (p->bytes_out != pr->read_bytes || !list_is_empty(&p->waiting) ||
	    !list_is_empty(&p->feeds) || !list_is_empty(&p->fetchers) ||
	    !list_is_empty(&pr->queries) || p->key_watches || p->topic->queues ||
	    p->topic->internal || p->topic->tiering)
		pr->read_ms = parts_of(pr)->mono_ms;
	pr->read_bytes = p->bytes_out;
	return parts_of(pr)->mono_ms - pr->read_ms >= READ_MS;
}

void part_replica_on_reader(struct part_replica *pr)
{
	pr->read_ms = parts_of(pr)->mono_ms;
	if (!pr->told_unread)
		return;
	pr->told_unread = false;
	pr->asked_ms = INT64_MIN;
	part_replica_touch(pr);
}

static void send_fetch(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);
	struct replica_fetch f;
	int32_t last;

	pr->asked_ms = is_ready_to_fetch(pr) ? all->mono_ms : INT64_MIN;
	/* The fetch reports the log start as synced. */
	if (pr->asked_ms == INT64_MIN || store_save_start(all->store, pr->part->log) ||
	    last_epoch(pr, &last) || !replica_fetch(&pr->r, last, &f))
		return;
	/* An unknown high watermark makes the leader respond at once, even without new records. */
	if (needs_watermark(pr))
		f.watermark = -1;
	/* The leader must not add a log to the ISR that its response may discard. */
	if (part_is_orphaned_copy(pr))
		f.stable = 0;
	pr->told_full = f.is_full;
	pr->told_unread = f.is_unread = is_unread(pr);
	all->events.ask(all->events.ctx, pr->part, pr->r.set.leader, &f);
}

void part_replica_on_cut(struct part_replica *pr)
{
	struct plog *log = pr->part->log;

	parts_of(pr)->copies.truncations++;
	pr->end_cnt = 0;
	pr->uncopyable_end = 0;
	remember_end(pr);
	part_report_log(pr);
	if (pr->visible <= log->next_offset)
		return;
	pr->visible = log->watermark = log->next_offset;
	pr->visible_pos = log->end_pos;
	pr->was_settled = false;
	parts_of(pr)->has_unsaved = true;
}

static int truncate_log(struct part_replica *pr, int64_t to)
{
	struct parts *all = parts_of(pr);
	struct plog *log = pr->part->log;
	int64_t end = log->next_offset;
	int r;

	/* A leader never truncates, and only a leader has a sequence table to invalidate. */
	PRE(!replica_leads(&pr->r) && !pr->part->has_sequences);
	part_note_visible(pr->part);
	r = store_cut_soon(all->store, log, to);
	/* Once the store is ready, the fetch is repeated, and the leader decides again. */
	pr->cut_offset = r == -EINPROGRESS ? to : INT64_MAX;
	if (r)
		return r == -EINPROGRESS ? 0 : r;
	LOG_AT(LOG_INFO, log->dir, 0,
	       "truncated from offset %lld to %lld: the log diverged from the leader of epoch %d",
	       (long long)end, (long long)log->next_offset, pr->r.set.epoch);
	/* All in-sync replicas lost these records, although readers may have seen them. */
	pr->part->may_have_lost |= pr->visible > log->next_offset;
	part_replica_on_cut(pr);
	POST(log->next_offset < end && pr->r.watermark <= log->next_offset);
	return 0;
}

/* Empties the log and restarts it at the leader's log start, because the two do not connect. */
static int restart_log(struct part_replica *pr, const struct replica_answer *a, const void *senders,
		       size_t senders_len)
{
	struct plog *log = pr->part->log;
	int r;

	PRE(!replica_leads(&pr->r) && !pr->part->has_sequences);
	LOG_AT(log->end_pos || a->start_pos ? LOG_WARN : LOG_INFO, log->dir, 0,
	       "the replica ends at offset %lld, but the leader's log %sstarts at %lld: fetching "
	       "it "
	       "from scratch",
	       (long long)log->next_offset,
	       a->cut_epoch == REPLICA_REBUILD ? "has lost later tombstones and " : "",
	       (long long)a->start);
	r = senders_len ? store_restart_sequences(parts_of(pr)->store, log, a->start, senders,
						  senders_len)
			: 0;
	/* New replicas share a checkpoint, which send_fetch() writes. */
	if (!r && a->start && !log->next_offset)
		r = store_restart_log_soon(parts_of(pr)->store, log, a->start, a->start_pos);
	else if (!r)
		r = store_restart_log(parts_of(pr)->store, log, a->start, a->start_pos);
	if (r)
		return r;
	parts_of(pr)->copies.truncations++;
	pr->end_cnt = 0;
	pr->part->was_truncated = true;
	pr->visible = 0;
	pr->visible_pos = 0;
	parts_of(pr)->has_unsaved = true;
	remember_end(pr);
	part_report_log(pr);
	return copy_mark_set(log, (struct copy_mark){ 0 }, true);
}

/* Empties a compacted log that matches the leader's up to `to`; see part_must_rebuild(). The next
 * response restarts the log at the leader's start. */
static int discard_compacted_log(struct part_replica *pr, int64_t to)
{
	if (!part_may_drop_records(pr))
		return -EAGAIN;
	LOG_AT(LOG_WARN, pr->part->log->dir, 0,
	       "the leader of epoch %d may have lost records from offset %lld, and compaction may "
	       "have removed older values of their keys from this replica: discarding it",
	       pr->r.set.epoch, (long long)to);
	pr->part->may_have_lost = true;
	pr->is_current = pr->is_settled = false;
	return restart_log(pr, &(struct replica_answer){ 0 }, NULL, 0);
}

int part_replica_raise_start(struct part_replica *pr, int64_t to)
{
	struct store_start start = { .log = pr->part->log, .offset = MIN(to, pr->r.watermark) };
	int r;

	/* A tiered replica deletes records only after it has checked its own store. */
	PRE(!pr->part->topic->tiering);
	if (start.offset <= MAX(start.log->start_offset, pr->raised_start))
		return 0;
	pr->cold_start = part_prefetch_offset(pr, start.offset) ? 0 : start.offset;
	if (pr->cold_start)
		return 0;
	r = find_pos(pr, start.offset, &start.pos);
	pr->corrupt_start = r == -EIO ? start.offset : 0;
	if (r)
		return r;
	r = store_raise_starts(parts_of(pr)->store, &start, 1, completion_id(&pr->read_wait.done));
	replica_wait_begin(pr, r);
	if (r && r != -EINPROGRESS)
		return r;
	pr->raised_start = start.offset;
	return 0;
}

/* The data has the leader's senders, if any, and then an export. */
static int import(struct part_replica *pr, const void *data, size_t senders_len, size_t len)
{
	const uint8_t *batches = (const uint8_t *)data + senders_len;
	struct parts *all = parts_of(pr);
	struct plog *log = pr->part->log;
	int r = part_before_import(pr->part, log->next_offset);

	/* A loaded sequence table would miss these batches, and accept their retries. */
	ASSERT(!pr->part->has_sequences);
	if (!r)
		r = part_rebuild_on_export(pr, batches, len - senders_len);
	if (!r && senders_len)
		r = store_import_sequences(all->store, log, data, senders_len);
	return r
		       ?: store_import_soon(all->store, log, all->events.now_ms(all->events.ctx),
					    batches, len - senders_len, pr->part->topic->internal);
}

/* A start in a compaction gap has the position of the next record, but a later leader may still
 * have the record at that start. An empty log then begins again with that leader's next response.
 */
static bool has_misplaced_start(struct part_replica *pr, const struct replica_answer *a)
{
	const struct plog *log = pr->part->log;

	return log->next_offset == log->start_offset && log->start_pos > a->start_pos &&
	       part_may_drop_records(pr);
}

/* Returns -EALREADY for a response to an outdated fetch. */
static int apply_response(struct part_replica *pr, const struct replica_answer *a, const void *data,
			  size_t len)
{
	struct parts *all = parts_of(pr);
	struct plog *log = pr->part->log;
	int32_t last = -1, epoch;
	int64_t own_end = log->next_offset, to;
	size_t senders_len = sequences_encoded_len(data, len);
	bool must_rebuild;
	int r = last_epoch(pr, &last);

	if (r)
		return r;
	r = a->is_cut ? plog_epoch_end(log, a->cut_epoch, &epoch, &own_end) : 0;
	to = replica_on_answer(&pr->r, a, last, own_end);
	if (to < 0)
		return -EALREADY;
	if (r)
		return r == -EIO ? part_cut_damaged(pr, a->cut_epoch, a->cut_end) : r;
	r = part_tier_check_follower(pr->part, a->start);
	if (r < 0)
		return r;
	/* The next response restarts the log at the leader's start, and brings the senders. */
	if (r)
		return restart_log(pr, &(struct replica_answer){ 0 }, NULL, 0);
	if (a->is_cut && a->cut_epoch == REPLICA_REBUILD) {
		pr->is_current = pr->is_settled = false;
		return restart_log(pr, a, data, senders_len);
	}
	if (!part_keep_dropped(pr, a, own_end, to))
		return 0;
	r = part_must_rebuild(pr, a, own_end, to, &must_rebuild);
	if (r || must_rebuild)
		return r ?: discard_compacted_log(pr, to);
	/* Records before the leader's log start cannot be compared with the leader's. */
	if (to > log->next_offset || to < log->start_offset ||
	    (a->is_cut && to == a->start && log->start_offset < to))
		return restart_log(pr, a, data, senders_len);
	if (to < log->next_offset) {
		r = truncate_log(pr, to);
		return r == -EIO && log->is_damaged ? part_cut_damaged(pr, INT32_MAX, to) : r;
	}
	if (len > senders_len) {
		r = import(pr, data, senders_len, len);
		/* The leader that moved the start of this empty mirror has been replaced since. */
		if (r == -ERANGE && !log->end_pos && log->start_offset > a->start)
			return restart_log(pr, a, NULL, 0);
		if (r == -ERANGE && has_misplaced_start(pr, a))
			return restart_log(pr, &(struct replica_answer){ 0 }, NULL, 0);
		all->copies.in_bytes += r ? 0 : len;
		remember_end(pr);
		part_report_log(pr);
		/* Once the store has synced the log, the rest is fetched again. */
		if (r == -EINPROGRESS) {
			pr->is_far_behind = true;
			pr->asked_ms = INT64_MIN;
			return 0;
		}
	}
	pr->is_far_behind = log->next_offset < a->watermark;
	if (!r && a->watermark >= 0) {
		replica_on_watermark(&pr->r, a->watermark);
		pr->is_current = pr->r.watermark >= a->watermark;
		if (!pr->is_settled)
			pr->settled_end = pr->r.end;
		pr->is_settled = pr->is_current && replica_set_can_commit(&pr->r.set);
		pr->matched_epoch = a->epoch;
	}
	/* Delete the records that the leader has deleted. A tiered replica evicts for itself. */
	return r || pr->part->topic->tiering ? r : part_replica_raise_start(pr, a->start);
}

/* Whether on_synced() will send the next fetch, which then acknowledges the records as well. */
static bool defers_fetch(struct part_replica *pr, const struct replica_answer *a)
{
	if (!a->is_patient || pr->is_far_behind || !replica_wants_sync(&pr->r) ||
	    (pr->is_sync_slow && pr->r.set.slack))
		return false;
	begin_sync(pr);
	return pr->is_syncing;
}

/* The leader may be waiting for a deferred fetch. */
static void on_slow_sync(struct timer *t)
{
	struct part_replica *pr = CONTAINER_OF(t, struct part_replica, patience);

	if (pr->is_sync_slow)
		return;
	pr->is_sync_slow = true;
	pr->asked_ms = INT64_MIN;
	part_replica_touch(pr);
}

void part_on_records(struct be_partition *p, uint32_t node, const struct replica_answer *a,
		     const void *data, size_t len)
{
	WORK_ON_LOG(p->log);
	struct part_replica *pr = p->replica;
	int r;

	if (!pr || !p->log || replica_leads(&pr->r) || pr->r.set.leader != node)
		return; // NOLINT(clang-analyzer-core.StackAddressEscape): work_end() resets it.
	if (a->epoch == REPLICA_NOTHING)
		part_send_refused(pr);
	r = apply_response(pr, a, data, len);
	part_replica_show(pr);
	/* Fetching again after a duplicate response would duplicate all later responses too. */
	if (r == -EALREADY && a->epoch != REPLICA_NOTHING)
		return;
	if (r == -EALREADY)
		r = 0;
	if (disk_is_full(r))
		part_replica_on_full(pr);
	/* A full disk has been logged already. */
	if (r && r != -EAGAIN && r != pr->told_err &&
	    !(disk_is_full(r) && store_check_space(parts_of(pr)->store)))
		LOG_AT(LOG_ERROR, p->log->dir, r,
		       "cannot append records fetched from broker %u%s%s", node,
		       r == -EIO && *p->log->fault ? ": " : "", r == -EIO ? p->log->fault : "");
	pr->told_err = r;
	/* The fetch is retried after its timeout. The replica falls behind until then. */
	if (r)
		return;
	/* A background sync may have done what the leader asks for. Only this fetch would say so.
	 */
	if (replica_wants_sync(&pr->r))
		part_report_log(pr);
	if (!store_is_start_saved(parts_of(pr)->store, p->log))
		pr->asked_ms = INT64_MIN;
	else if (!a->is_beside && !defers_fetch(pr, a))
		send_fetch(pr);
	/* The leader may have requested a sync. */
	part_replica_touch(pr);
}

/* Whether the fetch need not be repeated, because the leader will ask for it if necessary. */
static bool can_rest(const struct part_replica *pr)
{
	return !pr->r.set.leader || (replica_has_all(&pr->r) && !needs_watermark(pr) &&
				     !pr->told_err && !pr->told_full && !pr->part->remote);
}

bool part_follow_is_idle(const struct part_replica *pr)
{
	return can_rest(pr) && pr->asked_ms != INT64_MIN && !replica_set_needs_claims(&pr->r.set);
}

static void follow(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);
	int64_t end = pr->part->log->next_offset;
	int32_t last;

	/* The winner is no longer marked, so later elections rely on what it has synced. */
	if (replica_set_needs_claims(&pr->r.set) && !replica_wants_sync(&pr->r) &&
	    all->mono_ms - pr->claimed_ms >= REPORT_MS &&
	    (pr->asked_ms == INT64_MIN || part_replica_may_retry(pr)) && !last_epoch(pr, &last)) {
		pr->claimed_ms = all->mono_ms;
		/* Only an empty blank replica reports -1. One with records fetched them from
		 * another replica, which the controller waits for. */
		all->events.claim(all->events.ctx, pr->part, last, pr->is_blank && !end ? -1 : end);
	}
	if (pr->asked_ms == INT64_MIN || (pr->r.set.leader && pr->r.is_full && !pr->told_full) ||
	    (all->mono_ms - pr->asked_ms >= FETCH_RETRY_MS && !can_rest(pr) &&
	     part_replica_may_retry(pr)))
		send_fetch(pr);
}

/* ---- Both roles ---- */

void part_replica_step(struct part_replica *pr)
{
	WORK_ON_LOG(pr->part->log);
	if (!pr->part->log || !replica_leads(&pr->r))
		list_remove(&pr->late);
	part_remote_tend(pr->part);
	part_reopen_step(pr);
	if (!pr->part->log || parts_of(pr)->is_rejoining) {
		part_sure_update(pr, false);
		part_query_step(pr);
		part_send_step(pr);
		return;
	}
	part_replica_show(pr);
	part_replica_check_disk(pr);
	part_rebuild_step(pr);
	if (pr->cold_start && !pr->is_cold) {
		int64_t start = pr->cold_start;

		/* After an error, the leader's next response or the trim request repeats this. */
		pr->cold_start = 0;
		if (!pr->part->topic->tiering)
			(void)!part_replica_raise_start(pr, start);
	}
	if (replica_wants_sync(&pr->r))
		begin_sync(pr);
	if (replica_leads(&pr->r)) {
		if (pr->prefetched_len)
			part_prefetch_log(pr->part);
		part_feed_step(pr);
		/* That may have raised the high watermark. Publish it before acknowledging
		 * writes. */
		part_replica_show(pr);
	} else {
		follow(pr);
	}
	/* Notify remote readers of new records before acknowledging their writers. */
	part_query_step(pr);
	part_lead_step(pr);
	part_send_step(pr);
	part_repair_step(pr);
	part_trim_confirm(pr);
}

static void on_looked(struct part_replica *pr)
{
	part_replica_touch(pr);
	part_query_done(pr);
}

static void on_read(struct part_replica *pr)
{
	part_replica_touch(pr);
	pr->is_cold = false;
	/* If raising the log start has failed, it is retried. */
	pr->raised_start = 0;
}

static void on_synced(struct part_replica *pr)
{
	part_replica_touch(pr);
	pr->is_syncing = false;
	pr->is_sync_slow &= timer_due_ms(&pr->patience) == INT64_MAX;
	timer_cancel(&pr->patience);
	if (!pr->part->log)
		return;
	/* Report the sync at once, unless the next fetch is about to be sent anyway. */
	if (!pr->is_far_behind)
		pr->asked_ms = INT64_MIN;
	part_report_log(pr);
}

void part_replica_opened(struct be_partition *p)
{
	struct part_replica *pr = p->replica;
	struct plog *log = p->log;

	/* The log has lost records, which invalidates the registration. This replica must not lead
	 * until the other brokers know of the loss. */
	if (log->has_lost) {
		log->has_lost = false;
		parts_of(pr)->has_torn_log = true;
		parts_of(pr)->has_lost |= log->is_damaged;
		pr->r.incarnation = 0;
		if (replica_leads(&pr->r))
			pr->r.set.leader = 0;
	}
	part_repair_on_opened(pr);
	pr->missed_trim = (struct missed_trim){ 0 };
	if (replica_leads(&pr->r))
		part_tier_take_over(p);
	pr->end_cnt = 0;
	part_report_log(pr);
	pr->asked_ms = INT64_MIN;
	log->leader_epoch = pr->r.set.epoch;
	log->is_unconfirmed = true;
	pr->visible = log->watermark = log->start_offset;
	pr->visible_pos = log->start_pos;
	replica_on_watermark(&pr->r, part_kept_find(p));
	part_feed_begin(pr);
	part_source_on_opened(pr);
	part_replica_show(pr);
	part_replica_touch(pr);
}

struct part_replica *part_replica_new(struct be_partition *p, uint64_t incarnation)
{
	struct parts *all = p->topic->all;
	struct part_replica *pr = calloc(1, sizeof(*pr));

	if (!pr)
		return NULL;
	pr->part = p;
	pr->asked_ms = INT64_MIN;
	pr->full_ms = pr->read_ms = INT64_MIN / 2;
	pr->matched_epoch = -1;
	pr->cut_offset = INT64_MAX;
	pr->patience.fire = on_slow_sync;
	list_init(&pr->hosted);
	list_init(&pr->due);
	list_init(&pr->tended);
	list_init(&pr->changed);
	list_init(&pr->sendings);
	list_init(&pr->answers_due);
	list_init(&pr->late);
	list_init(&pr->deferred);
	list_init(&pr->unsure);
	list_init(&pr->askings);
	list_init(&pr->queries);
	list_init(&pr->leased);
	list_init(&pr->trims);
	replica_wait_init(&pr->sync_wait, pr, on_synced);
	replica_wait_init(&pr->read_wait, pr, on_read);
	replica_wait_init(&pr->query_wait, pr, on_looked);
	list_put(&all->replicas, &pr->link);
	pr->serial = ++all->replica_serial;
	replica_init(&pr->r, all->self, incarnation, all->lag_ms);
	pr->is_blank = part_kept_find(p) == KEPT_BLANK;
	return pr;
}

/* A blank replica stays blank while it is marked, which is until it has caught up. */
static void update_blank(struct part_replica *pr)
{
	const struct replica_set *s = &pr->r.set;
	bool was = pr->is_blank, is_marked = false;

	for (unsigned i = 0; i < s->cnt; i++)
		is_marked |= s->v[i].node == pr->r.self && s->v[i].in_sync && s->v[i].is_marked;
	pr->is_blank = is_marked && (was || parts_of(pr)->is_new);
	parts_of(pr)->has_unsaved |= was != pr->is_blank;
	/* Save the change now, for the next run. */
	if (was && !pr->is_blank)
		parts_of(pr)->saved_ms = 0;
	if (pr->is_blank && !was && !s->leader && part_insync_cnt(s) == 1)
		LOG_AT(LOG_WARN, pr->part->topic->name, 0,
		       "partition %u is offline: its only in-sync replica is in this broker's "
		       "previous data directory. To continue without those records, write 'elect "
		       "%s' to cluster/control",
		       pr->part->number, pr->part->topic->name);
}

int part_replica_apply(struct part_replica *pr, uint64_t incarnation, const struct replica_set *s)
{
	const struct replica_set old = pr->r.set;
	struct be_partition *p = pr->part;
	struct parts *all = parts_of(pr);
	bool may_lead = s->leader == pr->r.self;
	struct follower *followers = may_lead ? calloc(s->cnt, sizeof(*followers)) : NULL;
	struct replica_peer *peers = may_lead ? calloc(s->cnt, sizeof(*peers)) : NULL;
	struct replica_peer *old_peers = pr->r.peers;
	struct replica_set leased = *s;

	if (may_lead && (!followers || !peers)) {
		free(followers);
		free(peers);
		return -ENOMEM;
	}
	part_rebuild_inherit(pr, s, followers);
	part_feed_end(pr);
	pr->followers = followers;
	pr->has_invited = false;
	pr->missed_trim = (struct missed_trim){ 0 };
	pr->r.incarnation = incarnation;
	part_lease_on_set(pr, &leased);
	replica_on_set(&pr->r, &leased, peers, all->mono_ms);
	free(old_peers);
	if (p->must_resume && !replica_leads(&pr->r)) {
		p->must_resume = false;
		part_resume_failed(p);
	}
	if (p->log && replica_leads(&pr->r) && (old.leader != pr->r.self || old.epoch != s->epoch))
		part_tier_take_over(p);
	if (p->topic->tiering)
		all->events.on_role(all->events.ctx, p);
	update_blank(pr);
	part_repair_on_set(pr);
	p->may_have_lost |= replica_set_may_lose(&old, s);
	p->saw_unclean |= replica_set_may_lose(&old, s);
	part_rebuild_on_set(pr, &old);
	receipts_on_election(p, old.epoch, s->epoch, replica_set_may_lose(&old, s));
	part_report_change(pr, &old);
	pr->asked_ms = INT64_MIN;
	/* The previous leader's high watermark does not show which records have survived. */
	pr->is_settled &= old.epoch == s->epoch;
	if (replica_leads(&pr->r))
		pr->matched_epoch = s->epoch;
	if (p->log) {
		p->log->leader_epoch = s->epoch;
		part_replica_show(pr);
	}
	if (old.epoch != s->epoch) {
		pr->cut_offset = INT64_MAX;
		pr->cold_start = pr->corrupt_start = 0;
		pr->prefetched_len = 0;
		if (store_has_backlog(all->store))
			parts_let_go(all);
		part_lead_end(pr);
		part_send_anew(pr);
		part_remote_anew(p);
	}
	part_remote_on_set(p);
	if (list_is_empty(&pr->sendings))
		part_replica_queue(pr);
	else
		part_replica_touch(pr);
	return 0;
}

void parts_on_everywhere(struct parts *all)
{
	while (!list_is_empty(&all->replicas_changed)) {
		struct part_replica *pr =
			LIST_ENTRY(all->replicas_changed.next, struct part_replica, changed);

		list_remove(&pr->changed);
		pr->asked_ms = INT64_MIN;
		part_replica_queue(pr);
	}
}

void part_replica_free(struct part_replica *pr, int err)
{
	if (!pr)
		return;
	part_send_free(pr, err);
	part_query_free(pr);
	part_lead_end(pr);
	part_sure_end(pr);
	timer_cancel(&pr->patience);
	list_remove(&pr->link);
	list_remove(&pr->hosted);
	list_remove(&pr->due);
	list_remove(&pr->tended);
	list_remove(&pr->changed);
	list_remove(&pr->late);
	list_remove(&pr->deferred);
	list_remove(&pr->leased);
	while (!list_is_empty(&pr->trims))
		list_remove(pr->trims.next);
	part_feed_end(pr);
	free(pr->r.peers);
	free(pr->ends);
	free(pr->claims);
	replica_wait_release(pr);
}
