/*
 * Reads the logs for a queue. The scan runs in the background, a slice per round, and never blocks.
 * A partition whose data is missing waits for it, while the others continue.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/assert.h"
#include "lib/base/hash.h"
#include "lib/record/deliver_at.h"

#include <errno.h>
#include <stdio.h>

/* The records that one call scans: about a millisecond of work. */
#define SCAN_RECORDS_MAX 16384
/* Visiting a partition costs as much as scanning this many records. */
#define SCAN_VISIT_COST 16

/* ---- Failed reads ---- */

static bool is_failure(enum part_result result)
{
	return result == READ_UNAVAILABLE || result == READ_DAMAGED;
}

static bool has_get_failed(const struct coord_part *part)
{
	return part->stall.get_off < part->q.top && !queue_is_done(&part->q, part->stall.get_off);
}

int64_t qpart_stalled_ms(const struct coord_part *part)
{
	const struct coord_stall *s = &part->stall;

	if (!s->has_scan_failed && !has_get_failed(part) && s->cold_off < 0)
		return 0;
	return MAX(queue_now(part->feed->queue->c).mono_ms - s->since_ms, 1);
}

static bool awaits_store(const struct coord_part *part, int64_t off)
{
	return part->stall.cold_off >= 0 && off < part_cold_end(part->p);
}

/* Returns to the records in the object store as soon as it responds. */
static void probe_store(struct coord_part *part)
{
	struct coord_stall *s = &part->stall;
	struct part_reading got;

	if (s->cold_off < 0)
		return;
	if (awaits_store(part, s->cold_off) && !queue_is_done(&part->q, s->cold_off)) {
		if (part_cursor_is_waiting(&s->probe))
			return;
		part_cursor_get(&s->probe, part->p, s->cold_off, &got);
		if (got.err == -EAGAIN || got.err == -EHOSTUNREACH)
			return;
	}
	part_cursor_cancel(&s->probe);
	if (s->has_skipped)
		queue_rescan(&part->q);
	s->has_skipped = false;
	s->cold_off = s->get_off = -1;
}

/* Workers wait for a partition that cannot be reached, and get every other error. */
static void report(struct coord_part *part, enum part_result result, const struct part_reading *got)
{
	struct coord_feed *f = part->feed;
	bool was_stalled;

	if (result == READ_RECORDS && f->fault_part == part)
		f->fault.err = 0;
	if (!is_failure(result))
		return;
	was_stalled = qpart_stalled_ms(part);
	if (!was_stalled)
		part->stall.since_ms = queue_now(f->queue->c).mono_ms;
	if (got->err == -EHOSTUNREACH && part->stall.cold_off < 0 &&
	    got->from < part_cold_end(part->p)) {
		part->stall.cold_off = got->from;
		part->is_woken = true;
	}
	if (got->is_new || !was_stalled)
		queue_note(f->queue, NOTE_READ, got->err,
			   "cannot read %s %u at offset %lld, and will retry: %s", f->topic->name,
			   part->p->number, (long long)got->from, got->why.text);
	if (got->err == -EHOSTUNREACH)
		return;
	f->fault.err = got->err;
	f->fault_part = part;
	snprintf(f->fault.why.text, sizeof(f->fault.why.text), "partition %u: %.350s",
		 part->p->number, got->why.text);
}

enum part_result qpart_get(struct coord_part *part, int64_t off, struct part_reading *ret)
{
	enum part_result result;

	if (awaits_store(part, off)) {
		*ret = (struct part_reading){ .from = off, .to = off, .err = -EHOSTUNREACH };
		return READ_UNAVAILABLE;
	}
	result = part_cursor_get(&part->get, part->p, off, ret);
	report(part, result, ret);
	if (is_failure(result) && !has_get_failed(part))
		part->stall.get_off = off;
	else if (!ret->err && off == part->stall.get_off)
		part->stall.get_off = -1;
	if (ret->err)
		qpart_changed(part);
	return result;
}

/* ---- The ends of the log ---- */

/* A replica may stay unsettled for as long as too few are in sync. It can still prove that it has
 * the records that the queue knows. Returns PART_AT_END if it cannot. */
static int check_unsettled(struct read_ctx *rc, struct coord_part *part)
{
	const struct queue *q = &part->q;
	int32_t epoch = -1;
	int r;

	if (part_is_remote(part->p) || !part->p->is_open || q->top > part_view(part->p)->end)
		return PART_AT_END;
	r = q->epoch < 0 ? 0 : part_epoch_before(rc, part->p, q->top, &epoch);
	return r || epoch == q->epoch ? r : PART_AT_END;
}

/* Finds the offset from which the log no longer has the records that the queue knows. */
static int find_loss(struct read_ctx *rc, struct coord_part *part, int64_t *ret)
{
	const struct queue *q = &part->q;
	struct be_partition *p = part->p;
	const struct tier_extent *uploaded = part_uploaded(p);
	int64_t end = part_view(p)->end, replaced = INT64_MAX;
	int r = 0;

	if (!part_end_is(p, END_SETTLED))
		return check_unsettled(rc, part);
	/* Uploaded records are final. If none is from a later epoch, the store need not be read. */
	if (uploaded && q->top <= uploaded->end && q->epoch >= uploaded->last_epoch) {
		*ret = INT64_MAX;
		return 0;
	}
	if (part_is_remote(p) && q->epoch >= 0)
		return part_remote_kept(rc, p, q->top, q->epoch, ret);
	/* As for committed offsets, an end that can still rise proves no loss. */
	if (q->top > end &&
	    (part_is_remote(p) ||
	     (part_is_replicated(p) && (q->top <= part_written(p) || q->epoch >= part_epoch(p)))))
		return PART_AT_END;
	if (p->is_open && !part_is_remote(p) && q->epoch >= 0)
		r = part_find_lost(rc, p, q->top, q->epoch, &replaced);
	*ret = MIN(end, replaced);
	return r == PART_AT_END ? 0 : r;
}

int qpart_check_end(struct read_ctx *rc, struct coord_part *part)
{
	int64_t lost = INT64_MAX;
	int r = part->q.top ? find_loss(rc, part, &lost) : 0;

	/* The queue does not know the epochs of deleted records, which the log may still have. */
	lost = MAX(lost, part_view(part->p)->start);
	part->is_checked = !r;
	part->checked_epoch = part_leader_epoch(part->p);
	if (r || lost >= part->q.top)
		return r;
	LOG_AT(LOG_WARN, part->feed->queue->g->be.name, 0,
	       "%s %u has lost its records from offset %lld on; the queue forgets them",
	       part->p->topic->name, part->p->number, (long long)lost);
	queue_on_truncated(&part->q, lost);
	qpart_wake_up(part);
	return 0;
}

void qpart_check_start(struct coord_part *part)
{
	struct coord_feed *f = part->feed;
	int64_t start = part_view(part->p)->start, lost;

	if (!part->has_start || start <= part->q.start)
		return;
	lost = queue_on_deleted(&part->q, start);
	qpart_wake_up(part);
	if (!lost || part_has_whole_history(part->p))
		return;
	f->loss.err = -ESTALE;
	snprintf(f->loss.why.text, sizeof(f->loss.why.text),
		 "retention deleted %lld unacknowledged records of %.249s %u; the queue resumes at "
		 "the oldest record",
		 (long long)lost, f->topic->name, part->p->number);
	part->lost_cnt += lost;
	queue_note(f->queue, NOTE_LOSS, -ESTALE, "%s", f->loss.why.text);
}

/* Applies auto.offset.reset. Returns false if the start depends on a worker that has yet to come.
 */
static bool find_start(struct coord_part *part)
{
	struct coord_feed *f = part->feed;
	struct coord_group *g = f->queue->g;
	const struct part_view *view = part_view(part->p);
	const struct group_offset *o = group_offset_find(g->core, f->topic->id, part->p->number);
	enum group_reset reset = group_settings(g->core)->reset;
	int64_t start = coord_first_offset(g, part->p, view->start, view->end);

	if (reset != GROUP_EARLIEST && !f->has_had_worker && !(o && o->offset >= 0))
		return false;
	(void)queue_on_deleted(&part->q, start);
	part->has_start = true;
	part->q.has_moved = reset != GROUP_EARLIEST;
	if (reset != GROUP_RESET_NONE || (o && o->offset >= 0))
		return true;
	f->loss.err = -ESTALE;
	snprintf(f->loss.why.text, sizeof(f->loss.why.text),
		 "partition %u has no start offset, and auto.offset.reset is none; the next read "
		 "starts at the oldest record",
		 part->p->number);
	return true;
}

/* ---- Records ---- */

static int64_t due_of(struct coord_part *part, const struct record *rec)
{
	char why[JSON_TIME_WHY_LEN];
	const int64_t ms = deliver_at_ms(rec, why);

	if (*why)
		queue_note(part->feed->queue, NOTE_HEADER, -EINVAL,
			   "%s %u %lld is delivered at once, because its " DELIVER_AT " header %s",
			   part->p->topic->name, part->p->number, (long long)rec->offset, why);
	return ms;
}

void queue_note_long_delay(struct coord_queue *q, const struct be_partition *p, int64_t off)
{
	queue_note(q, NOTE_DELAY, -ERANGE,
		   "retention may delete %s %u %lld before its delay ends; raise retention.ms",
		   p->topic->name, p->number, (long long)off);
}

static void scan_record(struct coord_part *part, const struct record *rec, int32_t epoch)
{
	struct coord_queue *q = part->feed->queue;
	struct queue_item item = { .off = rec->offset, .time_ms = rec->timestamp_ms };
	int64_t due_ms = rec->headers_len ? due_of(part, rec) : 0;
	int64_t limit_ms = due_ms ? coord_age_limit_ms(q->g, part->p->topic) : -1;

	if (limit_ms >= 0 && due_ms > q->c->host->now_ms && due_ms - limit_ms > rec->timestamp_ms)
		queue_note_long_delay(q, part->p, rec->offset);
	if (rec->key_len != RECORD_NULL)
		item.key = MAX(hash_xxh3_seed(rec->key, rec->key_len, le64_load(q->g->be.id)), 1U);
	queue_scan(&part->q, &item, due_ms, epoch, q->c->host->now_ms);
}

static bool wants_records(const struct coord_part *part, int64_t budget)
{
	return budget > 0 && part->q.ready.cnt < qpart_ready_max(part) && !queue_is_full(&part->q);
}

/* The leader epoch of what the scan has read, or -1. Without that of a gap, the next check would
 * take the gap for a truncation. */
static int epoch_of(struct coord_part *part, enum part_result result,
		    const struct part_reading *got, int32_t *ret)
{
	struct batch_epochs next = { .leader_epoch =
					     got->cnt ? got->batch->head.leader_epoch : -1 };
	int r = 0;

	if (result == READ_GAP && part_leader_epoch(part->p) > part->q.epoch)
		r = part_epochs(part_cursor_ctx(&part->scan), part->p, got->to - 1, &next);
	*ret = r ? -1 : next.leader_epoch;
	return r == PART_AT_END ? 0 : r;
}

/* Scans records of one batch, or a gap, before `end`. */
static enum part_result scan_batch(struct coord_part *part, int64_t end, int64_t *budget,
				   struct part_reading *got)
{
	struct queue *q = &part->q;
	int64_t off = queue_scan_next(q);
	enum part_result result;
	int32_t epoch;
	int r;

	part_cursor_seek(&part->scan, part->p, off, end);
	result = part_cursor_next(&part->scan, got);
	r = epoch_of(part, result, got, &epoch);
	if (r)
		return part_cursor_fail(&part->scan, r, got);
	/* A new leader may have replaced earlier records, too. The check reads other batches. */
	if (part->is_checked && epoch > q->epoch) {
		r = qpart_check_end(part_cursor_ctx(&part->scan), part);
		if (r)
			return part_cursor_fail(&part->scan, r, got);
		if (queue_scan_next(q) != off)
			return result;
		part_cursor_seek(&part->scan, part->p, off, end);
		result = part_cursor_next(&part->scan, got);
	}
	/* qpart_check_start() has reported the records that retention deleted. */
	ASSERT(!got->is_deleted);
	/* The queue counts every offset that the scan skips as done. */
	ERGO(got->cnt, got->recs->offset == off);
	ERGO(result == READ_GAP, got->from == off && got->to <= end);
	if (result == READ_GAP)
		queue_scan_gap(q, got->to, epoch);
	for (uint32_t i = 0; i < got->cnt && wants_records(part, *budget); i++, --*budget)
		if (got->recs[i].offset >= q->scan)
			scan_record(part, &got->recs[i], got->batch->head.leader_epoch);
	return result;
}

static bool must_check_end(struct coord_part *part)
{
	return !part->is_checked || part->checked_epoch != part_leader_epoch(part->p) ||
	       part_view(part->p)->end < part->q.top;
}

/* A local log is opened only if it has records to scan, or if its ends are not known. */
static bool must_open(struct coord_part *part)
{
	struct be_partition *p = part->p;

	return part_is_remote(p) || !part_end_is(p, END_KNOWN) ||
	       (part->has_start && queue_scan_next(&part->q) < part_view(p)->end);
}

static enum part_result scan_part(struct coord_part *part, int64_t *budget,
				  struct part_reading *got)
{
	enum part_result result = READ_END;
	struct be_partition *p = part->p;
	struct queue *q = &part->q;
	int64_t end;
	int r = 0;

	part->has_more = false;
	part_cursor_seek(&part->scan, p, queue_scan_next(q), INT64_MAX);
	if (part_is_away(p))
		return READ_END;
	if (must_open(part))
		result = part_cursor_open(&part->scan, got);
	if (result != READ_END || (!part->has_start && !find_start(part)))
		return result;
	if (must_open(part))
		result = part_cursor_open(&part->scan, got);
	if (result != READ_END)
		return result;
	if (must_check_end(part))
		r = qpart_check_end(part_cursor_ctx(&part->scan), part);
	if (r && r != PART_AT_END)
		return part_cursor_fail(&part->scan, r, got);
	qpart_check_start(part);
	/* Until the check succeeds, the top must stay as it is. */
	end = MIN(part_view(p)->end, part->is_checked ? QUEUE_OFFSET_MAX : q->top);
	probe_store(part);
	if (awaits_store(part, queue_scan_next(q))) {
		if (q->set->is_ordered)
			return READ_END;
		queue_scan_skip(q, MIN(part_cold_end(p), end));
		part->stall.has_skipped = true;
	}
	while (!part_result_is_stuck(result) && queue_scan_next(q) < end &&
	       wants_records(part, *budget))
		result = scan_batch(part, end, budget, got);
	part->has_more = queue_scan_next(q) < end;
	if (part_result_is_stuck(result) || part->has_more || end == part_view(p)->end)
		return result;
	return part_cursor_fail(&part->scan, PART_AT_END, got);
}

void feed_scan(struct coord_feed *f)
{
	for (int64_t budget = SCAN_RECORDS_MAX; budget > 0 && !list_is_empty(&f->todo);) {
		struct coord_part *part = LIST_ENTRY(f->todo.next, struct coord_part, of_todo);
		struct part_reading got;
		enum part_result result;

		/* The scan takes a lease that has not been reclaimed for a failed delivery. */
		ASSERT(!f->queue->is_restoring);
		part->is_woken = false;
		qpart_charge(part);
		result = scan_part(part, &budget, &got);
		report(part, result, &got);
		if (result != READ_NOT_YET)
			part->stall.has_scan_failed = is_failure(result);
		budget -= SCAN_VISIT_COST;
		list_remove(&part->of_todo);
		qpart_changed(part);
	}
}

void feed_tick(struct coord_feed *f)
{
	struct coord_queue *q = f->queue;
	struct queue_time now = queue_now(q->c);

	timer_cancel(&f->timer);
	LIST_FOREACH_SAFE(pos, tmp, &f->timed) {
		struct coord_part *part = LIST_ENTRY(pos, struct coord_part, of_timed);
		uint32_t expired = queue_tick(&part->q, now);

		if (expired)
			queue_note(q, NOTE_EXPIRY, -ETIME,
				   "%u leases of %s %u have expired without an acknowledgment",
				   expired, f->topic->name, part->p->number);
		qpart_changed(part);
	}
	/* The turn of a polling worker may have ended. */
	feed_touch(f);
}
