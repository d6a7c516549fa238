/*
 * Writes the intent of a large commit in slices and, on a single broker, appends the parts of every
 * commit. Large commits run one at a time, in the order of their heads, which recovery follows too.
 *
 * A large intent starts with its head and an OPEN part. The other parts follow, and the tombstone
 * of the OPEN part *seals* the intent. An intent that is loaded without its seal is discarded.
 *
 * Between slices, the appended records are hidden (part_hide()), so readers get all of them at
 * once, and other appends to those partitions wait.
 */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/log.h"

#include <errno.h>

static int64_t now_of(const struct transactions *all)
{
	return all->host->mono_us / 1000;
}

bool txn_is_large(const struct txn_intent *i)
{
	size_t cost = 0;

	LIST_FOREACH(pos, &i->parts)
		cost += txn_part_cost(LIST_ENTRY(pos, struct txn_part, link));
	return cost > TXN_SLICE_COST;
}

/* ---- Delayed intents ---- */

/* Recovery takes a part for stored if its log starts past `from`, so the start must stay. */
static void set_pins(const struct txn_intent *i, bool pins)
{
	LIST_FOREACH(pos, &i->parts) {
		const struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);
		struct plog *log = p->topic && !i->all->host->cluster ? p->part->log : NULL;

		if (log)
			log->pinned_offset = pins ? MIN(log->pinned_offset, p->from) : INT64_MAX;
	}
}

void txn_delay(struct txn_intent *i)
{
	if (!list_is_empty(&i->delayed))
		return;
	list_put(&i->all->delayed, &i->delayed);
	set_pins(i, true);
	i->all->slice_ms = MIN(i->all->slice_ms, now_of(i->all));
	host_wake(i->all->host);
}

static void end_delay(struct txn_intent *i)
{
	if (list_is_empty(&i->delayed))
		return;
	list_remove(&i->delayed);
	set_pins(i, false);
	LIST_FOREACH(pos, &i->all->delayed)
		set_pins(LIST_ENTRY(pos, struct txn_intent, delayed), true);
}

static struct txn_intent *first_large(const struct transactions *all)
{
	LIST_FOREACH(pos, &all->delayed) {
		struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, delayed);

		if (i->step != SLICE_NONE)
			return i;
	}
	return NULL;
}

/* ---- Appending the parts ---- */

static bool meets_hidden(const struct txn_intent *i)
{
	LIST_FOREACH(pos, &i->parts) {
		const struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (p->topic && p->part->is_hidden)
			return true;
	}
	return false;
}

static int append_each(struct txn_intent *i)
{
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);
		int r = p->end < 0 ? txn_append_part(i->all, p) : 0;

		if (!r)
			continue;
		if (!i->is_late)
			LOG_AT(LOG_WARN, i->session ? i->session->be.name : "a transaction", r,
			       "committed, but not fully written to %s; retrying",
			       p->topic ? p->topic->name : "the offsets of a group");
		i->is_late = true;
		return r;
	}
	return 0;
}

static int append_missing(struct txn_intent *i)
{
	int r = append_each(i);

	part_tie_seal(&i->tie);
	return r;
}

/* Returns true if the response must wait for a sync that flush.messages requires. The intent is
 * durable already, but its writer expects the records to be visible. */
static bool awaits_flush(struct txn_intent *i)
{
	LIST_FOREACH(pos, &i->parts) {
		const struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (i->session && p->topic && part_must_sync(p->part, PART_WRITTEN, p->end) &&
		    part_wait_internal(p->part, PART_STABLE, &i->synced) == -EINPROGRESS)
			return true;
	}
	return false;
}

// NOLINTBEGIN(clang-analyzer-core.StackAddressEscape): work_end() resets it.
void txn_finish(struct transactions *all, struct txn_intent *i)
{
	WORK_ON(OF_TRANSACTIONS, i->name);
	PRE(i->step == SLICE_NONE || i->step == SLICE_APPEND);
	i->is_durable = true;
	if (i->step == SLICE_APPEND) {
		all->slice_ms = now_of(all);
		host_wake(all->host);
	} else if (meets_hidden(i)) {
		txn_delay(i);
		i->due_ms = now_of(all) + 1;
	} else if (append_missing(i)) {
		txn_delay(i);
		i->due_ms = now_of(all) + BACKOFF_SHORT_MS;
		txn_answer_late(all, i);
	} else if (awaits_flush(i)) {
		i->due_ms = INT64_MAX;
	} else {
		end_delay(i);
		txn_done(all, i);
	}
}
// NOLINTEND(clang-analyzer-core.StackAddressEscape)

/* The caller appends the missing parts before any reader runs. */
static void show(struct txn_intent *i)
{
	PRE(i->step == SLICE_APPEND && i->is_durable);
	i->step = SLICE_NONE;
	LIST_FOREACH(pos, &i->parts) {
		struct txn_part *p = LIST_ENTRY(pos, struct txn_part, link);

		if (p->topic)
			part_show(p->part);
	}
}

void transactions_hurry(struct txn_shards *shards)
{
	struct transactions *all = shards->v[0];
	struct txn_intent *i = first_large(all);

	if (all->is_in_slice)
		return;
	PRE(i);
	show(i);
	/* The response can resume other requests, so the next tick sends it. */
	i->due_ms = now_of(all) + (append_missing(i) ? BACKOFF_SHORT_MS : 0);
}

/* Offsets cannot be hidden, so txn_finish() commits them. It also retries a failed append. */
static void append_slice(struct txn_intent *i)
{
	size_t cost = 0;
	int r = 0;

	i->all->is_in_slice = true;
	for (; !r && i->next != &i->parts && cost < TXN_SLICE_COST; i->next = i->next->next) {
		struct txn_part *p = LIST_ENTRY(i->next, struct txn_part, link);

		if (!p->topic)
			continue;
		cost += txn_part_cost(p);
		part_hide(p->part);
		r = txn_append_part(i->all, p);
		if (!r)
			buf_fini(&p->value);
	}
	i->all->is_in_slice = false;
	if (!r && i->next != &i->parts)
		return;
	show(i);
	txn_finish(i->all, i);
}

/* ---- Writing the intent ---- */

/* If the sync cannot be started, the next slice tries again. */
static void sync_intent(struct txn_intent *i)
{
	struct be_partition *home;
	int r = txn_home(i->all, &home) ?: part_wait_internal(home, PART_STABLE, &i->synced);

	if (r && r != -EINPROGRESS)
		return;
	i->step = SLICE_APPEND;
	i->next = i->parts.next;
	i->is_durable = !r;
}

static void write_slice(struct txn_intent *i)
{
	struct be_partition *home;
	int r = txn_home(i->all, &home) ?: txn_write_parts(i);

	if (!r && i->next != &i->parts)
		return;
	if (!r)
		r = txn_seal(i);
	if (r) {
		end_delay(i);
		txn_reopen(i, r);
	} else if (i->all->host->cluster) {
		end_delay(i);
		i->step = SLICE_NONE;
		i->end = part_written(home);
		i->due_ms = 0;
	} else {
		i->step = SLICE_SYNC;
	}
}

static struct txn_intent *first_unsealed(const struct transactions *all)
{
	LIST_FOREACH(pos, &all->delayed) {
		struct txn_intent *i = LIST_ENTRY(pos, struct txn_intent, delayed);

		if (i->step == SLICE_WRITE)
			return i;
	}
	return NULL;
}

void transactions_seal(struct txn_shards *shards)
{
	struct transactions *all;
	struct txn_intent *i;

	EACH_SHARD(all, shards)
	{
		while (!all->is_away && (i = first_unsealed(all)))
			write_slice(i);
	}
}

void txn_slice(struct transactions *all, int64_t mono_ms)
{
	struct txn_intent *i;

	if (!timers_is_due(&all->host->timers, all->slice_ms))
		return;
	i = first_large(all);
	all->slice_ms = mono_ms + 1;
	if (i && i->step == SLICE_WRITE)
		write_slice(i);
	else if (i && i->step == SLICE_SYNC)
		sync_intent(i);
	else if (i && i->is_durable)
		append_slice(i);
	else
		all->slice_ms = INT64_MAX;
}
