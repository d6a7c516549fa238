/*
 * /metrics: OpenMetrics 1.0 text (https://prometheus.io/docs/specs/om/open_metrics_spec/).
 * Everything is counted where it happens, by plain additions; the text is made when somebody reads.
 */
#include "daemon/broker/broker.h"
#include "daemon/broker/broker_health.h"
#include "daemon/broker/follower.h"
#include "daemon/broker/scrape.h"
#include "daemon/cluster/cluster.h"
#include "daemon/config/version.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/coordinators/transactions/transactions.h"
#include "daemon/mirrors/mirrors.h"
#include "daemon/report/gateway_reports.h"
#include "daemon/tiering/tiering.h"

#include "fusefs/watch/watch.h"
#include "lib/base/log.h"
#include "lib/base/metrics.h"
#include "replication/read/part_cursor.h"
#include "store/log/keys/key_index.h"

#include <stdio.h>
#include <stdlib.h>

/* `label` is empty, or has the form name="value". */
static void put_samples(struct buf *out, const char *name, const char *label,
			const struct histogram *h)
{
	const char *comma = *label ? "," : "";
	char labels[64] = "";
	uint64_t sum = 0;

	for (unsigned i = 0; i < HISTOGRAM_CNT - 1; i++) {
		sum += h->buckets[i];
		buf_printf(out, "%s_bucket{%s%sle=\"%u.%06u\"} %llu\n", name, label, comma,
			   (1U << i) / 1000000, (1U << i) % 1000000, (unsigned long long)sum);
	}
	buf_printf(out, "%s_bucket{%s%sle=\"+Inf\"} %llu\n", name, label, comma,
		   (unsigned long long)h->cnt);
	if (*label)
		snprintf(labels, sizeof(labels), "{%s}", label);
	buf_printf(out, "%s_count%s %llu\n%s_sum%s %.6f\n", name, labels,
		   (unsigned long long)h->cnt, name, labels, (double)h->sum_us / 1e6);
}

static void put_histogram(struct buf *out, const char *name, const char *help,
			  const struct histogram *h)
{
	metrics_family(out, name, "histogram", "seconds", help);
	put_samples(out, name, "", h);
}

static void put_latencies(const struct parts *parts, struct buf *out)
{
	static const char *const stages[LATENCY_CNT] = {
		[LATENCY_THROTTLE] = "stage=\"throttle\"",
		[LATENCY_QUEUE] = "stage=\"queue\"",
		[LATENCY_SYNC] = "stage=\"sync\"",
		[LATENCY_REPLICATION] = "stage=\"replication\"",
	};

	put_histogram(out, "topicfs_publish_seconds", "Latency of requests that publish records.",
		      &parts->latencies[LATENCY_PUBLISH]);
	metrics_family(out, "topicfs_publish_stage_seconds", "histogram", "seconds",
		       "The waits of those requests.");
	for (unsigned i = LATENCY_THROTTLE; i < LATENCY_CNT; i++)
		put_samples(out, "topicfs_publish_stage_seconds", stages[i], &parts->latencies[i]);
	put_histogram(out, "topicfs_fetch_seconds",
		      "Latency of requests that return records, once those are available.",
		      &parts->latencies[LATENCY_FETCH]);
	put_histogram(out, "topicfs_append_seconds", "Time to append to the leader's log.",
		      &parts->appends);
	put_histogram(out, "topicfs_fsync_seconds", "Time that writers wait for a sync.",
		      &parts->syncs);
	put_histogram(out, "topicfs_disk_sync_seconds",
		      "Time that the disk takes for a sync that commits records.",
		      &parts->disk->syncs);
}

static void put_stalled_reads(const struct parts *parts, struct buf *out)
{
	metrics_family(out, "topicfs_reads_stalled", "gauge", "",
		       "Reads of queues, transactions and dead letters that cannot continue.");
	buf_printf(out, "topicfs_reads_stalled{cause=\"corrupt\"} %u\n",
		   parts_cursors_stalled(parts, READ_DAMAGED));
	buf_printf(out, "topicfs_reads_stalled{cause=\"unavailable\"} %u\n",
		   parts_cursors_stalled(parts, READ_UNAVAILABLE));
}

static void put_refusals(struct broker *b, struct buf *out)
{
	metrics_family(out, "topicfs_refusals", "counter", "",
		       "Requests rejected since startup, by errno.");
	for (int err = 1; err < (int)ERRORS_ERRNO_CNT; err++) {
		uint64_t cnt = errors_cnt(b->host.fs->errors, err);

		if (cnt)
			buf_printf(out, "topicfs_refusals_total{errno=\"%s\"} %llu\n",
				   log_errno_name(err), (unsigned long long)cnt);
	}
}

static void put_key_indexes(const struct key_pool *pool, struct buf *out)
{
	metrics_number(out, "topicfs_key_index_building", "gauge", "",
		       "Partitions whose key index is incomplete.", pool->building_cnt);
	metrics_number(out, "topicfs_key_index_memory_bytes", "gauge", "bytes",
		       "Memory that the key indexes use.", key_pool_memory(pool));
	metrics_number(out, "topicfs_key_index_discards", "counter", "",
		       "Corrupt or outdated key indexes of segments.", pool->discard_cnt);
	metrics_number(out, "topicfs_key_index_failures", "counter", "",
		       "Failed attempts to update a key index.", pool->failure_cnt);
}

static void put_store(struct broker *b, struct buf *out)
{
	struct store_stats st;

	store_stats(b->host.store, &st);
	metrics_number(out, "topicfs_quarantined_objects", "gauge", "",
		       "Groups, transactional IDs and partitions that are stopped after aborts.",
		       quarantine_cnt());
	metrics_number(out, "topicfs_disk_bytes", "gauge", "bytes",
		       "Size of the data directory's file system.", st.total_bytes);
	metrics_number(out, "topicfs_disk_free_bytes", "gauge", "bytes",
		       "Free space on the data directory's file system.", st.free_bytes);
	metrics_number(out, "topicfs_disk_reserve_bytes", "gauge", "bytes",
		       "Disk space kept free by rejecting writes.", st.reserve_bytes);
	metrics_number(out, "topicfs_disk_full", "gauge", "", "1 while writes fail with ENOSPC.",
		       st.full);
	metrics_number(out, "topicfs_disk_stalled", "gauge", "",
		       "1 while a sync has taken longer than replica.lag.time.max.ms.",
		       store_is_stalled(b->host.store));
	metrics_number(out, "topicfs_journal_bytes", "gauge", "bytes", "Size of the journal.",
		       st.journal_bytes);
	metrics_number(out, "topicfs_journal_used_bytes", "gauge", "bytes",
		       "Journal bytes whose data is not yet synced to segment files.",
		       st.journal_used);
	metrics_number(out, "topicfs_journal_writes", "counter", "", "Writes to the journal.",
		       st.journal_writes);
	metrics_number(out, "topicfs_syncs_in_place", "counter", "", "Syncs of segment files.",
		       st.syncs_in_place);
	metrics_number(out, "topicfs_disk_backlog_waits", "counter", "",
		       "Times that heavy writers waited for the disk.", st.backlog_waits);
	metrics_number(out, "topicfs_checkpoints", "counter", "", "Checkpoints written.",
		       st.checkpoints);
	metrics_number(out, "topicfs_segments_deleted", "counter", "",
		       "Segments that retention removed.", st.segments_deleted);
	metrics_number(out, "topicfs_segments_cleaned", "counter", "",
		       "Segments rewritten by compaction.", st.segments_cleaned);
	metrics_number(out, "topicfs_cleaned_bytes", "counter", "bytes",
		       "Bytes freed by compaction.", st.bytes_cleaned);
	metrics_number(out, "topicfs_dirty_bytes", "gauge", "bytes",
		       "Bytes waiting for compaction.", st.dirty_bytes);
	metrics_number(out, "topicfs_segments_compressed", "counter", "",
		       "Closed segments that were compressed.", st.segments_packed);
	metrics_number(out, "topicfs_compressed_bytes", "counter", "bytes",
		       "Bytes freed by compression.", st.bytes_packed);
	metrics_number(out, "topicfs_scrubbed_bytes", "counter", "bytes",
		       "Bytes of closed segments checked for corruption.", st.bytes_scrubbed);
	put_key_indexes(store_key_pool(b->host.store), out);
	metrics_number(out, "topicfs_recovery_put_back_bytes", "gauge", "bytes",
		       "Bytes replayed from the journal at the last startup.", st.put_back_bytes);
	metrics_number(out, "topicfs_recovery_cut_bytes", "gauge", "bytes",
		       "Bytes of incomplete writes truncated by recovery.", st.cut_bytes);
	metrics_number(out, "topicfs_recovery_described_records", "gauge", "",
		       "Records whose batch metadata was rebuilt by recovery.",
		       st.described_records);
	metrics_number(out, "topicfs_damage", "counter", "", "Corrupt locations found.",
		       st.damaged);
	metrics_number(out, "topicfs_logs_open", "gauge", "", "Partition logs that are open.",
		       st.plogs);
}

static unsigned waiting_cnt(const struct fs *fs)
{
	unsigned cnt = 0;

	LIST_FOREACH(pos, &fs->handles) {
		const struct handle *h = LIST_ENTRY(pos, const struct handle, link);

		LIST_FOREACH(p, &h->parked)
			cnt++;
	}
	return cnt;
}

static void put_watches(const struct broker *b, struct buf *out)
{
	struct watch_stats stats = watch_stats(b->host.fs);

	metrics_number(out, "topicfs_inotify_watches", "gauge", "",
		       "Files and directories that may have an inotify watch.", stats.watch_cnt);
	metrics_number(out, "topicfs_inotify_events", "counter", "",
		       "inotify events raised for new records.", stats.event_cnt);
	metrics_number(out, "topicfs_inotify_failures", "counter", "",
		       "Failures to follow an inotify watch or to raise an event.",
		       stats.failure_cnt);
}

static void put_socket(const struct broker *b, struct buf *out)
{
	uint64_t cnt = 0;

	LIST_FOREACH(pos, &b->streams.all)
		cnt++;
	metrics_number(out, "topicfs_socket_connections", "gauge", "",
		       "Connections to the broker's socket.", cnt);
	metrics_number(out, "topicfs_kafka_fetches_waiting", "gauge", "",
		       "Fetch requests that are waiting for records.", b->front.waiting_cnt);
	metrics_number(out, "topicfs_kafka_read_ahead_bytes", "counter", "bytes",
		       "Fetched bytes that the broker had rendered in advance.",
		       b->front.ahead_used_bytes);
	metrics_number(out, "topicfs_kafka_direct_requests", "counter", "",
		       "Requests that the broker read directly from a client's connection.",
		       b->front.direct_cnt);
	metrics_number(out, "topicfs_kafka_summarized_batches", "counter", "",
		       "Compressed batches that the broker appended without reading their records.",
		       b->front.summarized_cnt);
	metrics_number(out, "topicfs_kafka_cached_bytes", "counter", "bytes",
		       "Fetched bytes that came from the cache of produced batches.",
		       b->front.cached_bytes);
	metrics_number(out, "topicfs_kafka_sendfile_bytes", "counter", "bytes",
		       "Fetched bytes that were sent from the page cache without a copy.",
		       b->front.file_bytes);
	metrics_number(out, "topicfs_io_thread_written_bytes", "counter", "bytes",
		       "Bytes that the I/O thread has appended to the logs.",
		       b->host.disk->behind ? b->host.disk->behind->total_bytes : 0);
	gateway_reports_metrics(b->reports, out);
}

static void put_build(struct broker *b, struct buf *out)
{
	/* OpenMetrics has a type for this, at which readers of the older text format drop the file.
	 */
	metrics_family(out, "topicfs_build_info", "gauge", "", "Version and commit.");
	buf_printf(out, "topicfs_build_info{version=\"%s\",commit=\"%s\"} 1\n", TOPICFS_VERSION,
		   version_commit());
}

static void put_traffic(struct broker *b, struct buf *out)
{
	busiest_metrics(&b->busiest, &b->host, out);
	put_latencies(b->host.parts, out);
	put_histogram(out, "topicfs_round_seconds", "Duration of the event loop's rounds.",
		      &b->rounds);
	metrics_family(out, "topicfs_round_cpu_max_seconds", "gauge", "seconds",
		       "The most CPU time that one round of this process has used.");
	buf_printf(out, "topicfs_round_cpu_max_seconds %.6f\n", (double)b->round_cpu_max_us / 1e6);
}

static void put_modules(struct broker *b, struct buf *out)
{
	put_refusals(b, out);
	put_stalled_reads(b->host.parts, out);
	metrics_family(out, "topicfs_requests", "counter", "", "File system requests, by kind.");
	buf_printf(out, "topicfs_requests_total{kind=\"lookup\"} %llu\n",
		   (unsigned long long)b->host.fs->lookups);
	buf_printf(out, "topicfs_requests_total{kind=\"read\"} %llu\n",
		   (unsigned long long)b->host.fs->reads);
	buf_printf(out, "topicfs_requests_total{kind=\"write\"} %llu\n",
		   (unsigned long long)b->host.fs->writes);
	metrics_number(out, "topicfs_requests_parked", "gauge", "",
		       "Requests that are currently blocked.", waiting_cnt(b->host.fs));
	metrics_number(out, "topicfs_files_open", "gauge", "", "Open files on the mount.",
		       b->host.fs->user_handles.total);
	put_watches(b, out);
	put_socket(b, out);
	put_store(b, out);
	metrics_number(out, "topicfs_clock_error_seconds", "gauge", "",
		       "How far the wall clock is known to be wrong.",
		       (uint64_t)llabs(store_clock_error_ms(b->host.store)) / 1000);
	metrics_number(out, "topicfs_unknown_directories", "gauge", "",
		       "Partition directories that the metadata does not explain.",
		       b->unknown_dir_cnt);
	if (b->host.groups)
		coordinator_metrics(b->host.groups, out);
	producers_metrics(b->host.producers, out);
	transactions_metrics(b->host.transactions, out);
	limiter_put_metrics(&b->host.limiter, out);
	pressure_metrics(&b->front.pressure, &b->host, out);
	tiering_metrics(b->host.tiering, out);
	if (b->host.bucket)
		follower_metrics(b->follower, out);
	mirrors_metrics(b->host.mirrors, out);
	audit_writer_metrics(&b->audit, out);
	trash_metrics(&b->trash, out);
	if (b->host.cluster)
		cluster_metrics(b->host.cluster, out);
	metrics_number(out, "topicfs_start_timestamp_seconds", "gauge", "seconds",
		       "Start time of this broker.", (uint64_t)(b->started_ms / 1000));
	buf_put_str(out, "# EOF\n");
}

bool broker_metrics_section(struct broker *b, unsigned idx, struct buf *out)
{
	static void (*const sections[])(struct broker *, struct buf *) = { put_build, put_traffic,
									   broker_health_metrics,
									   put_modules };

	sections[idx](b, out);
	return idx + 1 < ARRAY_CNT(sections);
}
