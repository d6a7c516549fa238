/*
 * The leader's side of replication: serves fetches and sends high watermark updates.
 *
 * Records are read from the log only when the connection has room for them. The send queue
 * therefore stays short, which bounds its memory and the delay of heartbeats. Until then the
 * follower waits in a queue, in which the partitions take turns.
 *
 * Each message costs both brokers a system call and often a wake-up, so two kinds are saved:
 *
 * - If only a sync can commit the records, a *patient* response lets the follower acknowledge the
 *   records and their sync with one fetch. It does not wait for a slow sync that the others can
 *   commit without.
 * - A follower without readers does not need a new high watermark yet. Its update is *deferred*
 *   until this broker sends records of any partition, or the follower fetches for a reader.
 */
#include "replication/replica/part_replica.h"

#include "lib/base/log.h"
#include "store/replica/copy.h"
#include "store/replica/sequences_log.h"

#include <stdlib.h>

/* Maximum size of the batches in one response, unless a single batch is larger. */
#define RESPONSE_BYTES (512U * KIB)
/* A message has room for an export of this size. */
#define EXPORT_LEN_MAX (BATCH_LEN_MAX + 896 * KIB)
/* How long a high watermark update waits for new records. An acknowledged writer may send more. */
#define LINGER_US 50
/* The loop spins during that wait. After this many waits in a row without new records, only one in
 * LINGER_RETRY has its full length. The others end with the round. */
#define LINGER_MISSES 8U
#define LINGER_RETRY 16U
/* The longest that an update is deferred. */
#define DEFER_MS 20
/* A follower acknowledges a larger response at once, so that the next one overlaps its sync. */
#define PATIENT_BYTES (256U * KIB)
/* The limits on the responses to queued followers in one round, so that requests do not wait. */
#define ROUND_TURNS 512U
#define ROUND_BYTES (2U * MIB)

/* The followers that wait for one connection. Those in the ISR have their own queue, so that many
 * lagging replicas do not delay the writers. A queue is never empty. */
struct feed_queue {
	struct list link; /* all->feed_queues */
	struct list followers;
	uint32_t node;
	bool in_sync;
};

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
	/* Deleted records cannot be compared, and pr->r may not know the new log start yet. */
	if (f->end <= log->start_offset) {
		*ret_own = f->last_epoch;
		return 0;
	}
	r = f->end <= log->next_offset ? plog_epoch_before(log, f->end, ret_own) : 0;
	if (r || (*ret_own == f->last_epoch && f->end <= log->next_offset))
		return r;
	return plog_epoch_end(log, f->last_epoch, ret_cut_epoch, ret_cut_end);
}

/* Exports the batches from this offset into all->batches. An export for another follower is reused
 * if nothing was appended since. */
static int export_batches(struct part_replica *pr, int64_t offset, uint32_t max_len)
{
	struct parts *all = parts_of(pr);
	struct plog *log = pr->part->log;
	struct part_exported is = { .max_len = max_len,
				    .serial = pr->serial,
				    .epoch = pr->r.set.epoch,
				    .offset = offset,
				    .end = log->next_offset };
	int r;

	if (all->exported.serial == is.serial && all->exported.epoch == is.epoch &&
	    all->exported.offset == is.offset && all->exported.end == is.end &&
	    all->exported.max_len == max_len)
		return 0;
	all->exported.serial = 0;
	buf_reset(&all->batches);
	all->disk->reads_pending = true;
	r = READ_STORE(READ_CACHED, pr->part,
		       store_export(all->store, log, offset, max_len, &all->batches, &is.next));
	all->disk->reads_pending = false;
	if (!r)
		all->exported = is;
	return r;
}

/* Releases up to 0.2.0 could write a single record that fits in no message. No other replica has
 * it, so this one is reported as unfit. It truncates the record once another one leads. */
static bool is_uncopyable(struct part_replica *pr, int64_t offset)
{
	const struct parts *all = parts_of(pr);

	if (all->batches.len <= SCALED(EXPORT_LEN_MAX)) {
		if (offset < pr->uncopyable_end && all->exported.next >= pr->uncopyable_end)
			pr->uncopyable_end = 0;
		return false;
	}
	if (!pr->uncopyable_end)
		LOG_AT(LOG_ERROR, pr->part->log->dir, -EMSGSIZE,
		       "the record at offset %lld is too large to be replicated",
		       (long long)offset);
	pr->uncopyable_end = offset + 1;
	part_replica_tend(pr);
	return true;
}

/* The follower will never see batches that retention or compaction has removed, so it gets their
 * senders instead. out stays empty if there are none; otherwise it replaces the batches. */
static int put_senders(struct part_replica *pr, bool may_restart, size_t batches_len,
		       struct buf *out)
{
	struct parts *all = parts_of(pr);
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
	/* A follower that restarts its log fetches the batches again in any case. */
	if (batches_len && (!may_restart || out->len + batches_len <= SCALED(EXPORT_LEN_MAX)))
		buf_put(out, all->batches.data, batches_len);
	return buf_err(out);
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

/* Returns 0 for a throttled fetch. It stays pending, so the periodic check serves it again. */
static uint32_t response_limit(const struct part_replica *pr, const struct follower *f)
{
	const struct part_events *events = &parts_of(pr)->events;
	int64_t len = is_limited(pr, f) ? events->may_move(events->ctx, f->fetch.node) : INT64_MAX;

	return (uint32_t)MIN(len, (int64_t)RESPONSE_BYTES);
}

static void count_sent(const struct part_replica *pr, const struct follower *to, size_t len)
{
	struct parts *all = parts_of(pr);

	all->copies.out_bytes += len;
	if (is_limited(pr, to))
		all->events.moved(all->events.ctx, to->fetch.node, len);
}

/* ---- Waiting for the connection ---- */

static struct feed_queue *find_queue(const struct part_replica *pr, unsigned i)
{
	LIST_FOREACH_ENTRY(struct feed_queue, q, &parts_of(pr)->feed_queues, link)
		if (q->node == pr->r.set.v[i].node && q->in_sync == pr->r.set.v[i].in_sync)
			return q;
	return NULL;
}

/* Without memory, the periodic check serves the follower. */
static void enqueue(struct part_replica *pr, unsigned i)
{
	struct follower *to = &pr->followers[i];
	struct feed_queue *q = find_queue(pr, i);

	PRE(!to->queue);
	if (!q) {
		q = malloc(sizeof(*q));
		if (!q)
			return;
		q->node = pr->r.set.v[i].node;
		q->in_sync = pr->r.set.v[i].in_sync;
		list_init(&q->followers);
		list_put(&parts_of(pr)->feed_queues, &q->link);
	}
	to->pr = pr;
	to->queue = q;
	list_put(&q->followers, &to->turn);
}

static void dequeue(struct follower *to)
{
	if (!to->queue)
		return;
	list_remove(&to->turn);
	if (list_is_empty(&to->queue->followers)) {
		list_remove(&to->queue->link);
		free(to->queue);
	}
	to->queue = NULL;
}

static struct feed_queue *find_ready_queue(const struct parts *all)
{
	LIST_FOREACH_ENTRY(struct feed_queue, q, &all->feed_queues, link)
		if (all->events.has_room(all->events.ctx, q->node))
			return q;
	return NULL;
}

static bool must_queue(const struct parts *all, uint32_t node)
{
	LIST_FOREACH(pos, &all->feed_queues)
		if (LIST_ENTRY(pos, struct feed_queue, link)->node == node)
			return true;
	return !all->events.has_room(all->events.ctx, node);
}

/* ---- Responses ---- */

/* The fetch that the follower will send when it has applied the responses in flight. */
static struct replica_fetch next_fetch(const struct follower *to)
{
	const struct flight *last = flights_last(&to->flights);
	struct replica_fetch f = to->fetch;

	if (last) {
		f.end = last->end;
		f.last_epoch = last->last_epoch;
	}
	return f;
}

static bool has_news(const struct part_replica *pr, unsigned i)
{
	struct replica_fetch f = next_fetch(&pr->followers[i]);

	return pr->part->log->start_offset > pr->followers[i].told_start ||
	       replica_has_news(&pr->r, &f);
}

static bool may_respond(const struct part_replica *pr, unsigned i)
{
	const struct part_events *events = &parts_of(pr)->events;
	const struct follower *to = &pr->followers[i];
	const struct flight *last = flights_last(&to->flights);

	if (!to->is_waiting || to->queue || !has_news(pr, i))
		return false;
	/* The length of a relay's send queue is unknown. */
	return !last ||
	       (flights_have_room(&to->flights) && last->end >= pr->part->log->start_offset &&
		!events->is_relayed(events->ctx, to->fetch.node));
}

/* Whether nothing but the high watermark is new for this follower. */
static bool is_mere_update(const struct part_replica *pr, unsigned i)
{
	struct replica_fetch f = next_fetch(&pr->followers[i]);

	return pr->part->log->start_offset <= pr->followers[i].told_start && f.watermark >= 0 &&
	       replica_is_beside(&pr->r, &f);
}

/* Defers the response that is due, if that is possible. */
static bool defer(struct part_replica *pr, unsigned i)
{
	struct parts *all = parts_of(pr);

	if (!pr->followers[i].fetch.is_unread || all->sends_updates || !is_mere_update(pr, i))
		return false;
	if (list_is_empty(&all->updates))
		all->updates_due_ms = all->mono_ms + DEFER_MS;
	list_set(&all->updates, &pr->deferred, true);
	return true;
}

/* Whether no request needs to know that the follower has these records before they are synced. */
static bool is_patient(const struct part_replica *pr, unsigned i, size_t len)
{
	const struct follower *to = &pr->followers[i];

	return len && len <= PATIENT_BYTES && pr->r.syncs && pr->r.set.v[i].in_sync &&
	       pr->plain_end <= to->fetch.end && parts_of(pr)->exported.next == pr->r.end &&
	       flights_may_be_patient(&to->flights);
}

static void await_fetch(struct follower *to)
{
	to->is_waiting = false;
	flights_clear(&to->flights);
	dequeue(to);
}

static int put_flight(struct part_replica *pr, unsigned i, const struct replica_answer *a,
		      bool has_senders)
{
	const struct replica_member *m = &pr->r.set.v[i];
	struct follower *to = &pr->followers[i];
	struct parts *all = parts_of(pr);
	struct copy_reader reader;
	struct flight f = { .end = all->exported.next,
			    .last_epoch = -1,
			    .len = (uint32_t)all->batches.len,
			    .sent_us = all->mono_us,
			    .is_patient = a->is_patient };
	int r = 0;

	/* The first segments after compacted ones can need a sync too. */
	if (has_senders || f.len == COPY_HEAD_LEN)
		f.drop = DROP_CERTAIN;
	else if ((pr->part->log->config.compact && (!m->in_sync || m->is_marked)) ||
		 (!copy_reader_init(&reader, all->batches.data, f.len) && reader.is_cleaned))
		f.drop = DROP_POSSIBLE;
	/* After an export without batches, the follower's log ends in a gap, which has no epoch. */
	if (f.len > COPY_HEAD_LEN)
		r = plog_epoch_before(pr->part->log, f.end, &f.last_epoch);
	return r ? r
		 : flights_put(&to->flights, all->exported.offset, &f, pr->part->log->next_offset);
}

/* len is the length of the response's batches, which are in all->batches. */
static void on_responded(struct part_replica *pr, unsigned i, const struct replica_answer *a,
			 size_t len, bool has_senders)
{
	struct follower *to = &pr->followers[i];

	count_sent(pr, to, len);
	to->fetch.watermark = MAX(to->fetch.watermark, a->watermark);
	to->fetch.want_stable = MAX(to->fetch.want_stable, a->want_stable);
	to->told_start = a->start;
	to->owes_fetch |= !a->is_beside;
	if (!flights_last(&to->flights))
		to->told_ms = parts_of(pr)->mono_ms;
	/* The fetch after a truncation or a restart of the log cannot be predicted. */
	if (a->is_cut || (a->end < a->start && !a->is_beside) ||
	    (len && put_flight(pr, i, a, has_senders)))
		await_fetch(to);
	else if (len && may_respond(pr, i))
		enqueue(pr, i);
}

static void respond(struct part_replica *pr, unsigned i, struct replica_answer *a, bool has_turn)
{
	struct parts *all = parts_of(pr);
	const struct replica_fetch f = next_fetch(&pr->followers[i]);
	struct plog *log = pr->part->log;
	/* If all records were deleted, the response carries only the log start. */
	int64_t from = MAX(f.end, log->start_offset);
	bool has_more = !a->is_cut && from < log->next_offset && replica_is_fed(&pr->r, &f);
	uint32_t max_len = has_more ? response_limit(pr, &pr->followers[i]) : 0;
	struct buf with_senders = { 0 };
	size_t len;
	int r = 0;

	PRE(replica_leads(&pr->r) && a->epoch == pr->r.set.epoch);
	/* A follower that is ahead must get a truncation response. */
	PRE(a->is_cut || f.end <= pr->r.end);
	a->end = f.end;
	a->last_epoch = f.last_epoch;
	a->start = log->start_offset;
	a->start_pos = log->start_pos;
	if (has_more && !max_len)
		return;
	if (has_more && !has_turn && must_queue(all, f.node)) {
		enqueue(pr, i);
		return;
	}
	if (has_more)
		r = export_batches(pr, from, max_len);
	if (r == -EAGAIN) {
		part_prefetch(pr);
		return;
	}
	if (!r && has_more && is_uncopyable(pr, from))
		return;
	len = has_more ? all->batches.len : 0;
	if (!r)
		r = put_senders(pr, a->is_cut || f.end < log->start_offset, len, &with_senders);
	if (r) {
		LOG_AT(LOG_ERROR, log->dir, r, "records cannot be sent to broker %u: %s", f.node,
		       log->fault);
		buf_fini(&with_senders);
		return;
	}
	a->is_beside = !a->is_cut && (f.watermark >= 0 || !replica_is_fed(&pr->r, &f)) &&
		       replica_is_beside(&pr->r, &f);
	a->is_patient = is_patient(pr, i, len);
	all->events.give(all->events.ctx, pr->part, f.node, a,
			 with_senders.len ? with_senders.data : all->batches.data,
			 with_senders.len ?: len);
	on_responded(pr, i, a, len, with_senders.len);
	buf_fini(&with_senders);
}

/* Only a fetch that has arrived may raise the high watermark. */
static void serve_fetch(struct part_replica *pr, unsigned i, bool has_turn)
{
	WORK_ON_LOG(pr->part->log);
	struct parts *all = parts_of(pr);
	struct follower *to = &pr->followers[i];
	const struct replica_fetch f = to->fetch;
	int32_t own = f.last_epoch, cut_epoch = -1;
	struct replica_answer a;
	int64_t cut_end = 0;
	int r = 0;

	/* The follower would restart its log without the producers' state. */
	if (pr->part->must_resume)
		// NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): work_end() resets it.
		return;
	if (!to->is_matched || f.end > pr->r.end)
		r = compare(pr, &f, &own, &cut_epoch, &cut_end);
	if (r) {
		LOG_AT(LOG_ERROR, pr->part->log->dir, r,
		       "cannot read the leader epochs of the log");
		return;
	}
	if (!replica_on_fetch(&pr->r, all->mono_ms, &f, own, cut_epoch, cut_end, &a)) {
		await_fetch(to);
		return;
	}
	r = a.is_cut ? plog_gap_at(pr->part->log, a.cut_end, &a.cut_gap)
		     : part_rebuild_check(pr, to, &a);
	if (r) {
		LOG_AT(LOG_ERROR, pr->part->log->dir, r, "cannot read the segment headers");
		return;
	}
	to->is_matched = !a.is_cut;
	if (a.is_cut)
		flights_clear(&to->flights);
	if (a.is_cut || (may_respond(pr, i) && !defer(pr, i)))
		respond(pr, i, &a, has_turn);
}

void part_feed_begin(struct part_replica *pr)
{
	for (unsigned i = 0; pr->followers && i < pr->r.set.cnt; i++) {
		/* A log that was opened again may be shorter. */
		pr->followers[i].is_matched = false;
		flights_clear(&pr->followers[i].flights);
		if (pr->followers[i].is_waiting)
			serve_fetch(pr, i, false);
	}
}

void part_feed_end(struct part_replica *pr)
{
	for (unsigned i = 0; pr->followers && i < pr->r.set.cnt; i++)
		await_fetch(&pr->followers[i]);
	free(pr->followers);
	pr->followers = NULL;
}

static void take_fetch(struct part_replica *pr, struct follower *to, const struct replica_fetch *f)
{
	const struct part_events *events = &parts_of(pr)->events;
	const struct replica_fetch old = to->fetch;

	to->fetch = *f;
	to->is_waiting = true;
	to->is_matched = flights_on_fetch(&to->flights, f, pr->r.end, parts_of(pr)->mono_us);
	if (to->is_matched)
		to->told_ms = parts_of(pr)->mono_ms;
	if (to->is_matched && events->acknowledged)
		events->acknowledged(events->ctx, f->node, to->flights.delay_us);
	to->owes_fetch = flights_last(&to->flights);
	if (!to->owes_fetch)
		return;
	/* If an update was lost, the fetch after the last response shows that. */
	to->fetch.watermark = MAX(f->watermark, old.watermark);
	to->fetch.want_stable = MAX(f->want_stable, old.want_stable);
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
		take_fetch(pr, &pr->followers[i], f);
		if (p->log)
			serve_fetch(pr, i, false);
	}
	if (p->log)
		part_replica_show(pr);
	part_replica_touch(pr);
}

bool parts_can_feed(const struct parts *all)
{
	return find_ready_queue(all);
}

void parts_feed_step(struct parts *all)
{
	uint64_t limit = all->copies.out_bytes + ROUND_BYTES;

	for (unsigned n = 0; n < ROUND_TURNS && all->copies.out_bytes < limit; n++) {
		struct feed_queue *q = find_ready_queue(all);
		struct follower *to;

		if (!q)
			return;
		to = LIST_ENTRY(q->followers.next, struct follower, turn);
		list_move(&all->feed_queues, &q->link);
		dequeue(to);
		if (to->pr->part->log)
			serve_fetch(to->pr, (unsigned)(to - to->pr->followers), true);
		part_replica_tend(to->pr);
	}
}

/* ---- Prompts and updates ---- */

static bool is_live_follower(const struct part_replica *pr, unsigned i)
{
	return pr->r.set.v[i].node != pr->r.self && pr->r.set.v[i].is_live;
}

/* Whether this leader lacks a fetch that describes the follower's current state. */
static bool needs_fetch(const struct part_replica *pr, unsigned i)
{
	const struct replica_fetch *f = &pr->followers[i].fetch;

	return is_live_follower(pr, i) &&
	       (!pr->followers[i].is_waiting || f->is_full || pr->followers[i].owes_fetch ||
		f->stable < MIN(pr->r.want_stable, f->end));
}

/*
 * An empty response makes a follower fetch at once. A follower that saw the new metadata before
 * this leader did has sent fetches and appends in vain. One that has caught up does not notice that
 * a message was lost.
 */
static void prompt(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);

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
	struct parts *all = parts_of(pr);

	if (!is_mere_update(pr, i))
		return false;
	if (list_is_empty(&pr->late)) {
		pr->late_us = all->mono_us;
		list_put(&all->late, &pr->late);
	}
	if (pr->linger_misses >= LINGER_MISSES && pr->linger_misses % LINGER_RETRY)
		return all->mono_us == pr->late_us;
	return all->mono_us - pr->late_us < LINGER_US;
}

void part_feed_step(struct part_replica *pr)
{
	struct parts *all = parts_of(pr);
	struct replica_proposal change;
	bool is_late = false;

	prompt(pr);
	for (unsigned i = 0; i < pr->r.set.cnt && !pr->is_cold; i++) {
		if (!may_respond(pr, i) || defer(pr, i))
			continue;
		if (may_delay(pr, i))
			is_late = true;
		else
			serve_fetch(pr, i, false);
	}
	if (!is_late && !list_is_empty(&pr->late)) {
		pr->linger_misses = pr->r.end > pr->r.watermark ? 0 : pr->linger_misses + 1;
		list_remove(&pr->late);
	}
	if (replica_propose(&pr->r, all->mono_ms, &change))
		all->events.propose(all->events.ctx, pr->part, &change);
}

int64_t parts_update_deadline(const struct parts *all)
{
	return list_is_empty(&all->updates) ? INT64_MAX : all->updates_due_ms;
}

void parts_send_updates(struct parts *all)
{
	all->sends_updates = true;
	LIST_FOREACH_SAFE(pos, tmp, &all->updates) {
		struct part_replica *pr = LIST_ENTRY(pos, struct part_replica, deferred);

		list_remove(pos);
		if (!pr->part->log || !replica_leads(&pr->r))
			continue;
		for (unsigned i = 0; i < pr->r.set.cnt; i++)
			if (may_respond(pr, i) && is_mere_update(pr, i))
				serve_fetch(pr, i, false);
	}
	all->sends_updates = false;
}
