/*
 * The producer coordinator. In a cluster, each shard has one (producers_shards.c), and every mount
 * forwards its producer requests there (fusefs/forward/remote.h).
 *
 * A write proceeds in *steps*, each committed before the next begins: the producer's first record,
 * the complete lines (to their partition), and the incomplete last line (to the record). After each
 * step the request is retried from the start, and its position shows how much is already stored.
 * Requests about a producer wait for its step in flight.
 *
 * The previous coordinator may be alive and unaware of the failover. A partition's log is therefore
 * scanned only after part_fence(). From then on the partition leader rejects older coordinators,
 * and everything it holds is committed. docs/internals/coordinators.md#resumable-producers has the
 * proof.
 *
 * A new partition leader may lack committed lines. Lines in flight therefore end with -ECANCELED at
 * a leader change, and the log is scanned before the producer continues.
 */
#include "daemon/coordinators/producers/producers_impl.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- The coordinator role ---- */

int producers_own(const struct producers *all, struct be_why *why)
{
	if (tenure_is_held(&all->tenure))
		return 0;
	return why_fail(why, -EHOSTUNREACH, "no broker is the producer coordinator; retry later");
}

/* ---- Steps ---- */

static void on_step_done(struct completion *token, int err, const struct be_why *why);

/* producers_retry_scans() finds the steps whose cursors no longer wait. */
static void on_scan_due(struct part_cursor *cursor)
{
}

struct producer_step *producers_step_new(struct producers *all, struct producer *p,
					 struct be_partition *part)
{
	struct producer_step *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->done.done = on_step_done;
	s->all = all;
	s->p = p;
	s->part = part;
	s->end = -1;
	s->term = all->term;
	/* A single broker finds the partition of the records with the first one. */
	s->epoch = part ? part_leader_epoch(part) : -1;
	s->pending = 1;
	part_cursor_init(&s->cursor, CURSOR_PASSES_DAMAGE | CURSOR_UNFILTERED, on_scan_due);
	list_put(&all->steps, &s->link);
	if (p) {
		p->step = s;
		p->opens++;
	}
	return s;
}

static void step_free(struct producer_step *s)
{
	struct producers *all = s->all;

	if (all->shards->blocked == s)
		all->shards->blocked = NULL;
	if (s->p) {
		/* A retried request may have started the next step. */
		if (s->p->step == s)
			s->p->step = NULL;
		producers_release(all, s->p);
	}
	part_cursor_cancel(&s->cursor);
	list_remove(&s->link);
	buf_fini(&s->waiting);
	free(s);
}

/* Retries the requests that wait for the step. */
static void wake(struct producer_step *s)
{
	waiters_wake(s->all->host, &s->waiting);
}

void producers_unload(struct producers *all)
{
	all->term = -1;
	producers_forget(all);
	LIST_FOREACH_SAFE(pos, tmp, &all->steps) {
		struct producer_step *s = LIST_ENTRY(pos, struct producer_step, link);

		wake(s);
		/* The other steps are freed when their completions arrive. */
		if (s->end >= 0)
			step_free(s);
	}
}

/* Applies a committed step to the producer's state. */
static void apply(struct producer_step *s, int64_t end)
{
	struct producer *p = s->p;

	if (s->len) {
		p->start = s->start;
		p->s.at.pos += s->len;
		p->s.at.end = end;
		producer_limit(&p->s.safe, &p->s.at);
		producer_limit(&p->mark, &p->s.at);
		buf_reset(&p->tail);
		producers_set_dirty(s->all, p);
	}
	p->be.size = p->s.at.pos + p->tail.len;
	p->be.written_ms = s->all->host->now_ms;
}

static void step_end(struct producer_step *s, int err, const struct be_why *why)
{
	struct producers *all = s->all;

	all->outcome.p = s->p;
	all->outcome.part = s->part;
	all->outcome.err = err;
	snprintf(all->outcome.why.text, sizeof(all->outcome.why.text), "%s", why ? why->text : "");
	if (s->p)
		s->p->step = NULL;
	/* A retried request must not find this step and wait for it again. */
	list_remove(&s->link);
	wake(s);
	all->outcome.err = 0;
	step_free(s);
}

/* Handles the result of a write step, whether immediate or asynchronous. */
static int finish(struct producer_step *s, int err)
{
	struct producer *p = s->p;

	if (p->is_gone)
		return err ? err : -EHOSTUNREACH;
	if (s->has_shares)
		return err;
	if (!err)
		apply(s, s->len ? part_done_end(s->part) : 0);
	else if (s->len)
		p->is_behind = true;
	else
		tenure_resign(&s->all->tenure);
	/* The leader has changed. The retried request finds out what the new one has. */
	return s->len && err == -ECANCELED ? 0 : err;
}

int producers_step_begun(struct producer_step *s, int r)
{
	if (r == -EINPROGRESS) {
		s->all->shards->blocked = s;
		return r;
	}
	r = finish(s, r);
	step_free(s);
	return r;
}

/* ---- Log scans ---- */

/* Returns -EAGAIN while the cursor waits for the records before s->end. */
static int try_scan(struct producer_step *s)
{
	struct part_reading got;

	/* The waiting requests start another scan, with the new leader. */
	if (s->epoch != part_leader_epoch(s->part))
		return 0;
	if (part_view(s->part)->end >= s->end &&
	    (part_is_remote(s->part) || part_end_is(s->part, END_SETTLED)))
		return producers_scan(s->all, s->part, &s->cursor);
	part_cursor_seek(&s->cursor, s->part, part_view(s->part)->end, s->end);
	part_cursor_fail(&s->cursor, PART_AT_END, &got);
	return got.err;
}

static struct producer_step *find_scan(const struct producers *all, const struct be_partition *part)
{
	LIST_FOREACH_ENTRY(struct producer_step, s, &all->steps, link)
		if (!s->p && s->part == part && s->term == all->term)
			return s;
	return NULL;
}

int producers_begin_scan(struct producers *all, struct be_partition *part)
{
	struct producer_step *s = find_scan(all, part);
	int r = -EINPROGRESS;

	if (all->outcome.err && !all->outcome.p && all->outcome.part == part)
		return all->outcome.err;
	if (!s) {
		s = producers_step_new(all, NULL, part);
		if (!s)
			return -ENOMEM;
		r = part_fence(part, all->term, &s->done);
		if (!r) {
			s->end = part_done_end(part);
			r = try_scan(s);
		}
	}
	if (r == -EINPROGRESS || r == -EAGAIN) {
		all->shards->blocked = s;
		return -EINPROGRESS;
	}
	step_free(s);
	return r;
}

int producers_ready(struct read_ctx *rc, struct producers *all, struct producer *p,
		    struct be_why *why)
{
	int r;

	if (p->step) {
		all->shards->blocked = p->step;
		return -EINPROGRESS;
	}
	if (p->is_json && all->outcome.err && all->outcome.p == p) {
		*why = all->outcome.why;
		return all->outcome.err;
	}
	/* The other cluster may have received the pending lines too. */
	if (p->is_json)
		return producers_is_outdated(p) ? 0 : producers_flush_shares(rc, all, p, why);
	/* A new leader may lack lines that were committed but not synced. */
	p->is_behind |= p->is_stored && p->epoch != part_leader_epoch(p->be.part);
	if (!p->is_behind)
		return 0;
	r = producers_begin_scan(all, p->be.part);
	if (r && r != -EINPROGRESS)
		snprintf(why->text, sizeof(why->text),
			 "cannot recover this producer's position from its partition: %s",
			 log_errno_name(r));
	return r;
}

/* ---- Writes ---- */

static int send_lines(struct producers *all, struct producer *p, const char *data, size_t len,
		      struct be_why *why)
{
	struct producer_step *s = producers_step_new(all, p, p->be.part);
	int r;

	if (!s)
		return -ENOMEM;
	s->len = p->tail.len + len;
	s->start = p->start;
	producers_note_start(p, data, len, &s->start);
	r = producers_append_lines(all, p, data, len, false, why);
	if (!r)
		r = part_wait(s->part, PART_COMMITTED, &s->done);
	return producers_step_begun(s, r);
}

/* Waits until the producer's record is replicated. The first record must also be synced. It holds
 * the number that identifies the producer's batches, which must survive a power loss on all
 * brokers. */
static int wait_for_record(struct producer_step *s, bool is_first)
{
	struct producers *all = s->all;
	int r, stable;

	/* A line that is synced before the record that accounts for it would be sent again. */
	if (!tenure_needs_proof(all->home))
		return topic_syncs_each(s->p->topic) && (is_first || s->p->shares)
			       ? part_wait(all->home, PART_STABLE, &s->done)
			       : 0;
	r = part_fence(all->home, all->term, &s->done);
	if (!is_first || (r && r != -EINPROGRESS))
		return r;
	stable = part_wait(all->home, PART_STABLE, &s->done);
	if (!r || !stable)
		return r ? r : stable;
	if (stable == -EINPROGRESS)
		s->pending++;
	else
		s->err = stable;
	return r;
}

int producers_put_bytes(struct producers *all, struct producer *p, const char *data, size_t len)
{
	struct producer_step *s = producers_step_new(all, p, all->home);
	bool is_first = !p->is_stored;
	size_t kept = p->tail.len;
	int r;

	if (!s)
		return -ENOMEM;
	buf_put(&p->tail, data, len);
	r = buf_err(&p->tail);
	if (!r)
		r = p->is_stored ? producers_write_tail(all, p) : producers_begin(all, p);
	producers_charge(p);
	if (!r)
		return producers_step_begun(s, wait_for_record(s, is_first));
	p->tail.len = kept;
	p->tail.err = 0;
	step_free(s);
	return r;
}

/*
 * If another writer may be alive, the new session is persisted first. The next coordinator then
 * knows the newest session, whichever writer reaches it first. Otherwise a fenced writer could
 * append past the size that was reported to the new one.
 */
int producers_new_session(struct producers *all, struct producer *p, uint64_t *ret)
{
	int r = 0;

	/* A retried open finds the session that it persisted, which is still unassigned. */
	if (p->s.session <= p->be.session && (p->opens > 1 || !p->is_fenced)) {
		p->s.session = ++all->session;
		r = producers_put_bytes(all, p, NULL, 0);
	}
	if (r)
		return r;
	p->is_fenced = true;
	*ret = p->s.session > p->be.session ? p->s.session : ++all->session;
	return 0;
}

int producers_take_step(struct read_ctx *rc, struct producers *all, struct producer *p,
			const char *data, size_t len, struct be_why *why)
{
	const char *nl;
	bool skips;
	int r = producers_next_lines(all, p, data, len, &len, &skips, why);

	if (!r && all->outcome.err && all->outcome.p == p) {
		*why = all->outcome.why;
		return all->outcome.err;
	}
	if (!r)
		r = part_check(p->be.part, why);
	if (r)
		return r;
	if (!p->is_stored)
		return producers_put_bytes(all, p, NULL, 0);
	if (skips)
		return producers_skip(all, p, data, len);
	if (p->is_json)
		return producers_take_json(rc, all, p, data, len, why);
	nl = memrchr(data, '\n', len);
	if (!nl)
		return producers_put_bytes(all, p, data, len);
	len = (size_t)(nl - data) + 1;
	return part_is_replicated(p->be.part) ? send_lines(all, p, data, len, why)
					      : producers_append_at_once(all, p, data, len, why);
}

/* ---- Completions and background work ---- */

static void on_step_done(struct completion *token, int err, const struct be_why *why)
{
	struct producer_step *s = CONTAINER_OF(token, struct producer_step, done);
	struct producers *all = s->all;

	if (err && !s->err) {
		s->err = err;
		s->why = why ? *why : (struct be_why){ 0 };
	}
	if (--s->pending)
		return;
	if (s->p) {
		err = finish(s, s->err);
	} else if (!err && s->term == all->term) {
		s->end = part_done_end(s->part);
		err = try_scan(s);
		if (err == -EAGAIN)
			return;
	}
	step_end(s, err, &s->why);
}

/* Ends steps that were moved off all->steps, because a retried request may modify that list. */
static void end_all(struct list *ended)
{
	LIST_FOREACH_SAFE(pos, tmp, ended) {
		struct producer_step *s = LIST_ENTRY(pos, struct producer_step, link);

		step_end(s, s->err, &s->why);
	}
}

void producers_retry_scans(struct producers *all)
{
	struct list ended;

	list_init(&ended);
	LIST_FOREACH_SAFE(pos, tmp, &all->steps) {
		struct producer_step *s = LIST_ENTRY(pos, struct producer_step, link);

		if (s->end < 0 || part_cursor_is_waiting(&s->cursor))
			continue;
		s->err = s->has_shares ? producers_append_shares(s->p, &s->why) : try_scan(s);
		if (s->err == -EAGAIN)
			continue;
		list_move(&ended, pos);
	}
	end_all(&ended);
}

void producers_end_steps(struct producers *all, const struct be_topic *t)
{
	struct list ended;

	list_init(&ended);
	LIST_FOREACH_SAFE(pos, tmp, &all->steps) {
		struct producer_step *s = LIST_ENTRY(pos, struct producer_step, link);

		if (s->part->topic != t || s->end < 0)
			continue;
		s->err = -ESTALE;
		list_move(&ended, pos);
	}
	end_all(&ended);
}

void producers_free_steps(struct producers *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->steps)
		step_free(LIST_ENTRY(pos, struct producer_step, link));
}
