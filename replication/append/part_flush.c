/*
 * Applies the settings sync, flush.messages and flush.ms; see
 * docs/internals/replication.md#syncing.
 *
 * In a cluster, the leader applies the first two (replication/core/replica.h), and each replica
 * applies flush.ms to its own log. This file does all that for a partition without replicas. If its
 * topic syncs, the view of such a partition ends at the last sync.
 */
#include "lib/base/fund.h"
#include "lib/base/time/backoff.h"
#include "replication/append/part_flush_impl.h"

#include <errno.h>
#include <stdlib.h>

/* Back-to-back syncs would halve the rate of a program that writes line after line without waiting.
 * After this many of them, each is followed by a rest. */
#define UNAWAITED_MAX 8U
#define REST_MS 2

static void flush_free(struct part_flush *f)
{
	list_remove(&f->link);
	free(f);
}

void part_update_end(struct be_partition *p)
{
	const struct plog *log = p->log;
	struct part_view *v = &p->view;
	struct log_end end;

	if (p->replica || p->is_hidden)
		return;
	if (!p->shows_synced) {
		v->end = log->next_offset;
		v->end_pos = log->end_pos;
		return;
	}
	/* The log was truncated or restarted. */
	if (v->end > log->next_offset || v->end < log->start_offset) {
		v->end = log->start_offset;
		v->end_pos = log->start_pos;
	}
	end = (struct log_end){ log->synced.next_offset, log->synced.end_pos };
	part_ties_limit(p->flush, &end);
	if (v->end < end.offset) {
		v->end = end.offset;
		v->end_pos = end.pos;
	}
	POST(v->end <= log->next_offset);
}

void part_flush_show(struct part_flush *f, bool is_late)
{
	struct be_partition *p = f->part;

	part_update_end(p);
	part_barrier_update(f, p->view.end != f->risen_end);
	if (p->replica || p->is_hidden || p->view.end == f->risen_end)
		return;
	f->risen_end = p->view.end;
	p->topic->all->events.on_risen(p->topic->all->events.ctx, p, is_late);
}

static void show_synced(struct part_flush *f)
{
	if (!f->part->shows_synced)
		return;
	part_ties_step(f);
	part_flush_show(f, true);
}

static void on_synced(struct completion *token, int err, const struct be_why *why)
{
	struct part_flush *f = CONTAINER_OF(token, struct part_flush, done);

	PRE(f->pending_cnt);
	f->pending_cnt--;
	if (f->part && f->part->shows_synced) {
		const struct plog *log = f->part->log;
		const bool is_outrun = log && log->next_offset > log->synced.next_offset;

		f->unawaited_cnt = is_outrun ? MIN(f->unawaited_cnt + 1, UNAWAITED_MAX) : 0;
		f->rest_end_ms = f->part->topic->all->timers->now_ms + REST_MS;
		show_synced(f);
		part_flush_step(f->part);
	} else if (!f->part && !f->pending_cnt) {
		flush_free(f);
	}
}

static void begin_sync(struct part_flush *f)
{
	struct parts *all = f->part->topic->all;
	struct plog *log = f->part->log;
	int r;

	if (!log || (f->pending_cnt && f->asked_end == log->next_offset))
		return;
	r = store_fsync(all->store, log, all->events.now_ms(all->events.ctx),
			completion_id(&f->done));
	if (r == -EINPROGRESS) {
		f->pending_cnt++;
		f->asked_end = log->next_offset;
	} else if (r) {
		timer_arm_by(all->timers, &f->timer, all->timers->now_ms + BACKOFF_SHORT_MS);
	} else {
		show_synced(f);
	}
}

static void on_timer(struct timer *t)
{
	begin_sync(CONTAINER_OF(t, struct part_flush, timer));
}

bool part_must_sync(const struct be_partition *p, enum part_until until, int64_t end)
{
	const bool needs_all = until == PART_STABLE || (until == PART_COMMITTED && p->topic->syncs);
	const int64_t cnt = needs_all ? 1 : until == PART_TAKEN ? 0 : p->topic->flush_messages;

	return cnt && !p->replica && p->log && end - p->log->synced.next_offset >= cnt;
}

bool part_has_unsynced(const struct be_partition *p)
{
	if (!p->replica)
		return part_must_flush(p, part_written(p));
	return !p->is_dormant && (part_has_promises(p) || p->view.end < p->replica->acked_end);
}

bool part_must_flush(const struct be_partition *p, int64_t end)
{
	return part_must_sync(p, PART_COMMITTED, end);
}

static bool is_resting(const struct part_flush *f)
{
	return f->unawaited_cnt == UNAWAITED_MAX && !f->pending_cnt &&
	       !f->part->topic->flush_messages && list_is_empty(&f->ties) &&
	       f->part->topic->all->timers->now_ms < f->rest_end_ms;
}

void part_flush_hurry(struct be_partition *p)
{
	struct part_flush *f = p->flush;

	if (f && is_resting(f))
		timer_arm(p->topic->all->timers, &f->timer, 0);
	if (f)
		f->unawaited_cnt = 0;
}

void part_flush_step(struct be_partition *p)
{
	struct timers *timers = p->topic->all->timers;
	struct part_flush *f = p->flush;
	int64_t cnt = p->topic->flush_messages, end;

	if (!f || !p->log || p->log->next_offset <= p->log->synced.next_offset)
		return;
	end = p->log->next_offset;
	if (is_resting(f))
		timer_arm_by(timers, &f->timer, f->rest_end_ms);
	/* Without flush.messages, the appends during one sync share the next one. */
	else if (part_must_flush(p, end) && (!f->pending_cnt || (cnt && end - f->asked_end >= cnt)))
		begin_sync(f);
	else if (p->topic->flush_ms)
		timer_arm_by(timers, &f->timer, timers->now_ms + p->topic->flush_ms);
}

void part_flush_on_appended(struct be_partition *p, bool is_late)
{
	struct parts *all = p->topic->all;

	/* The broker's own append can repeat one that was acknowledged before a crash. */
	if (p->shows_synced && (!is_late || (!p->topic->internal && !p->is_hidden)))
		part_flush_promise(p->flush);
	part_flush_step(p);
	if (p->shows_synced)
		part_flush_show(p->flush, is_late);
	else if (!p->is_hidden)
		all->events.on_risen(all->events.ctx, p, is_late);
}

int part_sync_now(struct be_partition *p)
{
	return store_settle_log(p->topic->all->store, p->log);
}

int part_flush_on_opened(struct be_partition *p)
{
	struct plog *log = p->log;

	p->shows_synced = false;
	/* A killed process has left records unsynced. Recovery of producers and transactions must
	 * find them, so they cannot be hidden. A helper thread has usually synced them. */
	if (topic_syncs_each(p->topic) && part_must_flush(p, log->next_offset)) {
		int r = part_sync_now(p);

		if (r)
			return r;
	}
	part_flush_on_config(p);
	return 0;
}

void part_flush_on_config(struct be_partition *p)
{
	struct be_topic *t = p->topic;
	bool showed_synced = p->shows_synced;

	if (p->replica && !p->is_dormant &&
	    (p->replica->r.flush_cnt != t->flush_messages ||
	     p->replica->r.syncs != topic_syncs_each(t))) {
		replica_on_flush(&p->replica->r, t->syncs, t->flush_messages);
		part_replica_touch(p->replica);
	}
	if (!p->log ||
	    (!p->flush && !t->flush_messages && !t->flush_ms && (!t->syncs || p->replica)))
		return;
	if (!p->flush) {
		p->flush = fund_calloc(1, sizeof(*p->flush));
		*p->flush = (struct part_flush){
			.done.done = on_synced, .part = p, .timer.fire = on_timer, .risen_end = -1
		};
		list_init(&p->flush->ties);
		list_init(&p->flush->unsynced);
		list_init(&p->flush->barriers);
		list_put(&t->all->flushes, &p->flush->link);
	}
	/* Records that are visible already stay visible. */
	part_update_end(p);
	p->shows_synced = topic_syncs_each(t) && !p->replica;
	part_flush_step(p);
	if (showed_synced && !p->shows_synced) {
		part_ties_leave(p->flush);
		part_flush_show(p->flush, true);
	}
}

void part_flush_free(struct be_partition *p)
{
	struct part_flush *f = p->flush;

	if (!f)
		return;
	p->shows_synced = false;
	part_ties_leave(f);
	part_barrier_update(f, false);
	p->flush = NULL;
	timer_cancel(&f->timer);
	f->part = NULL;
	if (!f->pending_cnt)
		flush_free(f);
}

void parts_flush_free(struct parts *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->flushes)
		flush_free(LIST_ENTRY(pos, struct part_flush, link));
}
