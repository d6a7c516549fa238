/*
 * Reads the staged batches of a transaction, and decides what happens if one is unreadable.
 *
 * A Kafka producer's batches are verified before the decision to commit, and again by a coordinator
 * that resumes the commit. Before the decision, an unreadable batch aborts the transaction unless
 * another replica can repair it. After the decision, it *stops* the commit: no partition receives
 * further records until the batch is readable again, or an operator chooses to skip it.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "lib/base/hash.h"
#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Reading ---- */

/* Whether the record has the entries that were staged. */
static bool get_entries(const struct txn_stage *st, const struct staged_batch *sb,
			const struct record *rec, struct word *ret)
{
	struct stage_record staged = { .entries = rec->value, .len = rec->value_len };
	int64_t number;

	if (rec->value_len == RECORD_NULL ||
	    (st->is_intent
		     ? intent_decode_part(rec, 0, &staged, &number)
		     : sb->is_home && stage_record_decode(rec->value, rec->value_len, &staged)))
		return false;
	*ret = (struct word){ (const char *)staged.entries, staged.len };
	return staged.entries && staged.len == sb->len &&
	       hash_xxh3(staged.entries, staged.len) == sb->hash;
}

int stage_read(struct txn_stage *st, const struct staged_batch *sb, struct word *ret,
	       struct be_why *why)
{
	uint32_t partition = sb->is_home ? 0 : data_partition(sb->at);
	struct be_partition *log = txn_data_log(st->all, partition);
	int64_t at = sb->at - data_base(partition);
	struct part_reading got;
	enum part_result result;

	*why->text = '\0';
	if (st->session) {
		*ret = (struct word){ (const char *)sb->buffered, sb->len };
		return 0;
	}
	if (sb->is_home ? txn_home(st->all, &log) : !log)
		return -EHOSTUNREACH;
	result = part_cursor_get(&st->cursor, log, at, &got);
	if (result == READ_RECORDS && get_entries(st, sb, got.recs, ret))
		return 0;
	if (result == READ_NOT_YET)
		return got.err;
	if (result == READ_END && st->commit.state < COMMIT_APPENDING && part_is_led(log) &&
	    at < part_written(log))
		return -EBUSY;
	snprintf(why->text, sizeof(why->text), "%.64s-%u, offset %lld: %.280s", log->topic->name,
		 log->number, (long long)at, got.err ? got.why.text : "the record is missing");
	if (result == READ_UNAVAILABLE)
		return got.err;
	/* A replica that has lost the end of the log without knowing it learns that later. */
	st->may_repair = (result == READ_DAMAGED || result == READ_END) && part_may_repair(log);
	part_cursor_refresh(&st->cursor);
	return -EIO;
}

int lane_verify(struct txn_lane *l, int64_t *budget, struct be_why *why)
{
	if (!l->part || l->part->topic->deleted)
		return 0;
	for (l->verified_cnt = MAX(l->verified_cnt, l->target.stored_cnt); l->verified_cnt < l->cnt;
	     l->verified_cnt++) {
		struct word entries = { 0 };
		int r = *budget > 0
				? stage_read(l->stage, &l->batches[l->verified_cnt], &entries, why)
				: -EINPROGRESS;

		if (r)
			return r;
		*budget -= COMMIT_READ_COST + (int64_t)entries.len;
	}
	return 0;
}

/* ---- Before the decision ---- */

static int abort_unreadable(struct txn_stage *st, const struct be_why *why)
{
	struct txn_id *id = st->id;
	int r = txn_producer_fail(st->all, id, "one of its batches is unreadable");

	if (r)
		return r;
	host_tell(id->all->host, -EIO, id->be.uid, "transactions",
		  "transaction %s is aborted, because a staged batch is unreadable: %s",
		  id->be.name, why->text);
	return -ECONNABORTED;
}

/* An unreachable replica is only a warning, because a shutdown also ends remote reads that way. */
static void report_delay(struct txn_stage *st, int err, const struct be_why *why)
{
	struct host *host = st->all->host;
	char text[sizeof(st->id->be.name) + sizeof(why->text) + 80];

	snprintf(text, sizeof(text),
		 "transaction %s cannot commit until its staged batches are readable: %s",
		 st->id->be.name, why->text);
	LOG_AT(err == -EHOSTUNREACH ? LOG_WARN : LOG_ERROR, "transactions", err, "%s", text);
	host->ops->note(host, err, st->uid, "transactions", text);
}

int stage_verify(struct txn_stage *st, struct completion *token)
{
	struct parts *parts = st->all->host->parts;
	int64_t budget = STAGE_SLICE_BYTES;
	struct be_why why;
	int r = 0;

	/* Until the decision, only the producer waits for the disk. */
	st->cursor.flags |= CURSOR_NONBLOCKING;
	for (uint32_t i = 0; !r && i < st->lane_cnt; i++)
		r = lane_verify(st->lanes[i], &budget, &why);
	st->cursor.flags &= ~CURSOR_NONBLOCKING;
	if (r == -EINPROGRESS)
		return parts_take_turn(parts, token);
	if (r == -EAGAIN)
		return stage_await(st, token);
	if (r == -EBUSY)
		return r;
	if (r == -EIO && !st->may_repair)
		return abort_unreadable(st, &why);
	if (r && !st->is_delayed)
		report_delay(st, r, &why);
	st->is_delayed = r;
	/* The producer repeats the request. */
	return r ? -EBUSY : 0;
}

/* ---- After the decision ---- */

void stage_stop(struct txn_stage *st, const char *cause)
{
	struct host *host = st->all->host;
	char text[TOPIC_NAME_MAX + 32];
	struct be_partition *home;

	PRE(st->commit.state >= COMMIT_APPENDING && !st->skips);
	st->stopped_ms = host->mono_us / 1000 + BACKOFF_LONG_MS;
	stage_wake(st, -EBUSY);
	if (st->is_stopped)
		return;
	st->is_stopped = true;
	if (!cause && !txn_home(st->all, &home)) {
		snprintf(text, sizeof(text), "%s-%u is corrupt", home->topic->name, home->number);
		cause = text;
	}
	host_tell(
		host, -EIO, st->uid, "transactions",
		"the commit of transaction %.100s is stopped until its staged data is repaired, or "
		"until skip-corrupt is written to cluster/control on broker %u: %.240s",
		st->name, host->options->node, cause ? cause : "");
}

void stage_restart(struct txn_stage *st)
{
	if (st->is_stopped)
		LOG_AT(LOG_INFO, st->name, 0, "the stopped commit continues");
	st->is_stopped = false;
	st->stopped_ms = 0;
}

bool stage_record_is_skip(const struct stage_record *r)
{
	static const uint8_t no_group[16];

	return r->kind == TXN_OFFSETS && !memcmp(r->id, no_group, sizeof(no_group));
}

/* If this record is lost, the commit only stops again. */
static int write_skip(struct txn_stage *st)
{
	const struct stage_record skip = {
		.kind = TXN_OFFSETS, .partition = LANE_OF_GROUP, .cnt = 1, .len = 1, .data_at = -1
	};
	uint8_t key[TXN_KEY_MAX];
	struct buf value = { 0 };
	struct record rec;
	int r;

	stage_record_put(&value, &skip);
	buf_put_u8(&value, 0);
	rec = stage_keyed(st, st->cnt + 1, &value, key);
	r = buf_err(&value);
	if (!r)
		r = txn_append_home(st->all, &rec, 1, NULL);
	buf_fini(&value);
	st->cnt += !r;
	return r;
}

struct recount {
	const struct txn_stage *stage;
	bool *is_readable; /* by index, from 1 */
};

static int recount(void *ctx, const struct txn_key *k, const struct record *rec)
{
	const struct recount *c = ctx;

	if (k->type == TXN_KEY_STAGE && k->slot == c->stage->slot && k->idx <= c->stage->cnt)
		c->is_readable[k->idx] = rec->value_len != RECORD_NULL && !txn_is_corrupt(rec);
	return 0;
}

/* Records that were missing at the load are not read again, so a skip would drop them even if they
 * have been restored since. */
static int check_still_missing(const struct txn_stage *st, struct be_why *why)
{
	struct recount c = { st, calloc((size_t)st->cnt + 1, sizeof(bool)) };
	struct txn_corruption corrupt = { 0 };
	struct be_partition *home;
	uint32_t cnt = 0;
	int r = c.is_readable ? txn_home(st->all, &home) : -ENOMEM;

	if (!r)
		r = txn_scan(st->all, home, recount, &c, &corrupt);
	for (uint32_t i = 1; !r && i <= st->cnt; i++)
		cnt += c.is_readable[i];
	free(c.is_readable);
	if (r || cnt <= st->loaded_cnt)
		return r;
	return why_fail(why, -EBUSY,
			"staged batches are readable again: reload or restart this broker instead");
}

int transactions_skip_corrupt(struct host *host, const char *name, uint32_t uid, bool applies,
			      struct be_why *why)
{
	struct transactions *all = transactions_for(host, name);
	bool has_any = false;

	if (!all || all->is_away)
		return why_fail(
			why, -ENOENT,
			"this broker does not coordinate the transactional ID %.200s; use the "
			"broker that reports the stopped commit in errors",
			name);
	LIST_FOREACH_ENTRY(struct txn_stage, st, &all->stages.commits, link) {
		int r;

		if (!st->is_stopped || strcmp(st->name, name) != 0)
			continue;
		has_any = true;
		if (applies)
			r = st->is_intent ? 0 : write_skip(st);
		else
			r = st->missing_cnt ? check_still_missing(st, why) : 0;
		if (r)
			return r;
		if (!applies)
			continue;
		host_tell(host, -EIO, st->uid, "transactions",
			  "user %u has let transaction %s commit without its unreadable batches",
			  uid, name);
		st->skips = true;
		stage_restart(st);
		host_wake(all->host);
	}
	if (has_any)
		return 0;
	return why_fail(why, -ENOENT, "the transactional ID %.250s has no stopped commit", name);
}
