#include "daemon/broker/horizon.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/core/forwarded.h"
#include "daemon/core/tenure.h"
#include "store/store.h"

#include <stdlib.h>

#define REPORT_MS 10000
#define HURRIED_MS 100

struct horizon {
	int64_t reported_ms; /* on the clock of store_steady_ms(); 0 before the first report */
	uint64_t reported_index;

	/* On the coordinator: a monotonic time that is the horizon once the tenure's partitions are
	 * synced up to `ends`. It is valid only for that load of the shard. */
	int64_t candidate_ms;
	struct buf ends; /* an i64 for each partition; empty if there is no candidate */
	int64_t load_cnt;
	uint64_t candidate_index;
	/* This index had been applied at that time. It is the next candidate_index. */
	uint64_t seen_index;
	int64_t seen_ms;
};

/* A horizon covers one log. Transactions share the log of the groups in a cluster, and that of the
 * producers on a single broker. */
static int64_t oldest_of_groups(struct host *host, uint32_t shard)
{
	const int64_t letter_ms = MIN(coordinator_oldest_letter_ms(host->groups, shard),
				      coordinator_oldest_redrive_ms(host->groups, shard));

	if (!host->cluster)
		return letter_ms;
	return MIN(transactions_oldest_commit_ms(host->transactions, shard), letter_ms);
}

static int64_t oldest_of_producers(struct host *host, uint32_t shard)
{
	const int64_t producer_ms = producers_oldest_commit_ms(host, shard);

	if (host->cluster)
		return producer_ms;
	return MIN(transactions_oldest_commit_ms(host->transactions, shard), producer_ms);
}

static const struct kind_ops {
	uint32_t (*shard_cnt)(struct host *host);
	const struct tenure *(*tenure)(struct host *host, uint32_t shard);
	/* The monotonic time at which the oldest commit in the log of a held shard began. It is
	 * INT64_MAX if there is none, and INT64_MIN if it is unknown. */
	int64_t (*oldest_ms)(struct host *host, uint32_t shard);
} kinds[] = {
	[HORIZON_GROUPS] = { be_group_shard_cnt, coordinator_tenure, oldest_of_groups },
	[HORIZON_PRODUCERS] = { be_producer_shard_cnt, producers_tenure, oldest_of_producers },
};

static void clear(struct horizon_shards *shards)
{
	for (uint32_t i = 0; i < shards->cnt; i++)
		buf_fini(&shards->v[i].ends);
	free(shards->v);
	*shards = (struct horizon_shards){ 0 };
}

void horizons_fini(struct horizons *all)
{
	for (unsigned kind = 0; kind < HORIZON_KIND_CNT; kind++)
		clear(&all->of[kind]);
}

/* Returns NULL without memory. A new number of shards moves the commits, so all horizons of that
 * kind start over. */
static struct horizon_shards *shards_of(struct horizons *all, struct host *host,
					enum horizon_kind kind)
{
	struct horizon_shards *shards = &all->of[kind];
	const uint32_t cnt = kinds[kind].shard_cnt(host);

	if (shards->cnt != cnt) {
		clear(shards);
		shards->v = calloc(cnt, sizeof(*shards->v));
		shards->cnt = shards->v ? cnt : 0;
	}
	return shards->v ? shards : NULL;
}

static bool has_coordinators(const struct host *host)
{
	return host->groups && host->transactions && host->producers;
}

void horizons_on_report(struct horizons *all, struct host *host, uint32_t node, const void *data,
			size_t len)
{
	struct cursor in = cur_of(data, len);
	int64_t now_ms;
	unsigned kind = cur_get_u8(&in);
	struct horizon_shards *shards;

	shards = kind < HORIZON_KIND_CNT && has_coordinators(host) ? shards_of(all, host, kind)
								   : NULL;
	if (!shards || cur_get_le32(&in) != shards->cnt)
		return;
	now_ms = store_steady_ms(host->store);
	while (cur_left(&in)) {
		uint32_t shard = cur_get_le32(&in);
		int64_t age_ms = (int64_t)cur_get_le64(&in);
		uint64_t index = cur_get_le64(&in);

		if (in.err || shard >= shards->cnt || age_ms < 0)
			return;
		if (tenure_node(kinds[kind].tenure(host, shard)) != node)
			continue;
		shards->v[shard].reported_ms = MAX(now_ms, age_ms) - age_ms;
		shards->v[shard].reported_index = MAX(shards->v[shard].reported_index, index);
	}
}

/* ---- Reporting ---- */

/* NULL if the log does not exist yet, so that there are no commits. */
static const struct be_topic *topic_of(const struct tenure *t)
{
	return host_topic_find(t->host, tenure_topic_name(t));
}

static void take_index(struct horizon *h, const struct tenure *t, int64_t oldest_ms,
		       int64_t mono_ms)
{
	const uint64_t applied = metadata_applied_index(host_metadata(t->host));

	if (h->load_cnt != t->load_cnt)
		h->candidate_index = h->seen_index = 0;
	if (h->seen_index && oldest_ms <= h->seen_ms)
		return;
	h->candidate_index = oldest_ms == INT64_MAX ? applied : h->seen_index;
	h->seen_index = applied;
	h->seen_ms = mono_ms;
}

static void take_candidate(struct horizon *h, const struct tenure *t, int64_t oldest_ms,
			   int64_t mono_ms)
{
	const struct be_topic *topic = topic_of(t);

	take_index(h, t, oldest_ms, mono_ms);
	h->candidate_ms = MIN(oldest_ms, mono_ms);
	h->load_cnt = t->load_cnt;
	buf_reset(&h->ends);
	if (oldest_ms == INT64_MIN)
		return;
	for (uint32_t i = t->first; i < topic->part_cnt; i += t->stride)
		buf_put_le64(&h->ends, (uint64_t)part_written(topic->parts[i]));
	if (buf_err(&h->ends))
		buf_reset(&h->ends);
}

/* Also starts the syncs that are missing. */
static bool is_candidate_durable(const struct horizon *h, const struct tenure *t)
{
	bool is_durable = true;
	struct cursor ends;

	cur_init(&ends, h->ends.data, h->ends.len);
	for (uint32_t i = t->first; cur_left(&ends); i += t->stride) {
		int64_t end = (int64_t)cur_get_le64(&ends);

		is_durable &= !end || part_sync_copies(topic_of(t)->parts[i], end);
	}
	return is_durable;
}

/* Appends the shard's previous candidate if it is durable by now, and takes the next one. */
static void put_horizon(struct host *host, const struct kind_ops *ops, uint32_t shard,
			struct horizon *h, int64_t mono_ms, struct buf *out)
{
	const struct tenure *t = ops->tenure(host, shard);

	if (!tenure_is_held(t))
		return;
	if (h->ends.len && h->load_cnt == t->load_cnt) {
		if (!is_candidate_durable(h, t))
			return;
		buf_put_le32(out, shard);
		buf_put_le64(out, (uint64_t)(mono_ms - h->candidate_ms));
		buf_put_le64(out, h->candidate_index);
	}
	take_candidate(h, t, ops->oldest_ms(host, shard), mono_ms);
}

static void report(struct horizons *all, struct host *host, enum horizon_kind kind, int64_t mono_ms)
{
	const struct forwarded head = { .kind = FORWARDED_HORIZON };
	const struct horizon_shards *shards = &all->of[kind];
	const struct metadata_broker *b;
	struct buf message = { 0 };
	size_t empty_len;

	buf_put_u8(&message, (uint8_t)kind);
	buf_put_le32(&message, shards->cnt);
	empty_len = message.len;
	for (uint32_t i = 0; i < shards->cnt; i++)
		put_horizon(host, &kinds[kind], i, &shards->v[i], mono_ms, &message);
	for (uint32_t i = 0; message.len > empty_len && !buf_err(&message) &&
			     (b = metadata_broker_at(host_metadata(host), i));
	     i++) {
		if (b->node == host->options->node)
			horizons_on_report(all, host, b->node, message.data, message.len);
		else if (b->is_live)
			host->ops->forward(host, b->node, &head, message.data, message.len);
	}
	buf_fini(&message);
}

/* Reports the horizons of this broker's shards, and returns the oldest one of the kind. */
static int64_t advance(struct horizons *all, struct host *host, enum horizon_kind kind,
		       int64_t mono_ms)
{
	const struct horizon_shards *shards;
	int64_t oldest_ms = INT64_MAX;

	if (!topic_of(kinds[kind].tenure(host, 0)))
		return INT64_MAX;
	shards = shards_of(all, host, kind);
	if (!shards)
		return 0;
	report(all, host, kind, mono_ms);
	for (uint32_t i = 0; i < shards->cnt; i++)
		oldest_ms = MIN(oldest_ms, shards->v[i].reported_ms);
	return oldest_ms;
}

void horizons_hurry(struct horizons *all, struct host *host)
{
	all->is_hurried = true;
	all->due_ms = MIN(all->due_ms, host->timers.now_ms + HURRIED_MS);
}

bool horizons_have_passed(struct horizons *all, struct host *host, uint64_t index)
{
	if (!has_coordinators(host))
		return false;
	for (unsigned kind = 0; kind < HORIZON_KIND_CNT; kind++) {
		const struct horizon_shards *shards;

		if (!topic_of(kinds[kind].tenure(host, 0)))
			continue;
		shards = shards_of(all, host, kind);
		if (!shards)
			return false;
		for (uint32_t i = 0; i < shards->cnt; i++)
			if (shards->v[i].reported_index < index)
				return false;
	}
	return true;
}

void horizons_tick(struct horizons *all, struct host *host, int64_t mono_ms)
{
	int64_t oldest_ms;

	if (!host->ready || !has_coordinators(host) || (!host->cluster && !all->is_hurried) ||
	    !timers_is_due(&host->timers, all->due_ms))
		return;
	all->is_hurried = false;
	all->due_ms = mono_ms + REPORT_MS;
	if (host->cluster)
		timers_wake_at(&host->timers, all->due_ms);
	/* The coordinators' logs may be created before the next report. */
	oldest_ms = store_steady_ms(host->store);
	for (unsigned kind = 0; kind < HORIZON_KIND_CNT; kind++)
		oldest_ms = MIN(oldest_ms, advance(all, host, kind, mono_ms));
	if (host->cluster)
		store_set_horizon(host->store, oldest_ms);
}
