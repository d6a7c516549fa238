/*
 * A queue's topics, partitions and named holders, and the lists that schedule their work.
 */
#include "daemon/coordinators/queues/queues_impl.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* The time between two notes of one queue in `errors`. */
#define NOTE_INTERVAL_MS 1000
/* A worker that polls may never read, so the workers after it wait at most this long. */
#define TURN_MS 100

/* A topic can have thousands of queues, and a queue thousands of topics. The feed is in both lists,
 * so the shorter one ends the search. */
struct coord_feed *feed_find(const struct coord_queue *q, const struct be_topic *t)
{
	struct coord_feed *of_topic = t->queues;

	for (struct list *pos = q->feeds.next; of_topic && pos != &q->feeds; pos = pos->next) {
		struct coord_feed *of_queue = LIST_ENTRY(pos, struct coord_feed, link);

		if (of_queue->topic == t)
			return of_queue;
		if (of_topic->queue == q)
			return of_topic;
		of_topic = of_topic->next;
	}
	return NULL;
}

void qpart_begin(struct coord_part *part)
{
	const struct group_offset *o =
		group_offset_find(part->feed->queue->g->core, part->p->topic->id, part->p->number);

	part->has_start = o && o->offset >= 0 && !o->is_past_end && o->offset < QUEUE_OFFSET_MAX;
	queue_begin(&part->q, part->has_start ? o->offset : 0,
		    part->has_start ? o->leader_epoch : -1);
	qpart_wake_up(part);
}

static void on_scan_due(struct part_cursor *c)
{
	qpart_wake_up(CONTAINER_OF(c, struct coord_part, scan));
}

static void on_get_due(struct part_cursor *c)
{
	qpart_changed(CONTAINER_OF(c, struct coord_part, get));
}

static void on_probe_due(struct part_cursor *c)
{
	qpart_wake_up(CONTAINER_OF(c, struct coord_part, stall.probe));
}

static struct coord_part *qpart_new(struct coord_feed *f, struct be_partition *p)
{
	struct coord_part *part = fund_calloc(1, sizeof(*part));

	queue_init(&part->q, &f->queue->set);
	part->feed = f;
	part->p = p;
	part_cursor_init(&part->scan, CURSOR_NONBLOCKING, on_scan_due);
	part_cursor_init(&part->get, CURSOR_NONBLOCKING, on_get_due);
	part_cursor_init(&part->stall.probe, CURSOR_NONBLOCKING, on_probe_due);
	part->stall.get_off = part->stall.cold_off = -1;
	list_init(&part->of_ready);
	list_init(&part->of_todo);
	list_init(&part->of_timed);
	list_init(&part->of_changed);
	list_init(&part->of_dead);
	if (f->queue->is_loaded)
		qpart_begin(part);
	return part;
}

static void on_deadline(struct timer *t)
{
	struct coord_feed *f = CONTAINER_OF(t, struct coord_feed, timer);
	WORK_ON_GROUP(f->queue->g);

	feed_tick(f);
}

static struct coord_feed *feed_new(struct coord_queue *q, struct be_topic *t)
{
	struct coord_feed *f = fund_calloc(1, sizeof(*f));

	f->queue = q;
	f->topic = t;
	f->next = t->queues;
	t->queues = f;
	f->timer.fire = on_deadline;
	list_put(&q->feeds, &f->link);
	list_init(&f->of_busy);
	list_init(&f->ready);
	list_init(&f->todo);
	list_init(&f->timed);
	list_init(&f->readers);
	list_init(&f->watchers);
	return f;
}

struct coord_feed *feed_get(struct coord_queue *q, struct be_topic *t)
{
	struct coord_feed *f = feed_find(q, t);

	if (!f)
		f = feed_new(q, t);
	if (f->part_cnt < t->part_cnt)
		f->parts = fund_realloc(f->parts, t->part_cnt, sizeof(struct coord_part *));
	for (; f->part_cnt < t->part_cnt; f->part_cnt++)
		f->parts[f->part_cnt] = qpart_new(f, t->parts[f->part_cnt]);
	return f;
}

void feed_free(struct coord_feed *f)
{
	struct coord_feed **link = &f->topic->queues;

	PRE(list_is_empty(&f->readers) && list_is_empty(&f->watchers));
	for (uint32_t i = 0; i < f->part_cnt; i++) {
		struct coord_part *part = f->parts[i];

		part_cursor_cancel(&part->scan);
		part_cursor_cancel(&part->get);
		part_cursor_cancel(&part->stall.probe);
		list_remove(&part->of_changed);
		list_remove(&part->of_dead);
		queue_fini(&part->q);
		host_set_state(f->queue->c->host, &part->charge, 0, 0);
		free(part);
	}
	while (*link != f)
		link = &(*link)->next;
	*link = f->next;
	list_remove(&f->link);
	list_remove(&f->of_busy);
	timer_cancel(&f->timer);
	free(f->parts);
	free(f);
}

/* ---- Limits ---- */

void qpart_charge(struct coord_part *part)
{
	const struct coord_queue *q = part->feed->queue;

	host_set_state(q->c->host, &part->charge, q->g->be.uid,
		       sizeof(*part) + queue_bytes(&part->q));
	queue_set_room(&part->q, memory_spare_bytes(&q->c->host->memory));
}

static void report_limit(struct coord_part *part)
{
	bool is_full = (part->has_more && queue_is_full(&part->q)) || queue_lacks_entry(&part->q);
	bool is_new = is_full && !part->is_full;

	part->is_full = is_full;
	if (is_new && part->q.lookahead_max == QUEUE_LOOKAHEAD_MAX && queue_is_full(&part->q))
		queue_note(part->feed->queue, NOTE_FULL, -ENOBUFS,
			   "%s %u has %u delayed, blocked or rejected records; later records are "
			   "not delivered until some of these are",
			   part->p->topic->name, part->p->number, QUEUE_LOOKAHEAD_MAX);
	else if (is_new)
		queue_note(
			part->feed->queue, NOTE_FULL, -ENOMEM,
			"%s %u has no memory for more leased, delayed or blocked records, so later "
			"records wait: finish some, or raise memory.budget.bytes",
			part->p->topic->name, part->p->number);
}

/* ---- Scheduling ---- */

void feed_touch(struct coord_feed *f)
{
	list_set(&f->queue->c->queues->busy, &f->of_busy, true);
}

void queue_touch(struct coord_queue *q)
{
	struct coord_queues *all = q->c->queues;

	list_set(&all->changed, &q->of_changed, true);
	timer_arm_by(&q->c->host->timers, &all->changed_timer,
		     queue_now(q->c).mono_ms + QUEUE_STORE_MS);
}

static void schedule_feed(struct coord_feed *f, int64_t due_ms)
{
	timer_arm_by(&f->queue->c->host->timers, &f->timer, due_ms);
}

static void schedule_tick(struct coord_part *part)
{
	struct coord_feed *f = part->feed;
	int64_t due_ms = queue_deadline(&part->q, queue_now(f->queue->c));

	/* Memory may be freed elsewhere. */
	if (part->is_full)
		due_ms = MIN(due_ms, queue_now(f->queue->c).mono_ms + QUEUE_FAULT_MS);
	list_set(&f->timed, &part->of_timed, due_ms < INT64_MAX);
	schedule_feed(f, due_ms);
}

/* Whether the log has unscanned records, and at most half of the look-ahead is ready. */
static bool needs_scan(struct coord_part *part)
{
	return part->q.ready.cnt <= qpart_ready_max(part) / 2 && !queue_is_full(&part->q) &&
	       part->has_more;
}

void qpart_changed(struct coord_part *part)
{
	struct coord_feed *f = part->feed;
	struct coord_queue *q = f->queue;
	bool is_trashed = q->g->be.key || f->topic->entry;
	bool can_read = !part_cursor_is_waiting(&part->scan) && !q->is_restoring && !is_trashed;

	qpart_charge(part);
	report_limit(part);
	f->loading_cnt -= part->is_loading;
	part->is_loading =
		part_cursor_is_loading(&part->scan) || part_cursor_is_loading(&part->get);
	f->loading_cnt += part->is_loading;
	list_set(&f->ready, &part->of_ready,
		 !part_cursor_is_loading(&part->get) && queue_leasable(&part->q));
	list_set(&f->todo, &part->of_todo, can_read && (part->is_woken || needs_scan(part)));
	if (queue_has_changes(&part->q)) {
		list_set(&q->changed, &part->of_changed, true);
		queue_touch(q);
	}
	if (part->q.dead_cnt && list_is_empty(&part->of_dead)) {
		list_put(&q->dead, &part->of_dead);
		queue_wake_letters(q, 0);
	}
	schedule_tick(part);
	feed_touch(f);
}

void qpart_wake_up(struct coord_part *part)
{
	part->is_woken = true;
	qpart_changed(part);
}

void queue_wake_letters(struct coord_queue *q, int64_t mono_ms)
{
	struct coord_queues *all = q->c->queues;

	list_set(&all->dead, &q->of_dead, true);
	timer_arm_by(&q->c->host->timers, &all->dead_timer, mono_ms);
}

void queue_note(struct coord_queue *q, enum queue_note kind, int err, const char *fmt, ...)
{
	struct host *host = q->c->host;
	char path[GROUP_NAME_MAX + 16], text[512];
	va_list args;

	if (queue_now(q->c).mono_ms < q->quiet_ms[kind])
		return;
	q->quiet_ms[kind] = queue_now(q->c).mono_ms + NOTE_INTERVAL_MS;
	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	snprintf(path, sizeof(path), "groups/%s", q->g->be.name);
	LOG_AT(LOG_WARN, q->g->be.name, 0, "%s", text);
	host->ops->note(host, err, q->g->be.uid, path, text);
}

/* ---- Waking workers ---- */

void worker_wake(const struct be_worker *w)
{
	struct host *host = w->queue->c->host;

	if (w->on_wake)
		w->on_wake(w->owner);
	else
		host->mount->on_member(host, w->owner);
}

uint32_t worker_limit(const struct be_worker *w)
{
	int64_t limit = w->request.records ?: MAX(w->queue->g->be.max_poll_records, 1);

	if (!w->member)
		return (uint32_t)w->request.records;
	return (uint32_t)MIN(limit, (int64_t)STREAM_LEASES_MAX - w->leases.cnt);
}

struct coord_part *worker_next_part(const struct be_worker *w)
{
	LIST_FOREACH_ENTRY(struct coord_part, part, &w->feed->ready, of_ready)
		if (receive_request_wants(&w->request, part->p->number) &&
		    (!part->q.ready.cnt || worker_covers(w, part->p->number, part->q.ready.v->off)))
			return part;
	return NULL;
}

bool worker_is_ready(const struct be_worker *w)
{
	return w->feed->loss.err || w->feed->fault.err || (worker_limit(w) && worker_next_part(w));
}

void worker_end_turn(struct be_worker *w)
{
	list_remove(&w->of_readers);
	w->is_blocked = w->polls_in_turn = false;
	w->turn_end_ms = 0;
}

/* Gives a polling worker time to read. Returns false if that time is over. */
static bool offer_turn(struct be_worker *w)
{
	int64_t mono_ms = queue_now(w->queue->c).mono_ms;

	if (!w->turn_end_ms)
		w->turn_end_ms = mono_ms + TURN_MS;
	if (mono_ms >= w->turn_end_ms)
		return false;
	schedule_feed(w->feed, w->turn_end_ms);
	return true;
}

/* Counts the records that can be leased, as far as is needed for the waiting readers. */
static void wake_readers(struct coord_feed *f)
{
	int64_t left = f->loss.err || f->fault.err;
	const struct list *next = f->ready.next;
	bool is_late = false;

	LIST_FOREACH_SAFE(pos, tmp, &f->readers) {
		struct be_worker *w = LIST_ENTRY(pos, struct be_worker, of_readers);

		for (; left <= 0 && next != &f->ready; next = next->next)
			left += queue_leasable(
				&LIST_ENTRY(next, const struct coord_part, of_ready)->q);
		if (left <= 0)
			return;
		if (!(w->is_blocked || w->polls_in_turn) || !worker_is_ready(w))
			continue;
		if (w->is_blocked) {
			worker_wake(w);
		} else if (is_late || !offer_turn(w)) {
			/* A record waits for one missed turn, however many workers are idle. */
			is_late = true;
			worker_end_turn(w);
			continue;
		}
		left -= worker_limit(w);
	}
}

void feed_dispatch(struct coord_feed *f)
{
	bool is_settled = feed_is_settled(f);

	wake_readers(f);
	LIST_FOREACH_SAFE(pos, tmp, &f->watchers) {
		struct be_worker *w = LIST_ENTRY(pos, struct be_worker, of_watchers);

		if (!(w->awaits_scan && is_settled) && !worker_is_ready(w))
			continue;
		if (w->polls_in_turn && !w->turn_end_ms && !w->awaits_scan)
			continue;
		w->awaits_scan = false;
		w->polls &= !worker_is_ready(w);
		list_set(&f->watchers, pos, w->polls);
		worker_wake(w);
	}
}

/* ---- Holders ---- */

static uint32_t holder_search(const struct coord_queue *q, const char *name)
{
	return ARRAY_SEARCH(i, 0, q->holder_cnt, strcmp(q->holders[i]->name, name) < 0);
}

/* Frees the holders without leases, and leaves at least half of the table free. */
static void sweep_holders(struct coord_queue *q)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < q->holder_cnt; i++) {
		if (q->holders[i]->leases.cnt)
			q->holders[cnt++] = q->holders[i];
		else
			free(q->holders[i]);
	}
	q->holder_cnt = cnt;
	q->holder_cap = MAX(2 * cnt, 16U);
	q->holders = fund_realloc(q->holders, q->holder_cap, sizeof(struct coord_holder *));
}

struct queue_holder *holder_find(struct coord_queue *q, const char *name, bool creates)
{
	uint32_t idx = holder_search(q, name);
	struct coord_holder *h;

	if (idx < q->holder_cnt && !strcmp(q->holders[idx]->name, name))
		return &q->holders[idx]->leases;
	if (!creates)
		return NULL;
	if (q->holder_cnt == q->holder_cap) {
		sweep_holders(q);
		idx = holder_search(q, name);
	}
	h = fund_calloc(1, sizeof(*h));
	queue_holder_init(&h->leases);
	snprintf(h->name, sizeof(h->name), "%s", name);
	ARRAY_OPEN_GAP(q->holders, q->holder_cnt, idx);
	q->holders[idx] = h;
	host_set_state(q->c->host, &q->holders_charge, q->g->be.uid, q->holder_cnt * sizeof(*h));
	return &h->leases;
}

void holder_return(struct queue_holder *h, uint64_t first, uint64_t last)
{
	LIST_FOREACH_SAFE(pos, tmp, &h->leases) {
		struct queue_entry *e = LIST_ENTRY(pos, struct queue_entry, of_holder);
		struct coord_part *part = qpart_of_entry(e);

		if (e->lease.token < first || e->lease.token > last)
			continue;
		queue_return(e);
		qpart_changed(part);
	}
}

void queues_return_after(struct be_group *g, const char *holder, uint64_t token)
{
	struct coord_queue *q = coord_group_of(g)->queue;
	struct queue_holder *h = q ? holder_find(q, holder, false) : NULL;

	if (h && token < UINT64_MAX)
		holder_return(h, token + 1, UINT64_MAX);
}

void holder_release(struct coordinator *c, struct queue_holder *h, int64_t delay_ms)
{
	LIST_FOREACH_SAFE(pos, tmp, &h->leases) {
		struct queue_entry *e = LIST_ENTRY(pos, struct queue_entry, of_holder);
		struct coord_part *part = qpart_of_entry(e);

		queue_release(e, delay_ms, c->host->now_ms);
		qpart_changed(part);
	}
}
