/*
 * Runs the commit engine against model partitions, which replace replication/ at link time.
 *
 * Each seed runs two commits into the same partitions, on replicated logs or on those of a single
 * broker. Appends are lost, delayed, doubled, rejected or time out. The coordinator fails, logs
 * lose their unsynced ends, leaders forget idle senders, and records are deleted or compacted.
 *
 * No batch may be stored before its decision is durable, twice or out of order. All batches must be
 * stored when a commit is acknowledged, and synced when its decision is removed. A reader of an
 * atomic commit sees all of it or nothing. Without faults, every commit must end, even though the
 * engine runs only in the rounds that it has requested.
 */
#include "daemon/coordinators/commit/commit.h"
#include "replication/append/part_tie.h"
#include "tests/lib/fixtures/seeds.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define PARTS 3
#define COMMITS 2
#define BATCHES_MAX 8
#define LOG_MAX 1024
#define SENDS_MAX 64
#define STEPS 300
/* The sender of other writers' records. A commit's sender is its index. */
#define OTHER COMMITS

#define MUST(what) ((what) ? (void)0 : fail(#what, __LINE__))

struct entry {
	int64_t sender;
	uint32_t sequence, cnt;
	bool is_compacted;
};

/* An append that the coordinator's broker still waits for, or a copy of it in the network. */
struct send {
	struct entry entry;
	struct completion *token;
	bool is_oldest;
};

struct log {
	struct be_partition part; /* first */
	struct be_topic topic;
	struct entry v[LOG_MAX]; /* one for each offset */
	int64_t start, synced, committed, end, pin;
	int64_t shown; /* the end that readers see while the partition is hidden */
	bool is_forgotten[COMMITS];
	struct send pending[SENDS_MAX], network[SENDS_MAX];
	unsigned pending_cnt, network_cnt;
};

struct owner {
	struct commit commit;
	struct commit_target targets[PARTS];
	enum { NEW, RUNNING, ACKNOWLEDGED, REMOVED } state;
	int64_t decision_end, from[PARTS];
	uint32_t cnt[PARTS], chunk_len;
	bool is_large, is_resumed, has_failed;
};

struct await {
	struct log *log;
	int64_t end;
	struct completion *token;
};

static struct world {
	uint64_t seed, random;
	bool is_replicated, is_atomic, has_faults;
	struct timers timers;
	struct commit_engine engine;
	struct log logs[PARTS], state_log;
	struct owner owners[COMMITS];
	struct await awaits[SENDS_MAX];
	unsigned await_cnt;
} w;

[[noreturn]] static void fail(const char *what, int line)
{
	printf("not ok - seed %llu, line %d: %s\n", (unsigned long long)w.seed, line, what);
	fflush(stdout);
	abort();
}

static uint32_t dice(uint32_t cnt)
{
	w.random = w.random * 6364136223846793005ULL + 1442695040888963407ULL;
	return (uint32_t)(w.random >> 33) % cnt;
}

static bool is_fault(uint32_t odds)
{
	return w.has_faults && !dice(odds);
}

static struct log *log_of(const struct be_partition *p)
{
	return (struct log *)(uintptr_t)p;
}

/* ---- Logs ---- */

/* The batches of a commit that the log has had before `end`, even if they are removed by now. */
static uint32_t stored_cnt(const struct log *l, int64_t sender, int64_t end)
{
	uint32_t cnt = 0;

	for (int64_t i = 0; i < end; i++)
		cnt += l->v[i].sender == sender ? l->v[i].cnt : 0;
	return cnt;
}

static void store(struct log *l, struct entry e)
{
	MUST(l->end < LOG_MAX);
	if (e.sender != OTHER) {
		MUST(w.owners[e.sender].decision_end <= w.state_log.synced);
		MUST(e.sequence == stored_cnt(l, e.sender, l->end));
		l->is_forgotten[e.sender] = false;
	}
	l->v[l->end++] = e;
	if (!w.is_replicated)
		l->committed = l->end;
}

/* The check of a leader, which accepts a gap only from the sender's oldest pending append. */
static void store_once(struct log *l, const struct send *s)
{
	uint32_t next =
		l->is_forgotten[s->entry.sender] ? 0 : stored_cnt(l, s->entry.sender, l->end);

	if (s->entry.sequence == next || (s->entry.sequence > next && s->is_oldest))
		store(l, s->entry);
}

static bool has_sender(const struct send *v, unsigned cnt, int64_t sender)
{
	while (cnt && v[cnt - 1].entry.sender != sender)
		cnt--;
	return cnt;
}

static void end_pending(struct log *l, unsigned idx, int err)
{
	struct completion *token = l->pending[idx].token;

	memmove(&l->pending[idx], &l->pending[idx + 1],
		(--l->pending_cnt - idx) * sizeof(*l->pending));
	complete(token, err, NULL);
}

/* The broker repeats an append until it is synced. A failed one fails the sender's later ones. */
static void step_pending(struct log *l, unsigned idx)
{
	struct send s = l->pending[idx];
	int64_t sender = s.entry.sender;
	int err = has_sender(l->network, l->network_cnt, sender) ? -EHOSTUNREACH : -ENOSPC;

	s.is_oldest = !has_sender(l->pending, idx, sender);
	if (is_fault(8)) {
		for (unsigned i = l->pending_cnt; i-- > idx;)
			if (l->pending[i].entry.sender == sender)
				end_pending(l, i, err);
	} else if (!l->is_forgotten[sender] &&
		   s.entry.sequence < stored_cnt(l, sender, l->synced)) {
		end_pending(l, idx, 0);
	} else if (l->network_cnt < SENDS_MAX) {
		l->network[l->network_cnt++] = s;
	}
}

static void deliver(struct log *l, unsigned idx)
{
	if (!is_fault(4))
		store_once(l, &l->network[idx]);
	if (!is_fault(4))
		l->network[idx] = l->network[--l->network_cnt];
}

static void sync_log(struct log *l)
{
	l->synced = l->committed = l->end;
	for (unsigned i = w.await_cnt; i--;) {
		struct await a = w.awaits[i];

		if (a.log != l)
			continue;
		w.awaits[i] = w.awaits[--w.await_cnt];
		complete(a.token, is_fault(8) ? -ETIMEDOUT : 0, NULL);
	}
}

static void lose_end(struct log *l)
{
	l->end = l->committed = l->synced + dice((uint32_t)(l->end - l->synced + 1));
}

static bool has_removed(const struct log *l, int64_t sender)
{
	for (int64_t i = 0; i < l->end; i++)
		if (l->v[i].sender == sender && (i < l->start || l->v[i].is_compacted))
			return true;
	return false;
}

/* A leader remembers a sender for longer than an append takes to arrive and to be committed, and
 * than a coordinator takes to send after its search. */
static bool is_idle(const struct log *l, int64_t sender)
{
	const struct commit_target *t = &w.owners[sender].targets[l - w.logs];

	return !has_sender(l->network, l->network_cnt, sender) &&
	       !has_sender(l->pending, l->pending_cnt, sender) &&
	       stored_cnt(l, sender, l->committed) == stored_cnt(l, sender, l->end) &&
	       (t->is_in_doubt || t->stored_cnt >= stored_cnt(l, sender, l->end));
}

/* Removes a record, or forgets a sender. Both together would leave no trace of an append, which
 * only an atomic commit survives. */
static void remove_evidence(struct log *l)
{
	int64_t offset = dice(2) ? l->start : l->start + dice(4), sender = dice(COMMITS);

	if (dice(2)) {
		l->is_forgotten[sender] |=
			is_idle(l, sender) && !has_removed(l, sender) && !w.is_atomic;
		return;
	}
	if (offset >= MIN(l->committed, l->pin) ||
	    (l->v[offset].sender != OTHER && l->is_forgotten[l->v[offset].sender]))
		return;
	sync_log(l);
	l->v[offset].is_compacted = true;
	l->start += offset == l->start;
}

/* ---- The calls of the engine ---- */

enum append_verdict part_append(struct be_partition *p, const struct part_payload *what,
				const struct part_origin *from,
				const struct part_condition *condition, struct part_appended *ret,
				struct be_why *why)
{
	struct send s = { { from->sender, from->sequence, what->cnt, false }, .is_oldest = true };
	struct log *l = log_of(p);

	if (is_fault(16))
		return dice(2) || w.is_atomic ? -ENOSPC : -EAGAIN;
	MUST(!p->is_hidden || !commit_engine_hurry(&w.engine));
	if (w.is_replicated) {
		MUST(l->pending_cnt < SENDS_MAX);
		l->pending[l->pending_cnt++] = s;
	} else if (from->kind == ORIGIN_COMMIT) {
		store_once(l, &s);
	} else {
		store(l, s.entry);
	}
	return 0;
}

int part_wait_internal(struct be_partition *p, enum part_until until, struct completion *token)
{
	MUST(until == PART_STABLE && log_of(p)->pending_cnt);
	log_of(p)->pending[log_of(p)->pending_cnt - 1].token = token;
	return -EINPROGRESS;
}

bool part_is_durable(const struct be_partition *p, enum part_until until, int64_t end)
{
	return end <= log_of(p)->synced;
}

bool part_must_sync(const struct be_partition *p, enum part_until until, int64_t end)
{
	return until == PART_STABLE && end > log_of(p)->synced;
}

int part_await(struct be_partition *p, enum part_until until, int64_t end, struct completion *token)
{
	if (is_fault(8))
		return -ENOMEM;
	MUST(w.await_cnt < SENDS_MAX);
	w.awaits[w.await_cnt++] = (struct await){ log_of(p), end, token };
	return -EINPROGRESS;
}

void parts_cancel_await(struct parts *all, const struct completion *token)
{
	for (unsigned i = w.await_cnt; i--;)
		if (w.awaits[i].token == token)
			w.awaits[i] = w.awaits[--w.await_cnt];
}

enum part_result part_cursor_next(struct part_cursor *c, struct part_reading *ret)
{
	static struct batch batch;
	const struct log *l = log_of(c->part);
	const struct entry *e = &l->v[c->offset];

	*ret = (struct part_reading){ .from = c->offset, .to = c->offset };
	if (w.is_replicated && is_fault(8)) {
		ret->err = dice(2) ? -EAGAIN : -EHOSTUNREACH;
		return ret->err == -EAGAIN ? READ_NOT_YET : READ_UNAVAILABLE;
	}
	if (c->offset >= l->committed)
		return READ_END;
	ret->is_deleted = c->offset < l->start;
	ret->to = ++c->offset;
	if (e->is_compacted)
		return READ_GAP;
	batch.head = (struct batch_head){ .producer_id = e->sender,
					  .base_sequence = (int32_t)e->sequence,
					  .cnt = e->cnt };
	ret->batch = &batch;
	return READ_RECORDS;
}

int part_cursor_require_synced(struct part_cursor *c, const struct part_reading *got)
{
	if (!w.is_replicated || got->to <= log_of(c->part)->synced)
		return 0;
	c->offset = got->from;
	return -EAGAIN;
}

void part_cursor_seek(struct part_cursor *c, struct be_partition *p, int64_t offset, int64_t stop)
{
	c->part = p;
	c->offset = offset;
}

void part_hide(struct be_partition *p)
{
	log_of(p)->shown = p->is_hidden ? log_of(p)->shown : log_of(p)->end;
	p->is_hidden = true;
}

void part_show(struct be_partition *p)
{
	p->is_hidden = false;
}

void part_pin(struct be_partition *p, int64_t offset)
{
	log_of(p)->pin = offset == INT64_MAX ? offset : MIN(log_of(p)->pin, offset);
}

int64_t part_written(const struct be_partition *p)
{
	return log_of(p)->end;
}

int64_t part_recovery_start(struct be_partition *p)
{
	return log_of(p)->start;
}

/* The model needs nothing of these. */
// clang-format off
void part_cursor_init(struct part_cursor *c, unsigned flags, void (*wake)(struct part_cursor *)) {}
void part_cursor_refresh(struct part_cursor *c) {}
void part_cursor_cancel(struct part_cursor *c) {}
bool part_cursor_is_waiting(const struct part_cursor *c) { return false; }
int part_open_to_append(struct be_partition *p, struct be_why *why) { return 0; }
void part_tie_add(struct part_tie **tie, struct be_partition *p) {}
void part_tie_seal(struct part_tie **tie) {}
void part_tie_drop(struct part_tie **tie) {}
// clang-format on

/* ---- Owners ---- */

static struct owner *owner_of(const struct commit_target *t)
{
	return CONTAINER_OF(t->commit, struct owner, commit);
}

/* A batch has one record, so its index is its sequence number. */
static int read_chunk(struct commit_target *t, uint32_t first, int64_t *budget,
		      struct commit_chunk *ret, struct be_why *why)
{
	uint32_t cnt = MIN(owner_of(t)->chunk_len, t->cnt - first);

	if (!w.is_atomic && is_fault(8))
		return dice(2) ? -EAGAIN : -EIO;
	*budget -= COMMIT_READ_COST;
	*ret = (struct commit_chunk){ .batch_cnt = cnt,
				      .what.cnt = cnt,
				      .len = dice(2) * 3 * MIB,
				      .from = { .kind = ORIGIN_COMMIT,
						.sender = owner_of(t) - w.owners,
						.sequence = first } };
	return 0;
}

static uint32_t recognize(struct commit_target *t, enum part_result result,
			  const struct part_reading *got)
{
	const struct batch_head *h = got->batch ? &got->batch->head : NULL;

	return h && h->producer_id == owner_of(t) - w.owners ? (uint32_t)h->base_sequence + h->cnt
							     : 0;
}

static bool may_send(const struct commit_target *t)
{
	return t->append_cnt < 3;
}

static void load(struct owner *o)
{
	static const struct commit_ops ops[] = { { read_chunk, recognize, NULL },
						 { read_chunk, recognize, may_send } };

	commit_init(&o->commit, &w.engine, &ops[dice(2)],
		    w.is_atomic ? COMMIT_ATOMIC | COMMIT_USES_RESERVE : 0,
		    dice(2) ? PART_STABLE : PART_COMMITTED);
	for (unsigned i = 0; i < PARTS; i++) {
		o->targets[i] = (struct commit_target){ .part = &w.logs[i].part,
							.from = o->from[i],
							.cnt = o->cnt[i] };
		if (o->cnt[i])
			commit_add(&o->commit, &o->targets[i]);
	}
	o->state = RUNNING;
}

static void begin(struct owner *o)
{
	*o = (struct owner){ .chunk_len = 1 + dice(3), .is_large = dice(2) };
	for (unsigned i = 0; i < PARTS; i++) {
		const struct log *l = &w.logs[i];

		/* If a power loss cuts a log before `from`, only its sender shows a stored batch,
		 * and only the senders of atomic commits are never forgotten here. */
		o->from[i] = !w.is_atomic ? l->synced : l->part.is_hidden ? l->shown : l->end;
		o->cnt[i] = dice(BATCHES_MAX + 1);
	}
	load(o);
	o->decision_end = ++w.state_log.end;
	commit_decide(&o->commit, &w.state_log.part, o->decision_end);
}

static void check_stored(const struct owner *o, bool is_synced)
{
	for (unsigned i = 0; i < PARTS; i++) {
		const struct log *l = &w.logs[i];

		MUST(stored_cnt(l, o - w.owners, is_synced ? l->synced : l->end) == o->cnt[i]);
	}
}

static void check_atomic(const struct owner *o)
{
	uint32_t seen = 0, all = 0;

	for (unsigned i = 0; i < PARTS; i++) {
		const struct log *l = &w.logs[i];

		seen += stored_cnt(l, o - w.owners, l->part.is_hidden ? l->shown : l->end);
		all += o->cnt[i];
	}
	MUST(!w.is_atomic || o->has_failed || !seen || seen == all);
}

static void step_owner(struct owner *o)
{
	bool is_whole = w.is_atomic && (!o->is_large || o->is_resumed);
	struct commit_failure failure;
	enum commit_result result;

	if (o->state == RUNNING && commit_is_decided(&o->commit)) {
		result = commit_append(
			&o->commit, is_whole ? COMMIT_UNLIMITED : (1 + dice(4)) * COMMIT_READ_COST,
			&failure);
		o->has_failed |= result == COMMIT_FAILED;
		MUST(result != COMMIT_FAILED || (failure.err < 0 && w.has_faults) ||
		     w.is_replicated);
		if (result == COMMIT_DONE) {
			check_stored(o, w.is_replicated);
			o->state = ACKNOWLEDGED;
		}
	}
	if (o->state == ACKNOWLEDGED && commit_is_durable(&o->commit)) {
		check_stored(o, true);
		commit_fini(&o->commit);
		o->state = REMOVED;
	}
	if (o->state == ACKNOWLEDGED)
		timers_wake_at(&w.timers, w.timers.now_ms + 250);
	check_atomic(o);
}

static void run_round(void)
{
	w.timers.wake_ms = INT64_MAX;
	for (unsigned i = 0; i < COMMITS; i++)
		step_owner(&w.owners[i]);
}

/* The appends of a deposed coordinator stay pending. Those of a crashed one are dropped. */
static void fail_over(void)
{
	bool is_crash = !w.is_replicated || dice(2), loses_power = dice(2);

	for (unsigned i = 0; i < COMMITS; i++)
		if (w.owners[i].state == RUNNING || w.owners[i].state == ACKNOWLEDGED)
			commit_fini(&w.owners[i].commit);
	MUST(!w.await_cnt);
	for (struct log *l = w.logs; is_crash && l < w.logs + PARTS; l++) {
		l->pending_cnt = 0;
		l->pin = INT64_MAX;
		l->part.is_hidden = false;
		if (loses_power)
			lose_end(l);
	}
	if (is_crash) {
		commit_engine_fini(&w.engine);
		commit_engine_init(&w.engine, NULL, &w.timers);
	}
	lose_end(&w.state_log);
	sync_log(&w.state_log);
	for (struct owner *o = w.owners; o < w.owners + COMMITS; o++) {
		if (o->state != REMOVED && o->decision_end > w.state_log.end)
			*o = (struct owner){ 0 };
		if (o->state == NEW || o->state == REMOVED)
			continue;
		load(o);
		o->is_resumed = true;
		commit_resume(&o->commit);
	}
	run_round();
}

/* Another writer's append that cannot wait. */
static void append_other(struct log *l)
{
	struct commit *hurried = l->part.is_hidden ? commit_engine_hurry(&w.engine) : NULL;

	if (hurried && hurried->state == COMMIT_APPENDING)
		CONTAINER_OF(hurried, struct owner, commit)->has_failed = true;
	MUST(!l->part.is_hidden);
	store(l, (struct entry){ .sender = OTHER, .cnt = 1 });
}

static void step(void)
{
	struct owner *o = &w.owners[dice(COMMITS)];
	struct log *l = &w.logs[dice(PARTS)];
	uint32_t what = dice(100);

	if (what < 5 && o->state == NEW)
		begin(o);
	else if (what < 25 && l->pending_cnt)
		step_pending(l, dice(l->pending_cnt));
	else if (what < 45 && l->network_cnt)
		deliver(l, dice(l->network_cnt));
	else if (what >= 45 && what < 50)
		sync_log(dice(2) ? l : &w.state_log);
	else if (what >= 50 && what < 55)
		l->committed = l->end;
	else if (what >= 55 && what < 60 && w.has_faults)
		append_other(l);
	else if (what >= 60 && what < 70)
		remove_evidence(l);
	else if (what >= 70 && what < 72 && w.has_faults && w.is_replicated)
		lose_end(l);
	else if (what >= 72 && what < 75 && w.has_faults)
		fail_over();
	w.timers.now_ms += dice(20);
	if (w.timers.now_ms >= w.timers.wake_ms || is_fault(4))
		run_round();
}

static void init_log(struct log *l)
{
	l->part.topic = &l->topic;
	/* The engine only tests this pointer. */
	l->part.replica = w.is_replicated ? (struct part_replica *)l : NULL;
	l->topic.wants_keys = true;
	l->pin = INT64_MAX;
}

static void run(uint64_t seed)
{
	w = (struct world){ .seed = seed, .random = seed, .has_faults = true };
	w.is_replicated = dice(2);
	w.is_atomic = !w.is_replicated && dice(3);
	commit_engine_init(&w.engine, NULL, &w.timers);
	init_log(&w.state_log);
	for (unsigned i = 0; i < PARTS; i++)
		init_log(&w.logs[i]);
	for (unsigned i = 0; i < STEPS; i++)
		step();
	w.has_faults = false;
	for (unsigned i = 0; w.owners[0].state != REMOVED || w.owners[1].state != REMOVED; i++) {
		MUST(i < 100 * STEPS);
		step();
	}
	/* A delayed append may arrive even now. */
	for (struct log *l = w.logs; l < w.logs + PARTS; l++) {
		while (l->network_cnt)
			deliver(l, 0);
		MUST(l->pin == INT64_MAX && !l->part.is_hidden);
	}
	for (unsigned i = 0; i < COMMITS; i++)
		check_stored(&w.owners[i], true);
	commit_engine_fini(&w.engine);
}

int main(int argc, char **argv)
{
	return seeds_main(argc, argv, 5000, run);
}
