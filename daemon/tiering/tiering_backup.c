/*
 * Coordinates a backup (tiering_backup.h), and renders cluster/backup. A run has three steps:
 *
 *   snapshot -> the leaders upload -> snapshot
 *
 * The second snapshot names the uploads. The first one has group offsets whose output is then in
 * the store, so a restore need not move the groups further back (backup/restore_groups.c).
 */
#include "daemon/tiering/tiering_backup.h"

#include "lib/base/limits.h"

#include <stdlib.h>

#define POLL_MS 100
/* A leader that has restarted has forgotten the round. */
#define REPEAT_MS 5000
/* In units of request.timeout.ms: how long a run waits without progress and without a cause. */
#define PATIENCE 10

enum step { STEP_NONE, STEP_OFFSETS, STEP_UPLOADS, STEP_SNAPSHOT };

/* A topic that was tiered when the round began. */
struct awaited_topic {
	uint8_t id[16];
	uint32_t part_cnt;
};

struct tier_backup {
	struct tiering *all;
	uint64_t process; /* random, so that a client notices a restart or another broker */
	bool is_wanted;
	uint64_t started_cnt, finished_cnt;

	/* The last run that has finished. */
	const char *reason; /* why it is incomplete, or NULL */
	int64_t finished_ms;
	struct buf missing; /* lines of cluster/backup */

	/* The current run. Times are monotonic. */
	enum step step;
	uint64_t snapshot; /* of snapshots_request() */
	int64_t round, due_ms, repeat_ms, progress_ms;
	struct buf topics; /* struct awaited_topic */
	uint64_t leaders;  /* a hash of their leaders and epochs */
	uint64_t end_sum, uploaded_bytes;
	uint32_t awaited[BROKERS_MAX], awaited_cnt; /* the leaders that have not replied */
	bool has_offline, has_failed;
	struct buf lines; /* becomes `missing` */
};

static const struct metadata *metadata_of(const struct tier_backup *b)
{
	return host_metadata(b->all->host);
}

static void add_missing(struct tier_backup *b, const char *topic, int64_t partition,
			const char *cause)
{
	b->has_failed = true;
	buf_printf(&b->lines, "topic=%s", topic);
	if (partition >= 0)
		buf_printf(&b->lines, " partition=%lld", (long long)partition);
	buf_printf(&b->lines, " missing=%s\n", cause);
}

static void finish(struct tier_backup *b, const char *reason)
{
	b->reason = reason;
	b->step = STEP_NONE;
	b->finished_cnt = b->started_cnt;
	b->finished_ms = b->all->host->now_ms;
	buf_fini(&b->missing);
	b->missing = b->lines;
	buf_init(&b->lines);
	buf_fini(&b->topics);
	snapshots_withdraw(b->all->snapshots);
	if (reason)
		LOG_AT(LOG_WARN, "backup", 0, "incomplete: %s; see cluster/backup", reason);
	else
		LOG_AT(LOG_INFO, "backup", 0, "complete");
}

static void enter(struct tier_backup *b, enum step step)
{
	b->step = step;
	b->progress_ms = host_round_ms(b->all->host);
	if (step != STEP_UPLOADS)
		b->snapshot = snapshots_request(b->all->snapshots);
}

/* ---- The leaders ---- */

static uint32_t find_awaited(const struct tier_backup *b, uint32_t node)
{
	uint32_t i = 0;

	while (i < b->awaited_cnt && b->awaited[i] != node)
		i++;
	return i;
}

static void await_leader(struct tier_backup *b, uint32_t node)
{
	b->has_offline |= !node;
	if (node && find_awaited(b, node) == b->awaited_cnt) {
		ASSERT(b->awaited_cnt < BROKERS_MAX);
		b->awaited[b->awaited_cnt++] = node;
	}
}

/* Hashes the leaders of the awaited topics, and adds up their uploaded positions. */
static uint64_t survey(const struct tier_backup *b, uint64_t *ret_end_sum)
{
	const struct awaited_topic *v = (const void *)b->topics.data;
	uint64_t hash = 0;

	*ret_end_sum = 0;
	for (size_t i = 0; i < b->topics.len / sizeof(*v); i++) {
		const struct metadata_topic *t = metadata_find_topic_id(metadata_of(b), v[i].id);

		/* The leaders skip a topic in the trash, even if it is restored later. */
		hash = hash * 1000003 + (t ? t->trash.life + 1 : 0);
		for (uint32_t k = 0; t && k < v[i].part_cnt; k++) {
			*ret_end_sum += t->remote[k].extent.end_pos;
			if (t->partitions)
				hash = (hash * 1000003 + t->partitions[k].leader) * 1000003 +
				       (uint64_t)t->partitions[k].epoch;
		}
		hash = hash * 3 + (t ? metadata_tier_use(metadata_of(b), t) : 0);
	}
	return hash;
}

static void begin_round(struct tier_backup *b)
{
	const struct metadata_topic *t;

	buf_fini(&b->topics);
	buf_fini(&b->lines);
	b->has_offline = b->has_failed = false;
	b->awaited_cnt = 0;
	for (uint32_t i = 0; (t = metadata_live_topic_at(metadata_of(b), i)); i++) {
		const enum tier_use use = metadata_tier_use(metadata_of(b), t);
		struct awaited_topic a = { .part_cnt = t->partition_cnt };

		if (use == TIER_UNUSED)
			add_missing(b, t->name, -1, "not-tiered");
		if (use != TIER_USED)
			continue;
		memcpy(a.id, t->id, sizeof(a.id));
		buf_put(&b->topics, &a, sizeof(a));
		for (uint32_t k = 0; k < t->partition_cnt; k++)
			await_leader(b, backup_leader_of(b->all, t, k));
	}
	b->leaders = survey(b, &b->end_sum);
	b->round = (int64_t)metadata_applied_index(metadata_of(b));
	b->repeat_ms = 0;
	enter(b, STEP_UPLOADS);
}

/* Names the partitions that have no leader, or whose leader has not replied. */
static void add_unconfirmed(struct tier_backup *b)
{
	const struct awaited_topic *v = (const void *)b->topics.data;

	for (size_t i = 0; i < b->topics.len / sizeof(*v); i++) {
		const struct metadata_topic *t = metadata_find_topic_id(metadata_of(b), v[i].id);

		for (uint32_t k = 0; t && k < v[i].part_cnt; k++) {
			const uint32_t leader = backup_leader_of(b->all, t, k);

			if (!leader || find_awaited(b, leader) < b->awaited_cnt)
				add_missing(b, t->name, k, leader ? "not-uploaded" : "offline");
		}
	}
}

void backup_run_on_notice(struct tier_backup *b, const struct metadata_result *res)
{
	const struct metadata_topic *t = metadata_find_topic_id(metadata_of(b), res->topic_id);
	const bool is_last =
		res->tier_notice == NOTICE_BACKUP_DONE || res->tier_notice == NOTICE_BACKUP_FAILED;
	uint32_t idx;

	if (b->step != STEP_UPLOADS || res->tier_offset < b->round ||
	    (!is_last && (!t || res->partition >= t->partition_cnt)))
		return;
	idx = find_awaited(b,
			   is_last ? res->partition : backup_leader_of(b->all, t, res->partition));
	if (idx == b->awaited_cnt)
		return;
	if (!is_last) {
		add_missing(b, t->name, res->partition,
			    res->tier_notice == NOTICE_BACKUP_LOST ? "lost" : "not-uploaded");
		return;
	}
	b->has_failed |= res->tier_notice == NOTICE_BACKUP_FAILED;
	b->awaited[idx] = b->awaited[--b->awaited_cnt];
	b->progress_ms = host_round_ms(b->all->host);
	b->due_ms = 0;
}

/* ---- Steps ---- */

static bool has_waited(const struct tier_backup *b, int64_t timeouts)
{
	return host_round_ms(b->all->host) - b->progress_ms >=
	       timeouts * b->all->host->options->config.request_timeout_ms;
}

/* Returns why the run cannot end well, or NULL. */
static const char *obstacle(const struct tier_backup *b)
{
	const struct tiering *all = b->all;

	if (all->marker.is_reported || snapshots_are_foreign(all->snapshots))
		return "uploads-suspended";
	if (!has_waited(b, 1))
		return NULL;
	if (!parts_have_quorum(all->host->parts) || parts_are_rejoining(all->host->parts))
		return "no-quorum";
	if (all->failure_cnt)
		return "store-unavailable";
	if (b->step != STEP_UPLOADS && snapshots_are_failing(all->snapshots))
		return "snapshots-failing";
	return has_waited(b, PATIENCE) ? "timeout" : NULL;
}

static void await_uploads(struct tier_backup *b)
{
	const int64_t now_ms = host_round_ms(b->all->host);
	uint64_t end_sum;

	if (survey(b, &end_sum) != b->leaders) {
		begin_round(b);
	} else if (end_sum > b->end_sum) {
		b->uploaded_bytes += end_sum - b->end_sum;
		b->end_sum = end_sum;
		b->progress_ms = b->awaited_cnt ? now_ms : b->progress_ms;
	}
	if (buf_err(&b->topics)) {
		finish(b, "out-of-memory");
	} else if (!b->awaited_cnt && (!b->has_offline || has_waited(b, 1))) {
		add_unconfirmed(b);
		enter(b, STEP_SNAPSHOT);
	} else if (b->awaited_cnt && now_ms >= b->repeat_ms && !b->all->notices.len) {
		b->repeat_ms = now_ms + REPEAT_MS;
		notice_send(b->all, NOTICE_BACKUP, NULL, b->round);
	}
}

void backup_run_step(struct tier_backup *b)
{
	if (!b->step && b->is_wanted) {
		b->is_wanted = false;
		b->started_cnt++;
		b->uploaded_bytes = b->awaited_cnt = 0;
		enter(b, STEP_OFFSETS);
	}
	if (!b->step)
		return;
	if (b->step == STEP_OFFSETS && snapshots_have(b->all->snapshots, b->snapshot)) {
		begin_round(b);
		b->due_ms = 0;
	} else if (b->step == STEP_SNAPSHOT && snapshots_have(b->all->snapshots, b->snapshot)) {
		finish(b, b->has_failed ? "records-missing" : NULL);
		host_wake(b->all->host);
		return;
	}
	if (!tier_is_due(b->all, b->due_ms))
		return;
	b->due_ms = host_round_ms(b->all->host) + POLL_MS;
	host_wake(b->all->host);
	if (b->step == STEP_UPLOADS)
		await_uploads(b);
	if (!b->step || !obstacle(b))
		return;
	if (b->step == STEP_UPLOADS)
		add_unconfirmed(b);
	finish(b, obstacle(b));
}

int tiering_backup(struct tiering *all, struct be_why *why)
{
	const struct metadata *md = host_metadata(all->host);

	if (!all->host->bucket || host_is_mount(all->host))
		return why_fail(why, -EINVAL, "a backup needs a broker with remote.storage.url");
	if (metadata_version(md) < SINCE_BACKUP_NOTICES)
		return why_fail(why, -EOPNOTSUPP, "a backup requires a finalized upgrade");
	if (!metadata_tiering(md)->generation)
		return why_fail(why, -EINVAL,
				"no topic uses tiered storage; write `set "
				"remote.storage.enable=true` to cluster/control");
	all->backup->is_wanted = true;
	host_wake(all->host);
	return 0;
}

/* ---- cluster/backup ---- */

static void put_summary(const struct tier_backup *b, struct buf *out)
{
	static const char *const steps[] = { "idle", "offsets", "uploads", "snapshot" };
	const struct host *host = b->all->host;
	const bool is_on = metadata_tiering(metadata_of(b))->generation && host->bucket;

	buf_printf(out,
		   "state=%s default=%s snapshot_ms=%lld process=p%016llx started=%llu "
		   "finished=%llu",
		   is_on ? steps[b->step] : "off",
		   metadata_tiers_by_default(metadata_of(b)) ? "true" : "false",
		   (long long)snapshots_newest_ms(b->all->snapshots),
		   (unsigned long long)b->process, (unsigned long long)b->started_cnt,
		   (unsigned long long)b->finished_cnt);
	if (b->step)
		buf_printf(out, " uploaded_bytes=%llu awaited_brokers=%u",
			   (unsigned long long)b->uploaded_bytes, b->awaited_cnt);
	if (b->finished_cnt)
		buf_printf(out, " finished_ms=%lld result=%s", (long long)b->finished_ms,
			   b->reason ?: "complete");
	buf_put_u8(out, '\n');
}

/* Returns -1 if the end of a partition is unknown. */
static int64_t pending_bytes(struct be_topic *t, const struct metadata_topic *mt)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];

		if ((!part_has_log(p) && !part_is_remote(p)) || !part_end_is(p, END_KNOWN) ||
		    !part_end_is(p, END_FRESH))
			return -1;
		sum += tier_lag_bytes(p, &mt->remote[i].extent);
	}
	return (int64_t)sum;
}

static int load_ends(struct read_ctx *rc, struct be_topic *t)
{
	int r = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++)
		r = part_refresh(rc, t->parts[i]) ?: r;
	return r ?: part_open_logs(rc, t);
}

int tiering_backup_text(struct read_ctx *rc, struct tiering *all, struct buf *out)
{
	struct tier_backup *b = all->backup;
	const struct metadata *md = metadata_of(b);
	const struct metadata_topic *mt;
	int r = b->process ? 0 : disk_random(all->host->disk, &b->process, sizeof(b->process));

	for (uint32_t i = 0; (!r || r == -EAGAIN) && (mt = metadata_live_topic_at(md, i)); i++)
		if (metadata_tier_use(md, mt) == TIER_USED)
			r = load_ends(rc, host_stored_topic(all->host, mt->id)) ?: r;
	if (r)
		return r;
	put_summary(b, out);
	buf_put(out, b->missing.data, b->missing.len);
	for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++) {
		const enum tier_use use = metadata_tier_use(md, mt);

		if (use == TIER_USED)
			buf_printf(
				out, "topic=%s state=tiered pending_bytes=%lld\n", mt->name,
				(long long)pending_bytes(host_stored_topic(all->host, mt->id), mt));
		else if (use != TIER_INTERNAL)
			buf_printf(out, "topic=%s state=%s\n", mt->name,
				   use == TIER_OPTED_OUT ? "opted-out" : "not-tiered");
	}
	return 0;
}

struct tier_backup *backup_run_new(struct tiering *all)
{
	struct tier_backup *b = calloc(1, sizeof(*b));

	if (b)
		b->all = all;
	return b;
}

void backup_run_free(struct tier_backup *b)
{
	if (!b)
		return;
	buf_fini(&b->missing);
	buf_fini(&b->topics);
	buf_fini(&b->lines);
	free(b);
}
