/*
 * Decides what a replica of a tiered partition does next. A look uses only the metadata and the
 * local log, so it makes no request to the store.
 */
#include "daemon/tiering/tiering_impl.h"

#include "lib/base/clock.h"

/* How soon a leader that cannot commit records is looked at again. */
#define BLOCKED_MS 500
/* How long a leader waits for a follower's repair. This doubles whenever it was too short. */
#define YIELD_MS 5000LL
#define YIELD_MAX_MS (256 * YIELD_MS)
/* The interval of the checks on a nearly full disk. */
#define LOW_DISK_MS 1000

/* ---- Retention ---- */

bool tier_is_expired(const struct tiering *all, int64_t max_ts_ms, int64_t limit_ms)
{
	int64_t now_ms = store_steady_ms(all->host->store);

	return limit_ms >= 0 && max_ts_ms < now_ms && now_ms - MAX(max_ts_ms, 0) > limit_ms;
}

bool tier_is_range_due(const struct tiering *all, const struct be_partition *p,
		       const struct tier_oldest *oldest, uint64_t remote_bytes)
{
	const struct tier_topic *tt = p->topic->tiering;
	const struct tier_extent *e = &tier_remote(all, p)->extent;
	uint64_t end_pos = MAX(part_committed_pos(p), e->end_pos);
	uint64_t left = remote_bytes - MIN(remote_bytes, oldest->bytes) + (end_pos - e->end_pos);

	return oldest->end <= e->start ||
	       (tier_is_expired(all, oldest->max_ts_ms, tt->retention_ms) &&
		part_may_expire(p, oldest->end, oldest->max_ts_ms, tt->retention_ms)) ||
	       (tt->retention_bytes >= 0 && left >= (uint64_t)tt->retention_bytes);
}

/* Notes when a time limit will be reached. */
static void expect_expiry(const struct tiering *all, struct tier_part *tp, int64_t max_ts_ms,
			  int64_t limit_ms)
{
	int64_t at_ms;

	if (limit_ms < 0)
		return;
	at_ms = clock_add(MAX(max_ts_ms, 0), limit_ms);
	if (at_ms == INT64_MAX)
		return;
	at_ms -= MIN(at_ms, store_steady_ms(all->host->store));
	tp->expiry_ms = MIN(tp->expiry_ms, clock_add(host_round_ms(all->host) + 1, at_ms));
}

static void check_limits(struct tiering *all, struct tier_part *tp, const struct metadata_remote *r)
{
	const struct tier_topic *tt = tp->part->topic->tiering;
	struct be_partition *p = tp->part;
	bool is_early =
		all->is_disk_low && tt->uploads && !tt->is_compacted && !p->topic->has_key_index;
	struct part_excess local =
		part_find_evictions(p, tt->local_ms, tt->local_bytes, tt->retention_ms);

	if (is_early)
		part_evict_early(p, all->host->now_ms, &local);
	tp->checked_ms = host_round_ms(all->host);
	tp->has_grown = local.must_repeat;
	tp->evict_to = local.end;
	tp->expiry_ms = INT64_MAX;
	expect_expiry(all, tp, local.oldest_ms, tt->local_ms);
	if (part_is_leader(p) && r->extent.start < r->extent.end) {
		tp->must_prune = tier_is_range_due(all, p, &r->oldest, r->extent.bytes);
		expect_expiry(all, tp, r->oldest.max_ts_ms, tt->retention_ms);
	} else if (part_is_leader(p)) {
		struct part_excess old =
			part_find_expired(p, tt->retention_ms, tt->retention_bytes);

		expect_expiry(all, tp, old.oldest_ms, tt->retention_ms);
		tp->has_grown |= old.must_repeat;
		tp->expire_to = MAX(tp->expire_to, old.end);
		tp->expires_by_size =
			old.end && !tier_is_expired(all, old.oldest_ms, tt->retention_ms);
		tp->trim_to = MAX(tp->trim_to, old.end);
	}
}

/* As without tiering, the limits are checked at most once per log.retention.check.interval.ms. */
static int64_t next_check_ms(const struct tiering *all, const struct tier_part *tp)
{
	int64_t interval_ms = all->host->options->config.retention_check_ms;
	int64_t soonest_ms = clock_add(
		tp->checked_ms, all->is_disk_low ? MIN(interval_ms, LOW_DISK_MS) : interval_ms);

	if (!tp->checked_ms)
		return 0;
	return tp->has_grown ? soonest_ms : MAX(soonest_ms, tp->expiry_ms);
}

/* ---- Uploads ---- */

/* Whether the ranges may have erased records. The log of an indexed topic has all the others. */
static bool must_erase(const struct tier_part *tp, const struct tier_extent *e)
{
	return tp->replace_index > tp->replaced_index && part_is_leader(tp->part) &&
	       part_log(tp->part).start <= e->start && e->start < e->end;
}

static int64_t next_upload_ms(struct tier_part *tp, const struct metadata_remote *r)
{
	const struct be_partition *p = tp->part;
	const struct tier_topic *tt = p->topic->tiering;

	if (tp->repair.must_replace || must_erase(tp, &r->extent))
		return 0;
	if (!tt->uploads || !tp->pending_ms || !part_is_leader(p))
		return INT64_MAX;
	if (tp->is_overdue || MAX(tp->evict_to, tp->flush_to) > r->extent.end ||
	    part_committed_pos(p) - r->extent.end_pos >= TIER_RANGE_BYTES)
		return 0;
	return clock_add(tp->pending_ms, tt->interval_ms);
}

/*
 * Whether a compacted log is uploaded as a whole. Appending to the backup is correct only if
 * compaction has waited for the uploads since the backup was begun.
 */
static bool must_replace(const struct be_partition *p, const struct metadata_remote *r)
{
	if (!p->topic->tiering->is_compacted || part_log(p).start > r->extent.start)
		return false;
	return r->extent.start == r->extent.end || r->was_paused ||
	       r->extent.bytes / 2 > part_log_bytes(p);
}

static void start_upload(struct tiering *all, struct tier_part *tp, const struct metadata_remote *r)
{
	struct be_partition *p = tp->part;
	bool replaces = tp->repair.must_replace || must_erase(tp, &r->extent) || must_replace(p, r);
	uint64_t bytes = replaces ? part_log_bytes(p) : part_log(p).end_pos - r->extent.end_pos;

	/* The job would occupy a slot while it waits for a sync that cannot complete. */
	if (part_is_replicated(p) && part_is_below_min_insync(p))
		tier_schedule(all, tp, host_round_ms(all->host) + BLOCKED_MS);
	else
		job_start(all, tp, replaces ? &job_replace : &job_upload,
			  MIN(bytes, TIER_RANGE_BYTES));
}

/* ---- A look ---- */

static void note_pending(struct tiering *all, struct tier_part *tp, const struct tier_extent *e)
{
	const struct be_partition *p = tp->part;

	if (part_written(p) <= e->end)
		tp->is_overdue = false;
	if (part_committed_end(p) <= MAX(e->end, part_log(p).start))
		tp->pending_ms = 0;
	else if (!tp->pending_ms)
		tp->pending_ms = host_round_ms(all->host);
}

/* Records below the log start need no copy in the store. */
static void follow_start(struct tier_part *tp, const struct tier_extent *e)
{
	int64_t to = MIN(e->start, part_committed_end(tp->part));

	if (to > MAX(part_log(tp->part).start, tp->raised_to) && !part_evict(tp->part, to))
		tp->raised_to = to;
}

/* A replica that is catching up might report records as lost that it is about to get. */
static bool must_repair(struct tiering *all, struct tier_part *tp)
{
	if (!tp->repair.is_wanted || all->is_suspended)
		return false;
	if (!part_must_resume(tp->part) && !part_end_is(tp->part, END_COMPLETE)) {
		tier_schedule(all, tp, host_round_ms(all->host) + BLOCKED_MS);
		return false;
	}
	if (tp->repair.due_ms <= host_round_ms(all->host))
		return true;
	tier_schedule(all, tp, tp->repair.due_ms);
	return false;
}

/* A follower whose repair was overtaken by an upload reserves a generation for its next attempt. */
bool tier_yields(struct tiering *all, struct tier_part *tp)
{
	bool is_asked = tp->repair.losses.len && !tp->has_reserved && part_is_leader(tp->part) &&
			!part_must_resume(tp->part) && tier_remote(all, tp->part)->reserved;

	if (!is_asked && tp->repair.yield_ms) {
		tp->repair.yield_cnt = host_round_ms(all->host) < tp->repair.yield_ms
					       ? 0
					       : tp->repair.yield_cnt + 1;
		tp->repair.yield_ms = 0;
	} else if (is_asked && !tp->repair.yield_ms) {
		tp->repair.yield_ms = host_round_ms(all->host) +
				      backoff_nth_ms(tp->repair.yield_cnt, YIELD_MS, YIELD_MAX_MS);
	}
	return is_asked && host_round_ms(all->host) < tp->repair.yield_ms && !all->flush.state;
}

static bool must_check(struct tiering *all, struct tier_part *tp, const struct tier_extent *e)
{
	if (all->is_suspended || all->flush.state || tp->repair.is_wanted)
		return false;
	if (tp->check.is_hurried && tp->check.offset >= e->end) {
		tp->check.is_hurried = false;
		LOG_AT(LOG_INFO, part_log(tp->part).dir, 0,
		       "all uploaded records have been checked");
	}
	return tp->check.is_due || tp->check.is_hurried;
}

/* Starts a job that needs the store, if one is due. */
static void use_store(struct tiering *all, struct tier_part *tp, const struct metadata_remote *r)
{
	struct be_partition *p = tp->part;
	int64_t upload_ms = all->is_suspended ? INT64_MAX : next_upload_ms(tp, r);
	int64_t start = MAX(part_log(p).start, tp->raised_to);

	/* A transaction that holds the eviction back ends without an event. */
	tp->has_grown |= tp->evict_to > start && r->extent.end > start;
	if (tp->has_grown && !part_must_resume(p))
		tier_schedule(all, tp, next_check_ms(all, tp));
	if (must_repair(all, tp))
		job_start(all, tp, &job_repair, MIN(r->extent.bytes, TIER_RANGE_BYTES));
	else if (part_must_resume(p))
		job_start(all, tp, &job_resume, 0);
	else if (tp->evict_to > start && !all->is_suspended && !tp->repair.is_wanted &&
		 part_evictable_end(tp->part, tp->evict_to) > start)
		job_start(all, tp, &job_evict, 0);
	else if (tp->must_prune && part_is_leader(p) && !all->is_suspended &&
		 !tp->repair.must_replace)
		job_start(all, tp, &job_prune, 0);
	else if (upload_ms <= host_round_ms(all->host))
		start_upload(all, tp, r);
	else if (must_check(all, tp, &r->extent))
		job_start(all, tp, &job_check, MIN(r->extent.bytes, TIER_RANGE_BYTES));
	else
		tier_schedule(all, tp, upload_ms);
}

void tier_look(struct tiering *all, struct tier_part *tp)
{
	struct be_partition *p = tp->part;
	const struct metadata_remote *r = tier_remote(all, p);
	bool leads = part_has_log(p) && part_is_leader(p) && !part_must_resume(p);
	bool may_propose =
		tp->failed_lane == LANE_STORE || host_round_ms(all->host) >= tp->retry_ms;

	if (tp->job || !part_has_log(p))
		return;
	tp->has_reserved &= r->reserved != 0;
	note_pending(all, tp, &r->extent);
	if (!part_must_resume(p)) {
		follow_start(tp, &r->extent);
		if (next_check_ms(all, tp) <= host_round_ms(all->host))
			check_limits(all, tp, r);
		tier_schedule(all, tp, next_check_ms(all, tp));
	}
	/* Retention or delete-records removed these records before tiering was enabled. */
	if (leads && part_log(p).start > r->extent.end)
		tp->trim_to = MAX(tp->trim_to, part_log(p).start);
	tp->repair.must_replace &=
		leads && part_log(p).start <= r->extent.start && r->extent.start < r->extent.end;
	if (!leads) {
		tp->trim_to = 0;
		tp->replace_index = tp->replaced_index = 0;
	}
	if (tp->trim_to > r->extent.start && may_propose)
		job_start(all, tp, &job_trim, 0);
	else if (tier_yields(all, tp))
		tier_schedule(all, tp, tp->repair.yield_ms);
	else if (leads && r->reserved && may_propose)
		job_start(all, tp, &job_release, 0);
	else if (host_round_ms(all->host) < tp->retry_ms)
		tier_schedule(all, tp, tp->retry_ms);
	else
		use_store(all, tp, r);
}
