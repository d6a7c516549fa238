#include "daemon/coordinators/core/queue_impl.h"

#include "lib/base/array.h"
#include "lib/base/clock.h"
#include "lib/base/time/backoff.h"

#include <stdlib.h>

/* The backoff doubles up to this, unless it is set higher. */
#define BACKOFF_MAX_MS 60000
/* The due records that one queue_tick() advances: about two milliseconds of work. */
#define TICK_RECORDS_MAX 8192U
/* The wall clock may jump, so the next due time is looked at this often. */
#define CLOCK_CHECK_MS 1000
/* An entry with its pointer and the overhead of its allocation. */
#define ENTRY_BYTES (sizeof(struct queue_entry) + 3 * sizeof(void *))

void queue_init(struct queue *q, const struct queue_settings *set)
{
	*q = (struct queue){
		.set = set, .epoch = -1, .expiry_ms = INT64_MAX, .delayed.is_by_time = true
	};
	list_init(&q->leases);
	list_init(&q->dead);
	list_init(&q->changed);
	queue_set_room(q, UINT64_MAX);
}

void queue_holder_init(struct queue_holder *h)
{
	*h = (struct queue_holder){ 0 };
	list_init(&h->leases);
}

/* Takes the entry from its holder, or from the dead records. */
static void unlink_entry(struct queue_entry *e)
{
	if (e->holder) {
		e->holder->cnt--;
		e->queue->lease_cnt--;
	} else if (!list_is_empty(&e->link)) {
		e->queue->dead_cnt--;
	}
	e->holder = NULL;
	list_remove(&e->of_holder);
	list_remove(&e->link);
}

static void clear_waiting(struct queue *q)
{
	heap_clear(&q->ready);
	heap_clear(&q->delayed);
	q->backoff_cnt = 0;
	keys_clear(&q->keys);
}

void queue_fini(struct queue *q)
{
	LIST_FOREACH_SAFE(pos, tmp, &q->leases)
		unlink_entry(LIST_ENTRY(pos, struct queue_entry, link));
	while (q->chunk_cnt) {
		q->chunks[q->chunk_cnt - 1]->is_stored = false;
		chunks_remove(q, q->chunk_cnt - 1);
	}
	free(q->chunks);
	buf_fini(&q->removed);
	marks_fini(&q->letters);
	clear_waiting(q);
}

static bool needs_key(const struct queue *q, uint64_t key)
{
	return q->set->is_ordered && key;
}

static bool is_exhausted(const struct queue_entry *e)
{
	int64_t max = e->queue->set->max_deliveries;

	return max && e->deliveries >= max;
}

static struct queue_item item_of(const struct queue_entry *e)
{
	return (struct queue_item){ e->off, e->since_ms, e->key };
}

/* The entry's state has to be stored. */
static void store(struct queue_entry *e)
{
	e->is_counted = true;
	chunks_touch(e->queue, e->off);
}

static void add_dead(struct queue_entry *e)
{
	e->state = QUEUE_DEAD;
	e->is_known = true;
	list_put(&e->queue->dead, &e->link);
	e->queue->dead_cnt++;
}

static void raise_top(struct queue *q, int64_t top, int32_t epoch)
{
	q->top = MAX(q->top, top);
	q->epoch = MAX(q->epoch, epoch);
}

void queue_begin(struct queue *q, int64_t start, int32_t epoch)
{
	int64_t top = 0, end = 0;
	int32_t top_epoch = -1;

	for (uint32_t i = 0; i < q->chunk_cnt; i++) {
		struct queue_chunk *c = q->chunks[i];

		/* If corruption has destroyed a tombstone, an old chunk is inside a run. */
		c->run_from = MAX(c->run_from, end);
		end = c->base + QUEUE_CHUNK_LEN;
		q->done_cnt += c->base - c->run_from + chunk_done_cnt(c);
		top = MAX(top, c->top);
		top_epoch = MAX(top_epoch, c->epoch);
	}
	raise_top(q, top, top_epoch);
	raise_top(q, start, epoch);
	for (struct queue_entry *e; (e = entry_next(q, 0)) && e->off < start;)
		entry_free(e);
	chunks_finish(q, 0, start);
	q->has_moved = q->start != start;
	for (struct queue_entry *e = entry_next(q, 0); e; e = entry_next(q, e->off + 1))
		if (e->state == QUEUE_DEAD)
			add_dead(e);
}

/* ---- Waiting records ---- */

static uint32_t waiting_cnt(const struct queue_heap *h)
{
	return h->cnt - h->done_cnt;
}

/* A heap cannot find an item, so a record that was accepted late stays until it is the first. */
static void drop_done(const struct queue *q, struct queue_heap *h)
{
	for (; h->done_cnt && queue_is_done(q, h->v[0].off); h->done_cnt--)
		heap_pop(h);
}

static struct queue_item pop_waiting(const struct queue *q, struct queue_heap *h)
{
	struct queue_item item = heap_pop(h);

	drop_done(q, h);
	return item;
}

static int64_t backoff_ms(const struct queue_entry *e)
{
	int64_t ms = e->queue->set->backoff_ms;

	return backoff_nth_ms(MAX(e->deliveries, 1U) - 1, ms, MAX(ms, BACKOFF_MAX_MS));
}

/* The record holds its key, if it needs one. e is its entry, or NULL. */
static void activate(struct queue *q, struct queue_item item, struct queue_entry *e)
{
	if (e)
		e->holds_key = needs_key(q, item.key);
	if (e && is_exhausted(e)) {
		add_dead(e);
		store(e);
	} else if (e && e->due_ms) {
		item.time_ms = e->due_ms;
		q->backoff_cnt++;
		heap_push(&q->delayed, &item);
	} else {
		heap_push(&q->ready, &item);
	}
}

/* The record's deliver-at time has passed. */
static void admit(struct queue *q, const struct queue_item *item, struct queue_entry *e)
{
	if (!needs_key(q, item->key) || (e && e->holds_key) || keys_acquire(&q->keys, item))
		activate(q, *item, e);
}

static void pass_key(struct queue *q, uint64_t key)
{
	struct queue_item next;

	if (keys_release(&q->keys, key, &next))
		activate(q, next, queue_find(q, next.off));
}

/* The entry must not be in a heap or wait for a key. */
static void finish(struct queue_entry *e)
{
	struct queue *q = e->queue;
	int64_t off = e->off;

	if (e->holds_key)
		pass_key(q, e->key);
	unlink_entry(e);
	entry_free(e);
	chunks_finish(q, off, off + 1);
}

/* ---- Memory ---- */

uint64_t queue_bytes(const struct queue *q)
{
	return ((uint64_t)q->ready.cap + q->delayed.cap) * sizeof(struct queue_item) +
	       keys_bytes(&q->keys) + q->entry_cnt * ENTRY_BYTES +
	       q->chunk_cnt * sizeof(struct queue_chunk) + q->reason_bytes +
	       q->letters.cap * sizeof(*q->letters.v);
}

void queue_set_room(struct queue *q, uint64_t bytes)
{
	q->lookahead_max = (uint32_t)MIN(QUEUE_ROOM_MIN + bytes / sizeof(struct queue_item),
					 QUEUE_LOOKAHEAD_MAX);
	q->entry_max = (uint32_t)MIN(QUEUE_ROOM_MIN + bytes / ENTRY_BYTES, UINT32_MAX);
}

/* Ready entries do not count, because they may be waiting behind this very record. */
bool queue_lacks_entry(const struct queue *q)
{
	return q->lease_cnt + q->dead_cnt + q->backoff_cnt >= q->entry_max && q->ready.cnt &&
	       !queue_find(q, q->ready.v[0].off);
}

/* ---- Scanning ---- */

int64_t queue_scan_next(struct queue *q)
{
	q->scan = queue_skip_done(q, q->scan);
	return q->scan;
}

bool queue_is_full(const struct queue *q)
{
	return q->delayed.cnt + q->keys.waiter_cnt + q->dead_cnt >= q->lookahead_max;
}

void queue_scan_gap(struct queue *q, int64_t end, int32_t epoch)
{
	while (queue_scan_next(q) < end) {
		struct queue_entry *e = entry_next(q, q->scan);
		int64_t from = q->scan;

		/* A known record stays until its lease ends, or until it is to be delivered. */
		if (e && e->off == from) {
			q->scan++;
			if (!e->is_known)
				finish(e);
			continue;
		}
		q->scan = e ? MIN(e->off, end) : end;
		chunks_finish(q, from, q->scan);
	}
	raise_top(q, end, epoch);
}

void queue_scan(struct queue *q, const struct queue_item *item, int64_t due_ms, int32_t epoch,
		int64_t wall_ms)
{
	struct queue_item own = { item->off, MAX(item->time_ms, due_ms), item->key };
	struct queue_entry *e;

	PRE(item->off >= q->scan && item->off < QUEUE_OFFSET_MAX);
	if (item->off > q->scan)
		queue_scan_gap(q, item->off, -1);
	q->scan = MAX(q->scan, item->off + 1);
	/* Below the top, a newer epoch would hide that the log was truncated. */
	if (item->off >= q->top)
		raise_top(q, item->off + 1, epoch);
	if (queue_is_done(q, item->off))
		return;
	e = queue_find(q, item->off);
	if (e && e->is_known)
		return;
	if (!e && due_ms > wall_ms) {
		own.time_ms = due_ms;
		heap_push(&q->delayed, &own);
		return;
	}
	if (e) {
		e->is_known = true;
		e->since_ms = own.time_ms;
		e->key = own.key;
	}
	/* Nobody has reclaimed the lease, so that delivery has failed. */
	if (e && e->state == QUEUE_LEASED) {
		e->state = QUEUE_WAITING;
		e->due_ms = backoff_ms(e) ? clock_add(wall_ms, backoff_ms(e)) : 0;
		store(e);
	}
	admit(q, &own, e);
}

void queue_scan_skip(struct queue *q, int64_t end)
{
	PRE(!q->set->is_ordered);
	q->scan = MAX(q->scan, end);
}

static void take_key(struct queue_entry *e)
{
	e->holds_key = needs_key(e->queue, e->key);
	if (e->holds_key)
		keys_force(&e->queue->keys, e->key);
}

void queue_rescan(struct queue *q)
{
	clear_waiting(q);
	q->scan = q->start;
	for (struct queue_entry *e = entry_next(q, 0); e; e = entry_next(q, e->off + 1)) {
		e->is_known = !list_is_empty(&e->link);
		e->holds_key = false;
		if (e->is_known)
			take_key(e);
	}
}

/* ---- Leases ---- */

uint32_t queue_batch_limit(const struct queue *q, uint32_t deliveries, uint32_t limit)
{
	if (deliveries <= 1)
		return limit;
	if (deliveries == q->set->max_deliveries)
		return 1;
	return MAX(limit >> MIN(deliveries - 1, 31U), 1U);
}

uint32_t queue_leasable(const struct queue *q)
{
	if (queue_lacks_entry(q))
		return 0;
	return (uint32_t)MAX(
		MIN(q->set->max_leases - q->lease_cnt, (int64_t)waiting_cnt(&q->ready)), 0);
}

bool queue_peek(struct queue *q, int64_t *ret_off, uint32_t *ret_deliveries)
{
	while (queue_leasable(q)) {
		struct queue_entry *e = queue_find(q, q->ready.v[0].off);

		/* max.deliveries may have been lowered. */
		if (e && is_exhausted(e)) {
			activate(q, pop_waiting(q, &q->ready), e);
			continue;
		}
		*ret_off = q->ready.v[0].off;
		*ret_deliveries = e ? e->deliveries + (e->deliveries < UINT32_MAX) : 1;
		return true;
	}
	return false;
}

/* Takes the first ready record. */
static struct queue_entry *pop_ready(struct queue *q)
{
	struct queue_item item = pop_waiting(q, &q->ready);
	struct queue_entry *e = queue_find(q, item.off);

	if (e)
		return e;
	e = entry_new(q, item.off);
	e->is_known = true;
	e->since_ms = item.time_ms;
	e->key = item.key;
	e->holds_key = needs_key(q, item.key);
	return e;
}

static void grant(struct queue_entry *e, struct queue_holder *h, const struct queue_lease *lease,
		  int64_t mono_ms)
{
	e->state = QUEUE_LEASED;
	e->due_ms = 0;
	e->has_expired = false;
	e->holder = h;
	e->lease = *lease;
	e->leased_ms = mono_ms;
	list_put(&h->leases, &e->of_holder);
	list_put(&e->queue->leases, &e->link);
	h->cnt++;
	e->queue->lease_cnt++;
	queue_renew(e, -1, mono_ms);
}

struct queue_entry *queue_lease(struct queue *q, struct queue_holder *h,
				const struct queue_lease *lease, int64_t mono_ms)
{
	struct queue_entry *e = pop_ready(q);

	PRE(e->state == QUEUE_WAITING);
	e->deliveries += e->deliveries < UINT32_MAX;
	grant(e, h, lease, mono_ms);
	if (q->set->max_deliveries || h->name)
		store(e);
	return e;
}

void queue_drop(struct queue *q)
{
	finish(pop_ready(q));
}

void queue_postpone(struct queue *q, int64_t due_ms)
{
	struct queue_entry *e = pop_ready(q);

	e->due_ms = due_ms;
	activate(q, item_of(e), e);
}

void queue_accept(struct queue_entry *e)
{
	PRE(e->holder);
	finish(e);
}

bool queue_can_accept_late(const struct queue_entry *e, uint64_t token)
{
	return e->has_expired && e->state == QUEUE_WAITING && e->lease.token == token;
}

void queue_accept_late(struct queue_entry *e)
{
	struct queue *q = e->queue;
	struct queue_heap *h = e->due_ms ? &q->delayed : &q->ready;

	PRE(e->has_expired && e->state == QUEUE_WAITING);
	/* In rare cases, an earlier rescan has given its key to another record. */
	if (e->is_known && needs_key(q, e->key) && !e->holds_key)
		queue_rescan(q);
	h->done_cnt += e->is_known;
	q->backoff_cnt -= e->is_known && e->due_ms;
	finish(e);
	drop_done(q, h);
}

static void end_lease(struct queue_entry *e)
{
	PRE(e->holder);
	unlink_entry(e);
	e->state = QUEUE_WAITING;
}

void queue_explain(struct queue_entry *e, const char *reason, size_t reason_len)
{
	const struct queue *q = e->queue;

	if (is_exhausted(e) || q->reason_bytes < MIN(QUEUE_REASONS_MAX, q->entry_max * ENTRY_BYTES))
		entry_set_reason(e, reason, reason_len);
}

const struct queue_entry *queue_poison(const struct queue *q)
{
	return q->poison && q->poison->state != QUEUE_DEAD ? q->poison : NULL;
}

void queue_release(struct queue_entry *e, int64_t delay_ms, int64_t wall_ms)
{
	end_lease(e);
	/* A worker that only asks for a delay has postponed the job on purpose. */
	if (e->deliveries >= QUEUE_POISON_CNT && (delay_ms <= 0 || e->reason) &&
	    !queue_poison(e->queue))
		e->queue->poison = e;
	if (delay_ms < 0)
		delay_ms = backoff_ms(e);
	e->due_ms = delay_ms ? clock_add(wall_ms, delay_ms) : 0;
	store(e);
	activate(e->queue, item_of(e), e);
}

void queue_return(struct queue_entry *e)
{
	end_lease(e);
	e->deliveries--;
	if (e->is_counted)
		store(e);
	activate(e->queue, item_of(e), e);
}

void queue_renew(struct queue_entry *e, int64_t duration_ms, int64_t mono_ms)
{
	PRE(e->holder);
	if (duration_ms >= 0 && duration_ms != e->lease.duration_ms && e->holder->name)
		store(e);
	if (duration_ms >= 0)
		e->lease.duration_ms = duration_ms;
	if (mono_ms < INT64_MAX)
		e->renewed_ms = mono_ms;
	e->expiry_ms = e->lease.duration_ms ? clock_add(mono_ms, e->lease.duration_ms) : INT64_MAX;
	if (e->holder->end_ms)
		e->expiry_ms = MIN(e->expiry_ms, e->holder->end_ms);
	e->queue->expiry_ms = MIN(e->queue->expiry_ms, e->expiry_ms);
}

void queue_reject(struct queue_entry *e, const char *reason, size_t reason_len)
{
	entry_set_reason(e, reason, reason_len);
	end_lease(e);
	add_dead(e);
	store(e);
}

void queue_holder_move(struct queue_holder *from, struct queue_holder *to)
{
	LIST_FOREACH_ENTRY(struct queue_entry, e, &from->leases, of_holder) {
		e->holder = to;
		if (to->name)
			store(e);
	}
	list_put_all(&to->leases, &from->leases);
	to->cnt += from->cnt;
	from->cnt = 0;
}

static void set_holder(struct queue_entry *e, struct queue_holder *h)
{
	e->holder->cnt--;
	list_move(&h->leases, &e->of_holder);
	e->holder = h;
	h->cnt++;
}

void queue_hand_over(struct queue_entry *e, struct queue_holder *to,
		     const struct queue_lease *lease)
{
	set_holder(e, to);
	e->lease.mark = lease->mark;
	e->lease.pid = lease->pid;
	e->lease.node = lease->node;
	queue_renew(e, -1, e->renewed_ms);
}

struct queue_entry *queue_next_stored(const struct queue *q, int64_t off)
{
	struct queue_entry *e = entry_next(q, off);

	while (e && !e->holder_name)
		e = entry_next(q, e->off + 1);
	return e;
}

void queue_restore(struct queue_entry *e, struct queue_holder *h, int64_t mono_ms)
{
	PRE(e->holder_name && !e->is_known);
	free(e->holder_name);
	e->holder_name = NULL;
	e->is_known = true;
	take_key(e);
	grant(e, h, &e->lease, mono_ms);
}

void queue_claim_of(const struct queue_entry *e, struct queue_claim *ret)
{
	*ret = (struct queue_claim){ .item = item_of(e),
				     .deliveries = e->deliveries,
				     .epoch = e->queue->epoch,
				     .lease = e->lease };
}

/* Whether the entry shows that the claimed lease has ended. */
static bool refutes(const struct queue_entry *e, const struct queue_claim *claim)
{
	if (e->holder)
		return e->lease.token > claim->lease.token;
	if (e->is_known)
		return true;
	return e->deliveries > claim->deliveries ||
	       (e->deliveries == claim->deliveries && e->state == QUEUE_WAITING);
}

bool queue_reclaim(struct queue *q, struct queue_holder *h, const struct queue_claim *claim,
		   bool may_restore, int64_t mono_ms)
{
	struct queue_entry *e = queue_find(q, claim->item.off);

	if (e && e->holder && e->lease.token == claim->lease.token) {
		set_holder(e, h);
		return true;
	}
	if (!may_restore || queue_is_done(q, claim->item.off) || (e && refutes(e, claim)))
		return false;
	if (!e)
		e = entry_new(q, claim->item.off);
	PRE(q->scan <= q->start);
	unlink_entry(e);
	if (!e->is_known) {
		e->is_known = true;
		e->since_ms = claim->item.time_ms;
		e->key = claim->item.key;
		take_key(e);
	}
	e->deliveries = claim->deliveries;
	grant(e, h, &claim->lease, mono_ms);
	if (e->off >= q->top)
		raise_top(q, e->off + 1, claim->epoch);
	return true;
}

/* ---- Time ---- */

static uint32_t expire(struct queue *q, struct queue_time now)
{
	uint32_t cnt = 0;

	q->expiry_ms = INT64_MAX;
	LIST_FOREACH_SAFE(pos, tmp, &q->leases) {
		struct queue_entry *e = LIST_ENTRY(pos, struct queue_entry, link);

		if (e->expiry_ms > now.mono_ms) {
			q->expiry_ms = MIN(q->expiry_ms, e->expiry_ms);
			continue;
		}
		e->has_expired = true;
		queue_release(e, -1, now.wall_ms);
		cnt++;
	}
	return cnt;
}

uint32_t queue_tick(struct queue *q, struct queue_time now)
{
	uint32_t expired = now.mono_ms >= q->expiry_ms ? expire(q, now) : 0;

	for (uint32_t i = 0;
	     i < TICK_RECORDS_MAX && q->delayed.cnt && q->delayed.v[0].time_ms <= now.wall_ms;
	     i++) {
		struct queue_item item = pop_waiting(q, &q->delayed);
		struct queue_entry *e = queue_find(q, item.off);

		if (e) {
			ASSERT(q->backoff_cnt);
			q->backoff_cnt--;
			e->due_ms = 0;
			item = item_of(e);
		}
		admit(q, &item, e);
	}
	return expired;
}

int64_t queue_deadline(const struct queue *q, struct queue_time now)
{
	int64_t wait_ms;

	if (!q->delayed.cnt)
		return q->expiry_ms;
	wait_ms = MAX(q->delayed.v[0].time_ms, now.wall_ms) - now.wall_ms;
	return MIN(q->expiry_ms, now.mono_ms + MIN(wait_ms, CLOCK_CHECK_MS));
}

/* ---- Dead letters ---- */

const struct queue_entry *queue_next_dead(struct queue *q)
{
	struct list *first = q->dead.next;

	if (list_is_empty(&q->dead))
		return NULL;
	list_move(&q->dead, first);
	return LIST_ENTRY(first, struct queue_entry, link);
}

bool queue_is_dead(const struct queue *q, int64_t off)
{
	const struct queue_entry *e = queue_find(q, off);

	return e && e->state == QUEUE_DEAD;
}

bool queue_is_letter(const struct queue *q, int64_t off)
{
	return marks_skip(&q->letters, off) > off;
}

static void note_letter(struct marks *m, int64_t off)
{
	if (m->cnt == QUEUE_LETTERS_MAX)
		memmove(m->v, m->v + 1, --m->cnt * sizeof(*m->v));
	ARRAY_RESERVE_FUNDED(m->v, m->cnt, m->cap, 4);
	const int r = marks_add(m, off, off + 1);

	ASSERT(!r);
}

static void forget_letters(struct marks *m, int64_t from)
{
	while (m->cnt && m->v[m->cnt - 1].from >= from)
		m->cnt--;
	if (m->cnt)
		m->v[m->cnt - 1].to = MIN(m->v[m->cnt - 1].to, from);
}

void queue_on_letter(struct queue *q, int64_t off, bool is_stored)
{
	if (!queue_is_dead(q, off))
		return;
	q->letter_cnt += is_stored;
	if (is_stored)
		note_letter(&q->letters, off);
	finish(queue_find(q, off));
}

/* ---- Changes of the log ---- */

/* Frees the entries of [from, to), and returns how many were leased or dead. A rescan must follow.
 */
static int64_t free_entries(struct queue *q, int64_t from, int64_t to)
{
	struct queue_entry *e;
	int64_t cnt = 0;

	while ((e = entry_next(q, from)) && e->off < to) {
		from = e->off + 1;
		cnt += !list_is_empty(&e->link);
		unlink_entry(e);
		entry_free(e);
	}
	return cnt;
}

int64_t queue_on_deleted(struct queue *q, int64_t start)
{
	int64_t before = q->start + q->done_cnt, delivered;

	if (start <= q->start)
		return 0;
	delivered = free_entries(q, 0, start);
	chunks_finish(q, q->start, start);
	raise_top(q, start, -1);
	queue_rescan(q);
	return q->start + q->done_cnt - before - delivered;
}

void queue_on_truncated(struct queue *q, int64_t end)
{
	if (end >= q->top)
		return;
	free_entries(q, end, INT64_MAX);
	chunks_cut_from(q, end);
	q->has_lost_letters |= q->letters.cnt > 0;
	forget_letters(&q->letters, end);
	q->top = end;
	queue_rescan(q);
}

void queue_seek(struct queue *q, int64_t start, int32_t epoch)
{
	queue_on_truncated(q, 0);
	q->start = q->scan = q->top = start;
	q->epoch = epoch;
	q->has_moved = true;
}

const struct queue_entry *queue_next_lease(const struct queue *q, const struct queue_entry *e)
{
	const struct list *next = e ? e->link.next : q->leases.next;

	return next == &q->leases ? NULL : LIST_ENTRY(next, const struct queue_entry, link);
}

void queue_stats(const struct queue *q, int64_t end, int64_t wall_ms, struct queue_stats *ret)
{
	struct queue_stats s = { .remaining = MAX(end, q->top) - q->start - q->done_cnt,
				 .leased = q->lease_cnt,
				 .delayed = waiting_cnt(&q->delayed) + q->dead_cnt,
				 .blocked = q->keys.waiter_cnt };

	s.available = s.remaining - s.leased - s.delayed - s.blocked;
	if (q->ready.cnt && q->ready.v[0].time_ms >= 0)
		s.age_ms = MAX(wall_ms - q->ready.v[0].time_ms, 0);
	POST(s.available >= waiting_cnt(&q->ready));
	*ret = s;
}
