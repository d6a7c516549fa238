/*
 * Transactions in a cluster. The leader of a shard's partition of __consumer_offsets coordinates
 * it. Every mount forwards its requests under transactions/ to that broker.
 *
 * A transaction is committed once all in-sync replicas have synced its intent. This coordinator or
 * the next one then appends each part under its own sender number, which the partition leader uses
 * to drop duplicates (replication/core/senders.h). A leader forgets those numbers after a while, so
 * a new coordinator first searches the logs for each part. The intent is removed when all parts
 * are synced too.
 *
 * While this broker coordinates all groups, it commits an intent's offsets directly, before it
 * reports any offset. Otherwise the group's coordinator holds them (transactions_holds.c).
 */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/log.h"

#include <errno.h>
#include <stdlib.h>

/* How often waiting requests are retried. */
#define POLL_MS 2
/* How often to check whether records have been replicated. */
#define REPLICATION_POLL_MS 20
/* A margin for serials that the previous coordinator may have assigned without persisting them. */
#define SERIALS_MARGIN 1024U
#define SERIALS_MARGIN_PER_SHARD 16U

/* ---- Waiting for durability ---- */

int txn_wait_durable(struct transactions *all, struct completion *token)
{
	struct be_partition *home;
	int r = txn_home(all, &home);

	return r ? r : tenure_await(home, PART_STABLE, token);
}

int txn_new_session(struct transactions *all, struct txn_id *id)
{
	struct be_partition *home;
	int r = txn_home(all, &home);

	if (!r && !id->new_end) {
		struct txn_producer *fenced = id->producer;

		id->producer = NULL;
		id->session_cnt++;
		id->be.changed_ms = all->host->now_ms;
		r = txn_write_id(all, id, false);
		if (r)
			id->producer = fenced;
		else
			txn_producer_free(fenced);
		id->be.bytes = fenced && !r ? 0 : id->be.bytes;
		id->new_end = r || !all->host->cluster ? 0 : part_written(home);
		id->new_ms = all->host->mono_us / 1000;
	}
	if (r || !all->host->cluster)
		return r;
	/* The next coordinator must know the newest session, whichever client reaches it first. */
	r = part_sync_copies(home, id->new_end) ? 0
	    : all->host->mono_us / 1000 - id->new_ms < all->host->options->config.request_timeout_ms
		    ? -EINPROGRESS
		    : -EHOSTUNREACH;
	if (r != -EINPROGRESS)
		id->new_end = 0;
	return r;
}

int txn_clear_outcome(struct transactions *all, struct txn_id *id)
{
	uint64_t done = id->done_session;
	struct be_partition *home;
	int r;

	id->committed = 0;
	if (!txn_persists_outcome(all, id, id->session->be.session))
		return 0;
	r = txn_home(all, &home);
	if (!r && done) {
		id->done_session = 0;
		r = txn_write_id(all, id, false);
		if (r)
			id->done_session = done;
		else
			id->begun_end = part_written(home);
	}
	if (r)
		return r;
	if (all->host->cluster)
		return part_sync_copies(home, id->begun_end) ? 0 : -EINPROGRESS;
	if (id->begun_end <= home->log->synced.next_offset)
		return 0;
	return store_fsync(all->host->store, home->log, all->host->now_ms,
			   completion_id(&all->synced));
}

int txn_await_records(const struct transactions *all, struct txn_session *s, int r)
{
	int64_t now_ms = all->host->mono_us / 1000;
	int64_t since_ms = s->late_ms ? s->late_ms : now_ms;

	s->late_ms = 0;
	if (r != -EALREADY)
		return r;
	if (now_ms - since_ms >= all->host->options->config.request_timeout_ms)
		return -EINVAL;
	s->late_ms = since_ms;
	return -EINPROGRESS;
}

/* ---- Parts ---- */

static int64_t sender_of(const struct txn_head *h, uint32_t idx)
{
	return (int64_t)(((uint64_t)h->number + idx) & INT64_MAX);
}

/* The search continues in txn_look(), which runs in every round. */
static void on_search_due(struct part_cursor *cursor)
{
}

/* Requires a search of the log before the part is resent, because a new leader may have forgotten
 * its sender number. */
static void mark_in_doubt(struct txn_part *p)
{
	p->is_in_doubt = true;
	if (!p->search.part)
		part_cursor_init(&p->search, CURSOR_TO_COMMITTED | CURSOR_PASSES_DAMAGE,
				 on_search_due);
	part_cursor_seek(&p->search, p->part, 0, INT64_MAX);
	part_cursor_refresh(&p->search);
}

static void on_committed(struct completion *token, int err, const struct be_why *why)
{
	struct txn_part *p = CONTAINER_OF(token, struct txn_part, committed);
	struct txn_intent *i = p->intent;
	struct transactions *all = i->all;

	PRE(p->is_sent && i->pending);
	p->is_sent = false;
	i->pending--;
	if (!err || err == -ESTALE) {
		p->end = 0;
	} else {
		mark_in_doubt(p);
		i->due_ms = all->host->mono_us / 1000 + BACKOFF_SHORT_MS;
	}
	if (i->is_gone && !i->pending)
		txn_intent_free(all, i);
}

/* Returns 0 if all in-sync replicas have synced the part, or -EINPROGRESS if on_committed() will
 * follow. */
static int sync_part(struct txn_part *p)
{
	int r;

	p->committed.done = on_committed;
	r = part_wait_internal(p->part, PART_STABLE, &p->committed);
	if (!r) {
		p->end = 0;
	} else if (r == -EINPROGRESS) {
		p->is_sent = true;
		p->intent->pending++;
	} else {
		mark_in_doubt(p);
	}
	return r;
}

/* Searches the log for the part. Returns -EINPROGRESS while the cursor waits. */
static int search_part(struct txn_part *p)
{
	struct part_reading got;
	struct cursor entries;
	struct txn_head h;
	int r = txn_head_decode(p->value.data, p->value.len, &h, &entries);

	if (r || part_cursor_is_waiting(&p->search))
		return r ? r : -EINPROGRESS;
	part_cursor_seek(&p->search, p->part, MAX(h.from, p->search.offset), INT64_MAX);
	r = txn_search(&p->search, sender_of(&h, p->idx), 0, &got);
	if (!r && got.batch)
		r = part_cursor_require_synced(&p->search, &got);
	if (r)
		return r;
	p->is_in_doubt = false;
	p->end = got.batch ? 0 : -1;
	return 0;
}

static int send_records(struct txn_part *p)
{
	struct part_appended done;
	struct be_why why = { 0 };
	struct record *recs = NULL;
	struct cursor entries;
	struct txn_head h;
	int r = txn_head_decode(p->value.data, p->value.len, &h, &entries);

	/* A part that may be stored already is searched for first. */
	PRE(p->intent->is_durable && p->end < 0 && !p->is_sent && !p->is_in_doubt);
	if (!r)
		r = txn_records(&entries, h.cnt, &recs);
	if (!r)
		r = part_open_to_append(p->part, &why);
	if (!r)
		r = part_append(p->part, PART_RECORDS(recs, h.cnt),
				&(struct part_origin){ .kind = ORIGIN_RESENT,
						       .sender = sender_of(&h, p->idx) },
				NULL, &done, &why);
	free(recs);
	return r ? r : sync_part(p);
}

static bool have_same_target(const struct txn_part *a, const struct txn_part *b)
{
	return a->hold && b->hold ? !memcmp(a->hold->group_id, b->hold->group_id, 16)
				  : a->part == b->part;
}

/* Whether the part may be sent now. To keep their order across leader changes, a transaction's
 * batches for one partition are sent one at a time. They also wait for the missing batches of
 * commits that were already acknowledged. */
static bool is_next(const struct transactions *all, const struct txn_intent *i,
		    const struct txn_part *p)
{
	LIST_FOREACH(at, &all->intents) {
		const struct txn_intent *before = LIST_ENTRY(at, struct txn_intent, link);

		LIST_FOREACH(pos, &before->parts) {
			const struct txn_part *other = LIST_ENTRY(pos, struct txn_part, link);

			if (other == p)
				return true;
			if (have_same_target(other, p) && other->end < 0 &&
			    (before == i || !before->session))
				return false;
		}
	}
	return true;
}

static bool is_over(const struct txn_part *p)
{
	return p->end >= 0 &&
	       (p->kind == TXN_RECORDS || !p->part || part_sync_copies(p->part, p->end));
}

static int append(struct transactions *all, struct txn_part *p)
{
	if (p->hold) {
		p->end = txn_hold_commit(all, p->hold) ? 0 : -1;
		return 0;
	}
	if (p->kind == TXN_OFFSETS)
		return txn_append_part(all, p);
	if (p->topic->deleted) {
		p->end = 0;
		return 0;
	}
	return p->is_in_doubt ? search_part(p) : send_records(p);
}

/* ---- Intents ---- */

static void schedule_retry(struct transactions *all, struct txn_intent *i, const struct txn_part *p,
			   int err)
{
	i->due_ms = all->host->mono_us / 1000 + (err == -EAGAIN ? POLL_MS : BACKOFF_SHORT_MS);
	if (err == -EAGAIN || i->is_late)
		return;
	i->is_late = true;
	LOG_AT(LOG_WARN, i->name, err, "committed, but not fully written to %s; retrying",
	       p->topic ? p->topic->name : "the offsets of a group");
}

static void advance(struct transactions *all, struct txn_intent *i, int64_t mono_ms)
{
	WORK_ON(OF_TRANSACTIONS, i->name);
	bool all_over = true;
	size_t cost = 0;

	if (txn_is_quarantined(i->name))
		i->due_ms = INT64_MAX;
	if (mono_ms < i->due_ms)
		return;
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);
		bool is_due = !i->done_ms && p->end < 0 && !p->is_sent && cost < TXN_SLICE_COST &&
			      is_next(all, i, p);
		int r = is_due ? append(all, p) : 0;

		if (is_due && p->is_sent)
			cost += txn_part_cost(p);
		if (r && r != -EINPROGRESS)
			schedule_retry(all, i, p, r);
		all_over &= is_over(p);
	}
	if (!i->done_ms && !all_over) {
		txn_answer_late(all, i);
		return;
	}
	if (!i->done_ms)
		txn_done(all, i);
	if (!txn_remove_all(all, i))
		txn_intent_free(all, i);
	else
		i->due_ms = mono_ms + BACKOFF_SHORT_MS;
}

/* A broker may coordinate many shards, and checks each one in every round. */
static bool is_idle(const struct transactions *all)
{
	const struct txn_kafka *k = &all->kafka;

	return !all->waiting.len && list_is_empty(&all->intents) && list_is_empty(&all->holds) &&
	       list_is_empty(&all->aborts) && list_is_empty(&k->commits) &&
	       list_is_empty(&k->copied) && list_is_empty(&k->discarded);
}

void txn_look(struct transactions *all)
{
	struct be_partition *home;
	int64_t mono_ms;

	if (all->is_away || is_idle(all) || txn_home(all, &home))
		return;
	mono_ms = all->host->mono_us / 1000;
	txn_kafka_step(all, mono_ms);
	LIST_FOREACH_SAFE(pos, tmp, &all->intents) {
		struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, link);

		if (i->step == SLICE_WRITE)
			continue;
		i->is_durable = i->is_durable || part_sync_copies(home, i->end);
		if (i->is_durable)
			advance(all, i, mono_ms);
		else
			txn_answer_late(all, i);
	}
	if (all->waiting.len && mono_ms >= all->wake_ms) {
		all->wake_ms = mono_ms + POLL_MS;
		txn_wake(all);
	}
	txn_holds_step(all, home);
}

void txn_schedule_look(const struct transactions *all, int64_t mono_ms)
{
	struct timers *timers = &all->host->timers;

	if (all->waiting.len)
		timers_wake_at(timers, MAX(all->wake_ms, mono_ms + 1));
	/* Replication progress arrives in messages, which trigger a check. The timer is a
	 * fallback. */
	LIST_FOREACH(pos, &all->intents) {
		const struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, link);

		timers_wake_at(timers, i->is_durable ? MAX(i->due_ms, mono_ms + 1)
						     : mono_ms + REPLICATION_POLL_MS);
	}
}

/* ---- Failover ---- */

static void leave(struct transactions *all, struct txn_intent *i)
{
	struct txn_session *s = i->session;
	struct completion *token = i->token;

	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (p->search.part)
			part_cursor_cancel(&p->search);
		if (p->group && !p->hold && p->end < 0)
			coordinator_hold_offsets(all->host->groups, p->group, false);
	}
	i->session = NULL;
	i->id = NULL;
	i->token = NULL;
	i->slot = UINT32_MAX;
	i->is_gone = true;
	list_remove(&i->link);
	list_remove(&i->delayed);
	if (!i->pending)
		txn_intent_free(all, i);
	if (s) {
		txn_drop(all, s);
		txn_unref(all->host, &s->be);
	}
	if (token && all->host->fs)
		complete(token, -EHOSTUNREACH, NULL);
}

void txn_give_up(struct transactions *all)
{
	if (!all || all->is_away)
		return;
	all->is_away = true;
	txn_holds_clear(all, false);
	LIST_FOREACH_SAFE(pos, tmp, &all->intents)
		leave(all, LIST_ENTRY(pos, struct txn_intent, link));
	txn_kafka_clear(all, false);
	txn_clear(all);
	for (uint32_t i = 0; i < all->slot_words; i++)
		all->slots[i] = (struct txn_slots){ 0 };
	txn_wake(all);
}

/* Takes over one part of a loaded intent. Offsets are committed immediately. */
static int take_part(struct transactions *all, struct txn_part *p)
{
	WORK_ON(OF_TRANSACTIONS, p->intent->name);
	struct cursor entries;
	bool is_there = false;
	struct txn_head h;
	int r = txn_head_decode(p->value.data, p->value.len, &h, &entries);

	if (r)
		return r;
	p->kind = h.kind == TXN_HELD ? TXN_OFFSETS : h.kind;
	p->cnt = h.cnt;
	if (h.kind == TXN_HELD)
		return txn_hold_load(all, h.id, &entries, &p->hold);
	if (p->kind == TXN_OFFSETS) {
		r = coordinator_offsets_log(all->host->groups, h.id, &p->part);
		if (!r && p->part)
			r = txn_find_batch(p->part, MAX(h.from, part_view(p->part)->start),
					   h.number, p->idx, &is_there);
		if (!r && is_there)
			p->end = part_written(p->part);
		if (!r && !is_there && !txn_is_quarantined(p->intent->name))
			r = txn_append_part(all, p);
		/* The offsets of a quarantined group are retried later. */
		return r == -ENOTRECOVERABLE ? 0 : r;
	}
	p->topic = host_stored_topic(all->host, h.id);
	if (!p->topic) {
		p->end = 0;
		return 0;
	}
	topic_ref(p->topic);
	if (h.partition >= p->topic->part_cnt)
		return -EBADMSG;
	p->part = p->topic->parts[h.partition];
	mark_in_doubt(p);
	return 0;
}

static int take_intents(struct transactions *all)
{
	unsigned cnt = 0;
	int r = 0;

	LIST_FOREACH(pos, &all->intents) {
		struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, link);

		i->is_durable = true;
		i->since_ms = all->host->mono_us / 1000;
		i->id = txn_find(all, i->name);
		if (i->id)
			i->id->commit_cnt++;
		LIST_FOREACH(at, &i->parts) {
			struct txn_part *p = LIST_ENTRY(at, struct txn_part, link);

			p->intent = i;
			r = r ? r : take_part(all, p);
		}
		cnt++;
	}
	if (cnt && !r)
		LOG_AT(LOG_INFO, "transactions", 0,
		       "resuming %u commits of the previous coordinator", cnt);
	return r;
}

int txn_take_over(struct transactions *all)
{
	struct be_partition *home;
	bool was;
	int r;

	all->is_away = false;
	was = part_may_block(all->host->parts, true);
	r = txn_home(all, &home);
	if (!r)
		r = txn_read(all, home);
	if (!r)
		r = txn_drop_moved(all);
	if (!r)
		r = take_intents(all);
	if (!r)
		r = txn_kafka_recover(all);
	part_may_block(all->host->parts, was);
	all->serials.last += MAX(SERIALS_MARGIN, SERIALS_MARGIN_PER_SHARD * all->shards->cnt);
	if (r)
		txn_give_up(all);
	return r;
}
