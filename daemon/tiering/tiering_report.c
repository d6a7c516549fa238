/* What tiered storage shows in `status`, `metrics`, `health`, `errors` and the log. */
#include "daemon/tiering/tiering_impl.h"

#include "lib/base/metrics.h"
#include "store/tier/cache.h"

#include <errno.h>
#include <stdio.h>

/* A broker that no longer needs the store makes no request that could end an outage. */
#define OUTAGE_MS 300000
/* The least time between two reports of failed reads with one cause. */
#define READ_REPORT_MS 10000
/* Deletions are collected for this long, so that a topic's partitions share one line. */
#define EXPIRED_MS 1000

void tier_warn_at(struct log_site *site, struct tiering *all, const struct be_partition *p, int err,
		  const char *fmt, ...)
{
	char path[TOPIC_NAME_MAX + 32] = "topics", text[BUCKET_KEY_MAX + 600];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (p)
		snprintf(path, sizeof(path), "topics/%s/%u", p->topic->name, p->number);
	log_event(site, LOG_WARN, p ? path : "tiered storage", err, "%s", text);
	all->host->ops->note(all->host, err, p ? p->topic->uid : 0, path, text);
}

void report_read_failure(struct tiering *all, const struct be_partition *p,
			 const struct tier_fault *fault)
{
	enum read_failure cause = fault->err == -ENOENT ? FAILURE_MISSING
				  : fault->err == -EIO	? FAILURE_CORRUPT
							: FAILURE_UNAVAILABLE;

	all->read_failures[cause].cnt++;
	all->read_failed_ms = host_round_ms(all->host);
	if (host_round_ms(all->host) < all->read_failures[cause].quiet_ms)
		return;
	all->read_failures[cause].quiet_ms = host_round_ms(all->host) + READ_REPORT_MS;
	tier_warn(all, p, cause == FAILURE_UNAVAILABLE ? -EHOSTUNREACH : -EIO, "a read failed: %s",
		  fault->text);
}

void report_expired(struct tier_job *j, const struct tier_extent *now, bool by_size)
{
	const struct tier_extent *old = &j->remote.extent;
	struct tier_topic *tt = j->part->topic->tiering;

	if (now->start <= old->start)
		return;
	tt->expired[by_size].records += (uint64_t)(now->start - old->start);
	tt->expired[by_size].bytes += now->start_pos - old->start_pos;
	if (!j->all->expired_ms)
		j->all->expired_ms = host_round_ms(j->all->host) + EXPIRED_MS;
}

static uint64_t lost_cnt(const struct tier_part *tp, const struct tier_extent *e)
{
	const struct tier_loss *v = tp ? (const void *)tp->repair.losses.data : NULL;
	uint64_t cnt = 0;

	for (size_t i = 0; v && i < tp->repair.losses.len / sizeof(*v); i++)
		cnt += (uint64_t)MAX(v[i].end - MAX(v[i].start, e->start), 0);
	return cnt;
}

static bool borrows(const struct tiering *all)
{
	const struct metadata_tiering *t = metadata_tiering(host_metadata(all->host));

	for (uint32_t i = 0; i < t->ancestor_cnt; i++)
		if (t->ancestors[i].objects == ANCESTOR_BORROWED)
			return true;
	return false;
}

uint64_t tier_lag_bytes(struct be_partition *p, const struct tier_extent *e)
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
	has_size = has_ends && (part_is_remote(p) || part_has_log(p)) && !part_size(p, &size);
	buf_printf(out, " local_bytes=%lld remote_bytes=%llu upload_lag_bytes=%lld",
		   has_size ? (long long)size.bytes : -1, (unsigned long long)r->extent.bytes,
		   has_ends ? (long long)tier_lag_bytes(p, &r->extent) : -1);
	if (r->borrowed_end > r->extent.start && borrows(all))
		buf_printf(out, " borrowed=%lld", (long long)r->borrowed_end);
}

enum topic_metric {
	REMOTE_BYTES,
	LAG_BYTES,
	LAG_SECONDS,
	INTERVAL_SECONDS,
	LOST_RECORDS,
	METRIC_CNT
};

const struct metrics_family tiering_topic_metrics[METRIC_CNT] = {
	[REMOTE_BYTES] = { "topicfs_topic_remote_bytes", "gauge", "bytes",
			   "Size of the led partitions' ranges in the object store." },
	[LAG_BYTES] = { "topicfs_topic_upload_lag_bytes", "gauge", "bytes",
			"Committed values of led partitions that are not uploaded yet." },
	[LAG_SECONDS] = { "topicfs_topic_upload_lag_seconds", "gauge", "seconds",
			  "How long the oldest of those values has waited." },
	[INTERVAL_SECONDS] = { "topicfs_topic_upload_interval_seconds", "gauge", "seconds",
			       "The topic's remote.upload.interval.ms." },
	[LOST_RECORDS] = { "topicfs_topic_remote_lost_records", "gauge", "",
			   "Uploaded records of led partitions that a repair could not recover." },
};

/* A partition is counted by its leader, so that the brokers' values can be added up. */
static void sum_topic(struct tiering *all, struct be_topic *t, uint64_t ret[METRIC_CNT])
{
	const struct metadata_topic *mt = metadata_find_topic_id(host_metadata(all->host), t->id);

	ret[INTERVAL_SECONDS] = (uint64_t)t->tiering->interval_ms / 1000;
	for (uint32_t i = 0; i < t->tiering->cnt; i++) {
		const struct tier_part *tp = t->tiering->parts[i];
		struct be_partition *p = t->parts[i];
		uint64_t lag;

		if (mt->partitions && mt->partitions[i].leader != all->host->options->node)
			continue;
		ret[REMOTE_BYTES] += mt->remote[i].extent.bytes;
		ret[LOST_RECORDS] += lost_cnt(tp, &mt->remote[i].extent);
		if (!tp || !part_has_log(p) || part_is_remote(p))
			continue;
		lag = tier_lag_bytes(p, &mt->remote[i].extent);
		ret[LAG_BYTES] += lag;
		if (t->tiering->uploads && tp->pending_ms &&
		    part_committed_end(p) > mt->remote[i].extent.end)
			ret[LAG_SECONDS] =
				MAX(ret[LAG_SECONDS],
				    (uint64_t)(host_round_ms(all->host) - tp->pending_ms) / 1000);
	}
}

static struct be_topic *tiered_at(const struct host *host, size_t idx)
{
	struct be_topic *t = host->topics.v[idx].what;

	return t && t->tiering && !t->deleted ? t : NULL;
}

void reports_step(struct tiering *all)
{
	if (!all->expired_ms || !tier_is_due(all, all->expired_ms))
		return;
	all->expired_ms = 0;
	for (size_t i = 0; i < 2 * all->host->topics.cnt; i++) {
		const struct be_topic *t = tiered_at(all->host, i / 2);
		bool by_size = i % 2;

		if (!t || !t->tiering->expired[by_size].records)
			continue;
		LOG_AT(LOG_INFO, t->name, 0, "retention deleted %llu records, %llu bytes: %s",
		       (unsigned long long)t->tiering->expired[by_size].records,
		       (unsigned long long)t->tiering->expired[by_size].bytes,
		       by_size ? "the partition exceeded retention.bytes"
			       : "they were older than retention.ms");
		t->tiering->expired[by_size].records = t->tiering->expired[by_size].bytes = 0;
	}
}

bool tiering_topic_values(struct tiering *all, struct be_topic *t, uint64_t *sums)
{
	if (!all->host->bucket || !t->tiering || t->deleted)
		return false;
	sum_topic(all, t, sums);
	return true;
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

static uint64_t pending_cnt(const struct tiering *all)
{
	uint64_t pending = 0;

	LIST_FOREACH_ENTRY(const struct tier_part, tp, &all->checks, check.link)
		pending += !tp->part->is_elsewhere && !all->is_stopped &&
			   (tp->check.is_hurried || tier_is_repairing(tp));
	return pending;
}

static bool is_unavailable(const struct tiering *all)
{
	return all->failure_cnt && host_round_ms(all->host) < all->retry_ms + OUTAGE_MS;
}

static void put_damage(const struct tiering *all, struct buf *out)
{
	static const char *const causes[FAILURE_CNT] = { "unavailable", "missing", "corrupt" };

	metrics_family(out, "topicfs_remote_read_failures", "counter", "",
		       "Downloads that a reader needed and that have failed.");
	for (unsigned i = 0; i < FAILURE_CNT; i++)
		buf_printf(out, "topicfs_remote_read_failures_total{cause=\"%s\"} %llu\n",
			   causes[i], (unsigned long long)all->read_failures[i].cnt);
	metrics_number(out, "topicfs_remote_checked_bytes", "counter", "bytes",
		       "Bytes that the background check has downloaded.", all->checked_bytes);
	metrics_number(out, "topicfs_remote_repairs", "counter", "",
		       "Repairs that have replaced missing or corrupt objects.", all->repair_cnt);
	metrics_number(out, "topicfs_remote_repairs_pending", "gauge", "",
		       "Partitions whose repair, or check after repair-store, has not ended.",
		       pending_cnt(all));
}

void tiering_metrics(struct tiering *all, struct buf *out)
{
	const struct bucket *b = all->host->bucket;

	if (!b)
		return;
	put_by_kind(out, "topicfs_remote_requests", "",
		    "Requests to the object store, including retries.", b->requests);
	put_by_kind(out, "topicfs_remote_failures", "", "Failed requests to the object store.",
		    b->failures);
	put_by_kind(out, "topicfs_remote_transferred_bytes", "bytes",
		    "Bytes sent to or received from the object store.", b->bytes);
	metrics_number(out, "topicfs_remote_unavailable", "gauge", "",
		       "1 while the object store is unavailable.", is_unavailable(all));
	snapshots_metrics(all->snapshots, out);
	put_damage(all, out);
}

/* The time of an upload is not known, so only a timestamp that doubles the retention is reported.
 */
static void check_retention(const struct tiering *all, const struct be_topic *t, struct health *h)
{
	const struct metadata_topic *mt = metadata_find_topic_id(host_metadata(all->host), t->id);

	for (uint32_t i = 0; mt && mt->remote && t->retention_ms >= 0 && i < mt->partition_cnt;
	     i++) {
		const struct metadata_remote *r = &mt->remote[i];

		if (r->extent.start < MIN(r->extent.end, r->oldest.end) &&
		    r->oldest.max_ts_ms > all->host->now_ms &&
		    r->oldest.max_ts_ms - all->host->now_ms > t->retention_ms)
			health_report_future(h, HEALTH_OF(ACL_TOPIC, t), i, r->oldest.end,
					     r->oldest.max_ts_ms);
	}
}

static void check_topic(struct tiering *all, struct be_topic *t, struct health *h)
{
	uint64_t sums[METRIC_CNT] = { 0 };

	sum_topic(all, t, sums);
	check_retention(all, t, h);
	if (sums[LOST_RECORDS])
		health_report(h, HEALTH_STORE_LOST_RECORDS, HEALTH_OF(ACL_TOPIC, t), 0,
			      "the object store has lost %s records, which broker %u cannot upload "
			      "again",
			      health_count(sums[LOST_RECORDS]).text, all->host->options->node);
	if (health_is_overdue((int64_t)sums[LAG_SECONDS] * 1000, t->tiering->interval_ms))
		health_report(h, HEALTH_UPLOAD_LAG, HEALTH_OF(ACL_TOPIC, t), 0,
			      "%s has waited for an upload on broker %u for up to %s",
			      health_size(sums[LAG_BYTES]).text, all->host->options->node,
			      health_age((int64_t)sums[LAG_SECONDS] * 1000).text);
}

/* Nothing uploads the partitions that a broker without a store leads. */
static void check_missing_url(const struct host *host, struct health *h)
{
	for (size_t i = 0; !host_is_mount(host) && i < host->topics.cnt; i++) {
		const struct be_topic *t = tiered_at(host, i);

		if (!t || !t->tiering->uploads)
			continue;
		health_report(h, HEALTH_STORE_UNAVAILABLE, HEALTH_SELF, 0,
			      "records stay on the local disk: this broker lacks the setting "
			      "remote.storage.url; add it to broker.conf and restart the broker");
		return;
	}
}

void tiering_health(struct tiering *all, struct health *h)
{
	const struct host *host = all->host;
	uint64_t repair_cnt;

	if (!host->bucket) {
		check_missing_url(host, h);
		return;
	}
	if (is_unavailable(all))
		health_report(h, HEALTH_STORE_UNAVAILABLE, HEALTH_SELF, 0,
			      "records stay on the local disk: %s", all->outage);
	snapshots_health(all->snapshots, h);
	if (all->read_failed_ms &&
	    host_round_ms(all->host) - all->read_failed_ms < HEALTH_RECENT_MS)
		health_report(h, HEALTH_STORE_READS_FAILING, HEALTH_SELF, 0,
			      "a read from the object store failed %s ago",
			      health_age(host_round_ms(all->host) - all->read_failed_ms).text);
	repair_cnt = pending_cnt(all);
	if (repair_cnt)
		health_report(h, HEALTH_STORE_REPAIR_PENDING, HEALTH_SELF, 0,
			      "partitions whose objects are being checked or repaired: %s",
			      health_count(repair_cnt).text);
	for (size_t i = 0; i < host->topics.cnt; i++)
		if (tiered_at(host, i))
			check_topic(all, tiered_at(host, i), h);
}
