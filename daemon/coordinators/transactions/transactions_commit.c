/*
 * Commits a transaction: validates it, writes its intent, and appends its parts. The commit cannot
 * be undone once the intent is durable.
 */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* How often to check whether committed parts are durable, and how long to wait before forcing a
 * sync. */
#define POLL_MS 250
#define SYNC_MS 1000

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
	buf_reset(&p->value);
	txn_head_put(&p->value, &(struct txn_head){ .kind = TXN_HELD });
	txn_hold_put(&p->value, p->hold);
	return buf_err(&p->value);
}

/* A failed commit leaves the transaction open, but must not keep its groups waiting. Returns r. */
static int release_holds(struct txn_session *s, int r)
{
	if (!r || r == -EINPROGRESS || r == -EAGAIN)
		return r;
	LIST_FOREACH(pos, &s->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		txn_hold_free(p->hold);
		p->hold = NULL;
	}
	return r;
}

static int prepare_part(struct transactions *all, const char *name, struct txn_part *p,
			struct be_why *why)
{
	struct txn_head h = { .kind = TXN_OFFSETS };

	if (p->kind == TXN_OFFSETS && transactions_use_holds(all))
		return prepare_hold(all, name, p, why);
	if (p->kind == TXN_OFFSETS) {
		memcpy(h.id, p->group->id, 16);
		buf_reset(&p->value);
		txn_head_put(&p->value, &h);
		p->cnt = 0;
		return coordinator_check_offsets(all->host->groups, p->group,
						 (const char *)p->lines.data, p->lines.len,
						 &p->value, &p->cnt, why);
	}
	if (!topic_is_gone(p->topic) && p->topic->is_mirror) {
		snprintf(why->text, sizeof(why->text), MIRROR_TEXT);
		return -EROFS;
	}
	if (!topic_is_gone(p->topic) && all->host->cluster) {
		/* The commit needs an end offset, but a stale one will do. */
		int r = part_has_ends(p->part) ? 0 : part_open(p->part, why);

		return r ? r : part_check(p->part, why);
	}
	if (!topic_is_gone(p->topic))
		return part_check(p->part, why);
	snprintf(why->text, sizeof(why->text), "the topic %s was deleted", p->topic->name);
	return -ESTALE;
}

/* The data is written twice, and cannot be rejected once the intent exists. A commit of offsets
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

int txn_prepare(void *ctx, struct be_transaction *t, struct be_commit *ret, struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_session *s = CONTAINER_OF(t, struct txn_session, be);
	struct be_commit c = { .session = t->session, .turn = t->turn };
	const struct txn_part *only = NULL;
	bool has_records = false;
	int r = txn_check(ctx, t, why);

	if (r)
		return r;
	LIST_FOREACH(pos, &s->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		r = txn_await_records(all, s, prepare_part(all, s->id->be.name, p, why));
		if (r)
			return release_holds(s, r);
		has_records |= p->kind == TXN_RECORDS;
		only = p;
	}
	if (only) {
		r = disk_random(all->host->disk, &c.number, sizeof(c.number));
		/* The index of each part is added to it, and the sum has to stay in the range. */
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

/* ---- Appending ---- */

int txn_records(struct cursor *entries, uint32_t cnt, struct record **ret)
{
	struct record *recs = calloc(cnt, sizeof(*recs));
	int r = recs ? 0 : -ENOMEM;

	for (uint32_t i = 0; !r && i < cnt; i++)
		r = txn_record_get(entries, &recs[i]);
	*ret = recs;
	return r;
}

static int append_records(struct txn_part *p, const struct txn_head *h, struct cursor *entries)
{
	struct be_partition *part = p->part;
	struct part_appended done;
	struct record *recs;
	uint64_t bytes = 0;
	int r = txn_records(entries, h->cnt, &recs);

	for (uint32_t i = 0; !r && i < h->cnt; i++)
		bytes += recs[i].value_len == RECORD_NULL ? 0 : recs[i].value_len;
	if (!r) {
		const struct part_origin from = { .kind = ORIGIN_PRODUCER,
						  .sender = h->number,
						  .sequence = p->idx,
						  .is_own = true };
		struct be_why why = { 0 };

		if (p->intent)
			part_tie_add(&p->intent->tie, part);
		r = part_append(part, PART_RECORDS(recs, h->cnt), &from, NULL, &done, &why);
	}
	free(recs);
	if (r)
		return r;
	part->records_in += h->cnt;
	part->bytes_in += bytes;
	p->end = done.offset + h->cnt;
	return 0;
}

/* A part whose topic or group was deleted succeeds without an append. */
int txn_append_part(struct transactions *all, struct txn_part *p)
{
	struct cursor entries;
	struct txn_head h;
	int r = txn_head_decode(p->value.data, p->value.len, &h, &entries);

	/* A part is appended once, and only after its intent is durable. */
	PRE(p->end < 0 && (!p->intent || p->intent->is_durable));
	if (r)
		return r;
	if (p->kind == TXN_RECORDS) {
		if (p->topic && !p->topic->deleted)
			return append_records(p, &h, &entries);
		p->end = 0;
		return 0;
	}
	r = coordinator_put_offsets(
		all->host->groups, h.id, &entries, h.cnt, p->group ? INT64_MAX : h.from,
		&(struct part_origin){
			.kind = ORIGIN_PRODUCER, .sender = h.number, .sequence = p->idx },
		&p->part);
	if (r)
		return r;
	p->end = p->part ? part_written(p->part) : 0;
	if (p->group)
		coordinator_hold_offsets(all->host->groups, p->group, false);
	return 0;
}

static bool is_in(const struct batch *b, int64_t number, uint32_t idx)
{
	return b && b->head.producer_id == number && b->head.base_sequence == (int32_t)idx;
}

int txn_search(struct part_cursor *cursor, int64_t number, uint32_t idx, struct part_reading *ret)
{
	while (part_cursor_next(cursor, ret) != READ_END)
		if (ret->err || is_in(ret->batch, number, idx))
			break;
	return ret->err;
}

int txn_find_batch(struct be_partition *p, int64_t from, int64_t number, uint32_t idx, bool *ret)
{
	struct part_cursor cursor;
	struct part_reading got;
	int r;

	/* If the log starts past `from`, whatever was appended there has since been deleted. */
	*ret = part_recovery_start(p) > from;
	if (*ret)
		return 0;
	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	part_cursor_seek(&cursor, p, from, INT64_MAX);
	r = txn_search(&cursor, number, idx, &got);
	*ret = !r && got.batch;
	return r;
}

bool txn_was_committed(void *ctx, struct be_transaction *t, const struct be_commit *c)
{
	const struct txn_id *id = CONTAINER_OF(t, struct txn_session, be)->id;
	struct be_topic *topic = c->topic ? host_topic_by_serial(ctx, c->topic) : NULL;
	struct host *host = ctx;
	struct be_why why;
	bool found = false, was;

	if (!c->number || (id && id->done_session == c->session && id->done_turn == c->turn))
		return true;
	if (!topic || c->partition >= topic->part_cnt)
		return false;
	was = part_may_block(host->parts, true);
	if (part_open_now(topic->parts[c->partition], &why) ||
	    txn_find_batch(topic->parts[c->partition], c->from, c->number, 1, &found))
		found = false;
	part_may_block(host->parts, was);
	return found;
}

/* ---- Intents ---- */

static bool is_stable(struct txn_part *p)
{
	if (p->end < 0)
		return false;
	return !p->part || (p->topic && p->topic->deleted) || !p->part->log ||
	       p->end <= p->part->log->synced.next_offset;
}

const struct be_why txn_unknown = { .text = "the replicas did not acknowledge the commit within "
					    "request.timeout.ms: the outcome is unknown" };

void txn_answer(struct transactions *all, struct txn_intent *i, int err)
{
	struct txn_session *s = i->session;
	struct completion *token = i->token;

	PRE(s->state == TXN_COMMITTING);
	/* Success is reported only for an intent that survives a crash or a failover. */
	PRE(err || i->is_durable);
	i->session = NULL;
	i->token = NULL;
	txn_drop(all, s);
	txn_unref(all->host, &s->be);
	if (token && all->host->fs)
		complete(token, err, &txn_unknown);
	txn_wake(all);
}

void txn_publish_commit(struct txn_intent *i)
{
	if (!i->id)
		return;
	PRE(i->is_durable && i->id->commit_cnt);
	i->id->commit_cnt--;
	i->id->committed = i->id->done_session;
	i->id = NULL;
}

void txn_answer_late(struct transactions *all, struct txn_intent *i)
{
	int64_t waited_ms = all->host->mono_us / 1000 - i->since_ms;

	if (!i->id || waited_ms < all->host->options->config.request_timeout_ms)
		return;
	if (i->is_durable)
		txn_publish_commit(i);
	if (i->session)
		txn_answer(all, i, i->is_durable ? 0 : -ETIMEDOUT);
	else if (i->is_durable)
		txn_wake(all);
}

void txn_done(struct transactions *all, struct txn_intent *i)
{
	const struct txn_session *s = i->session;

	i->done_ms = all->host->mono_us / 1000;
	i->due_ms = i->done_ms + POLL_MS;
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		/* A committed transaction has no holes. */
		ASSERT(p->end >= 0);
		buf_fini(&p->value);
	}
	txn_publish_commit(i);
	if (!s) {
		txn_wake(all);
		return;
	}
	txn_answer(all, i, 0);
}

static void on_intent_synced(struct completion *token, int err, const struct be_why *why)
{
	struct txn_intent *i = CONTAINER_OF(token, struct txn_intent, synced);

	txn_finish(i->all, i);
}

/* Returns the intent's parts to the session, which leaves the transaction open and unchanged. */
static int restore_parts(struct transactions *all, struct txn_intent *i, int r)
{
	struct txn_session *s = i->session;

	LIST_FOREACH_SAFE(pos, tmp, &i->parts) {
		LIST_ENTRY(pos, struct txn_part, link)->is_removed = false;
		LIST_ENTRY(pos, struct txn_part, link)->intent = NULL;
		list_remove(pos);
		list_put(&s->parts, pos);
	}
	txn_intent_free(all, i);
	return r;
}

static struct txn_intent *intent_new(struct transactions *all, struct txn_session *s,
				     const struct be_commit *c, struct completion *token)
{
	struct txn_intent *i = calloc(1, sizeof(*i));

	if (!i)
		return NULL;
	list_init(&i->link);
	list_init(&i->parts);
	list_init(&i->delayed);
	i->slot = txn_free_slot(all);
	if (txn_take_slot(all, TXN_KEY_PART, i->slot)) {
		free(i);
		return NULL;
	}
	snprintf(i->name, sizeof(i->name), "%.*s", TOPIC_NAME_MAX, s->id->be.name);
	i->number = c->number;
	i->all = all;
	i->synced.done = on_intent_synced;
	i->token = token;
	i->due_ms = INT64_MAX;
	i->id = s->id;
	i->session = s;
	i->since_ms = all->host->mono_us / 1000;
	s->be.refs++;
	LIST_FOREACH_SAFE(pos, tmp, &s->parts) {
		list_remove(pos);
		list_put(&i->parts, pos);
		i->part_cnt++;
	}
	i->next = i->parts.next;
	i->step = txn_is_large(i) ? SLICE_WRITE : SLICE_NONE;
	return i;
}

static int begin_intent(struct transactions *all, struct txn_session *s, const struct be_commit *c,
			struct completion *token)
{
	struct txn_intent *i = intent_new(all, s, c, token);
	struct be_partition *home;
	int r = i ? txn_write_intent(all, i) : -ENOMEM;

	if (r)
		return i ? restore_parts(all, i, r) : r;
	r = txn_home(all, &home);
	if (i->step == SLICE_WRITE) {
		txn_delay(i);
		r = -EINPROGRESS;
	} else if (!r && all->host->cluster) {
		i->end = part_written(home);
		i->due_ms = 0;
		r = -EINPROGRESS;
	} else if (!r) {
		r = store_fsync(all->host->store, home->log, all->host->now_ms,
				completion_id(&i->synced));
	}
	if (r && r != -EINPROGRESS) {
		if (txn_remove_all(all, i))
			LOG_AT(LOG_WARN, s->be.name, r,
			       "cannot roll back the failed commit; the transaction will be "
			       "committed at the next startup");
		return restore_parts(all, i, r);
	}
	list_put(&all->intents, &i->link);
	/* Its logs must keep their starts while the intent is synced. */
	if (r && !all->host->cluster)
		txn_delay(i);
	if (i->step == SLICE_NONE) {
		s->id->done_session = s->be.session;
		s->id->done_turn = s->be.turn;
	}
	s->state = TXN_COMMITTING;
	list_remove(&s->link);
	timer_cancel(&s->timeout);
	s->id->commit_cnt++;
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		p->intent = i;
		if (p->hold)
			p->hold->is_recorded = true;
		else if (p->group)
			coordinator_hold_offsets(all->host->groups, p->group, true);
	}
	if (!r)
		txn_finish(all, i);
	return -EINPROGRESS;
}

static int set_heads(struct transactions *all, struct txn_session *s, const struct be_commit *c)
{
	uint32_t idx = 0;

	LIST_FOREACH(pos, &s->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);
		struct txn_head h;
		struct cursor cur;
		int r = 0;

		p->idx = ++idx;
		/* Rewrite the head, now that the count is final. */
		h = (struct txn_head){ .kind = p->kind, .number = c->number, .cnt = p->cnt };
		if (p->kind == TXN_RECORDS) {
			memcpy(h.id, p->topic->id, 16);
			h.partition = p->part->number;
			h.from = p->from = part_next_offset(p->part);
		} else if (p->hold) {
			h = (struct txn_head){ .kind = TXN_HELD, .number = c->number, .cnt = 1 };
			memcpy(h.id, p->group->id, 16);
		} else {
			memcpy(h.id, p->group->id, 16);
			r = coordinator_offsets_end(all->host->groups, p->group, &h.from);
		}
		if (r)
			return r;
		txn_head_set(&p->value, &h);
		ASSERT(!txn_head_decode(p->value.data, p->value.len, &h, &cur));
	}
	return 0;
}

static int fail_commit(struct txn_session *s, int err, struct be_why *why)
{
	snprintf(why->text, sizeof(why->text), "the transaction cannot be committed: %s",
		 log_errno_name(err));
	return release_holds(s, err);
}

int txn_commit(void *ctx, struct be_transaction *t, const struct be_commit *c,
	       struct completion *token, struct be_why *why)
{
	struct transactions *all = txn_shard_of(t);
	struct txn_session *s = CONTAINER_OF(t, struct txn_session, be);
	int r;

	PRE(s->state == TXN_OPEN && s->id);
	r = c->number ? set_heads(all, s, c) : 0;
	if (!r && c->number && !c->topic)
		r = begin_intent(all, s, c, token);
	else if (!r && c->number)
		r = txn_append_part(all, LIST_ENTRY(s->parts.next, struct txn_part, link));
	if (!r) {
		s->state = TXN_COMMITTING;
		s->id->committed = t->session;
		txn_drop(all, s);
		return 0;
	}
	return r == -EINPROGRESS ? r : fail_commit(s, r, why);
}

void txn_reopen(struct txn_intent *i, int err)
{
	struct transactions *all = i->all;
	struct completion *token = i->token;
	struct txn_session *s = i->session;
	struct be_why why = { 0 };

	PRE(i->step == SLICE_WRITE && s->state == TXN_COMMITTING);
	txn_remove_unsealed(i);
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (p->group && !p->hold)
			coordinator_hold_offsets(all->host->groups, p->group, false);
	}
	i->id->commit_cnt--;
	s->be.refs++;
	s->state = TXN_OPEN;
	err = fail_commit(s, restore_parts(all, i, err), &why);
	if (s->id)
		txn_put_open(s);
	else
		txn_drop(all, s);
	txn_unref(all->host, &s->be);
	if (token && all->host->fs)
		complete(token, err, &why);
	txn_wake(all);
}

/* ---- Removing finished intents ---- */

int64_t transactions_first_needed(const struct txn_shards *shards, const struct be_partition *p)
{
	int64_t first = INT64_MAX;

	LIST_FOREACH(i, &shards->v[0]->intents) {
		LIST_FOREACH(pos, &LIST_ENTRY(i, struct txn_intent, link)->parts) {
			const struct txn_part *part = LIST_ENTRY(pos, struct txn_part, link);
			struct txn_head h;
			struct cursor c;

			if (part->part == p &&
			    !txn_head_decode(part->value.data, part->value.len, &h, &c))
				first = MIN(first, h.from);
		}
	}
	return first;
}

void txn_remove_stable(struct transactions *all)
{
	if (list_is_empty(&all->intents) || !store_is_raising(all->host->store))
		return;
	LIST_FOREACH_SAFE(pos, tmp, &all->intents) {
		struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, link);

		if (!txn_remove_parts(all, i, is_stable) && i->done_ms)
			txn_intent_free(all, i);
	}
}

/* Forces a sync of the parts, because nothing else may sync their logs for a long time. */
static void sync_parts(struct transactions *all, struct txn_intent *i)
{
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);
		int r = is_stable(p) ? 0
				     : store_fsync(all->host->store, p->part->log,
						   all->host->now_ms, completion_id(&all->synced));

		if (r && r != -EINPROGRESS)
			LOG_AT(LOG_WARN, "transactions", r,
			       "cannot sync committed transactions yet");
	}
}

static bool all_stable(const struct txn_intent *i)
{
	LIST_FOREACH(pos, &i->parts)
		if (!is_stable(LIST_ENTRY(pos, struct txn_part, link)))
			return false;
	return true;
}

void txn_remove_done(struct transactions *all, int64_t mono_ms)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->intents) {
		struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, link);

		if (!timers_is_due(&all->host->timers, i->due_ms))
			continue;
		if (!i->done_ms) {
			txn_finish(all, i);
			continue;
		}
		if (all_stable(i) && !txn_remove_parts(all, i, is_stable)) {
			txn_intent_free(all, i);
			continue;
		}
		if (mono_ms - i->done_ms >= SYNC_MS)
			sync_parts(all, i);
		i->due_ms = mono_ms + POLL_MS;
	}
}
