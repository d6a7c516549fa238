/*
 * The leader's side of replication: serves fetches and sends high watermark updates.
 */
#include "replication/part_replica.h"

#include "base/log.h"
#include "store/copy.h"
#include "store/sequences_log.h"

/* Maximum size of the batches in one response, unless a single batch is larger. */
#define RESPONSE_BYTES (512U * KIB)
/* How long a high watermark update waits for new records. An acknowledged writer may send more. */
#define LINGER_US 50

static struct parts *all_of(const struct part_replica *pr)
{
	return pr->part->topic->all;
}

static const struct replica_answer empty_response = { .epoch = REPLICA_NOTHING, .watermark = -1 };

/* Finds where the follower's log diverges from the local one, for replica_on_fetch(). */
static int compare(struct part_replica *pr, const struct replica_fetch *f, int32_t *ret_own,
		   int32_t *ret_cut_epoch, int64_t *ret_cut_end)
{
	struct plog *log = pr->part->log;

	int r;

	*ret_own = *ret_cut_epoch = -1;
	*ret_cut_end = 0;
	/* Such a log needs no comparison, and the local batch at its end may be corrupt. */
	if (f->last_epoch < 0 && f->end <= log->next_offset)
		return 0;
	r = f->end <= log->next_offset ? plog_epoch_before(log, f->end, ret_own) : 0;
	if (r || (*ret_own == f->last_epoch && f->end <= log->next_offset))
		return r;
	return plog_epoch_end(log, f->last_epoch, ret_cut_epoch, ret_cut_end);
}

/* Loads missing bytes into the page cache in the background. The fetch is served afterwards. */
static void prefetch(struct part_replica *pr)
{
	struct parts *all = all_of(pr);

	/* Wait for the disk, whatever caused an earlier request's -EAGAIN. */
	parts_miss(all, NULL, NULL, false);
	pr->is_cold = replica_wait_begin(pr, part_fetch(all, &pr->read_wait.done));
}

/* Exports the batches from this offset into all->batches. An export for another follower is reused
 * if nothing was appended since. */
static int export_batches(struct part_replica *pr, int64_t offset)
{
	struct parts *all = all_of(pr);
	struct plog *log = pr->part->log;
	struct part_exported is = { .serial = pr->serial,
				    .epoch = pr->r.set.epoch,
				    .offset = offset,
				    .end = log->next_offset };
	bool was;
	int r;

	if (all->exported.serial == is.serial && all->exported.epoch == is.epoch &&
	    all->exported.offset == is.offset && all->exported.end == is.end)
		return 0;
	all->exported.serial = 0;
	buf_reset(&all->batches);
	was = part_may_block(all, false);
	r = store_export(all->store, log, offset, RESPONSE_BYTES, &all->batches, &is.next);
	part_may_block(all, was);
	if (!r)
		all->exported = is;
	return r;
}

static int export_for(struct part_replica *pr, uint32_t node, int64_t offset)
{
	struct parts *all = all_of(pr);
	int r = export_batches(pr, offset);

	return r ? r : parts_adapt_export(all, node, &all->batches, &all->exported.next);
}

/* The follower will never see batches that retention or compaction has removed, so it gets their
 * senders instead. out stays empty if there are none; otherwise the batches follow them. */
static int put_senders(struct part_replica *pr, bool may_restart, size_t batches_len,
		       struct buf *out)
{
	struct parts *all = all_of(pr);
	struct plog *log = pr->part->log;
	struct copy_reader reader;
	int r = 0;

	if (may_restart && log->start_offset)
		r = store_export_sequences(all->store, log, 0, log->start_offset, out);
	else if (batches_len && !copy_reader_init(&reader, all->batches.data, batches_len) &&
		 reader.is_cleaned)
		r = store_export_sequences(all->store, log, reader.from, reader.next, out);
	if (r || !out->len)
		return r;
	if (batches_len)
		buf_put(out, all->batches.data, batches_len);
	return buf_err(out);
}

static bool has_gaps(const struct parts *all)
{
	struct copy_reader reader;

	return copy_reader_init(&reader, all->batches.data, all->batches.len) || reader.is_cleaned;
}

/* Whether the bandwidth limit of moves applies. It must not delay writers, so it spares a replica
 * that the high watermark waits for, and one that min.insync.replicas needs. */
static bool is_limited(const struct part_replica *pr, const struct follower *f)
{
	const struct replica *r = &pr->r;
	size_t i = (size_t)(f - pr->followers);

	return r->set.v[i].is_moving && r->peers[i].is_late && !r->peers[i].is_pending &&
	       replica_sound_cnt(r) >= r->set.min_insync;
}

/* A throttled fetch stays pending, so the periodic check serves it again. */
static bool is_throttled(const struct part_replica *pr, const struct follower *f)
{
	const struct part_events *events = &all_of(pr)->events;

	return is_limited(pr, f) && !events->may_move(events->ctx, f->fetch.node);
}

static void count_sent(const struct part_replica *pr, const struct follower *to, size_t len)
{
	struct parts *all = all_of(pr);

	all->copies.out_bytes += len;
	if (is_limited(pr, to))
		all->events.moved(all->events.ctx, to->fetch.node, len);
}

/*
 * Sends the response to a fetch at `offset` before that fetch arrives, so that a follower that is
 * far behind need not wait for it. The follower ignores it unless its log ends there.
 */
static void send_ahead(struct part_replica *pr, struct follower *to, struct replica_answer a,
		       int64_t offset)
{
	struct parts *all = all_of(pr);
	struct plog *log = pr->part->log;
	bool has_more = offset < log->next_offset && !is_throttled(pr, to);
	int r = has_more ? export_for(pr, to->fetch.node, offset) : -ENODATA;

	to->ahead_from = to->ahead_end = offset;
	if (r == -EAGAIN)
		prefetch(pr);
	/* After a gap, the follower's last epoch cannot be predicted. */
	if (r || has_gaps(all) || plog_epoch_before(log, offset, &a.last_epoch))
		return;
	a.end = offset;
	to->ahead_end = all->exported.next;
	count_sent(pr, to, all->batches.len);
	all->events.give(all->events.ctx, pr->part, to->fetch.node, &a, all->batches.data,
			 all->batches.len);
}

/* Whether the response to this fetch was sent ahead. If the fetch comes again, that was lost. */
static bool is_answered(const struct follower *to, const struct replica_answer *a)
{
	return !a->is_cut && to->fetch.end == to->ahead_from && to->ahead_end > to->ahead_from;
}

static void respond(struct part_replica *pr, unsigned i, struct replica_answer *a)
{
	struct parts *all = all_of(pr);
	const struct replica_fetch *f = &pr->followers[i].fetch;
	struct plog *log = pr->part->log;
	/* If all records were deleted, the response carries only the log start. */
	int64_t from = MAX(f->end, log->start_offset);
	bool has_more = !a->is_cut && from < log->next_offset && replica_is_fed(&pr->r, f);
	struct buf with_senders = { 0 };
	size_t len;
	int r = 0;

	PRE(replica_leads(&pr->r) && a->epoch == pr->r.set.epoch);
	/* A follower that is ahead must get a truncation response. */
	PRE(a->is_cut || f->end <= pr->r.end);
	a->start = log->start_offset;
	a->start_pos = log->start_pos;
	if (has_more && is_answered(&pr->followers[i], a)) {
		pr->followers[i].is_waiting = false;
		pr->followers[i].told_ms = all->mono_ms;
		send_ahead(pr, &pr->followers[i], *a, pr->followers[i].ahead_end);
		return;
	}
	if (has_more && is_throttled(pr, &pr->followers[i]))
		return;
	if (has_more)
		r = export_for(pr, f->node, from);
	if (r == -EAGAIN) {
		prefetch(pr);
		return;
	}
	len = has_more ? all->batches.len : 0;
	if (!r)
		r = put_senders(pr, a->is_cut || f->end < log->start_offset, len, &with_senders);
	if (r) {
		LOG_AT(LOG_ERROR, log->dir, r, "records cannot be sent to broker %u: %s", f->node,
		       log->fault);
		buf_fini(&with_senders);
		return;
	}
	/* A fetch that stays pending gets records as soon as there are any. */
	a->is_beside = !a->is_cut && (f->watermark >= 0 || !replica_is_fed(&pr->r, f)) &&
		       replica_is_beside(&pr->r, f);
	pr->followers[i].is_waiting = a->is_beside;
	if (a->is_beside)
		pr->followers[i].fetch.watermark = MAX(f->watermark, a->watermark);
	pr->followers[i].told_start = log->start_offset;
	pr->followers[i].told_ms = all->mono_ms;
	count_sent(pr, &pr->followers[i], len);
	all->events.give(all->events.ctx, pr->part, f->node, a,
			 with_senders.len ? with_senders.data : all->batches.data,
			 MAX(with_senders.len, len));
	buf_fini(&with_senders);
	if (has_more && f->end == from && !has_gaps(all))
		send_ahead(pr, &pr->followers[i], *a, all->exported.next);
}

static bool has_news(const struct part_replica *pr, unsigned i)
{
	return pr->part->log->start_offset > pr->followers[i].told_start ||
	       replica_has_news(&pr->r, &pr->followers[i].fetch);
}

static void serve_fetch(struct part_replica *pr, unsigned i)
{
	struct parts *all = all_of(pr);
	const struct replica_fetch *f = &pr->followers[i].fetch;
	struct replica_answer a;
	int64_t cut_end;
	int32_t own, cut_epoch;
	int r;

	/* The follower would restart its log without the producers' state. */
	if (pr->part->must_resume)
		return;
	r = compare(pr, f, &own, &cut_epoch, &cut_end);
	if (r) {
		LOG_AT(LOG_ERROR, pr->part->log->dir, r,
		       "cannot read the leader epochs of the log");
		return;
	}
	if (!replica_on_fetch(&pr->r, all->mono_ms, f, own, cut_epoch, cut_end, &a)) {
		pr->followers[i].is_waiting = false;
		return;
	}
	if (a.is_cut || has_news(pr, i))
		respond(pr, i, &a);
}

void part_feed_begin(struct part_replica *pr)
{
	for (unsigned i = 0; pr->followers && i < pr->r.set.cnt; i++)
		if (pr->followers[i].is_waiting)
			serve_fetch(pr, i);
}

void part_on_fetch(struct be_partition *p, const struct replica_fetch *f)
{
	struct part_replica *pr = p->replica;

	/* A fetch that arrives too early is repeated after prompt(). */
	if (!pr || !pr->followers)
		return;
	for (unsigned i = 0; i < pr->r.set.cnt; i++) {
		if (pr->r.set.v[i].node != f->node)
			continue;
		pr->followers[i].fetch = *f;
		pr->followers[i].is_waiting = true;
		if (p->log)
			serve_fetch(pr, i);
	}
	if (p->log)
		part_replica_show(pr);
	part_replica_touch(pr);
}

static bool is_live_follower(const struct part_replica *pr, unsigned i)
{
	return pr->r.set.v[i].node != pr->r.self && pr->r.set.v[i].is_live;
}

/* Whether this leader lacks a fetch that describes the follower's current state. */
static bool needs_fetch(const struct part_replica *pr, unsigned i)
{
	const struct replica_fetch *f = &pr->followers[i].fetch;

	return is_live_follower(pr, i) && (!pr->followers[i].is_waiting || f->is_full ||
					   f->stable < MIN(pr->r.want_stable, f->end));
}

/*
 * An empty response makes a follower fetch at once. A follower that saw the new metadata before
 * this leader did has sent fetches and appends in vain. One that has caught up does not notice that
 * a message was lost.
 */
static void prompt(struct part_replica *pr)
{
	struct parts *all = all_of(pr);

	for (unsigned i = 0; i < pr->r.set.cnt; i++) {
		bool is_overdue = all->mono_ms - pr->followers[i].told_ms >= FETCH_RETRY_MS;

		if (pr->has_invited
			    ? !is_overdue || !needs_fetch(pr, i) || !part_replica_may_retry(pr)
			    : !is_live_follower(pr, i))
			continue;
		pr->followers[i].told_ms = all->mono_ms;
		all->events.give(all->events.ctx, pr->part, pr->r.set.v[i].node, &empty_response,
				 NULL, 0);
	}
	pr->has_invited = true;
}

bool part_feed_is_idle(const struct part_replica *pr)
{
	for (unsigned i = 0; i < pr->r.set.cnt; i++)
		if (needs_fetch(pr, i) || (pr->followers[i].is_waiting && has_news(pr, i)))
			return false;
	return pr->has_invited && replica_deadline(&pr->r) == INT64_MAX;
}

/* Whether the update for this follower can be delayed. */
static bool may_delay(struct part_replica *pr, unsigned i)
{
	struct parts *all = all_of(pr);

	if (pr->part->log->start_offset > pr->followers[i].told_start ||
	    pr->followers[i].fetch.watermark < 0 ||
	    !replica_is_beside(&pr->r, &pr->followers[i].fetch))
		return false;
	if (list_is_empty(&pr->late)) {
		pr->late_us = all->mono_us;
		list_put(&all->late, &pr->late);
	}
	return all->mono_us - pr->late_us < LINGER_US;
}

void part_feed_step(struct part_replica *pr)
{
	struct parts *all = all_of(pr);
	struct replica_proposal change;
	bool is_late = false;

	prompt(pr);
	for (unsigned i = 0; i < pr->r.set.cnt && !pr->is_cold; i++) {
		if (!pr->followers[i].is_waiting || !has_news(pr, i))
			continue;
		if (may_delay(pr, i))
			is_late = true;
		else
			serve_fetch(pr, i);
	}
	if (!is_late)
		list_remove(&pr->late);
	if (replica_propose(&pr->r, all->mono_ms, &change))
		all->events.propose(all->events.ctx, pr->part, &change);
}
