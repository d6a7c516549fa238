/*
 * Compares a queue's state machine with a model that has one struct per record. Each seed makes
 * random appends, leases, acknowledgments, clock jumps, deletions, truncations and failovers. A
 * failover loads the chunks as they were last stored, and some holders reclaim their leases.
 */
#include "daemon/coordinators/core/queue_record.h"
#include "tests/lib/fixtures/seeds.h"

#include <stdio.h>
#include <stdlib.h>

#define RECORDS 2048
#define CHUNKS (RECORDS / QUEUE_CHUNK_LEN + 1)
#define KEYS 24
#define STEPS 250

#define MUST(what)                                                                                 \
	do {                                                                                       \
		if (!(what))                                                                       \
			fail(w, #what, __LINE__);                                                  \
	} while (0)

struct truth {
	bool exists; /* false in a gap that compaction has left */
	bool is_done, is_stored_done, is_leased;
	uint64_t key;
	int64_t due_ms; /* no delivery may be earlier */
	int64_t deliver_at_ms;
	uint32_t deliveries;
	struct queue_claim claim;
	bool has_expired; /* its last lease has expired since the last failover */
};

struct world {
	uint64_t seed, random, token;
	struct queue_settings set;
	struct queue q;
	struct queue_holder holder;
	struct queue_time now;
	int64_t start, end; /* of the log */
	struct truth v[RECORDS];
	struct buf chunks[CHUNKS]; /* as stored */
	int64_t stored_start;
	bool has_skipped;
};

[[noreturn]] static void fail(const struct world *w, const char *what, int line)
{
	printf("not ok - seed %llu, line %d: %s\n", (unsigned long long)w->seed, line, what);
	fflush(stdout);
	abort();
}

static int64_t dice(struct world *w, int64_t n)
{
	w->random = w->random * 6364136223846793005U + 1442695040888963407U;
	return (int64_t)((w->random >> 33) % (uint64_t)n);
}

static void append(struct world *w)
{
	bool is_gap = !dice(w, 12);
	int64_t cnt = dice(w, 8) ? dice(w, 8) : dice(w, is_gap ? 1200 : 600);

	for (; cnt && w->end < RECORDS; cnt--) {
		int64_t at_ms = dice(w, 40) ? 0 : w->now.wall_ms + dice(w, 500);

		w->v[w->end++] = (struct truth){ .exists = !is_gap,
						 .is_done = is_gap,
						 .key = (uint64_t)dice(w, KEYS) << 3,
						 .due_ms = at_ms,
						 .deliver_at_ms = at_ms };
	}
}

static void scan(struct world *w, int64_t cnt)
{
	for (int64_t off = queue_scan_next(&w->q); cnt && off < w->end; off++) {
		const struct truth *t = &w->v[off];

		if (!t->exists || off < w->q.scan)
			continue;
		queue_scan(&w->q, &(struct queue_item){ off, 1, t->key }, t->deliver_at_ms, 1,
			   w->now.wall_ms);
		cnt--;
	}
	if (cnt)
		queue_scan_gap(&w->q, w->end, -1);
}

/* An outage of the object store begins or ends. */
static void skip_or_rescan(struct world *w)
{
	w->has_skipped = !w->has_skipped;
	if (w->has_skipped)
		queue_scan_skip(&w->q, dice(w, w->end + 1));
	else
		queue_rescan(&w->q);
}

static void store(struct world *w)
{
	struct queue_changes it = { 0 };
	struct buf value = { 0 };
	int64_t base;

	while (queue_next_change(&w->q, &it, &value, &base)) {
		buf_fini(&w->chunks[base / QUEUE_CHUNK_LEN]);
		w->chunks[base / QUEUE_CHUNK_LEN] = value;
		value = (struct buf){ 0 };
	}
	queue_on_stored(&w->q);
	w->stored_start = w->q.start;
	for (int64_t off = 0; off < w->end; off++)
		w->v[off].is_stored_done = w->v[off].is_done;
}

/* Rule 1, and order=key. */
static void check_delivery(struct world *w, int64_t off, uint32_t deliveries)
{
	const struct truth *t = &w->v[off];

	MUST(off >= w->start && off < w->end && t->exists && !t->is_done && !t->is_leased);
	MUST(t->due_ms <= w->now.wall_ms && w->q.lease_cnt < w->set.max_leases);
	MUST(!w->set.max_deliveries ||
	     (deliveries == t->deliveries + 1 && deliveries <= w->set.max_deliveries));
	for (int64_t i = w->q.start; w->set.is_ordered && t->key && i < w->end; i++) {
		const struct truth *other = &w->v[i];

		if (!other->exists || other->key != t->key || other->is_done ||
		    queue_is_dead(&w->q, i))
			continue;
		MUST(!other->is_leased);
		MUST(i >= off || other->deliver_at_ms);
	}
}

static struct queue_entry *lease(struct world *w)
{
	struct queue_lease l = { .token = ++w->token, .duration_ms = dice(w, 4) ? 0 : 100 };
	struct queue_entry *e;
	uint32_t deliveries;
	int64_t off;

	if (!queue_peek(&w->q, &off, &deliveries))
		return NULL;
	check_delivery(w, off, deliveries);
	e = queue_lease(&w->q, &w->holder, &l, w->now.mono_ms);
	w->v[off].is_leased = true;
	w->v[off].has_expired = false;
	w->v[off].deliveries = deliveries;
	queue_claim_of(e, &w->v[off].claim);
	return e;
}

static void accept_one(struct world *w, struct queue_entry *e)
{
	w->v[e->off].is_done = true;
	w->v[e->off].is_leased = false;
	queue_accept(e);
}

static void deliver(struct world *w)
{
	struct queue_entry *e;

	for (int64_t n = dice(w, 6) ? dice(w, 4) : dice(w, 700); n && (e = lease(w)); n--)
		if (n > 3)
			accept_one(w, e);
	if (w->set.max_deliveries || w->set.is_ordered)
		store(w);
}

static void acknowledge(struct world *w)
{
	struct list *pos = w->holder.leases.next;
	struct queue_entry *e;
	struct truth *t;

	if (!w->holder.cnt)
		return;
	for (int64_t n = dice(w, w->holder.cnt); n; n--)
		pos = pos->next;
	e = LIST_ENTRY(pos, struct queue_entry, of_holder);
	t = &w->v[e->off];
	t->is_leased = false;
	if (dice(w, 2)) {
		accept_one(w, e);
		return;
	}
	if (dice(w, 4)) {
		t->due_ms = w->now.wall_ms + dice(w, 2) * dice(w, 300);
		queue_release(e, t->due_ms - w->now.wall_ms, w->now.wall_ms);
		t->due_ms = t->due_ms == w->now.wall_ms ? 0 : t->due_ms;
	} else {
		queue_reject(e, "bad", 3);
	}
	store(w);
}

/* Tries the last token of every record, and an older one. */
static void accept_late(struct world *w)
{
	for (int64_t off = w->start; off < w->end; off++) {
		struct queue_entry *e = queue_find(&w->q, off);
		struct truth *t = &w->v[off];
		bool is_allowed = t->has_expired && !t->is_done &&
				  (!w->set.max_deliveries || t->deliveries < w->set.max_deliveries);

		MUST(is_allowed == (e && queue_can_accept_late(e, t->claim.lease.token)));
		MUST(!e || !queue_can_accept_late(e, t->claim.lease.token - 1));
		if (is_allowed && dice(w, 2)) {
			t->is_done = true;
			queue_accept_late(e);
		}
	}
}

static void write_letters(struct world *w)
{
	for (const struct queue_entry *e; (e = queue_next_dead(&w->q));) {
		MUST(!w->v[e->off].is_done && !w->v[e->off].is_leased);
		w->v[e->off].is_done = true;
		queue_on_letter(&w->q, e->off, true);
	}
	store(w);
}

static void pass_time(struct world *w, int64_t ms)
{
	w->now.mono_ms += ms;
	w->now.wall_ms += ms;
	LIST_FOREACH(pos, &w->holder.leases) {
		const struct queue_entry *e = LIST_ENTRY(pos, struct queue_entry, of_holder);

		w->v[e->off].is_leased = e->expiry_ms > w->now.mono_ms;
		w->v[e->off].has_expired = !w->v[e->off].is_leased;
	}
	queue_tick(&w->q, w->now);
}

/* Rule 6. A record that is already available stays so. */
static void set_clock_back(struct world *w)
{
	for (int64_t off = 0; off < w->end; off++)
		if (w->v[off].due_ms <= w->now.wall_ms)
			w->v[off].due_ms = 0;
	w->now.wall_ms -= dice(w, 1000);
}

static void change_log(struct world *w)
{
	int64_t off = w->start + dice(w, w->end - w->start + 1);

	if (dice(w, 2)) {
		for (; w->start < off; w->start++)
			w->v[w->start] = (struct truth){ .is_done = true };
		queue_on_deleted(&w->q, off);
	} else {
		w->end = off;
		queue_on_truncated(&w->q, off);
	}
	store(w);
}

/* Rules 2 and 3. */
static void fail_over(struct world *w)
{
	queue_fini(&w->q);
	queue_init(&w->q, &w->set);
	for (int64_t i = 0; i < CHUNKS; i++)
		MUST(!queue_load(&w->q, i * QUEUE_CHUNK_LEN, w->chunks[i].data, w->chunks[i].len));
	queue_begin(&w->q, w->stored_start, 1);
	for (int64_t off = w->start; off < w->end; off++) {
		struct truth *t = &w->v[off];
		bool was_leased = t->is_leased, is_back;

		t->is_done = t->is_stored_done;
		t->is_leased = t->has_expired = false;
		if (!t->claim.deliveries || !dice(w, 4))
			continue;
		is_back = queue_reclaim(&w->q, &w->holder, &t->claim, true, w->now.mono_ms);
		MUST(is_back || !was_leased);
		MUST(!is_back || (!t->is_done && t->due_ms <= w->now.wall_ms));
		t->is_leased = is_back;
	}
	/* A mount forgets the claims that were refused. */
	for (int64_t off = w->start; off < w->end; off++)
		if (!w->v[off].is_leased)
			w->v[off].claim.deliveries = 0;
}

static void check(struct world *w)
{
	int64_t remaining = 0, leased = 0;
	struct queue_stats stats;

	for (int64_t off = w->start; off < w->end; off++) {
		const struct truth *t = &w->v[off];
		bool is_done = queue_is_done(&w->q, off);

		MUST(!t->exists || is_done == t->is_done);
		remaining += !is_done;
		leased += t->is_leased;
	}
	queue_stats(&w->q, w->end, w->now.wall_ms, &stats);
	MUST(stats.remaining == remaining && stats.leased == leased && w->holder.cnt == leased);
}

static void step(struct world *w)
{
	int64_t n = dice(w, 100);

	if (n < 15)
		append(w);
	else if (n < 16 && !w->set.is_ordered)
		skip_or_rescan(w);
	else if (n < 30)
		scan(w, 1 + dice(w, 900));
	else if (n < 55)
		deliver(w);
	else if (n < 78)
		acknowledge(w);
	else if (n < 88)
		pass_time(w, dice(w, 120));
	else if (n < 93)
		write_letters(w);
	else if (n < 94)
		set_clock_back(w);
	else if (n < 95)
		change_log(w);
	else
		fail_over(w);
}

/* No record is lost, and an empty queue stores only its start. */
static void drain(struct world *w)
{
	if (w->has_skipped)
		skip_or_rescan(w);
	for (unsigned round = 0; w->q.start < w->end; round++) {
		MUST(round < RECORDS);
		scan(w, RECORDS + 1);
		pass_time(w, 100000);
		while (w->holder.cnt || lease(w))
			accept_one(w, LIST_ENTRY(w->holder.leases.next, struct queue_entry,
						 of_holder));
		write_letters(w);
	}
	store(w);
	check(w);
	for (unsigned i = 0; i < CHUNKS; i++)
		MUST(!w->chunks[i].len);
}

static void run(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));

	ASSERT(w);
	w->seed = w->random = seed;
	w->now.wall_ms = 1000000;
	w->set.is_ordered = dice(w, 2);
	w->set.max_deliveries = dice(w, 4);
	w->set.backoff_ms = dice(w, 2) * 50;
	w->set.max_leases = 1 + dice(w, 40);
	queue_holder_init(&w->holder);
	queue_init(&w->q, &w->set);
	queue_begin(&w->q, 0, -1);
	for (unsigned i = 0; i < STEPS; i++) {
		step(w);
		if (!dice(w, 8))
			accept_late(w);
		if (i % 8 == 0)
			check(w);
	}
	drain(w);
	queue_fini(&w->q);
	for (unsigned i = 0; i < CHUNKS; i++)
		buf_fini(&w->chunks[i]);
	free(w);
}

int main(int argc, char **argv)
{
	return seeds_main(argc, argv, 100, run);
}
