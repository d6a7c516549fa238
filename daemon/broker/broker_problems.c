/*
 * The conditions of `health` that concern this broker's process, disk and replicas.
 */
#include "daemon/broker/broker_problems.h"
#include "raft/metadata/access/users.h"
#include "replication/read/part_cursor.h"
#include "replication/replica/part_fitness.h"
#include "replication/replica/part_inspect.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

/* The thresholds of the alerts TopicfsDiskUsed and TopicfsRequestsWaiting. */
#define DISK_USED_PERCENT 80
#define WAITING_MAX 500U
#define INODES_USED_PERCENT 90
/* A new partition or segment needs several files. */
#define INODES_MIN 16U

/* The first value is only remembered, because a counter can outlive a reload. */
static bool has_risen(const struct host *host, struct recent_count *r, uint64_t cnt)
{
	if (r->is_known && cnt > r->cnt)
		r->risen_us = host->mono_us;
	r->cnt = cnt;
	r->is_known = true;
	return r->risen_us && host->mono_us - r->risen_us < HEALTH_RECENT_MS * 1000LL;
}

static void check_inodes(const struct store_stats *st, const char *data, struct health *h)
{
	if (!st->total_inodes)
		return;
	if (st->free_inodes < INODES_MIN)
		health_report(h, HEALTH_INODES_EXHAUSTED, HEALTH_SELF, 0,
			      "the file system of %s has run out of inodes, so writes that need a "
			      "new file fail",
			      data);
	else if (st->free_inodes < st->total_inodes / 100 * (100 - INODES_USED_PERCENT))
		health_report(h, HEALTH_INODES_LOW, HEALTH_SELF, 0,
			      "only %s of %s inodes are free in %s",
			      health_count(st->free_inodes).text,
			      health_count(st->total_inodes).text, data);
}

static void check_disk(const struct host *host, struct recent_problems *recent, struct health *h)
{
	const char *data = host->options->data;
	struct store_stats st;

	store_stats(host->store, &st);
	if (st.full)
		health_report(h, HEALTH_DISK_FULL, HEALTH_SELF, 0,
			      "it rejects writes until %s is free in %s, which has %s",
			      health_size(st.reserve_bytes + st.reserve_bytes / 8).text, data,
			      health_size(st.free_bytes).text);
	else if (st.free_bytes < st.total_bytes / 100 * (100 - DISK_USED_PERCENT))
		health_report(h, HEALTH_DISK_USED, HEALTH_SELF, 0,
			      "only %s of %s is free in %s, and writes fail below %s",
			      health_size(st.free_bytes).text, health_size(st.total_bytes).text,
			      data, health_size(st.reserve_bytes).text);
	check_inodes(&st, data, h);
	if (store_is_stalled(host->store))
		health_report(h, HEALTH_DISK_STALLED, HEALTH_SELF, 0,
			      "a sync in %s has taken longer than replica.lag.time.max.ms", data);
	if (has_risen(host, &recent->backlog_waits, st.backlog_waits) &&
	    store_has_backlog(host->store))
		health_report(h, HEALTH_DISK_SLOW, HEALTH_SELF, 0,
			      "the heaviest writers wait for the disk of %s", data);
}

/* The problem clears early once the state takes at most half of the budget. */
static void check_memory(const struct host *host, struct recent_count *refusals, struct health *h)
{
	const struct memory *m = &host->memory;

	/* This counter starts at zero in every process. */
	refusals->is_known = true;
	if (has_risen(host, refusals, m->refusals) && memory_spare_bytes(m) < m->limit / 8)
		health_report(h, HEALTH_MEMORY_EXHAUSTED, HEALTH_SELF, 0,
			      "requests have failed because the memory budget of %s is used up",
			      health_size(m->limit).text);
}

/* Only the user and administrators see the problem. */
static void check_quotas(const struct host *host, struct health *h)
{
	struct acl_object on = host_cluster_object(host);
	char path[NAME_MAX + 8];
	struct overdraft o;

	on.mode = 0700;
	for (uint32_t idx = 0; limiter_next_overdraft(&host->limiter, &idx, &o);) {
		const struct access_user *user = access_user_find_uid(host_access(host), o.uid);

		if (user)
			snprintf(path, sizeof(path), "users/%s", user->name);
		else
			snprintf(path, sizeof(path), "users/%u", o.uid);
		on.uid = o.uid;
		health_report(
			h, HEALTH_USER_THROTTLED, (struct health_object){ .path = path, .on = &on },
			host->now_ms - o.age_ms, "the quota %s=%llu delays the user's requests",
			quota_key_name(o.key), (unsigned long long)o.rate);
	}
}

static void report_replica(const struct host *host, const struct be_partition *p,
			   enum part_unfit unfit, struct health *h)
{
	char path[TOPIC_NAME_MAX + 64];
	struct health_object object = { .path = path, .on = ACL_OBJECT(ACL_TOPIC, p->topic) };
	const char *cause = part_unfit_cause(p, unfit);

	snprintf(path, sizeof(path), "brokers/%u/topics/%s/%u", host->options->node, p->topic->name,
		 p->number);
	if (unfit == PART_DAMAGED)
		health_report(h, HEALTH_RECORDS_CORRUPT, object, 0, "the replica is corrupt%s%s",
			      *cause ? ": " : "", cause);
	else
		health_report(h, HEALTH_REPLICA_UNOPENED, object, 0, "the log cannot be opened%s%s",
			      *cause ? ": " : "", cause);
}

/* In a cluster, a replica is tended while it is unfit. */
static void check_replicas(const struct host *host, struct health *h)
{
	for (const struct be_partition *p = NULL; (p = parts_next_tended(host->parts, p));)
		if (part_unfit(p) && !topic_is_gone(p->topic))
			report_replica(host, p, part_unfit(p), h);
}

/* A single broker has no repairs that track its corrupt logs. */
static void check_logs(const struct host *host, struct health *h)
{
	struct store_stats st;

	store_stats(host->store, &st);
	for (size_t i = 0; st.damaged && i < host->topics.cnt; i++) {
		const struct be_topic *t = host->topics.v[i].what;

		for (uint32_t k = 0; t && !topic_is_gone(t) && k < t->part_cnt; k++)
			if (part_has_corruption(t->parts[k]))
				report_replica(host, t->parts[k], PART_DAMAGED, h);
	}
}

static void check_retention(const struct be_topic *t, struct health *h)
{
	for (uint32_t i = 0; !topic_is_gone(t) && t->retention_ms >= 0 && i < t->part_cnt; i++) {
		const struct part_log log = part_log(t->parts[i]);

		if (log.future_end > log.start)
			health_report_future(h, HEALTH_OF(ACL_TOPIC, t), i, log.future_end,
					     log.future_ts_ms);
	}
}

/* The owner of a quarantined object may be unknown, so only administrators see it. */
static void check_quarantine(const struct host *host, struct health *h)
{
	struct acl_object cluster = host_cluster_object(host);
	char path[TOPIC_NAME_MAX + 64];

	cluster.mode = 0700;
	for (size_t i = 0; quarantine_at(i); i++) {
		snprintf(path, sizeof(path), "brokers/%u/%s", host->options->node,
			 quarantine_at(i));
		health_report(h, HEALTH_QUARANTINED,
			      (struct health_object){ .path = path, .on = &cluster }, 0,
			      "the broker has aborted on it repeatedly, and no longer serves it");
	}
}

/* A consumer that waits for the next record or for a lock is not a problem. */
static unsigned blocked_cnt(const struct fs *fs)
{
	unsigned cnt = 0;

	LIST_FOREACH(pos, &fs->handles) {
		LIST_FOREACH(at, &LIST_ENTRY(pos, const struct handle, link)->parked) {
			enum park_kind kind = LIST_ENTRY(at, const struct parked, link)->kind;

			cnt += kind != PARK_DATA && kind != PARK_LOCK;
		}
	}
	return cnt;
}

void broker_problems(struct broker *b, struct recent_problems *recent, struct health *h)
{
	const struct host *host = &b->host;
	unsigned corrupt_cnt = parts_cursors_stalled(host->parts, READ_DAMAGED);
	unsigned unavailable_cnt = parts_cursors_stalled(host->parts, READ_UNAVAILABLE);
	unsigned waiting_cnt = blocked_cnt(host->fs);

	if (!broker_is_mount(b))
		check_disk(host, recent, h);
	if (host->cluster)
		check_replicas(host, h);
	else
		check_logs(host, h);
	for (size_t i = 0; i < host->topics.cnt; i++)
		if (host->topics.v[i].what)
			check_retention(host->topics.v[i].what, h);
	check_quarantine(host, h);
	check_memory(host, &recent->memory_refusals, h);
	check_quotas(host, h);
	if (has_risen(host, &recent->io_errors, errors_cnt(host->fs->errors, EIO)))
		health_report(h, HEALTH_IO_ERRORS, HEALTH_SELF, 0,
			      "a call has failed with EIO in the last %s",
			      health_age(HEALTH_RECENT_MS).text);
	if (corrupt_cnt || unavailable_cnt)
		health_report(h, HEALTH_READS_STALLED, HEALTH_SELF, 0,
			      "queues, transactions or dead letters cannot read their records "
			      "(corrupt: %u, unavailable: %u)",
			      corrupt_cnt, unavailable_cnt);
	if (waiting_cnt > WAITING_MAX)
		health_report(h, HEALTH_REQUESTS_WAITING, HEALTH_SELF, 0,
			      "%s requests wait for a disk or for other brokers",
			      health_count(waiting_cnt).text);
}
