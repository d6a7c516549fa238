/*
 * Commits the transaction of a session: validates its buffer, and stages it. transactions_copy.c
 * does the rest. The commit cannot be undone once its decision is durable.
 *
 * A large commit is staged in slices, so that other clients are served meanwhile. If a write fails
 * before the decision, the staged records are discarded and the transaction stays open.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/log.h"
#include "lib/base/sequence.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define SLICE_PARTS_MAX (TXN_SLICE_COST / TXN_PART_COST)

/* ---- Validation ---- */

static int prepare_hold(struct transactions *all, const char *name, struct txn_part *p,
			struct be_why *why)
{
	struct hold_message m = { .op = HOLD_LINES,
				  .data = { (const char *)p->lines.data, p->lines.len } };
	int r = p->hold ? 0 : txn_hold_begin(all, name, p->group, &m, NULL, &p->hold);

	if (!r)
		r = txn_hold_result(p->hold, why);
	if (r)
		return r;
	txn_hold_put(&p->value, p->hold);
	return buf_err(&p->value);
}

/* A failed commit leaves the transaction open, but must not keep its groups waiting. Returns r. */
static int release_holds(struct txn_session *s, int r)
{
	if (!r || r == -EINPROGRESS || r == -EAGAIN)
		return r;
	LIST_FOREACH_ENTRY(struct txn_part, p, &s->parts, link) {
		txn_hold_free(p->hold);
		p->hold = NULL;
	}
	return r;
}

static int prepare_part(struct read_ctx *rc, struct transactions *all, const char *name,
			struct txn_part *p, struct be_why *why)
{
	if (p->kind == TXN_OFFSETS) {
		buf_reset(&p->value);
		buf_put_zero(&p->value, STAGE_RECORD_LEN);
		if (transactions_use_holds(all))
			return prepare_hold(all, name, p, why);
		p->cnt = 0;
		return coordinator_check_offsets(rc, all->host->groups, p->group,
						 (const char *)p->lines.data, p->lines.len,
						 &p->value, &p->cnt, why);
	}
	if (topic_is_gone(p->topic))
		return why_fail(why, -ESTALE, "the topic %s was deleted", p->topic->name);
	if (p->topic->is_mirror)
		return why_fail(why, -EROFS, MIRROR_TEXT);
	/* The commit needs an end offset, but a stale one will do. */
	return part_require_end(rc, p->part, END_KNOWN, why) ?: part_check(p->part, why);
}

/* The data is written twice, and cannot be rejected after the decision. A commit of offsets
 * alone skips this check and uses the disk reserve, like all internal writes. */
static int check_room(struct transactions *all, const struct txn_session *s, struct be_why *why)
{
	int r = store_check_room(all->host->store, 2 * s->be.bytes);

	if (r)
		snprintf(why->text, sizeof(why->text),
			 "not enough disk space to commit %llu bytes: a commit needs twice that "
			 "much",
			 (unsigned long long)s->be.bytes);
	return r;
}

int be_txn_prepare(struct read_ctx *rc, struct be_transaction *t, struct be_commit *ret,
		   struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_session *s = CONTAINER_OF(t, struct txn_session, be);
	struct be_commit c = { .session = t->session, .turn = t->turn };
	const struct txn_part *only = NULL;
	bool has_records = false;
	int r = be_txn_check(t, why);

	if (r)
		return r;
	LIST_FOREACH_ENTRY(struct txn_part, p, &s->parts, link) {
		r = txn_await_records(all, s, prepare_part(rc, all, s->id->be.name, p, why));
		if (r)
			return release_holds(s, r);
		has_records |= p->kind == TXN_RECORDS;
		only = p;
	}
	if (only) {
		r = disk_random(all->host->disk, &c.number, sizeof(c.number));
		/* The sender of a staged commit is twice this number. */
		c.number = (c.number & PRODUCER_ID_INTERNAL_MASK >> 1) | 1;
	}
	if (only && only->kind == TXN_RECORDS && only->link.prev == &s->parts &&
	    !txn_persists_outcome(all, s->id, t->session) && !only->part->is_hidden &&
	    !only->topic->flush_messages && !only->topic->syncs) {
		c.topic = only->topic->serial;
		c.partition = only->part->number;
		c.from = part_view(only->part)->end;
	} else if (!r && has_records) {
		r = check_room(all, s, why);
	}
	if (!r)
		*ret = c;
	return release_holds(s, r);
}

/* ---- A single batch ---- */

/* One append is atomic without a decision. be_txn_was_committed() finds it by its label. */
static int append_directly(const struct txn_part *p, int64_t number)
{
	const struct part_origin from = {
		.kind = ORIGIN_LABELED, .sender = number, .sequence = 1, .is_own = true
	};
	struct part_appended done;
	struct be_why why = { 0 };
	struct record *recs;
	struct cursor entries =
		cur_of(p->value.data + STAGE_RECORD_LEN, p->value.len - STAGE_RECORD_LEN);
	int r = txn_records(&entries, p->cnt, &recs)
			?: part_append(p->part, PART_RECORDS(recs, p->cnt), &from, NULL, &done,
				       &why);

	free(recs);
	return r;
}

int txn_find_batch(struct be_partition *p, int64_t from, int64_t number, uint32_t idx, bool *ret)
{
	struct part_cursor cursor;
	struct part_reading got;

	/* If the log starts past `from`, whatever was appended there has since been deleted. */
	*ret = part_recovery_start(p) > from;
	if (*ret)
		return 0;
	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE | CURSOR_UNFILTERED, NULL);
	part_cursor_seek(&cursor, p, from, INT64_MAX);
	while (!*ret && part_cursor_next(&cursor, &got) != READ_END) {
		if (got.err)
			return got.err;
		*ret = got.batch && got.batch->head.producer_id == number &&
		       got.batch->head.base_sequence == (int32_t)idx;
	}
	return 0;
}

bool be_txn_was_committed(struct host *host, struct be_transaction *t, const struct be_commit *c)
{
	const struct txn_id *id = CONTAINER_OF(t, struct txn_session, be)->id;
	struct be_topic *topic = c->topic ? host_topic_by_serial(host, c->topic) : NULL;
	struct be_why why;
	bool found = false;

	if (!c->number || (id && id->done_session == c->session && id->done_turn == c->turn))
		return true;
	if (!topic || c->partition >= topic->part_cnt)
		return false;
	if (part_open_now(READ_NOW, topic->parts[c->partition], &why) ||
	    txn_find_batch(topic->parts[c->partition], c->from, c->number, 1, &found))
		found = false;
	return found;
}

/* ---- Staging ---- */

static int64_t cost_of(const struct txn_part *p)
{
	return (int64_t)p->value.len + TXN_PART_COST;
}

static struct txn_lane *lane_of(struct txn_stage *st, const struct txn_part *p)
{
	return p->group ? stage_lane(st, p->group->id, LANE_OF_GROUP)
			: stage_lane(st, p->topic->id, p->part->number);
}

/* Makes the part's value the next STAGE record, which will get the offset `at`. */
static int add_part(struct txn_stage *st, struct txn_part *p, int64_t at)
{
	struct txn_lane *l = lane_of(st, p);
	size_t len = p->value.len;
	struct stage_record rec = { .kind = p->hold ? TXN_HELD : p->kind,
				    .sequence = st->cnt + 1,
				    .cnt = p->hold ? 1 : p->cnt,
				    .len = (uint32_t)(len - STAGE_RECORD_LEN),
				    .data_at = -1,
				    .entries = p->value.data + STAGE_RECORD_LEN };

	if (!l || lane_reserve(l, &rec))
		return -ENOMEM;
	memcpy(rec.id, l->id, 16);
	rec.partition = l->partition;
	if (p->kind == TXN_RECORDS) {
		rec.sequence = l->record_cnt & SEQUENCE_MASK;
		rec.offset = part_next_offset(p->part);
		rec.hash = hash_xxh3(rec.entries, rec.len);
	}
	p->value.len = 0;
	stage_record_put(&p->value, &rec);
	ASSERT(p->value.len == STAGE_RECORD_LEN);
	p->value.len = len;
	lane_put(l, &rec, at);
	if (p->hold)
		lane_put_hold(l, p->hold);
	p->hold = NULL;
	st->cnt++;
	return 0;
}

/* The id's record shows which transaction of the session this is. */
static int decide(struct txn_stage *st)
{
	uint64_t session = st->id->done_session, turn = st->id->done_turn;
	int r;

	st->id->done_session = st->session->be.session;
	st->id->done_turn = st->session->be.turn;
	r = stage_decide(st, NULL);
	if (r) {
		st->id->done_session = session;
		st->id->done_turn = turn;
	}
	return r;
}

static int write_slice(struct txn_stage *st)
{
	const struct list *end = &st->session->parts;
	uint8_t keys[SLICE_PARTS_MAX][TXN_KEY_MAX];
	struct record recs[SLICE_PARTS_MAX];
	struct be_partition *home;
	int64_t at = 0;
	uint32_t cnt = 0;
	int r = txn_home(st->all, &home);

	PRE(st->commit.state == COMMIT_OPEN);
	for (int64_t cost = 0; !r && st->next_part != end && cost < TXN_SLICE_COST; cnt++) {
		struct txn_part *p = LIST_ENTRY(st->next_part, struct txn_part, link);

		r = add_part(st, p, part_written(home) + cnt);
		recs[cnt] = stage_keyed(st, st->cnt, &p->value, keys[cnt]);
		cost += cost_of(p);
		st->next_part = st->next_part->next;
	}
	if (!r)
		r = txn_append_home(st->all, recs, cnt, &at);
	ERGO(!r, at + cnt == part_written(home));
	return r || st->next_part != end ? r : decide(st);
}

/* Leaves the transaction open and unchanged. Returns err. */
static int explain_failure(struct txn_session *s, int err, struct be_why *why)
{
	snprintf(why->text, sizeof(why->text), "the transaction cannot be committed: %s",
		 log_errno_name(err));
	return release_holds(s, err);
}

static void reopen(struct txn_stage *st)
{
	struct txn_session *s = st->session;

	PRE(st->commit.state == COMMIT_OPEN && s->state == TXN_COMMITTING);
	st->id->commit_cnt--;
	st->session = NULL;
	stage_discard(st);
	s->state = TXN_OPEN;
	if (s->id)
		txn_put_open(s);
	else
		txn_drop(st->all, s);
}

/* Takes the stage's reference to the session. */
static void respond(struct txn_stage *st, struct txn_session *s, int err, const struct be_why *why)
{
	struct transactions *all = st->all;

	be_txn_unref(&s->be);
	if (all->host->fs)
		complete(st->token, err, why);
	txn_wake(all);
}

void stage_write_slice(struct txn_stage *st)
{
	struct txn_session *s = st->session;
	struct be_why why = { 0 };
	int r = write_slice(st);

	if (!r)
		return;
	reopen(st);
	respond(st, s, explain_failure(s, r, &why), &why);
}

void stage_answer(struct txn_stage *st, int err, const struct be_why *why)
{
	struct txn_session *s = st->session;

	if (!s)
		return;
	/* Success is reported only for a decision that survives a crash or a failover. */
	PRE(s->state == TXN_COMMITTING && (err || st->commit.state >= COMMIT_APPENDING));
	st->session = NULL;
	txn_drop(st->all, s);
	respond(st, s, err, why);
}

/* The offsets were checked for the members of this moment, so they must not change hands now. */
static int reserve_offsets(struct txn_stage *st, struct txn_part *p)
{
	struct txn_lane *l = lane_of(st, p);

	if (!l)
		return -ENOMEM;
	l->delays_readers = !p->hold && l->group;
	if (l->delays_readers)
		coordinator_hold_offsets(st->all->host->groups, l->group, true);
	if (p->hold)
		p->hold->is_recorded = true;
	return 0;
}

static int begin_stage(struct transactions *all, struct txn_session *s, int64_t number,
		       struct completion *token)
{
	struct txn_stage *st = stage_new(all, txn_free_slot(all), false);
	int64_t cost = 0;
	int r = 0;

	if (!st)
		return -ENOMEM;
	stage_set_of_session(st);
	stage_set_id(st, s->id);
	stage_begin_commit(st, s->id->be.name);
	st->sender = 2 * number;
	st->session = s;
	st->token = token;
	st->next_part = s->parts.next;
	s->state = TXN_COMMITTING;
	list_remove(&s->link);
	timer_cancel(&s->timeout);
	LIST_FOREACH_ENTRY(struct txn_part, p, &s->parts, link) {
		cost += cost_of(p);
		if (!r && p->group)
			r = reserve_offsets(st, p);
	}
	st->is_large = cost > TXN_SLICE_COST;
	if (!r && !st->is_large)
		r = write_slice(st);
	if (r) {
		reopen(st);
		return r;
	}
	s->be.refs++;
	if (st->is_large)
		host_wake(all->host);
	return -EINPROGRESS;
}

int be_txn_commit(struct be_transaction *t, const struct be_commit *c, struct completion *token,
		  struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_session *s = txn_session_of(t);
	int r = 0;

	PRE(s->state == TXN_OPEN && s->id);
	if (c->topic)
		r = append_directly(LIST_ENTRY(s->parts.next, struct txn_part, link), c->number);
	else if (c->number)
		r = begin_stage(all, s, c->number, token);
	if (r)
		return r == -EINPROGRESS ? r : explain_failure(s, r, why);
	s->state = TXN_COMMITTING;
	s->id->committed = t->session;
	txn_drop(all, s);
	return 0;
}

void transactions_seal(struct txn_shards *shards)
{
	struct transactions *all;

	EACH_SHARD(all, shards)
	{
		LIST_FOREACH_SAFE(pos, tmp, &all->stages.commits) {
			struct txn_stage *st = LIST_ENTRY(pos, struct txn_stage, link);

			while (st->session && st->commit.state == COMMIT_OPEN)
				stage_write_slice(st);
		}
	}
}
