/*
 * The shards of the transactional ids on this broker. A shard follows the tenure of the groups'
 * shard with the same number, and keeps its records in the same partition of __consumer_offsets.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "daemon/coordinators/producers/producers.h"
#include "daemon/core/health.h"
#include "lib/base/clock.h"
#include "lib/base/metrics.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The shortest and longest interval between scans for expired ids. */
#define EXPIRY_MIN_MS 1000
#define EXPIRY_MAX_MS 600000

/* ---- Startup and shutdown ---- */

static const struct txn_mode single_mode = {
	.topic = PRODUCERS_TOPIC,
	.commit_flags = COMMIT_ATOMIC | COMMIT_USES_RESERVE,
	.bytes_max = UINT64_MAX,
	.restart_text = "the broker restarted",
};
static const struct txn_mode cluster_mode = {
	.topic = OFFSETS_TOPIC,
	.key_flag = GROUP_KEY_OTHER,
	.bytes_max = 32 * MIB,
	.restart_text = "its coordinator stopped or changed",
	.has_successors = true,
};

static struct transactions *txn_new(struct txn_shards *shards, uint32_t shard)
{
	struct transactions *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->host = shards->host;
	all->shards = shards;
	all->shard = shard;
	list_init(&all->open);
	list_init(&all->holds);
	list_init(&all->aborts);
	txn_stages_init(&all->stages);
	all->is_away = true;
	return all;
}

static void txn_free(struct transactions *all)
{
	txn_holds_clear(all, true);
	txn_stages_clear(all, true);
	txn_clear(all);
	serials_fini(&all->serials);
	buf_fini(&all->waiting);
	buf_fini(&all->scratch);
	buf_fini(&all->old_blocks);
	free(all->slots);
	free(all->ids);
	free(all);
}

static int get_shard(struct txn_shards *shards, uint32_t shard, struct transactions **ret)
{
	uint32_t cnt = coordinator_shard_cnt(shards->host->groups);

	PRE(shard < cnt);
	if (cnt > shards->cnt) {
		struct transactions **v =
			reallocarray(shards->v, cnt, sizeof(struct transactions *));

		if (!v)
			return -ENOMEM;
		shards->v = v;
		while (shards->cnt < cnt)
			v[shards->cnt++] = NULL;
	}
	if (!shards->v[shard])
		shards->v[shard] = txn_new(shards, shard);
	*ret = shards->v[shard];
	return *ret ? 0 : -ENOMEM;
}

int transactions_open(struct host *host, struct txn_shards **ret, char *sentence)
{
	struct txn_shards *shards = calloc(1, sizeof(*shards));
	struct transactions *all;
	int r;

	if (!shards)
		return -ENOMEM;
	shards->host = host;
	shards->mode = host->cluster ? &cluster_mode : &single_mode;
	commit_engine_init(&shards->engine, host->parts, &host->timers);
	r = get_shard(shards, 0, &all);
	if (!r && shards->mode == &single_mode)
		r = txn_load(all, sentence);
	if (r)
		transactions_free(shards);
	else
		*ret = shards;
	return r;
}

void transactions_free(struct txn_shards *shards)
{
	struct transactions *all;

	EACH_SHARD(all, shards)
	txn_free(all);
	if (!shards)
		return;
	commit_engine_fini(&shards->engine);
	tally_fini(&shards->bytes);
	tally_fini(&shards->staged_bytes);
	tally_fini(&shards->staged_memory);
	free(shards->v);
	free(shards);
}

/* ---- In a cluster ---- */

int transactions_take_over(struct txn_shards *shards, uint32_t shard, char *sentence)
{
	struct transactions *all;
	int r;

	if (!shards)
		return 0;
	r = get_shard(shards, shard, &all);
	if (!r)
		r = txn_take_over(all);
	if (r)
		snprintf(sentence, SENTENCE_MAX, "cannot load committed transactions: %s",
			 log_errno_name(r));
	return r;
}

void transactions_give_up(struct txn_shards *shards, uint32_t shard)
{
	txn_give_up(transactions_at(shards, shard));
}

void transactions_on_hold(struct txn_shards *shards, uint32_t node, const struct hold_message *m)
{
	uint32_t cnt = coordinator_shard_cnt(shards->host->groups);
	struct transactions *all = transactions_at(shards, hold_shard(m->token) % cnt);

	if (all)
		txn_on_hold(all, node, m);
}

void transactions_look(struct txn_shards *shards)
{
	struct transactions *all;

	EACH_SHARD(all, shards)
	txn_look(all);
	if (shards)
		txn_switch_step(shards);
}

/* ---- Background work ---- */

static void expire(struct transactions *all, int64_t now_ms, int64_t mono_ms)
{
	int64_t keep_ms = all->host->config.transactional_id_expiration_ms;
	int64_t wait_ms = MIN(keep_ms, EXPIRY_MAX_MS);

	/* Skip the first scan after loading, so that sessions can resume ids with old records. */
	for (uint32_t i = all->expiry_ms ? all->id_cnt : 0; i--;) {
		struct txn_id *id = all->ids[i];
		bool is_used = id->session || id->commit_cnt || txn_producer_is_open(id) ||
			       txn_is_quarantined(id->be.name);
		int64_t used_ms = is_used ? now_ms : id->be.changed_ms;
		int64_t left_ms = clock_add(used_ms, keep_ms) - now_ms;

		/* Refresh the record now and then, because its time decides expiry after a
		 * restart. */
		if ((left_ms <= 0 || used_ms - id->persisted_ms > keep_ms / 8) &&
		    txn_write_id(all, id, left_ms <= 0))
			break;
		if (left_ms > 0) {
			wait_ms = MIN(wait_ms, left_ms);
			continue;
		}
		LOG_AT(LOG_INFO, id->be.name, 0, "the transactional id expired");
		txn_unlink_id(all, id);
	}
	all->expiry_ms = mono_ms + MAX(wait_ms, EXPIRY_MIN_MS);
}

static void txn_tick(struct transactions *all, int64_t now_ms, int64_t mono_ms)
{
	if (all->is_away)
		return;
	txn_stages_step(all, mono_ms);
	if (all->id_cnt && timers_is_due(&all->host->timers, all->expiry_ms))
		expire(all, now_ms, mono_ms);
	txn_poll_waiting(all, mono_ms);
}

void transactions_tick(struct txn_shards *shards, int64_t now_ms, int64_t mono_ms)
{
	struct transactions *all;

	EACH_SHARD(all, shards)
	txn_tick(all, now_ms, mono_ms);
}

static int64_t oldest_stage_ms(const struct list *stages)
{
	int64_t oldest_ms = INT64_MAX;

	LIST_FOREACH_ENTRY(const struct txn_stage, st, stages, link)
		oldest_ms = MIN(oldest_ms, st->is_resumed ? INT64_MIN : st->opened_ms);
	return oldest_ms;
}

static bool writes_to_erasing_topic(const struct txn_stage *st)
{
	for (uint32_t i = 0; i < st->lane_cnt; i++) {
		const struct txn_lane *l = st->lanes[i];

		if (l->partition != LANE_OF_GROUP && l->part && l->part->topic->erasure.pending_cnt)
			return true;
	}
	return false;
}

/* An open transaction may have staged an erased key, and may still abort. */
static int64_t oldest_open_ms(const struct list *open)
{
	int64_t oldest_ms = INT64_MAX;

	LIST_FOREACH_ENTRY(const struct txn_stage, st, open, link)
		if (writes_to_erasing_topic(st))
			oldest_ms = MIN(oldest_ms, st->opened_ms);
	return oldest_ms;
}

int64_t transactions_oldest_commit_ms(struct txn_shards *shards, uint32_t shard)
{
	struct transactions *all = shard < shards->cnt ? shards->v[shard] : NULL;
	struct be_partition *home;

	if (!all || txn_home(all, &home))
		return INT64_MIN;
	/* An erasure also waits for the tombstones of the discarded stages. */
	return MIN(MIN(oldest_stage_ms(&all->stages.commits), oldest_stage_ms(&all->stages.copied)),
		   MIN(oldest_stage_ms(&all->stages.discarded), oldest_open_ms(&all->stages.open)));
}

static void report_stopped(const struct txn_stage *st, struct health *h)
{
	struct acl_object on = { ACL_TRANSACTIONAL_ID, st->name, st->uid, .mode = 0700 };

	if (st->id)
		on = *ACL_OBJECT(ACL_TRANSACTIONAL_ID, &st->id->be);
	health_report(h, HEALTH_COMMIT_STOPPED, (struct health_object){ .on = &on }, 0,
		      "broker %u cannot read the staged records of a commit",
		      st->all->host->options->node);
}

void transactions_health(const struct txn_shards *shards, struct health *h)
{
	const struct transactions *all;

	EACH_SHARD(all, shards)
	{
		LIST_FOREACH(pos, &all->stages.commits)
			if (LIST_ENTRY(pos, struct txn_stage, link)->is_stopped)
				report_stopped(LIST_ENTRY(pos, struct txn_stage, link), h);
	}
}

void transactions_metrics(const struct txn_shards *shards, struct buf *out)
{
	const struct transactions *all;
	uint64_t open = 0, id_cnt = 0, stopped = 0;

	EACH_SHARD(all, shards)
	{
		id_cnt += all->id_cnt;
		LIST_FOREACH(pos, &all->open)
			open++;
		LIST_FOREACH(pos, &all->stages.open)
			open++;
		LIST_FOREACH(pos, &all->stages.commits)
			stopped += LIST_ENTRY(pos, struct txn_stage, link)->is_stopped;
	}
	if (!id_cnt)
		return;
	metrics_number(out, "topicfs_transactions_open", "gauge", "", "Open transactions.", open);
	metrics_number(out, "topicfs_transaction_buffer_bytes", "gauge", "bytes",
		       "Uncommitted data buffered by open transactions.", shards->bytes.total);
	metrics_number(out, "topicfs_transaction_staged_bytes", "gauge", "bytes",
		       "Data of Kafka transactions that is staged on disk.",
		       shards->staged_bytes.total);
	metrics_number(out, "topicfs_transactions_committed", "counter", "",
		       "Transactions that were committed.", shards->commits);
	metrics_number(out, "topicfs_transactions_dropped", "counter", "",
		       "Transactions that were aborted for any reason.", shards->drops);
	metrics_number(out, "topicfs_transactions_stopped", "gauge", "",
		       "Commits that are stopped because staged data is unreadable.", stopped);
	if (shards->host->cluster)
		metrics_number(out, "topicfs_transactional_ids", "gauge", "",
			       "Transactional IDs that this broker coordinates.", id_cnt);
}
