/*
 * Keeps the partitions of a cluster from forgetting the sender of a commit that a new coordinator
 * could still repeat. Once the commit's records are deleted, only the sender prevents a duplicate.
 *
 * A shard's *horizon* is a time such that every commit that began earlier is durably removed from
 * the shard's log. Its coordinator reports the horizon to all brokers periodically, and their
 * senders age only up to the oldest horizon. Without reports, no sender ages.
 *
 * A FORWARDED_HORIZON message has u32 shard count, and for each shard u32 number and i64 age in ms,
 * all little-endian. An age needs no common clock. It is too low by the delay of the message, which
 * is far less than the time for which a sender is kept in any case.
 */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include "daemon/core/backend/backend_groups.h"
#include "daemon/core/forwarded.h"
#include "replication/part_import.h"
#include "store/store.h"

#define REPORT_MS 10000

/* The age is unknown for a commit that another coordinator began. */
static bool find_oldest(const struct list *stages, int64_t *oldest_ms)
{
	LIST_FOREACH(pos, stages) {
		const struct txn_stage *st = LIST_ENTRY(pos, struct txn_stage, link);

		if (st->is_resumed)
			return false;
		*oldest_ms = MIN(*oldest_ms, st->since_ms);
	}
	return true;
}

/* Appends the previous candidate if it is durable by now, and takes the next one. */
static void put_horizon(struct transactions *all, int64_t now_ms, struct buf *out)
{
	struct txn_horizon *h = &all->horizon;
	struct be_partition *home;

	if (txn_home(all, &home))
		return;
	if (h->is_set && h->epoch == part_epoch(home)) {
		if (!part_is_synced(home, h->end))
			return;
		buf_put_le32(out, all->shard);
		buf_put_le64(out, (uint64_t)(now_ms - h->ms));
	}
	*h = (struct txn_horizon){ .ms = now_ms,
				   .end = part_written(home),
				   .epoch = part_epoch(home) };
	h->is_set = find_oldest(&all->stages.commits, &h->ms) &&
		    find_oldest(&all->stages.copied, &h->ms);
}

/* The horizons of all shards, on the clock of store_steady_ms(), or NULL without memory. A new
 * number of shards moves the commits, so all horizons start over. */
static int64_t *horizons_of(struct txn_shards *shards, uint32_t cnt)
{
	struct buf *all = &shards->horizons;

	if (all->len != cnt * sizeof(int64_t)) {
		buf_reset(all);
		for (uint32_t i = 0; i < cnt; i++)
			buf_put_le64(all, 0);
	}
	return buf_err(all) ? NULL : (int64_t *)(void *)all->data;
}

void transactions_on_horizon(struct txn_shards *shards, uint32_t node, const void *data, size_t len)
{
	struct host *host = shards->host;
	uint32_t cnt = be_group_shard_cnt(host);
	int64_t *horizons = horizons_of(shards, cnt), now_ms = store_steady_ms(host->store);
	struct cursor in;

	cur_init(&in, data, len);
	if (!horizons || cur_get_le32(&in) != cnt)
		return;
	while (cur_left(&in)) {
		uint32_t shard = cur_get_le32(&in);
		int64_t age_ms = (int64_t)cur_get_le64(&in);

		if (in.err || shard >= cnt || age_ms < 0)
			return;
		if (be_group_node(host, shard, false) == node)
			horizons[shard] = MAX(now_ms, age_ms) - age_ms;
	}
}

static void report(struct txn_shards *shards, int64_t now_ms)
{
	const struct forwarded head = { .kind = FORWARDED_HORIZON };
	struct host *host = shards->host;
	const struct metadata_broker *b;
	struct buf message = { 0 };
	struct transactions *all;

	buf_put_le32(&message, be_group_shard_cnt(host));
	EACH_SHARD(all, shards)
	put_horizon(all, now_ms, &message);
	for (uint32_t i = 0; message.len > sizeof(uint32_t) && !buf_err(&message) &&
			     (b = metadata_broker_at(host_metadata(host), i));
	     i++) {
		if (b->node == host->options->node)
			transactions_on_horizon(shards, b->node, message.data, message.len);
		else if (b->is_live)
			host->ops->forward(host, b->node, &head, message.data, message.len);
	}
	buf_fini(&message);
}

void txn_tick_horizon(struct txn_shards *shards, int64_t now_ms)
{
	struct host *host = shards->host;
	int64_t oldest_ms = INT64_MAX;

	if (!host->ready || !timers_is_due(&host->timers, shards->horizon_due_ms))
		return;
	shards->horizon_due_ms = now_ms + REPORT_MS;
	timers_wake_at(&host->timers, shards->horizon_due_ms);
	/* An older coordinator never reports, and a cluster without the log has no commits. */
	if (metadata_version(host_metadata(host)) >= SINCE_FORWARDED_HORIZON &&
	    host_topic_find(host, shards->mode->topic)) {
		uint32_t cnt = be_group_shard_cnt(host);
		const int64_t *horizons;

		report(shards, now_ms);
		horizons = horizons_of(shards, cnt);
		for (uint32_t i = 0; i < cnt; i++)
			oldest_ms = MIN(oldest_ms, horizons ? horizons[i] : 0);
	}
	store_set_horizon(host->store, oldest_ms);
}
