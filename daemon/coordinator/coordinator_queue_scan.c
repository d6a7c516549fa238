/*
 * Reads the logs for a queue. The scan runs in the background, a slice per round, and never blocks.
 * A partition whose data is missing waits for it, while the others continue.
 */
#include "daemon/coordinator/coordinator_queue.h"

#include "base/hash.h"
#include "record/json_time.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The records that one call scans: about a millisecond of work. */
#define SCAN_RECORDS_MAX 16384
/* Visiting a partition costs as much as scanning this many records. */
#define SCAN_VISIT_COST 16
#define DELIVER_AT "deliver-at"

/* ---- Waiting for data ---- */

static void on_fetched(struct completion *token, int err, const struct be_why *why)
{
	struct coord_fetch *fetch = CONTAINER_OF(token, struct coord_fetch, done);
	struct coord_part *part = fetch->part;

	list_remove(&fetch->link);
	free(fetch);
	if (!part)
		return;
	part->fetch = NULL;
	part->feed->fetch_cnt--;
	part_wake_up(part);
}

void fetches_free(struct coord_queues *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->fetches)
		free(LIST_ENTRY(pos, struct coord_fetch, link));
	list_init(&all->fetches);
}

/* Returns false if the data cannot be loaded in the background. */
static bool start_fetch(struct coord_part *part)
{
	struct coordinator *c = part->feed->queue->c;
	struct coord_fetch *fetch = part->fetch ? NULL : malloc(sizeof(*fetch));

	if (!fetch)
		return part->fetch;
	*fetch = (struct coord_fetch){ .done.done = on_fetched, .part = part };
	if (part_fetch(c->host->parts, &fetch->done) != -EINPROGRESS) {
		free(fetch);
		return false;
	}
	list_put(&c->queues->fetches, &fetch->link);
	part->fetch = fetch;
	part->feed->fetch_cnt++;
	return true;
}

void part_on_error(struct coord_part *part, int err, const char *text)
{
	struct coord_feed *f = part->feed;
	int64_t mono_ms = queue_now(f->queue->c).mono_ms;

	if (err == -EAGAIN && start_fetch(part)) {
		part->fetch_cnt++;
	} else if (err == -EAGAIN) {
		part->fetch_cnt = WARM_TRIES_MAX;
		part->retry_ms = mono_ms + 1;
	} else if (err == -EHOSTUNREACH || err == -ENODATA || err == -ESTALE) {
		part->retry_ms = mono_ms + RETRY_MS;
	} else {
		part->retry_ms = mono_ms + QUEUE_FAULT_MS;
		f->fault.err = err;
		snprintf(f->fault.why.text, sizeof(f->fault.why.text), "partition %u: %.350s",
			 part->p->number, *text ? text : fs_log_fault(part->p, err));
	}
	part_changed(part);
}

/* Returns the previous setting of part_may_block(). */
static bool begin_reads(const struct coord_part *part)
{
	return part_may_block(part->p->topic->all, part->fetch_cnt >= WARM_TRIES_MAX);
}

/* The view of a remote partition stays current once it is known, because the queue watches it. */
static int open_log(struct be_partition *p, struct be_why *why)
{
	if (p->far && !p->is_dormant && part_has_ends(p))
		return part_open_now(p, why);
	return part_open(p, why);
}

int part_get(struct coord_part *part, int64_t off, struct be_delivery *ret)
{
	bool was = begin_reads(part);
	const struct batch *b = NULL;
	struct be_why why;
	int r = open_log(part->p, &why);

	if (!r)
		r = part_batch(part->p, off, &b);
	part_may_block(part->p->topic->all, was);
	/* A view can end before the record for a moment after a leader change. */
	if (r == -ENODATA && off >= part_view(part->p)->end)
		return -EHOSTUNREACH;
	if (r)
		return r;
	part->fetch_cnt = 0;
	if (off < b->head.base_offset)
		return -ENODATA;
	ret->part = part->p;
	ret->rec = &b->recs[off - b->head.base_offset];
	ret->leader_epoch = b->head.leader_epoch;
	return 0;
}

/* ---- The ends of the log ---- */

/* A replica may stay unsettled for as long as too few are in sync. It can still prove that it has
 * the records that the queue knows. Returns -ENODATA if it cannot. */
static int check_unsettled(struct coord_part *part)
{
	const struct queue *q = &part->q;
	int32_t epoch = -1;
	int r;

	if (part->p->far || !part->p->is_open || q->top > part_view(part->p)->end)
		return -ENODATA;
	r = q->epoch < 0 ? 0 : part_epoch_before(part->p, q->top, &epoch);
	return r || epoch == q->epoch ? r : -ENODATA;
}

/* Finds the offset from which the log no longer has the records that the queue knows. */
static int find_loss(struct coord_part *part, int64_t *ret)
{
	const struct queue *q = &part->q;
	struct be_partition *p = part->p;
	int64_t end = part_view(p)->end, replaced = INT64_MAX;
	int r = 0;

	if (!part_is_settled(p))
		return check_unsettled(part);
	if (p->far && q->epoch >= 0)
		return part_far_kept(p, q->top, q->epoch, ret);
	/* As for committed offsets, an end that can still rise proves no loss. */
	if (q->top > end &&
	    (p->far || (p->replica && (q->top <= part_written(p) || q->epoch >= part_epoch(p)))))
		return -ENODATA;
	if (p->is_open && !p->far && q->epoch >= 0)
		r = part_find_lost(p, q->top, q->epoch, &replaced);
	*ret = MIN(end, replaced);
	return r == -ENODATA ? 0 : r;
}

int part_check_end(struct coord_part *part)
{
	int64_t lost = INT64_MAX;
	int r = part->q.top ? find_loss(part, &lost) : 0;

	part->is_checked = !r;
	part->checked_epoch = part_leader_epoch(part->p);
	if (r || lost >= part->q.top)
		return r;
	LOG_AT(LOG_WARN, part->feed->queue->g->be.name, 0,
	       "%s %u has lost its records from offset %lld on; the queue forgets them",
	       part->p->topic->name, part->p->number, (long long)lost);
	queue_on_truncated(&part->q, lost);
	part_wake_up(part);
	return 0;
}

void part_check_start(struct coord_part *part)
{
	struct coord_feed *f = part->feed;
	int64_t start = part_view(part->p)->start, lost;

	if (!part->has_start || start <= part->q.start)
		return;
	lost = queue_on_deleted(&part->q, start);
	part_wake_up(part);
	if (!lost)
		return;
	f->loss.err = -ESTALE;
	snprintf(f->loss.why.text, sizeof(f->loss.why.text),
		 "retention deleted %lld unacknowledged records of %.249s %u; the queue resumes at "
		 "the oldest record",
		 (long long)lost, f->topic->name, part->p->number);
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

/* Returns the last deliver-at header, with a NULL text if there is none. */
static struct word find_header(const struct record *rec)
{
	struct word found = { 0 };
	struct cursor cur;

	cur_init(&cur, rec->headers, rec->headers_len);
	while (cur_left(&cur)) {
		const uint8_t *name, *value;
		uint32_t name_len, value_len;

		if (record_header_next(&cur, &name, &name_len, &value, &value_len))
			break;
		if (word_is((struct word){ (const char *)name, name_len }, DELIVER_AT))
			found = value_len && value_len != RECORD_NULL
					? (struct word){ (const char *)value, value_len }
					: word_of("");
	}
	return found;
}

/* The record's deliver-at time, or 0. */
static int64_t due_of(struct coord_part *part, const struct record *rec)
{
	struct word text = find_header(rec);
	char why[JSON_TIME_WHY_LEN] = "";
	bool is_number = false;
	int64_t ms = 0;

	if (!text.text)
		return 0;
	if (!json_time_get(text.text, text.len, &ms, &is_number, why)) {
		if (!is_number || !json_time_unit(ms))
			return ms;
		snprintf(why, sizeof(why), "seems to be in %s, not in milliseconds",
			 json_time_unit(ms));
	}
	queue_note(part->feed->queue, NOTE_HEADER, -EINVAL,
		   "%s %u %lld is delivered at once, because its " DELIVER_AT " header %s",
		   part->p->topic->name, part->p->number, (long long)rec->offset, why);
	return 0;
}

static void scan_record(struct coord_part *part, const struct record *rec, int32_t epoch)
{
	struct coord_queue *q = part->feed->queue;
	struct queue_item item = { .off = rec->offset, .time_ms = rec->timestamp_ms };

	if (rec->key_len != RECORD_NULL)
		item.key = MAX(hash_xxh3_seed(rec->key, rec->key_len, le64_load(q->g->be.id)), 1U);
	queue_scan(&part->q, &item, rec->headers_len ? due_of(part, rec) : 0, epoch,
		   q->c->host->now_ms);
}

static bool wants_records(const struct coord_part *part, int64_t budget)
{
	return budget > 0 && part->q.ready.cnt < feed_ready_max(part->feed) &&
	       !queue_is_full(&part->q);
}

/* Scans records of one batch, before `end`. */
static int scan_batch(struct coord_part *part, int64_t end, int64_t *budget)
{
	struct queue *q = &part->q;
	int64_t off = queue_scan_next(q);
	const struct batch *b;
	int r = part_batch(part->p, off, &b);

	/* A new leader may have replaced earlier records, too. The check reads other batches. */
	if (!r && part->is_checked && b->head.leader_epoch > q->epoch) {
		r = part_check_end(part);
		if (r || queue_scan_next(q) != off)
			return r;
		r = part_batch(part->p, off, &b);
	}
	if (r == -ENODATA || (!r && b->head.base_offset >= end)) {
		queue_scan_gap(q, end);
		return 0;
	}
	if (r)
		return r;
	part->fetch_cnt = 0;
	for (int64_t i = MAX(off - b->head.base_offset, 0);
	     i < b->head.cnt && b->recs[i].offset < end && wants_records(part, *budget);
	     i++, --*budget)
		if (b->recs[i].offset >= q->scan)
			scan_record(part, &b->recs[i], b->head.leader_epoch);
	return 0;
}

static bool must_check_end(struct coord_part *part)
{
	return !part->is_checked || part->checked_epoch != part_leader_epoch(part->p) ||
	       part_view(part->p)->end < part->q.top;
}

static int scan_part(struct coord_part *part, int64_t *budget, struct be_why *why)
{
	struct be_partition *p = part->p;
	struct queue *q = &part->q;
	int64_t end;
	int r = 0;

	part->has_more = false;
	if (part_is_away(p))
		return 0;
	if (p->far || !part_has_ends(p))
		r = open_log(p, why);
	if (r || (!part->has_start && !find_start(part)))
		return r;
	if (!p->far && queue_scan_next(q) < part_view(p)->end)
		r = part_open(p, why);
	if (!r && must_check_end(part))
		r = part_check_end(part);
	if (r && r != -ENODATA)
		return r;
	part_check_start(part);
	/* Until the check succeeds, the top must stay as it is. */
	end = MIN(part_view(p)->end, part->is_checked ? QUEUE_OFFSET_MAX : q->top);
	r = !p->far && queue_scan_next(q) < end ? part_open(p, why) : 0;
	while (!r && queue_scan_next(q) < end && wants_records(part, *budget))
		r = scan_batch(part, end, budget);
	part->has_more = queue_scan_next(q) < end;
	return r || part->has_more || end == part_view(p)->end ? r : -ENODATA;
}

static void report_limit(struct coord_part *part)
{
	bool is_full = part->has_more && queue_is_full(&part->q);

	if (is_full && !part->is_full)
		queue_note(part->feed->queue, NOTE_FULL, -ENOBUFS,
			   "%s %u has %u delayed or blocked records; later records are not "
			   "delivered until some of these are",
			   part->p->topic->name, part->p->number, QUEUE_LOOKAHEAD_MAX);
	part->is_full = is_full;
}

void feed_scan(struct coord_feed *f)
{
	for (int64_t budget = SCAN_RECORDS_MAX; budget > 0 && !list_is_empty(&f->todo);) {
		struct coord_part *part = LIST_ENTRY(f->todo.next, struct coord_part, of_todo);
		bool was = begin_reads(part);
		struct be_why why;
		int r;

		*why.text = '\0';
		part->is_woken = false;
		r = scan_part(part, &budget, &why);
		part_may_block(f->topic->all, was);
		budget -= SCAN_VISIT_COST;
		list_remove(&part->of_todo);
		report_limit(part);
		if (r)
			part_on_error(part, r, why.text);
		else
			part_changed(part);
	}
}

void feed_tick(struct coord_feed *f)
{
	struct coord_queue *q = f->queue;
	struct queue_time now = queue_now(q->c);

	f->deadline_ms = INT64_MAX;
	LIST_FOREACH_SAFE(pos, tmp, &f->timed) {
		struct coord_part *part = LIST_ENTRY(pos, struct coord_part, of_timed);
		uint32_t expired = queue_tick(&part->q, now);

		if (part->retry_ms && part->retry_ms <= now.mono_ms) {
			part->retry_ms = 0;
			part->is_woken = true;
		}
		if (expired)
			queue_note(q, NOTE_EXPIRY, -ETIME,
				   "%u leases of %s %u have expired without an acknowledgment",
				   expired, f->topic->name, part->p->number);
		part_changed(part);
	}
	list_set(&q->c->queues->timed, &f->of_timed, !list_is_empty(&f->timed));
}
