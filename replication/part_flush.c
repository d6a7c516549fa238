/*
 * Applies flush.messages and flush.ms; see docs/internals/decisions/flush.md.
 *
 * In a cluster, the leader applies flush.messages (replication/core/replica.h), and each replica
 * applies flush.ms to its own log. This file does both for a partition without replicas. With
 * flush.messages=1, the view of such a partition ends at the last sync.
 */
#include "base/fund.h"
#include "base/time/backoff.h"
#include "replication/part_replica.h"
#include "store/copy.h"

#include <errno.h>
#include <stdlib.h>

struct part_flush {
	struct completion done;
	struct list link;	   /* all->flushes */
	struct be_partition *part; /* NULL: it is gone, and the last completion frees this */
	struct timer timer;
	unsigned pending_cnt; /* syncs in flight */
	int64_t asked_end;    /* the log end at the last of them */
	int64_t risen_end;    /* the end of the view when readers were last woken */
};

static void flush_free(struct part_flush *f)
{
	list_remove(&f->link);
	free(f);
}

void part_update_end(struct be_partition *p)
{
	const struct plog *log = p->log;
	struct part_view *v = &p->view;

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
	if (v->end < log->synced.next_offset) {
		v->end = log->synced.next_offset;
		v->end_pos = log->synced.end_pos;
	}
	POST(v->end <= log->next_offset);
}

static void wake_readers(struct part_flush *f, bool is_late)
{
	struct be_partition *p = f->part;

	part_update_end(p);
	if (p->replica || p->is_hidden || p->view.end == f->risen_end)
		return;
	f->risen_end = p->view.end;
	p->topic->all->events.on_risen(p->topic->all->events.ctx, p, is_late);
}

static void on_synced(struct completion *token, int err, const struct be_why *why)
{
	struct part_flush *f = CONTAINER_OF(token, struct part_flush, done);

	PRE(f->pending_cnt);
	f->pending_cnt--;
	if (f->part && f->part->shows_synced)
		wake_readers(f, true);
	else if (!f->part && !f->pending_cnt)
		flush_free(f);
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
	} else if (f->part->shows_synced) {
		wake_readers(f, true);
	}
}

static void on_timer(struct timer *t)
{
	begin_sync(CONTAINER_OF(t, struct part_flush, timer));
}

bool part_must_flush(const struct be_partition *p, int64_t end)
{
	int64_t cnt = p->topic->flush_messages;

	return cnt && !p->replica && p->log && end - p->log->synced.next_offset >= cnt;
}

void part_flush_step(struct be_partition *p)
{
	struct timers *timers = p->topic->all->timers;
	struct part_flush *f = p->flush;
	int64_t cnt = p->topic->flush_messages, end;

	if (!f || !p->log || p->log->next_offset <= p->log->synced.next_offset)
		return;
	end = p->log->next_offset;
	if (part_must_flush(p, end) && (cnt == 1 || !f->pending_cnt || end - f->asked_end >= cnt))
		begin_sync(f);
	else if (p->topic->flush_ms)
		timer_arm_by(timers, &f->timer, timers->now_ms + p->topic->flush_ms);
}

void part_flush_on_appended(struct be_partition *p, bool is_late)
{
	struct parts *all = p->topic->all;

	part_flush_step(p);
	if (p->shows_synced)
		wake_readers(p->flush, is_late);
	else if (!p->is_hidden)
		all->events.on_risen(all->events.ctx, p, is_late);
}

int part_flush_on_opened(struct be_partition *p)
{
	struct plog *log = p->log;

	p->shows_synced = false;
	/* A killed process has left records unsynced. Recovery of producers and transactions must
	 * find them, so they cannot be hidden. */
	if (p->topic->flush_messages == 1 && part_must_flush(p, log->next_offset)) {
		int r = store_settle_log(p->topic->all->store, log);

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

	if (p->replica && !p->is_dormant && p->replica->r.flush_cnt != t->flush_messages) {
		replica_on_flush_cnt(&p->replica->r, t->flush_messages);
		part_replica_touch(p->replica);
	}
	if (!p->log || (!p->flush && !t->flush_messages && !t->flush_ms))
		return;
	if (!p->flush) {
		p->flush = fund_calloc(1, sizeof(*p->flush));
		*p->flush = (struct part_flush){
			.done.done = on_synced, .part = p, .timer.fire = on_timer, .risen_end = -1
		};
		list_put(&t->all->flushes, &p->flush->link);
	}
	/* Records that are visible already stay visible. */
	part_update_end(p);
	p->shows_synced = t->flush_messages == 1 && !p->replica;
	part_flush_step(p);
	if (showed_synced && !p->shows_synced)
		wake_readers(p->flush, true);
}

void part_flush_free(struct be_partition *p)
{
	struct part_flush *f = p->flush;

	if (!f)
		return;
	p->flush = NULL;
	p->shows_synced = false;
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
