/*
 * Completes the backup at a shutdown: waits for the uploads, and then writes a snapshot.
 *
 * A broker also waits for the partitions that it only follows, because its exit may leave their
 * leaders without a quorum.
 */
#include "daemon/tiering/tiering_impl.h"

#include "daemon/coordinators/producers/producers.h"
#include "store/tier/signs.h"

#define POLL_MS 5
/* The length of a list of topics in the log. */
#define NAMES_LEN 600U

static bool is_behind(const struct tier_part *tp)
{
	const struct be_partition *p = tp->part;
	int64_t end = MIN(tp->awaited_to, part_has_log(p) ? part_committed_end(p) : INT64_MAX);

	return !p->is_elsewhere && p->topic->tiering->uploads && part_uploaded(p)->end < end;
}

static bool can_upload(const struct tiering *all, const struct tier_part *tp)
{
	const struct be_partition *p = tp->part;

	if (part_log(p).has_failed || (part_is_leader(p) && tp->is_reported))
		return false;
	return !part_is_replicated(p) || (part_leader(p) && !part_is_below_min_insync(p));
}

static unsigned count_behind(const struct tiering *all, bool only_uploading)
{
	unsigned cnt = 0;

	LIST_FOREACH_ENTRY(const struct tier_part, tp, &all->checks, check.link)
		cnt += is_behind(tp) && (!only_uploading || can_upload(all, tp));
	return cnt;
}

/* A replica that lags does not know which records its leader has yet to upload. */
static unsigned count_lagging(const struct tiering *all)
{
	unsigned cnt = 0;

	LIST_FOREACH(pos, &all->checks) {
		struct be_partition *p = LIST_ENTRY(pos, struct tier_part, check.link)->part;

		cnt += !p->is_elsewhere && p->topic->tiering->uploads &&
		       (part_is_remote(p) || !part_end_is(p, END_FRESH));
	}
	return cnt;
}

void flush_on_notice(struct tiering *all)
{
	producers_keep(all->host->producers);
	LIST_FOREACH_ENTRY(struct tier_part, tp, &all->checks, check.link) {
		tp->flush_to = part_written(tp->part);
		if (tp->flush_to > part_uploaded(tp->part)->end)
			tier_schedule(all, tp, 0);
	}
}

bool tiering_is_flushed(const struct tiering *all)
{
	return all->flush.state == FLUSH_DONE;
}

static bool has_quorum(const struct host *host)
{
	const struct metadata_broker *b;
	int balance = 0;

	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(host), i)); i++)
		if (b->duty != DUTY_REMOVED)
			balance += host->ops->is_reachable(host, b->node) ? 1 : -1;
	return balance > 0 && parts_have_quorum(host->parts) && !parts_are_rejoining(host->parts);
}

static void on_probed(struct bucket_req *req)
{
	struct tiering *all = CONTAINER_OF(req, struct tiering, flush.probe);

	all->flush.is_probing = false;
	tier_on_response(all, req);
}

/* A follower makes no other request that would show an outage. */
static void probe(struct tiering *all)
{
	struct bucket_req *req = &all->flush.probe;

	*req = (struct bucket_req){
		.op = BUCKET_GET, .len = 1, .is_urgent = true, .done = on_probed
	};
	tier_marker_key(metadata_cluster_id(host_metadata(all->host)), req->key);
	all->flush.is_probing = true;
	all->flush.expects_marker = all->marker.was_seen;
	bucket_submit(all->host->bucket, req);
}

void flush_fini(struct tiering *all)
{
	if (all->flush.is_probing)
		bucket_cancel(all->host->bucket, &all->flush.probe);
	buf_fini(&all->flush.probe.data);
}

static bool is_emptied(const struct tiering *all)
{
	return !all->flush.is_probing && all->flush.expects_marker &&
	       all->flush.probe.err == -ENOENT;
}

static bool has_damage(const struct tiering *all)
{
	LIST_FOREACH_ENTRY(const struct tier_part, tp, &all->checks, check.link)
		if (tier_is_repairing(tp) || tier_has_losses(tp))
			return true;
	return is_emptied(all);
}

/* Returns why waiting makes no sense, or NULL. */
static const char *obstacle(const struct tiering *all)
{
	int64_t half_ms = all->flush.until_ms - all->host->options->config.remote_shutdown_ms / 2;

	if (all->flush.is_probing && host_round_ms(all->host) >= half_ms)
		return "the object store does not respond";
	if (is_emptied(all) || all->marker.is_reported || snapshots_are_foreign(all->snapshots))
		return "uploads are suspended";
	if (all->failure_cnt && host_round_ms(all->host) < all->retry_ms)
		return "the object store is unavailable";
	if (all->host->cluster && !has_quorum(all->host))
		return "too few brokers are running";
	return host_round_ms(all->host) >= all->flush.until_ms
		       ? "remote.shutdown.timeout.ms has passed"
		       : NULL;
}

/* Logs the topics that have this use, and returns whether there are any. */
static bool log_topics(const struct tiering *all, enum tier_use use)
{
	const struct metadata *md = host_metadata(all->host);
	const struct metadata_topic *t;
	struct buf names = { 0 };
	unsigned cnt = 0, unnamed_cnt = 0;

	for (uint32_t i = 0; (t = metadata_live_topic_at(md, i)); i++) {
		if (metadata_tier_use(md, t) != use)
			continue;
		if (names.len + strlen(t->name) < NAMES_LEN)
			buf_printf(&names, "%s%s", cnt ? ", " : "", t->name);
		else
			unnamed_cnt++;
		cnt++;
	}
	if (unnamed_cnt)
		buf_printf(&names, " and %u more", unnamed_cnt);
	if (cnt)
		LOG_AT(use == TIER_UNUSED ? LOG_WARN : LOG_INFO, "tiered storage", 0,
		       "the backup lacks the topics that %s: %.*s",
		       use == TIER_UNUSED ? "do not use tiered storage" : "have opted out",
		       (int)names.len, names.len ? (const char *)names.data : "");
	buf_fini(&names);
	return cnt;
}

static void finish(struct tiering *all, const char *why)
{
	const bool has_opted_out = log_topics(all, TIER_OPTED_OUT);
	const bool has_unused = log_topics(all, TIER_UNUSED);
	unsigned cnt = count_behind(all, false);

	all->flush.state = FLUSH_DONE;
	if (cnt)
		LOG_AT(LOG_WARN, "tiered storage", 0,
		       "the backup lacks the newest records of %u partitions: %s", cnt,
		       why ? why : "their leaders cannot upload");
	else if (has_damage(all))
		LOG_AT(LOG_WARN, "tiered storage", 0,
		       "the backup lacks objects, or a repair has not ended; run topicfs verify");
	else if (why)
		LOG_AT(LOG_INFO, "tiered storage", 0,
		       "this broker added no final snapshot to the backup: %s", why);
	else if (count_lagging(all))
		LOG_AT(LOG_INFO, "tiered storage", 0,
		       "the backup of %u partitions may lack records, because this broker's "
		       "replicas are not current; see the logs of their leaders",
		       count_lagging(all));
	else if (has_unused || has_opted_out)
		LOG_AT(LOG_INFO, "tiered storage", 0,
		       "the backup has all records of the other topics");
	else
		LOG_AT(LOG_INFO, "tiered storage", 0, "the backup is complete");
}

/* Soon after a crash, the end is unknown until the log has been opened in the background. */
static int64_t awaited_end(struct be_partition *p)
{
	if (part_has_log(p))
		return part_committed_end(p);
	if (p->is_elsewhere)
		return 0;
	return part_end_is(p, END_KNOWN) ? part_view(p)->end : INT64_MAX;
}

void tiering_flush(struct tiering *all)
{
	struct host *host = all->host;
	int64_t limit_ms = host->options->config.remote_shutdown_ms;

	if (all->flush.state != FLUSH_NONE)
		return;
	all->flush.state = FLUSH_DONE;
	if (!limit_ms || !host->bucket || host->options->bootstrap || all->is_stopped ||
	    !metadata_tiering(host_metadata(host))->generation)
		return;
	all->flush.state = FLUSH_UPLOADS;
	host_wake(host);
	all->flush.until_ms = host_round_ms(all->host) + limit_ms;
	tier_add_unopened(all);
	LIST_FOREACH_ENTRY(struct tier_part, tp, &all->checks, check.link)
		tp->awaited_to = awaited_end(tp->part);
	/* The shutdown would wait for commands that cannot be committed. */
	if (host->cluster && !has_quorum(host)) {
		finish(all, obstacle(all));
		return;
	}
	LOG_AT(LOG_INFO, "tiered storage", 0, "completing the backup before the shutdown");
	probe(all);
	flush_on_notice(all);
	if (host->cluster && count_behind(all, true))
		notice_send(all, NOTICE_FLUSH, NULL, 0);
}

void flush_step(struct tiering *all)
{
	int64_t left_ms = all->flush.until_ms - host_round_ms(all->host);

	if (all->flush.state == FLUSH_NONE || tiering_is_flushed(all) ||
	    !tier_is_due(all, all->flush.due_ms))
		return;
	all->flush.due_ms = host_round_ms(all->host) + POLL_MS;
	/* The last fifth of the time is for a snapshot of whatever has been uploaded. */
	if (left_ms <= all->host->options->config.remote_shutdown_ms / 5 ||
	    !count_behind(all, true))
		all->flush.state = FLUSH_SNAPSHOT;
	if (all->flush.state == FLUSH_SNAPSHOT && !all->flush.is_probing && !is_emptied(all) &&
	    snapshots_flush(all->snapshots))
		finish(all,
		       count_behind(all, true)
			       ? "remote.shutdown.timeout.ms has passed; see their leaders' errors"
			       : NULL);
	else if (obstacle(all))
		finish(all, obstacle(all));
}
