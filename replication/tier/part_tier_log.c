#include "replication/tier/part_tier_log.h"

#include "lib/base/assert.h"
#include "lib/base/log.h"
#include "replication/keys/part_erase.h"
#include "replication/replica/part_replica.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"
#include "store/replica/sequences_log.h"

/* On a bucket mount, the log is empty and starts at the extent's end, so all records are cold. */
static void follow_extent(struct be_partition *p, const struct tier_extent *e)
{
	struct parts *all = p->topic->all;
	struct plog *log = p->log;

	log->leader_epoch = all->leader_epoch;
	log->mtime_ms = tier_extent_has_manifest(e) ? e->max_ts_ms : 0;
	if (log->start_offset == e->end && log->start_pos == e->end_pos)
		return;
	store_move_empty_log(all->store, log, e->end, e->end_pos);
	all->events.on_risen(all->events.ctx, p, true);
}

void part_tier_refresh(struct be_partition *p)
{
	const struct tier_extent *e = p->log ? part_uploaded(p) : NULL;

	if (!e)
		return;
	p->log->uploaded_start = e->start;
	p->log->uploaded_end = e->end;
	if (p->topic->all->is_read_only)
		follow_extent(p, e);
	if (p->replica && p->replica->r.end >= 0)
		part_report_log(p->replica);
}

/* ---- Comparing the log with the extent ---- */

static int take_head(void *ret, const struct batch_head *h)
{
	*(struct batch_head *)ret = *h;
	return 1;
}

/* Whether the log reaches the extent's end, and has another record there. A log that cannot be
 * read is left to the repair. */
static bool has_diverged(struct be_partition *p, const struct tier_extent *e)
{
	struct plog *log = p->log;
	struct batch_head h;
	bool is_found;

	if (log->start_offset > e->end || log->next_offset < e->end)
		return false;
	/* Compaction leaves gaps in the positions. */
	if (log->start_offset == e->end)
		return log->start_pos != e->end_pos && !log->config.compact &&
		       !p->topic->erasure.has_begun;
	is_found = plog_walk_heads(log, e->end - 1, take_head, &h) == 1 && h.base_offset < e->end;
	return is_found && e->last_epoch >= 0 && h.leader_epoch != e->last_epoch;
}

int part_tier_check_follower(struct be_partition *p, int64_t leader_start)
{
	const struct tier_extent *e = part_uploaded(p);
	const struct plog *log = p->log;

	if (!e || leader_start <= log->start_offset || leader_start < log->next_offset)
		return 0;
	if (leader_start > e->end)
		return -EAGAIN;
	if (leader_start != log->next_offset || leader_start <= e->start)
		return 0;
	return leader_start < e->end || has_diverged(p, e);
}

/* ---- Uploads ---- */

void part_hold_compaction(struct be_partition *p)
{
	p->log->uploaded_end = 0;
}

int part_export_block(struct read_ctx *rc, struct be_partition *p, int64_t offset, size_t max_bytes,
		      struct buf *out, struct part_block *ret)
{
	struct store *store = p->topic->all->store;
	int64_t next;
	int r;

	p->topic->all->disk->round++;
	r = part_export_log(rc, p, offset, max_bytes, out, &next);
	*ret = (struct part_block){ .used_ms = p->log->mtime_ms,
				    .deleted_end = store_deleted_end(p->log),
				    .expiry = store_sequences_expiry(store, p->log),
				    .fault = p->log->fault };
	ret->expiry.broker_offset -= p->log->next_offset;
	return r;
}

int part_skip_corruption(struct be_partition *p, int64_t offset, int64_t *ret_next,
			 uint64_t *ret_pos)
{
	const struct batch *b;
	int64_t from;

	return plog_pass_damage(p->log, offset, &from, ret_next, &b)
		       ?: plog_offset_to_pos(p->log, *ret_next, ret_pos);
}

int part_trim_extent(struct read_ctx *rc, struct be_partition *p, const struct tier_extent *old,
		     int64_t start, struct tier_extent *ret)
{
	int r = 0;

	*ret = (struct tier_extent){ .start = start, .end = start, .start_pos = old->end_pos };
	if (start > old->end)
		r = plog_epoch_before(p->log, start, &ret->last_epoch);
	if (!r && start != old->end)
		r = start >= p->log->start_offset
			    ? plog_offset_to_pos(p->log, start, &ret->start_pos)
			    : part_pos_of(rc, p, start, &ret->start_pos);
	/* After a gap that compaction has left, the next record may be past the extent. */
	if (start < old->end)
		ret->start_pos = MIN(ret->start_pos, old->end_pos);
	ret->end_pos = ret->start_pos;
	return r;
}

/* ---- Continuing from the extent ---- */

bool part_tier_may_upload(struct be_partition *p, int64_t end)
{
	return part_sync_copies(p, end) && p->replica->r.synced >= end;
}

bool part_must_download(const struct be_partition *p)
{
	const struct tier_extent *e = p->must_resume ? part_uploaded(p) : NULL;

	return e && (p->topic->wants_keys || p->topic->has_key_index) && e->start < e->end;
}

/* Empties the log, unless it already is empty at that place. */
static int restart(struct be_partition *p, int64_t offset, uint64_t pos)
{
	struct parts *all = p->topic->all;
	const struct tier_extent *e = part_uploaded(p);
	struct part_replica *pr = p->replica;
	struct plog *log = p->log;
	int r = 0;

	/* Appends are rejected while must_resume is set, so no new record is discarded. */
	PRE(p->must_resume);
	part_once_forget(p);
	if (tier_extent_has_manifest(e) && offset == e->end)
		log->max_ts_ms = MAX(log->max_ts_ms, e->max_ts_ms);
	if (log->start_offset != offset || log->next_offset != offset || log->start_pos != pos)
		r = store_restart_log(all->store, log, offset, pos);
	if (r)
		return r;
	p->first_offset = e->end;
	if (pr) {
		pr->end_cnt = 0;
		pr->r.elected_end = e->end;
		pr->visible = offset;
		pr->visible_pos = pos;
		pr->was_settled = false;
		all->has_unsaved = p->may_have_lost = true;
		part_report_log(p->replica);
	}
	return 0;
}

/* The table is written first. After a crash in between, the log still ends below the extent. */
static int restart_at_end(struct be_partition *p, const void *senders, size_t len)
{
	const struct tier_extent *e = part_uploaded(p);
	int r = store_restart_sequences(p->topic->all->store, p->log, e->end, senders, len);

	return r ? r : restart(p, e->end, e->end_pos);
}

int part_download(struct be_partition *p, bool is_first, const struct tier_span *span,
		  const void *export, size_t len)
{
	struct parts *all = p->topic->all;
	int r = part_before_import(p, span->start) ? -ECANCELED : 0;

	if (!r && is_first)
		r = restart(p, span->start, span->start_pos);
	if (!r)
		r = store_import(all->store, p->log, all->events.now_ms(all->events.ctx), export,
				 len, false);
	part_tier_refresh(p);
	return r;
}

void part_tier_take_over(struct be_partition *p)
{
	const struct tier_extent *e = part_uploaded(p);
	struct plog *log = p->log;
	bool is_wrong = e && (log->next_offset < e->end || has_diverged(p, e));
	int r;

	if (p->topic->all->is_read_only) {
		part_tier_refresh(p);
		return;
	}
	p->must_resume = is_wrong || (e && log->start_offset == e->end &&
				      store_lacks_sequences(p->topic->all->store, log));
	part_resume_failed(p);
	p->holds_requests = (p->must_resume && !p->replica) || part_must_download(p);
	if (e && !is_wrong && p->replica)
		replica_on_watermark(&p->replica->r, e->end);
	if (!is_wrong)
		return;
	LOG_AT(log->next_offset ? LOG_WARN : LOG_INFO, log->dir, 0,
	       "the local log, which ends at offset %lld, lacks records that were uploaded: "
	       "continuing at offset %lld",
	       (long long)log->next_offset, (long long)e->end);
	/* part_resume() tries again. */
	r = part_must_download(p) ? restart(p, e->start, e->start_pos) : restart_at_end(p, NULL, 0);
	if (r)
		LOG_AT(LOG_WARN, log->dir, r, "cannot discard the local log yet");
}

void part_resume_failed(struct be_partition *p)
{
	if (p->holds_requests)
		parts_let_go(p->topic->all);
	p->holds_requests = false;
}

int part_resume(struct be_partition *p, const void *senders, size_t len)
{
	struct parts *all = p->topic->all;
	const struct tier_extent *e = part_uploaded(p);
	int r = part_must_download(p)
			? store_restart_sequences(all->store, p->log, e->end, senders, len)
			: restart_at_end(p, senders, len);

	ERGO(!r, p->log->next_offset == e->end);
	part_once_forget(p);
	part_resume_failed(p);
	if (r)
		return r;
	p->must_resume = false;
	if (p->replica) {
		replica_on_watermark(&p->replica->r, e->end);
		p->replica->has_invited = false;
		part_replica_touch(p->replica);
	}
	/* Downloaded records are in the object store, so they are visible without a sync. */
	p->shows_synced = false;
	part_flush_on_config(p);
	all->events.on_risen(all->events.ctx, p, true);
	return 0;
}

int part_check_resumed(const struct be_partition *p, struct be_why *why)
{
	if (!p->must_resume)
		return 0;
	return why_fail(why, -EHOSTUNREACH,
			"the partition has not been recovered from the object store yet");
}

/* ---- Retention and eviction ---- */

/* part_evict_early() does not close a smaller segment. */
#define EARLY_ROLL_BYTES MIB

bool part_may_expire(const struct be_partition *p, int64_t end, int64_t max_ts_ms, int64_t limit_ms)
{
	int64_t now_ms = store_steady_ms(p->topic->all->store);

	return p->log && now_ms > MAX(p->topic->log_config->kept_until_ms, 0) &&
	       !plog_is_backdated(p->log, end, max_ts_ms, now_ms, limit_ms) &&
	       plog_may_expire(p->log, end);
}

static struct part_excess find_excess(struct be_partition *p, int64_t limit_ms, int64_t limit_bytes,
				      bool evicts)
{
	int64_t now_ms = store_steady_ms(p->topic->all->store);
	struct part_excess x = {};
	uint64_t pos;

	if (limit_ms < 0 && limit_bytes < 0)
		return x;
	x.must_repeat = (evicts ? plog_eviction : plog_retention_by)(p->log, now_ms, limit_ms,
								     limit_bytes, &x.end, &pos) < 0;
	x.oldest_ms = plog_oldest_ms(p->log, evicts);
	return x;
}

struct part_excess part_find_expired(struct be_partition *p, int64_t limit_ms, int64_t limit_bytes)
{
	return find_excess(p, limit_ms, limit_bytes, false);
}

struct part_excess part_find_evictions(struct be_partition *p, int64_t limit_ms,
				       int64_t limit_bytes, int64_t retention_ms)
{
	struct part_excess x = find_excess(p, limit_ms, limit_bytes, true);
	int64_t end = x.end;

	x.end = plog_spare_backdated(p->log, end, store_steady_ms(p->topic->all->store),
				     retention_ms);
	x.must_repeat |= x.end < end;
	return x;
}

void part_evict_early(struct be_partition *p, int64_t now_ms, struct part_excess *x)
{
	struct plog *log = p->log;
	uint32_t i = log->seg_cnt;

	if (!i)
		return;
	if (log->segs[i - 1]->data_len + log->segs[i - 1]->meta_len >= EARLY_ROLL_BYTES)
		x->must_repeat |= plog_roll(log, now_ms) < 0;
	for (i = log->seg_cnt - 1; i && log->segs[i]->base_offset > part_committed_end(p);)
		i--;
	x->end = MAX(x->end, log->segs[i]->base_offset);
}

int64_t part_evictable_end(struct be_partition *p, int64_t offset)
{
	const struct tier_extent *e = part_uploaded(p);

	/* A segment that is uploaded only in part could not be deleted. */
	if (offset > e->end) {
		uint32_t i = p->log->seg_cnt;

		while (i && p->log->segs[i - 1]->base_offset > e->end)
			i--;
		offset = i ? p->log->segs[i - 1]->base_offset : 0;
	}
	offset = MIN(offset, MIN(p->log->watermark, p->log->next_offset));
	return offset <= p->log->start_offset || has_diverged(p, e) ? 0 : offset;
}

int part_evict(struct be_partition *p, int64_t offset)
{
	struct store_start start = { .log = p->log, .offset = offset };
	int r;

	/* A new leader may still replace the records above the high watermark. */
	PRE(offset <= p->log->watermark && offset <= p->log->next_offset);
	r = plog_offset_to_pos(p->log, offset, &start.pos);
	if (!r)
		r = store_raise_starts(p->topic->all->store, &start, 1, completion_id(NULL));
	return r == -EINPROGRESS ? 0 : r;
}

int64_t part_committed_end(const struct be_partition *p)
{
	if (p->is_hidden || p->shows_synced)
		return p->view.end;
	return MIN(p->log->watermark, p->log->next_offset);
}

uint64_t part_committed_pos(const struct be_partition *p)
{
	if (p->is_hidden || p->shows_synced)
		return p->view.end_pos;
	return p->replica ? MAX(p->replica->visible_pos, p->log->start_pos) : p->log->end_pos;
}

bool part_is_below_min_insync(const struct be_partition *p)
{
	const struct replica *r = &p->replica->r;
	unsigned cnt = 0;

	for (unsigned i = 0; i < r->set.cnt; i++)
		cnt += r->set.v[i].in_sync;
	if (replica_leads(r))
		cnt = replica_sound_cnt(r);
	return r->set.cnt > 1 && cnt < r->set.min_insync;
}
