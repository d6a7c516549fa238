/*
 * Transactions in a cluster. The leader of a shard's partition of __consumer_offsets coordinates
 * it. Every mount forwards its requests under transactions/ to that broker.
 *
 * A transaction is committed once all in-sync replicas have synced its decision. This coordinator
 * or the next one then appends its records.
 *
 * While this broker coordinates all groups, it commits a transaction's offsets directly, before it
 * reports any offset. Otherwise the group's coordinator holds them (transactions_holds.c).
 */
#include "daemon/coordinators/transactions/transactions_impl.h"

#include "lib/base/log.h"

#include <errno.h>

/* How often waiting requests are retried. */
#define POLL_MS 2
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

/* Returns -EINPROGRESS until the log is durable up to `end`, or -EHOSTUNREACH if that takes long.
 */
static int poll_durable(const struct transactions *all, struct be_partition *home, int64_t end,
			int64_t since_ms)
{
	int64_t waited_ms = all->host->mono_us / 1000 - since_ms;

	if (part_sync_copies(home, end))
		return 0;
	return waited_ms < all->host->options->config.request_timeout_ms ? -EINPROGRESS
									 : -EHOSTUNREACH;
}

/* A replica may have a decision that this log lacks. That replica can still be elected until a
 * record of this coordinator is durable. */
int txn_settle(struct transactions *all)
{
	struct be_partition *home;
	int r;

	if (!all->shards->mode->has_successors)
		return 0;
	r = txn_home(all, &home);
	if (r || !tenure_needs_proof(home))
		return r;
	if (part_written(home) == all->inherited_end) {
		all->since_ms = all->host->mono_us / 1000;
		r = txn_write_marker(all) ? -EHOSTUNREACH : 0;
	}
	return r ?: poll_durable(all, home, all->inherited_end + 1, all->since_ms);
}

int be_txn_settle(struct be_transaction *t)
{
	return txn_settle(txn_shard_of(t));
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
		id->new_end = r || !tenure_needs_proof(home) ? 0 : part_written(home);
		id->new_ms = all->host->mono_us / 1000;
	}
	if (r || !id->new_end)
		return r;
	/* The next coordinator must know the newest session, whichever client reaches it first. */
	r = poll_durable(all, home, id->new_end, id->new_ms);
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
	return r ?: part_sync_copies(home, id->begun_end) ? 0 : -EINPROGRESS;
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

/* ---- Background work ---- */

/* A broker may coordinate many shards, and checks each one in every round. */
static bool is_idle(const struct transactions *all)
{
	const struct txn_stages *k = &all->stages;

	return !all->waiting.len && list_is_empty(&all->holds) && list_is_empty(&all->aborts) &&
	       list_is_empty(&k->commits) && list_is_empty(&k->copied) &&
	       list_is_empty(&k->discarded);
}

void txn_look(struct transactions *all)
{
	struct be_partition *home;
	int64_t mono_ms;

	if (all->is_away || is_idle(all) || txn_home(all, &home))
		return;
	mono_ms = all->host->mono_us / 1000;
	txn_stages_step(all, mono_ms);
	txn_poll_waiting(all, mono_ms);
	txn_holds_step(all, home);
}

void txn_poll_waiting(struct transactions *all, int64_t mono_ms)
{
	if (all->waiting.len && mono_ms >= all->wake_ms) {
		all->wake_ms = mono_ms + POLL_MS;
		txn_wake(all);
	}
	if (all->waiting.len)
		timers_wake_at(&all->host->timers, MAX(all->wake_ms, mono_ms + 1));
}

/* ---- Failover ---- */

void txn_give_up(struct transactions *all)
{
	if (!all || all->is_away)
		return;
	all->is_away = true;
	txn_holds_clear(all, false);
	txn_stages_clear(all, false);
	txn_clear(all);
	txn_wake(all);
}

int txn_take_over(struct transactions *all)
{
	struct be_partition *home;
	int r;

	all->is_away = false;
	r = txn_home(all, &home);
	if (!r) {
		all->inherited_end = part_written(home);
		all->since_ms = all->host->mono_us / 1000;
		r = txn_read(all, home);
	}
	if (!r)
		r = txn_drop_moved(all);
	if (!r)
		r = txn_stages_recover(all);
	all->serials.last += MAX(SERIALS_MARGIN, SERIALS_MARGIN_PER_SHARD * all->shards->cnt);
	if (r)
		txn_give_up(all);
	else if (!list_is_empty(&all->stages.commits))
		LOG_AT(LOG_INFO, "transactions", 0, "resuming commits of the previous coordinator");
	return r;
}
