/*
 * Makes an unfit local replica fit again (part_fitness.h).
 *
 * Corruption: the store decides what is missing (store/jobs/repair_schedule.h), and each range is
 * requested from the other replicas in turn. A repair that fails is retried for as long as the
 * corruption remains. Only committed records can be repaired this way, because the logs may differ
 * after them. A replica that lacks the records refuses. Only refusals show that records are lost,
 * because a silent replica may still have them.
 *
 * A replica whose compaction lags could supply values whose tombstones this one has removed. The
 * request therefore says up to where that has happened, and the other replica stays silent until
 * it has compacted as far. It refuses if its own corruption prevents that for good. If the other
 * replica is the one that has removed tombstones, it says up to where, and the store may have to
 * fetch the earlier records too (store/jobs/repair.c).
 *
 * A corrupt tail: a follower must read its leader epochs to compare its log with the leader's. If
 * it cannot, its high watermark never reaches the corruption. It then truncates the batches that it
 * cannot read, and fetches them again. Some of them may be committed, so the metadata must first
 * show that the replica may have lost records.
 *
 * A log that failed to open is opened again.
 */
#include "replication/keys/part_erase.h"
#include "replication/replica/part_fitness.h"
#include "replication/replica/part_replica.h"

#include "lib/base/log.h"
#include "lib/base/time/backoff.h"
#include "store/jobs/repair_schedule.h"
#include "store/log/clean.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"
#include "store/replica/tombstones.h"

#include <errno.h>

/* A replica that has not responded after this long is busy or down. */
#define RETRY_MS 1000
/* The pause after a failed attempt doubles up to these limits. A repair scrubs whole segments. */
#define REPAIR_PAUSE_MAX_MS 300000
#define OPEN_PAUSE_MAX_MS 16000
/* Maximum size of the batches in one response, unless a single batch is larger. */
#define RESPONSE_BYTES ((size_t)512 * KIB)

/* ---- Fitness ---- */

enum part_unfit part_unfit(const struct be_partition *p)
{
	const struct part_replica *pr = p->replica;

	if (!pr || !pr->is_hosted || p->is_elsewhere)
		return PART_FIT;
	if (p->log)
		return p->log->is_damaged || pr->uncopyable_end ? PART_DAMAGED : PART_FIT;
	/* A hosted log starts to open as soon as its metadata is known and its old log is gone. */
	if (pr->is_dropping)
		return PART_FIT;
	return !p->opening || pr->repair.open_has_failed ? PART_UNOPENED : PART_FIT;
}

const char *part_unfit_cause(const struct be_partition *p, enum part_unfit reason)
{
	return reason == PART_DAMAGED ? p->log->fault : p->open_why ?: "";
}

bool part_announce_fitness(struct be_partition *p, enum part_unfit reason)
{
	bool has_changed = reason != p->replica->announced;

	p->replica->announced = (uint8_t)reason;
	return has_changed;
}

struct be_partition *parts_next_tended(struct parts *all, const struct be_partition *after)
{
	const struct list *pos = after ? after->replica->tended.next : all->replicas_tended.next;

	return pos == &all->replicas_tended ? NULL
					    : LIST_ENTRY(pos, struct part_replica, tended)->part;
}

void parts_tend_unfit(struct parts *all)
{
	LIST_FOREACH_ENTRY(struct part_replica, pr, &all->hosted, hosted)
		if (part_unfit(pr->part))
			part_replica_tend(pr);
}

void parts_count_unfit(const struct parts *all, unsigned cnts[static PART_STALLED + 1])
{
	LIST_FOREACH(pos, &all->hosted) {
		const struct be_partition *p = LIST_ENTRY(pos, struct part_replica, hosted)->part;

		cnts[store_is_stalled(all->store) ? PART_STALLED : part_unfit(p)]++;
	}
}

void part_on_stuck_follower(struct be_partition *p, uint32_t node)
{
	replica_on_stuck(&p->replica->r, node);
}

bool part_has_corruption(const struct be_partition *p)
{
	for (uint32_t i = 0; p->log && i < p->log->seg_cnt; i++)
		if (p->log->segs[i]->damage || p->log->segs[i]->is_suspect)
			return true;
	return p->log && p->log->missing.len;
}

const char *part_unfit_name(enum part_unfit reason)
{
	static const char *const names[] = { [PART_FIT] = "fit",
					     [PART_DAMAGED] = "damaged",
					     [PART_UNOPENED] = "unopened",
					     [PART_STALLED] = "stalled",
					     [PART_LAGGING] = "lagging" };

	return names[reason];
}

bool part_is_beyond_repair(const struct be_partition *p)
{
	return part_unfit(p) == PART_DAMAGED && store_is_beyond_repair(p->log);
}

/* Call this while an attempt is needed. Returns true when the pause before it has passed. */
static bool pause_is_over(struct part_replica *pr, int64_t max_ms)
{
	struct replica_repair *rp = &pr->repair;
	int64_t now_ms = parts_of(pr)->mono_ms;

	if (!rp->retry_ms) {
		rp->pause_ms = backoff_next_ms(rp->pause_ms, RETRY_MS, max_ms);
		rp->retry_ms = now_ms + rp->pause_ms;
	}
	if (now_ms < rp->retry_ms)
		return false;
	rp->retry_ms = 0;
	return true;
}

void part_repair_on_set(struct part_replica *pr)
{
	/* A replica that has the records may be back. */
	pr->repair.retry_ms = pr->repair.pause_ms = 0;
	pr->repair.refused = 0;
}

void part_reopen_step(struct part_replica *pr)
{
	struct be_partition *p = pr->part;

	if (p->opening || part_unfit(p) != PART_UNOPENED)
		return;
	pr->repair.open_has_failed = true;
	if (pause_is_over(pr, OPEN_PAUSE_MAX_MS))
		part_open_soon(p);
}

void part_repair_on_opened(struct part_replica *pr)
{
	pr->repair = (struct replica_repair){ 0 };
	store_find_missing(parts_of(pr)->store, pr->part->log);
}

/* ---- A corrupt tail ---- */

/* Whether another replica has, or will report, the records that this one drops. */
static bool has_other_source(const struct replica *r)
{
	bool has_unmarked = false, has_member = false;

	for (unsigned i = 0; i < r->set.cnt; i++) {
		const struct replica_member *m = &r->set.v[i];

		if (m->node == r->self || !m->in_sync)
			continue;
		if (m->is_live && !m->is_marked)
			return true;
		has_unmarked |= !m->is_marked;
		has_member |= m->is_live;
	}
	/* The controller waits for the log ends of all marked members, including this one. */
	return has_member && !has_unmarked && !r->set.leader;
}

bool part_may_drop_records(struct part_replica *pr)
{
	const struct replica *r = &pr->r;
	const struct replica_member *self = NULL;

	for (unsigned i = 0; i < r->set.cnt; i++)
		if (r->set.v[i].node == r->self)
			self = &r->set.v[i];
	if (!self || self->incarnation != r->incarnation || !has_other_source(r))
		return false;
	/* No leader has seen this log as caught up, so none is about to add it to the ISR. */
	if (!self->in_sync || (self->is_marked && !self->has_synced))
		return true;
	if (pr->repair.lost_incarnation != r->incarnation)
		parts_of(pr)->has_lost = true;
	pr->repair.lost_incarnation = r->incarnation;
	return false;
}

int part_cut_damaged(struct part_replica *pr, int32_t epoch, int64_t offset)
{
	struct plog *log = pr->part->log;
	int64_t end = log->next_offset;
	int r;

	if (!part_may_drop_records(pr))
		return -EAGAIN;
	PRE(!replica_leads(&pr->r) && !pr->part->has_sequences);
	part_note_visible(pr->part);
	r = store_cut_damaged(parts_of(pr)->store, log, epoch, offset);
	if (r)
		return r;
	LOG_AT(LOG_WARN, log->dir, 0,
	       "the end of the log is corrupt: fetching offsets %lld to %lld again",
	       (long long)log->next_offset, (long long)end - 1);
	part_replica_on_cut(pr);
	pr->is_current = pr->is_settled = false;
	pr->asked_ms = INT64_MIN;
	return 0;
}

static void check_tail(struct part_replica *pr)
{
	struct plog *log = pr->part->log;
	int32_t epoch;
	int r;

	/* A rewrite is preferred, because it keeps the old files until it has all records. */
	if (pr->r.watermark == log->next_offset)
		return;
	r = plog_epoch_before(log, log->next_offset, &epoch);
	if (r != -EIO)
		return;
	r = part_cut_damaged(pr, INT32_MAX, log->next_offset);
	if (r && r != -EAGAIN)
		LOG_AT(LOG_WARN, log->dir, r, "cannot truncate the corrupt end of the log");
}

/* ---- Requesting records ---- */

/* The next live replica on another broker that has not refused, or 0. */
static uint32_t next_node(struct part_replica *pr)
{
	const struct replica_set *set = &pr->r.set;

	for (unsigned i = 0; i < set->cnt; i++) {
		unsigned idx = pr->repair.turn++ % set->cnt;
		const struct replica_member *m = &set->v[idx];

		if (m->node != pr->r.self && m->is_live && !(pr->repair.refused & 1U << idx))
			return m->node;
	}
	return 0;
}

int part_purged_end(struct be_partition *p, int64_t offset, int64_t *ret)
{
	int64_t end = offset;
	/* Repaired values belong to records that this log still has. */
	int r = p->log->lack_cnt ? 0 : tombstones_removed_end(p->log, offset, &end);

	*ret = p->log->lack_cnt ? 0 : MAX(end > offset ? end : 0, store_refetch_end(p->log));
	return r;
}

static void request(struct part_replica *pr, int64_t offset)
{
	struct replica_repair *rp = &pr->repair;
	struct parts *all = parts_of(pr);
	uint32_t node;

	if (rp->tries && offset == rp->asked && all->mono_ms - rp->asked_ms < RETRY_MS)
		return;
	if (offset != rp->asked)
		rp->tries = rp->refused = 0;
	rp->tries++;
	rp->asked = offset;
	rp->asked_ms = all->mono_ms;
	/* Stay with a replica for as long as it responds. */
	node = rp->tries == 1 && rp->source ? rp->source : next_node(pr);
	rp->source = 0;
	if (pr->part->log->lack_cnt && (!node || rp->tries > 2 * pr->r.set.cnt)) {
		rp->tries = rp->refused = 0;
		store_skip_lack(pr->part->log);
	} else if (node) {
		all->events.ask_repair(all->events.ctx, pr->part, node, offset);
	}
}

/* No replica serves deleted records, and the log start cannot move into corruption. */
static int64_t next_lack(struct part_replica *pr)
{
	struct store *store = parts_of(pr)->store;
	struct plog *log = pr->part->log;
	int64_t start = MAX(part_view(pr->part)->start, pr->corrupt_start), offset;

	while ((offset = store_lacks(store, log)) >= 0 && offset < start)
		store_skip_deleted(store, log, start);
	return offset;
}

void part_repair_step(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);
	struct plog *log = pr->part->log;
	int64_t offset;

	if (!log->is_damaged)
		return;
	check_tail(pr);
	offset = next_lack(pr);
	if (offset >= 0) {
		request(pr, offset);
		return;
	}
	/* The next attempt asks all replicas again. */
	pr->repair.tries = pr->repair.refused = 0;
	if (!log->is_damaged) {
		pr->repair = (struct replica_repair){ 0 };
		/* The leader of an idle partition does not send its log start again. */
		if (pr->corrupt_start && !pr->part->topic->tiering)
			(void)!part_replica_raise_start(pr, pr->corrupt_start);
		all->events.on_risen(all->events.ctx, pr->part, true);
	} else if (store_repair_is_stuck(all->store, log) &&
		   pause_is_over(pr, REPAIR_PAUSE_MAX_MS)) {
		store_retry_repair(log);
	}
}

static void on_refusal(struct part_replica *pr, uint32_t node)
{
	const struct replica_set *set = &pr->r.set;
	struct replica_repair *rp = &pr->repair;
	struct parts *all = parts_of(pr);
	struct plog *log = pr->part->log;
	bool is_last = true;

	for (unsigned i = 0; i < set->cnt; i++) {
		if (set->v[i].node == node)
			rp->refused |= 1U << i;
		is_last &= set->v[i].node == pr->r.self || rp->refused & 1U << i;
	}
	rp->asked_ms = INT64_MIN / 2;
	part_replica_touch(pr);
	if (!is_last)
		return;
	if (!log->lack_cnt)
		LOG_AT(LOG_WARN, log->dir, 0, "no replica has an intact copy of offset %lld",
		       (long long)rp->asked);
	rp->tries = rp->refused = 0;
	store_on_refused(all->store, log);
	/* Readers that can do without the records may continue. */
	if (store_is_beyond_repair(log))
		all->events.on_risen(all->events.ctx, pr->part, true);
}

void part_on_repair(struct be_partition *p, uint32_t node, const void *batches, size_t len)
{
	struct parts *all = p->topic->all;
	struct plog *log = p->log;
	bool is_value;
	int r;
	int64_t offset = p->replica && log ? store_lacks(all->store, log) : -1;

	if (offset < 0)
		return;
	if (len == PART_REFUSAL_LEN) {
		if ((int64_t)le64_load(batches) == offset && p->replica->repair.asked == offset)
			on_refusal(p->replica, node);
		return;
	}
	store_on_repair_source(all->store, log, node);
	if (len == PART_PURGED_LEN) {
		if ((int64_t)le64_load(batches) == offset)
			store_on_purged(all->store, log,
					(int64_t)le64_load((const uint8_t *)batches + 8));
		return;
	}
	is_value = log->lack_cnt > 0;
	r = part_before_import(p, 0);
	if (!r && !is_value)
		r = part_rebuild_on_export(p->replica, batches, len);
	if (!r)
		r = store_mend(all->store, log, offset, batches, len);
	if (r)
		return;
	p->replica->repair.source = node;
	part_replica_touch(p->replica);
	if (!is_value)
		return;
	LOG_AT(LOG_INFO, log->dir, 0, "repaired corruption at offset %lld from broker %u",
	       (long long)offset, node);
	all->events.on_risen(all->events.ctx, p, true);
}

/* ---- Serving records ---- */

/* Records past the high watermark may differ from the committed ones, so they are left out. */
static int export_committed(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			    struct buf *out)
{
	for (size_t max_len = RESPONSE_BYTES;; max_len /= 4) {
		int64_t next;
		int r = p->remote ? store_export(p->topic->all->store, p->log, offset, max_len, out,
						 &next)
				  : part_export(rc, p, offset, max_len, out, &next);

		if (r == -EIO)
			r = plog_export_gap(p->log, offset, out, &next);
		if (r || next <= p->replica->r.watermark)
			return r;
		if (!max_len)
			return offset < p->replica->r.watermark ? 0 : -EINPROGRESS;
		buf_reset(out);
	}
}

/* Sends the notice that precedes an export which may lack tombstones. */
static int announce_purge(struct be_partition *p, uint32_t node, int64_t offset,
			  const struct buf *export)
{
	const struct part_events *events = &p->topic->all->events;
	uint8_t notice[PART_PURGED_LEN];
	struct copy_reader reader;
	int64_t end;
	int r = copy_reader_init(&reader, export->data, export->len);

	if (r || reader.cleaned_ms != CLEAN_PURGED)
		return r;
	r = tombstones_removed_end(p->log, reader.next, &end);
	if (r)
		return r;
	le64_store(notice, (uint64_t)offset);
	le64_store(notice + 8, (uint64_t)end);
	events->give_repair(events->ctx, p, node, notice, sizeof(notice));
	return 0;
}

void part_on_repair_query(struct be_partition *p, uint32_t node, int64_t offset, int64_t purged_end)
{
	struct parts *all = p->topic->all;
	struct read_ctx rc = { .may_block = true };
	struct buf b = { 0 };
	bool lags;
	int r;

	if (!p->replica || !p->log)
		return;
	lags = tombstones_await(all->store, p->log, purged_end);
	if (lags && !part_is_beyond_repair(p))
		return;
	/* Blocking is acceptable, because repair requests are small and rare. */
	r = lags ? -ENODATA : export_committed(&rc, p, offset, &b);
	r = r ?: announce_purge(p, node, offset, &b);
	if (r == -ENODATA || r == -ESTALE || (r == -EIO && offset >= p->log->start_offset)) {
		buf_reset(&b);
		buf_put_le64(&b, (uint64_t)offset);
		r = buf_err(&b);
	}
	if (!r)
		all->events.give_repair(all->events.ctx, p, node, b.data, b.len);
	/* The records are being downloaded from the bucket, and the request will be repeated. */
	else if (r == -EAGAIN && !p->remote)
		part_defer(&rc, p);
	buf_fini(&b);
}
