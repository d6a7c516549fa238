/* The fields of tiered storage in `status` and `metrics`. Neither makes a request to the store. */
#include "daemon/tier/tiering_impl.h"

#include "base/metrics.h"

#include <errno.h>
#include <stdlib.h>

/* A broker that no longer needs the store makes no request that could end an outage. */
#define OUTAGE_MS 300000

/* The committed values that are not uploaded yet. Mounts without a replica know them too. */
static uint64_t lag_bytes(struct be_partition *p, const struct tier_extent *e)
{
	const struct part_view *v = part_view(p);

	if (!p->topic->tiering->uploads)
		return 0;
	return v->end_pos - MIN(v->end_pos, MAX(e->end_pos, v->start_pos));
}

void tiering_status(struct tiering *all, struct be_partition *p, bool has_ends, struct buf *out)
{
	const struct metadata_remote *r;
	struct part_size size;
	bool has_size;

	if (!p->topic->tiering)
		return;
	r = tier_remote(all, p);
	has_size = has_ends && (p->far || p->log) && !part_size(p, &size);
	buf_printf(out, " local_bytes=%lld remote_bytes=%llu upload_lag_bytes=%lld",
		   has_size ? (long long)size.bytes : -1, (unsigned long long)r->extent.bytes,
		   has_ends ? (long long)lag_bytes(p, &r->extent) : -1);
	if (r->borrowed_end > r->extent.start)
		buf_printf(out, " borrowed=%lld", (long long)r->borrowed_end);
}

enum topic_metric { REMOTE_BYTES, LAG_BYTES, LAG_SECONDS, INTERVAL_SECONDS, METRIC_CNT };

static const struct {
	const char *name, *unit, *help;
} topic_metrics[METRIC_CNT] = {
	[REMOTE_BYTES] = { "topicfs_topic_remote_bytes", "bytes",
			   "Size of the led partitions' ranges in the object store." },
	[LAG_BYTES] = { "topicfs_topic_upload_lag_bytes", "bytes",
			"Committed values of led partitions that are not uploaded yet." },
	[LAG_SECONDS] = { "topicfs_topic_upload_lag_seconds", "seconds",
			  "How long the oldest of those values has waited." },
	[INTERVAL_SECONDS] = { "topicfs_topic_upload_interval_seconds", "seconds",
			       "The topic's remote.upload.interval.ms." },
};

/* A partition is counted by its leader, so that the brokers' values can be added up. */
static void sum_topic(struct tiering *all, struct be_topic *t, uint64_t ret[METRIC_CNT])
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(metalog_state(all->host->meta), t->id);

	ret[INTERVAL_SECONDS] = (uint64_t)t->tiering->interval_ms / 1000;
	for (uint32_t i = 0; i < t->tiering->cnt; i++) {
		const struct tier_part *tp = t->tiering->parts[i];
		struct be_partition *p = t->parts[i];
		uint64_t lag;

		if (mt->partitions && mt->partitions[i].leader != all->host->options->node)
			continue;
		ret[REMOTE_BYTES] += mt->remote[i].extent.bytes;
		if (!tp || !p->log || p->far)
			continue;
		lag = lag_bytes(p, &mt->remote[i].extent);
		ret[LAG_BYTES] += lag;
		if (t->tiering->uploads && tp->pending_ms &&
		    tier_committed_end(p) > mt->remote[i].extent.end)
			ret[LAG_SECONDS] = MAX(ret[LAG_SECONDS],
					       (uint64_t)(tier_now(all) - tp->pending_ms) / 1000);
	}
}

static struct be_topic *tiered_at(const struct host *host, size_t idx)
{
	struct be_topic *t = host->topics.v[idx].what;

	return t && t->tiering && !t->deleted ? t : NULL;
}

static void put_topics(struct tiering *all, struct buf *out)
{
	const struct host *host = all->host;
	uint64_t(*sums)[METRIC_CNT] = calloc(host->topics.cnt + 1, sizeof(*sums));

	if (!sums) {
		out->err = -ENOMEM;
		return;
	}
	for (size_t i = 0; i < host->topics.cnt; i++)
		if (tiered_at(host, i))
			sum_topic(all, tiered_at(host, i), sums[i]);
	for (unsigned m = 0; m < METRIC_CNT; m++) {
		metrics_family(out, topic_metrics[m].name, "gauge", topic_metrics[m].unit,
			       topic_metrics[m].help);
		for (size_t i = 0; i < host->topics.cnt; i++)
			if (tiered_at(host, i))
				buf_printf(out, "%s{topic=\"%s\"} %llu\n", topic_metrics[m].name,
					   tiered_at(host, i)->name,
					   (unsigned long long)sums[i][m]);
	}
	free(sums);
}

static void put_by_kind(struct buf *out, const char *name, const char *unit, const char *help,
			const uint64_t values[BUCKET_OP_CNT])
{
	static const char *const kinds[BUCKET_OP_CNT] = { [BUCKET_GET] = "get",
							  [BUCKET_PUT] = "put",
							  [BUCKET_DELETE] = "delete",
							  [BUCKET_LIST] = "list" };

	metrics_family(out, name, "counter", unit, help);
	for (unsigned op = 0; op < BUCKET_OP_CNT; op++)
		buf_printf(out, "%s_total{kind=\"%s\"} %llu\n", name, kinds[op],
			   (unsigned long long)values[op]);
}

void tiering_metrics(struct tiering *all, struct buf *out)
{
	const struct bucket *b = all->host->bucket;

	if (!b)
		return;
	put_topics(all, out);
	put_by_kind(out, "topicfs_remote_requests", "",
		    "Requests to the object store, including retries.", b->requests);
	put_by_kind(out, "topicfs_remote_failures", "", "Failed requests to the object store.",
		    b->failures);
	put_by_kind(out, "topicfs_remote_transferred_bytes", "bytes",
		    "Bytes sent to or received from the object store.", b->bytes);
	metrics_number(out, "topicfs_remote_unavailable", "gauge", "",
		       "1 while the object store is unavailable.",
		       all->failure_cnt && tier_now(all) < all->retry_ms + OUTAGE_MS);
	snapshots_metrics(all->snapshots, out);
}
