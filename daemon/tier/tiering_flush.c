/*
 * Completes the backup at a shutdown: waits for the uploads, and then writes a snapshot.
 *
 * A broker also waits for the partitions that it only follows, because its exit may leave their
 * leaders without a quorum.
 */
#include "daemon/tier/tiering_impl.h"

#include "daemon/producers/producers.h"
#include "replication/part_tier_log.h"

#define POLL_MS 5
/* An older leader ignores NOTICE_FLUSH. */
#define NOTICE_WIRE_VERSION 9U

static bool is_behind(const struct tier_part *tp)
{
	const struct be_partition *p = tp->part;

	return p->log && p->topic->tiering->uploads && part_remote(p)->end < tp->awaited_to;
}

static bool can_upload(const struct tiering *all, const struct tier_part *tp)
{
	const struct be_partition *p = tp->part;
	const struct host *host = all->host;

	if (tier_is_leader(p) && tp->is_reported)
		return false;
	return !p->replica || (part_leader(p) && !part_is_below_min_insync(p) &&
			       !host->ops->is_older(host, part_leader(p), NOTICE_WIRE_VERSION));
}

static unsigned count_behind(const struct tiering *all, bool only_uploading)
{
	unsigned cnt = 0;

	LIST_FOREACH(pos, &all->checks) {
		const struct tier_part *tp = LIST_ENTRY(pos, struct tier_part, check.link);

		cnt += is_behind(tp) && (!only_uploading || can_upload(all, tp));
	}
	return cnt;
}

void flush_on_notice(struct tiering *all)
{
	producers_keep(all->host->producers);
	LIST_FOREACH(pos, &all->checks) {
		struct tier_part *tp = LIST_ENTRY(pos, struct tier_part, check.link);

		tp->flush_to = part_written(tp->part);
		if (tp->flush_to > part_remote(tp->part)->end)
			tier_schedule(all, tp, 0);
	}
}

void tiering_flush(struct tiering *all)
{
	struct host *host = all->host;
	int64_t limit_ms = host->options->config.remote_shutdown_ms;

	if (all->flush.state != FLUSH_NONE)
		return;
	all->flush.state = FLUSH_DONE;
	if (!limit_ms || !host->bucket || host->options->bootstrap || all->is_stopped ||
	    !metadata_tiering(metalog_state(host->meta))->generation)
		return;
	all->flush.state = FLUSH_UPLOADS;
	all->flush.until_ms = tier_now(all) + limit_ms;
	LIST_FOREACH(pos, &all->checks) {
		struct tier_part *tp = LIST_ENTRY(pos, struct tier_part, check.link);

		tp->awaited_to = tp->part->log ? tier_committed_end(tp->part) : 0;
	}
	flush_on_notice(all);
	if (host->cluster && count_behind(all, true))
		notice_send(all, NOTICE_FLUSH, NULL, 0);
}

bool tiering_is_flushed(const struct tiering *all)
{
	return all->flush.state == FLUSH_DONE;
}

static bool has_quorum(const struct host *host)
{
	const struct metadata_broker *b;
	int balance = 0;

	for (uint32_t i = 0; (b = metadata_broker_at(metalog_state(host->meta), i)); i++)
		if (b->duty != DUTY_REMOVED)
			balance += host->ops->is_reachable(host, b->node) ? 1 : -1;
	return balance > 0 && !host->parts->has_no_quorum && !host->parts->is_rejoining;
}

/* Returns why waiting makes no sense, or NULL. */
static const char *obstacle(const struct tiering *all)
{
	if (all->marker.is_reported || snapshots_are_foreign(all->snapshots))
		return "uploads are suspended";
	if (all->failure_cnt && tier_now(all) < all->retry_ms)
		return "the object store is unavailable";
	if (all->host->cluster && !has_quorum(all->host))
		return "too few brokers are running";
	return tier_now(all) >= all->flush.until_ms ? "remote.shutdown.timeout.ms has passed"
						    : NULL;
}

static void finish(struct tiering *all, const char *why)
{
	unsigned cnt = count_behind(all, false);

	all->flush.state = FLUSH_DONE;
	if (cnt)
		LOG_AT(LOG_WARN, "tiered storage", 0,
		       "the backup lacks the newest records of %u partitions: %s", cnt,
		       why ? why : "their leaders cannot upload");
	else if (why)
		LOG_AT(LOG_INFO, "tiered storage", 0, "no final snapshot was written: %s", why);
	else
		LOG_AT(LOG_INFO, "tiered storage", 0, "the backup is complete");
}

int64_t flush_deadline(const struct tiering *all)
{
	return all->flush.state == FLUSH_NONE || tiering_is_flushed(all) ? INT64_MAX
									 : all->flush.due_ms;
}

void flush_step(struct tiering *all)
{
	int64_t left_ms = all->flush.until_ms - tier_now(all);

	if (flush_deadline(all) > tier_now(all))
		return;
	all->flush.due_ms = tier_now(all) + POLL_MS;
	/* The last fifth of the time is for a snapshot of whatever has been uploaded. */
	if (left_ms <= all->host->options->config.remote_shutdown_ms / 5 ||
	    !count_behind(all, true))
		all->flush.state = FLUSH_SNAPSHOT;
	if (all->flush.state == FLUSH_SNAPSHOT && snapshots_flush(all->snapshots))
		finish(all,
		       count_behind(all, true) ? "remote.shutdown.timeout.ms is too short" : NULL);
	else if (obstacle(all))
		finish(all, obstacle(all));
}
