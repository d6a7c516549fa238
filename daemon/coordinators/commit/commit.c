/*
 * The commit engine; commit.h has the design.
 *
 * An append to an unreplicated log is stored when the call returns, and only a restart can lose it.
 * The appends to a replicated log form a *window*, which counts only if all of them succeed. Their
 * completions merely note the result, so every change of a commit happens in its owner's call.
 *
 * An atomic commit that needs several rounds *hides* its batches until the last one is appended. It
 * also *pins* its logs: they keep all records from `from` on until then. A log is synced before any
 * of its records is removed, so a removal past `from` proves that the log had all its batches.
 */
#include "daemon/coordinators/commit/commit.h"

#include "lib/base/time/backoff.h"
#include "replication/append/part_tie.h"
#include "replication/replica/part_role.h"

#include <errno.h>
#include <stdlib.h>

/* The most appends in a window. */
#define WINDOW_APPENDS_MAX 256U
/* No further chunk of a commit is sent while this many bytes are unacknowledged. */
#define IN_FLIGHT_BYTES (8 * MIB)
/* The pause before an append that was not ready is retried. */
#define POLL_MS 1
/* How often to check for progress that normally triggers a round anyway. */
#define FALLBACK_MS 20
/* How long an acknowledged commit waits for its logs to be synced before it forces that. */
#define SYNC_MS 1000

struct commit_window {
	struct list link;
	struct commit_engine *engine;
	struct completion done; /* of each append */
	unsigned pending;
	bool is_abandoned;
	int err; /* of the first append that has failed */
	struct be_why why;
};

#define TARGET_AT(pos) LIST_ENTRY(pos, struct commit_target, link)

static int64_t now_of(const struct commit *c)
{
	return c->engine->timers->now_ms;
}

static void wake_at(const struct commit *c, int64_t due_ms)
{
	timers_wake_at(c->engine->timers, due_ms);
}

static bool awaits_replica_syncs(const struct commit_target *t)
{
	return part_is_replicated(t->part) && !(t->commit->flags & COMMIT_HAS_RECEIPTS);
}

static bool is_complete(const struct commit_target *t)
{
	return !t->window && (t->stored_cnt == t->cnt || t->part->topic->deleted);
}

/* ---- Syncs ---- */

static void on_synced(struct completion *token, int err, const struct be_why *why)
{
	struct commit *c = CONTAINER_OF(token, struct commit, synced);

	PRE(c->sync_cnt);
	c->sync_cnt--;
	c->sync_err = err;
	wake_at(c, 0);
}

/* Whether a local log is synced up to `end`. If not, starts that sync if `may_start` is set. */
static bool is_synced(struct commit *c, struct be_partition *log, int64_t end, bool may_start)
{
	int r;

	if (!end || log->topic->deleted || part_is_durable(log, PART_STABLE, end))
		return true;
	r = may_start ? part_await(log, PART_STABLE, end, &c->synced) : -EAGAIN;
	c->sync_cnt += r == -EINPROGRESS;
	return !r;
}

/* The acknowledgment waits for a state log only if that is replicated. */
static bool delays_acknowledgment(const struct commit_target *t)
{
	return part_is_replicated(t->part) ||
	       (t->cnt && part_must_sync(t->part, t->commit->until, t->end));
}

static bool are_targets_synced(struct commit *c, bool may_start)
{
	bool is_all = true;

	LIST_FOREACH(pos, &c->targets) {
		const struct commit_target *t = TARGET_AT(pos);

		if (c->state == COMMIT_ACKNOWLEDGED || delays_acknowledgment(t))
			is_all &= is_synced(c, t->part, t->end, may_start);
	}
	return is_all;
}

/* ---- Atomic commits ---- */

static void pin(const struct commit_target *t)
{
	if (t->cnt)
		part_pin(t->part, t->from);
}

/* A log has only one pin, which is the lowest offset that any commit needs. */
static void unpin(struct commit *c)
{
	if (list_is_empty(&c->link))
		return;
	list_remove(&c->link);
	LIST_FOREACH(pos, &c->targets)
		part_pin(TARGET_AT(pos)->part, INT64_MAX);
	LIST_FOREACH(other, &c->engine->pinning)
		LIST_FOREACH(pos, &LIST_ENTRY(other, struct commit, link)->targets)
			pin(TARGET_AT(pos));
}

/* Whether the log's own records show that the pin was released. */
static bool has_passed_pin(const struct commit_target *t, const struct part_reading *got)
{
	bool is_compacted = got->from < got->to && !got->batch && t->part->topic->wants_keys;

	return t->commit->flags & COMMIT_ATOMIC &&
	       (is_compacted || part_recovery_start(t->part) > t->from);
}

/* Two commits that hide their batches could wait for each other, so only one does. Another one
 * starts only if it can finish in the same call. */
static bool must_wait_for_hidden(const struct commit *c, int64_t budget)
{
	if (!c->engine->hiding || c->engine->hiding == c)
		return false;
	LIST_FOREACH(pos, &c->targets)
		if (TARGET_AT(pos)->part->is_hidden)
			return true;
	return budget != COMMIT_UNLIMITED;
}

/* Readers are woken later, so none of them runs before all partitions are shown. */
static void show(struct commit *c)
{
	if (c->engine->hiding == c) {
		c->engine->hiding = NULL;
		LIST_FOREACH(pos, &c->targets)
			part_show(TARGET_AT(pos)->part);
	}
	part_tie_seal(&c->tie);
}

/* ---- Doubt ---- */

static void on_search_due(struct part_cursor *cursor)
{
	wake_at(CONTAINER_OF(cursor, struct commit_target, search)->commit, 0);
}

static void doubt(struct commit_target *t)
{
	PRE(!t->window);
	if (is_complete(t))
		return;
	t->is_in_doubt = t->was_in_doubt = true;
	/* A new leader may have other records at the offsets that an earlier search has passed. */
	part_cursor_seek(&t->search, t->part, t->from, INT64_MAX);
	part_cursor_refresh(&t->search);
}

static enum commit_result fail(struct commit_target *t, enum commit_action action, int err,
			       struct commit_failure *ret)
{
	PRE(err < 0);
	/* A cursor makes its own pauses. */
	if (action != COMMIT_SEARCH) {
		t->due_ms = now_of(t->commit) + (err == -EAGAIN ? POLL_MS : BACKOFF_SHORT_MS);
		wake_at(t->commit, t->due_ms);
	}
	if (err == -EAGAIN)
		return COMMIT_WAITING;
	/* An earlier append may arrive during the pauses, and its sender be forgotten again. */
	if (t->may_arrive && !t->window && !t->is_in_doubt)
		doubt(t);
	ret->target = t;
	ret->action = action;
	ret->err = err;
	return COMMIT_FAILED;
}

static enum commit_result search(struct commit_target *t, int64_t *budget,
				 struct commit_failure *ret)
{
	enum part_result result = READ_RECORDS;
	struct part_reading got;

	part_cursor_seek(&t->search, t->part, MAX(t->search.offset, t->from), INT64_MAX);
	while (result != READ_END && t->stored_cnt < t->cnt) {
		uint32_t cnt;

		if (*budget <= 0) {
			wake_at(t->commit, 0);
			return COMMIT_WAITING;
		}
		result = part_cursor_next(&t->search, &got);
		if (result != READ_DAMAGED && has_passed_pin(t, &got)) {
			t->stored_cnt = t->cnt;
			break;
		}
		if (got.err) {
			ret->why = got.why;
			return fail(t, COMMIT_SEARCH, got.err, ret);
		}
		*budget -= COMMIT_READ_COST + (got.batch ? got.batch->head.plain_len : 0);
		cnt = result == READ_END ? 0 : t->commit->ops->recognize(t, result, &got);
		ASSERT(cnt <= t->cnt);
		if (cnt <= t->stored_cnt)
			continue;
		if (got.batch && awaits_replica_syncs(t)) {
			/* Nobody would send these records again if a power loss took them now. */
			if (part_cursor_require_synced(&t->search, &got))
				return COMMIT_WAITING;
			/* The log is durable up to here, so a later search need not return. */
			t->from = got.to;
		}
		t->stored_cnt = cnt;
	}
	t->is_in_doubt = false;
	/* A killed process may have left the records of an unreplicated log unsynced. */
	t->end = part_is_replicated(t->part) ? 0 : part_written(t->part);
	return COMMIT_DONE;
}

static bool is_paused(const struct commit_target *t)
{
	if (now_of(t->commit) >= t->due_ms)
		return t->is_in_doubt && part_cursor_is_waiting(&t->search);
	wake_at(t->commit, t->due_ms);
	return true;
}

enum commit_result commit_search(struct commit_target *t, int64_t *budget,
				 struct commit_failure *ret)
{
	if (!t->is_in_doubt || is_complete(t))
		return COMMIT_DONE;
	if (is_paused(t))
		return COMMIT_WAITING;
	return search(t, budget, ret);
}

/* ---- Windows ---- */

static void window_free(struct commit_window *w)
{
	list_remove(&w->link);
	free(w);
}

static void on_stored(struct completion *token, int err, const struct be_why *why)
{
	struct commit_window *w = CONTAINER_OF(token, struct commit_window, done);

	PRE(w->pending);
	if (err && !w->err) {
		w->err = err;
		w->why = why ? *why : (struct be_why){ 0 };
	}
	if (--w->pending)
		return;
	timers_wake_at(w->engine->timers, 0);
	if (w->is_abandoned)
		window_free(w);
}

static int open_window(struct commit_target *t)
{
	struct commit_engine *e = t->commit->engine;

	if (t->window)
		return 0;
	t->window = malloc(sizeof(*t->window));
	if (!t->window)
		return -ENOMEM;
	*t->window = (struct commit_window){ .engine = e, .done.done = on_stored };
	list_put(&e->windows, &t->window->link);
	return 0;
}

/* Takes the result of a window whose appends have all ended. */
static enum commit_result close_window(struct commit_target *t, struct commit_failure *ret)
{
	int err = t->window->err;

	PRE(!t->window->pending && t->commit->sent_len >= t->sent_len);
	if (err)
		ret->why = t->window->why;
	else
		t->stored_cnt += t->sent_cnt;
	window_free(t->window);
	t->window = NULL;
	t->commit->sent_len -= t->sent_len;
	t->sent_cnt = t->append_cnt = 0;
	t->sent_len = 0;
	if (!err || is_complete(t))
		return COMMIT_DONE;
	/* Any prefix of the window may be stored. The other errors are rejections by the leader. */
	t->may_arrive |= err == -EHOSTUNREACH;
	doubt(t);
	return fail(t, COMMIT_APPEND, err, ret);
}

/* ---- Appending ---- */

static int append_unreplicated(struct commit_target *t, const struct commit_chunk *k,
			       struct be_why *why)
{
	struct part_origin from = k->from;
	struct commit *c = t->commit;
	struct part_appended done;
	int r;

	if (c->engine->hiding == c)
		part_hide(t->part);
	if (c->flags & COMMIT_ATOMIC)
		part_tie_add(&c->tie, t->part);
	from.is_own = c->flags & COMMIT_USES_RESERVE;
	/* A first attempt cannot be a duplicate, so the log need not remember a sender that ends
	 * with this commit. A later one can: after a power loss, an attempt may be stored before
	 * `from`. */
	if (from.is_own && from.kind == ORIGIN_COMMIT && !t->was_in_doubt)
		from.kind = ORIGIN_LABELED;
	r = part_append(t->part, &k->what, &from, NULL, &done, why);
	if (r)
		return r;
	t->stored_cnt += k->batch_cnt;
	t->end = part_written(t->part);
	return 0;
}

static int append_replicated(struct commit_target *t, const struct commit_chunk *k,
			     struct be_why *why)
{
	struct part_appended done;
	int r = open_window(t) ?: part_append(t->part, &k->what, &k->from, NULL, &done, why);

	if (r && t->window && !t->sent_cnt) {
		window_free(t->window);
		t->window = NULL;
	}
	if (r)
		return r;
	t->sent_cnt += k->batch_cnt;
	t->sent_len += k->len;
	t->commit->sent_len += k->len;
	t->append_cnt++;
	t->window->pending++;
	r = part_wait_internal(t->part, awaits_replica_syncs(t) ? PART_STABLE : t->commit->until,
			       &t->window->done);
	if (r != -EINPROGRESS)
		on_stored(&t->window->done, r, NULL);
	return 0;
}

static int append_chunk(struct commit_target *t, const struct commit_chunk *k, struct be_why *why)
{
	/* Nothing is visible before the decision is durable, and nothing is sent blindly twice. */
	PRE(t->commit->state == COMMIT_APPENDING && !t->is_in_doubt);
	PRE(k->batch_cnt && k->batch_cnt <= t->cnt - t->stored_cnt - t->sent_cnt);
	if (k->what.cnt)
		return part_open_to_append(t->part, why)
			       ?: (part_is_replicated(t->part) ? append_replicated(t, k, why)
							       : append_unreplicated(t, k, why));
	/* A leader accepts a gap in the sequence numbers only at the start of a window. */
	PRE(!t->window);
	t->stored_cnt += k->batch_cnt;
	return 0;
}

static bool may_send(const struct commit_target *t)
{
	const struct commit_window *w = t->window;
	const struct commit *c = t->commit;

	if (t->stored_cnt + t->sent_cnt == t->cnt || t->part->topic->deleted ||
	    c->sent_len >= IN_FLIGHT_BYTES || t->append_cnt == WINDOW_APPENDS_MAX || (w && w->err))
		return false;
	if (t->part->is_hidden && c->engine->hiding != c) {
		wake_at(c, now_of(c) + POLL_MS);
		return false;
	}
	return c->ops->may_send ? c->ops->may_send(t) : !w;
}

/* Does what the target can do now. Sets *is_reading if its read has to be repeated. */
static enum commit_result advance(struct commit_target *t, int64_t *budget, bool *is_reading,
				  struct commit_failure *ret)
{
	enum commit_result result = COMMIT_DONE;

	while (result == COMMIT_DONE && !is_complete(t)) {
		struct commit_chunk k = { 0 };
		int r;

		if (t->window && !t->window->pending) {
			result = close_window(t, ret);
		} else if (t->is_in_doubt) {
			result = commit_search(t, budget, ret);
		} else if (*budget <= 0 || is_paused(t) || !may_send(t)) {
			result = COMMIT_WAITING;
		} else {
			*ret->why.text = '\0';
			r = t->commit->ops->read(t, t->stored_cnt + t->sent_cnt, budget, &k,
						 &ret->why);
			*is_reading = r;
			r = r ?: append_chunk(t, &k, &ret->why);
			if (r)
				result = fail(t, *is_reading ? COMMIT_READ : COMMIT_APPEND, r, ret);
		}
		POST(t->stored_cnt + t->sent_cnt <= t->cnt);
	}
	return result;
}

/* Serves each target once. A target stays first if it uses up the budget or waits for a read. */
static enum commit_result advance_targets(struct commit *c, int64_t *budget,
					  struct commit_failure *ret)
{
	enum commit_result worst = COMMIT_DONE;

	for (uint32_t n = 0; n < c->target_cnt; n++) {
		struct commit_target *t = TARGET_AT(c->targets.next);
		struct commit_failure later;
		bool is_reading = false;
		enum commit_result result =
			advance(t, budget, &is_reading, worst == COMMIT_FAILED ? &later : ret);

		worst = MAX(worst, result);
		/* The readers will see an incomplete commit, so it gets as far as it can. */
		if (result == COMMIT_FAILED && c->flags & COMMIT_ATOMIC)
			*budget = COMMIT_UNLIMITED;
		if (is_reading || (result != COMMIT_DONE && *budget <= 0))
			break;
		list_move(&c->targets, &t->link);
	}
	return worst;
}

static enum commit_result append_slice(struct commit *c, int64_t budget, struct commit_failure *ret)
{
	struct commit_engine *e = c->engine;
	enum commit_result result;

	if (c->flags & COMMIT_ATOMIC && must_wait_for_hidden(c, budget)) {
		wake_at(c, now_of(c) + POLL_MS);
		return COMMIT_WAITING;
	}
	if (c->flags & COMMIT_ATOMIC && budget != COMMIT_UNLIMITED)
		e->hiding = c;
	e->is_appending = true;
	result = advance_targets(c, &budget, ret);
	e->is_appending = false;
	if (result != COMMIT_DONE && budget <= 0)
		wake_at(c, 0);
	else
		show(c);
	if (result != COMMIT_DONE)
		return result;
	/* A commit has no holes. */
	LIST_FOREACH(pos, &c->targets)
		ASSERT(is_complete(TARGET_AT(pos)));
	ASSERT(!c->sent_len);
	unpin(c);
	c->state = COMMIT_APPENDED;
	return COMMIT_DONE;
}

enum commit_result commit_append(struct commit *c, int64_t budget, struct commit_failure *ret)
{
	enum commit_result result = COMMIT_DONE;

	PRE(c->state >= COMMIT_APPENDING && budget > 0);
	if (c->state == COMMIT_APPENDING)
		result = append_slice(c, budget, ret);
	if (result == COMMIT_DONE && c->state == COMMIT_APPENDED &&
	    !are_targets_synced(c, !c->sync_cnt))
		result = COMMIT_WAITING;
	if (result != COMMIT_DONE) {
		wake_at(c, now_of(c) + FALLBACK_MS);
	} else if (c->state == COMMIT_APPENDED) {
		c->state = COMMIT_ACKNOWLEDGED;
		c->acknowledged_ms = now_of(c);
	}
	return result;
}

bool commit_is_durable(struct commit *c)
{
	PRE(c->state == COMMIT_ACKNOWLEDGED);
	return are_targets_synced(c, !c->sync_cnt && now_of(c) - c->acknowledged_ms >= SYNC_MS);
}

/* ---- The decision ---- */

void commit_decide(struct commit *c, struct be_partition *log, int64_t end)
{
	PRE(c->state <= COMMIT_APPENDING && !c->sent_len && !log == !end);
	c->state = COMMIT_DECIDING;
	c->decision_log = log;
	c->decision_end = end;
	/* The sync starts in this round. */
	if (commit_is_decided(c) && log)
		wake_at(c, 0);
}

bool commit_is_decided(struct commit *c)
{
	if (c->state != COMMIT_DECIDING)
		return c->state > COMMIT_DECIDING;
	if (is_synced(c, c->decision_log, c->decision_end, !c->sync_cnt)) {
		c->state = COMMIT_APPENDING;
		return true;
	}
	wake_at(c, now_of(c) + FALLBACK_MS);
	return false;
}

void commit_doubt(struct commit *c)
{
	LIST_FOREACH(pos, &c->targets) {
		TARGET_AT(pos)->may_arrive = part_is_replicated(TARGET_AT(pos)->part);
		doubt(TARGET_AT(pos));
	}
}

void commit_resume(struct commit *c)
{
	PRE(c->state == COMMIT_OPEN);
	c->state = COMMIT_APPENDING;
	commit_doubt(c);
}

/* ---- Creation and destruction ---- */

void commit_init(struct commit *c, struct commit_engine *e, const struct commit_ops *ops,
		 unsigned flags, enum part_until until)
{
	*c = (struct commit){
		.engine = e, .ops = ops, .flags = flags, .until = until, .synced.done = on_synced
	};
	list_init(&c->link);
	list_init(&c->targets);
	if (flags & COMMIT_ATOMIC)
		list_put(&e->pinning, &c->link);
}

static void link_target(struct commit *c, struct commit_target *t)
{
	PRE(t->part && !t->commit);
	t->commit = c;
	part_cursor_init(&t->search, CURSOR_TO_COMMITTED | CURSOR_PASSES_DAMAGE | CURSOR_UNFILTERED,
			 on_search_due);
	list_put(&c->targets, &t->link);
	c->target_cnt++;
}

void commit_add(struct commit *c, struct commit_target *t)
{
	PRE(c->state == COMMIT_OPEN && t->cnt);
	ERGO(c->flags & COMMIT_ATOMIC, !part_is_replicated(t->part));
	link_target(c, t);
	if (c->flags & COMMIT_ATOMIC)
		pin(t);
}

void commit_include(struct commit *c, struct commit_target *t, struct be_partition *log,
		    int64_t end)
{
	PRE(c->state >= COMMIT_APPENDING);
	*t = (struct commit_target){ .part = log, .end = end };
	link_target(c, t);
	c->state = MIN(c->state, COMMIT_APPENDED);
}

void commit_fini(struct commit *c)
{
	/* After a decision, only a shutdown ends an atomic commit early. Its batches then stay
	 * hidden and its logs pinned, until the next process has completed it. */
	if (c->state == COMMIT_OPEN)
		unpin(c);
	list_remove(&c->link);
	part_tie_drop(&c->tie);
	if (c->sync_cnt)
		parts_cancel_await(c->engine->parts, &c->synced);
	c->sync_cnt = 0;
	if (c->engine->hiding == c)
		c->engine->hiding = NULL;
	LIST_FOREACH_SAFE(pos, tmp, &c->targets) {
		struct commit_target *t = TARGET_AT(pos);

		part_cursor_cancel(&t->search);
		if (t->window && t->window->pending)
			t->window->is_abandoned = true;
		else if (t->window)
			window_free(t->window);
		list_remove(&t->link);
	}
	c->target_cnt = 0;
}

void commit_engine_init(struct commit_engine *e, struct parts *parts, struct timers *timers)
{
	*e = (struct commit_engine){ .parts = parts, .timers = timers };
	list_init(&e->windows);
	list_init(&e->pinning);
}

void commit_engine_fini(struct commit_engine *e)
{
	PRE(list_is_empty(&e->pinning));
	LIST_FOREACH_SAFE(pos, tmp, &e->windows)
		window_free(LIST_ENTRY(pos, struct commit_window, link));
}

struct commit *commit_engine_hurry(struct commit_engine *e)
{
	struct commit *c = e->is_appending ? NULL : e->hiding;
	struct commit_failure unused;

	/* The owner's next call repeats a failed append, and reports it. */
	if (c) {
		append_slice(c, COMMIT_UNLIMITED, &unused);
		wake_at(c, 0);
	}
	POST(e->is_appending || !e->hiding);
	return c;
}
