/* Receives the broker's events, and schedules the looks at partitions; see tiering_impl.h. */
#include "daemon/tiering/tiering_backup.h"

#include "lib/base/fund.h"
#include "replication/driver.h"
#include "store/tier/cache.h"

#include <stdlib.h>

/* The looks in one round, so that requests do not wait for thousands. */
#define LOOKS_MAX 64U
/* A partition that is being appended to is looked at no more often than this. */
#define LOOK_MS 1000
/* A larger change of the retention clock invalidates the scheduled times. */
#define JUMP_MS 2000

void tier_schedule(struct tiering *all, struct tier_part *tp, int64_t due_ms)
{
	timer_arm_by(&all->looks, &tp->look, due_ms);
	timers_wake_at(&all->host->timers, due_ms);
}

/* ---- Topics and partitions ---- */

const struct metadata_remote *tier_remote(const struct tiering *all, const struct be_partition *p)
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(all->host), p->topic->id);

	PRE(mt && mt->remote);
	return &mt->remote[p->number];
}

/* Returns NULL if the partition is not tiered, or if it has no state and `creates` is false. */
static struct tier_part *find_part(struct tiering *all, struct be_partition *p, bool creates)
{
	struct tier_topic *tt = p->topic->tiering;
	struct tier_part *tp = tt && p->number < tt->cnt ? tt->parts[p->number] : NULL;

	if (tp || !tt || p->number >= tt->cnt || !creates)
		return tp;
	all->part_cnt++;
	tp = fund_calloc(1, sizeof(*tp));
	tp->part = p;
	tp->is_overdue = !part_has_log(p) || part_written(p) > tier_remote(all, p)->extent.end;
	list_init(&tp->queued);
	list_put(&all->checks, &tp->check.link);
	tt->parts[p->number] = tp;
	return tp;
}

static struct tier_part *part_of(struct tiering *all, struct be_partition *p)
{
	return find_part(all, p, part_has_log(p));
}

void tier_add_unopened(struct tiering *all)
{
	for (size_t i = 0; i < all->host->topics.cnt; i++) {
		struct be_topic *t = all->host->topics.v[i].what;

		for (uint32_t k = 0; t && t->tiering && k < t->part_cnt; k++)
			find_part(all, t->parts[k], !t->parts[k]->is_elsewhere);
	}
}

void tiering_on_change(struct tiering *all, struct be_partition *p)
{
	struct tier_part *tp = part_of(all, p);

	if (!tp)
		return;
	part_tier_refresh(p);
	tp->has_grown = true;
	tp->raised_to = 0;
	tier_schedule(all, tp, 0);
}

void tiering_on_risen(struct tiering *all, struct be_partition *p)
{
	struct tier_part *tp = part_of(all, p);
	int64_t delay_ms;

	if (!tp)
		return;
	delay_ms =
		MIN(p->topic->tiering->interval_ms, all->host->options->config.retention_check_ms);
	tp->has_grown = true;
	if (!tp->pending_ms)
		tp->pending_ms = host_round_ms(all->host);
	tier_schedule(all, tp, host_round_ms(all->host) + MIN(delay_ms, LOOK_MS));
}

void tiering_on_trim(struct tiering *all, struct be_partition *p, int64_t offset)
{
	struct tier_part *tp = part_of(all, p);

	if (!tp || !part_has_log(p))
		return;
	tp->trim_to = MAX(tp->trim_to, MIN(offset, part_committed_end(p)));
	/* A job that waits for the store must not delay the request. */
	if (tp->job && tp->job->is_requesting && tp->job->kind != &job_resume &&
	    tp->trim_to > tier_remote(all, p)->extent.start)
		job_end(tp->job, -ECANCELED);
	tier_schedule(all, tp, 0);
}

bool tiering_replace(struct tiering *all, struct be_partition *p, uint64_t index)
{
	struct tier_part *tp = part_of(all, p);

	if (!tp || !part_has_log(p) || part_must_resume(p) || !part_is_leader(p))
		return false;
	if (tp->replaced_index >= index ||
	    (!tp->job && !tier_extent_has_manifest(&tier_remote(all, p)->extent)))
		return true;
	if (tp->replace_index < index)
		tier_schedule(all, tp, 0);
	tp->replace_index = MAX(tp->replace_index, index);
	return false;
}

bool tiering_is_replacing(struct tiering *all, struct be_partition *p)
{
	const struct tier_part *tp = find_part(all, p, false);

	return tp && tp->job && tp->job->kind == &job_replace;
}

void tiering_on_raised(struct tiering *all, const uint8_t topic_id[16], uint32_t partition)
{
	struct be_topic *t = host_stored_topic(all->host, topic_id);

	if (t && partition < t->part_cnt)
		tiering_on_change(all, t->parts[partition]);
}

static void on_role(void *host, struct be_partition *p)
{
	tiering_on_change(((struct host *)host)->tiering, p);
}

static void on_trim(void *host, struct be_partition *p, int64_t offset)
{
	tiering_on_trim(((struct host *)host)->tiering, p, offset);
}

static struct be_partition *find_partition(struct host *host, const uint8_t id[16], uint32_t number)
{
	struct be_topic *t = host_stored_topic(host, id);

	return t && number < t->part_cnt ? t->parts[number] : NULL;
}

static void on_remote_fault(void *host, const struct tier_fault *f)
{
	struct be_partition *p = find_partition(host, f->owner->topic_id, f->owner->partition);
	struct tiering *all = ((struct host *)host)->tiering;
	struct tier_part *tp = p ? part_of(all, p) : NULL;

	if (p)
		report_read_failure(all, p, f);
	if (tp && f->err != -EHOSTUNREACH)
		tier_suspect(all, tp, f->name);
}

void tiering_part_events(struct part_events *events)
{
	events->on_role = on_role;
	events->trim_tiered = on_trim;
	events->on_remote_fault = on_remote_fault;
}

/* Passes the extent in the metadata to the partition's readers and to its log. */
static void publish(struct tiering *all, struct be_partition *p)
{
	int r = part_on_uploaded(p, &tier_remote(all, p)->extent);

	/* As in metadata_apply(), running out of memory stops the process. */
	ASSERT(!r);
	part_tier_refresh(p);
}

static void check_again(struct tiering *all, struct tier_part *tp)
{
	tp->checked_ms = tp->evict_to = 0;
	tp->must_prune = false;
	tier_schedule(all, tp, 0);
}

static void set_limits(struct tier_topic *tt, const struct topic_config *c, bool is_trashed)
{
	bool expires = !is_trashed &&
		       (c->cleanup_policy == CLEANUP_DELETE || c->cleanup_policy == CLEANUP_BOTH);

	tt->uploads = topic_config_uploads(c);
	tt->is_compacted = topic_cleanup_compacts(c->cleanup_policy);
	tt->interval_ms = c->upload_interval_ms;
	tt->retention_ms = expires ? c->retention_ms : -1;
	tt->retention_bytes = expires ? c->retention_bytes : -1;
	tt->local_ms = c->local_retention_ms == -2 ? tt->retention_ms : c->local_retention_ms;
	tt->local_bytes =
		c->local_retention_bytes == -2 ? tt->retention_bytes : c->local_retention_bytes;
	if (!tt->uploads || tt->is_compacted || c->key_index)
		tt->local_ms = tt->local_bytes = -1;
}

void tiering_on_topic(struct tiering *all, struct be_topic *t, const struct metadata_topic *mt,
		      const struct topic_config *c)
{
	struct tier_topic *tt = t->tiering;

	if (!mt->remote)
		return;
	if (!tt)
		tt = t->tiering = fund_calloc(1, sizeof(*tt));
	tt->parts = fund_realloc(tt->parts, t->part_cnt, sizeof(struct tier_part *));
	for (; tt->cnt < t->part_cnt; tt->cnt++)
		tt->parts[tt->cnt] = NULL;
	set_limits(tt, c, t->entry);
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct tier_part *tp = part_of(all, t->parts[i]);

		publish(all, t->parts[i]);
		if (tp)
			check_again(all, tp);
	}
}

static void free_topic(struct tiering *all, struct be_topic *t)
{
	struct tier_topic *tt = t->tiering;

	for (uint32_t i = 0; tt && i < tt->cnt; i++) {
		struct tier_part *tp = tt->parts[i];

		if (!tp)
			continue;
		if (tp->job)
			tp->job->tp = NULL;
		timer_cancel(&tp->look);
		list_remove(&tp->queued);
		list_remove(&tp->check.link);
		buf_fini(&tp->repair.losses);
		buf_fini(&tp->repair.suspects);
		all->part_cnt--;
		free(tp);
	}
	free(tt ? tt->parts : NULL);
	free(tt);
	t->tiering = NULL;
}

void tiering_on_deleted(struct tiering *all, struct be_topic *t)
{
	if (t->tiering)
		collector_wake(all->collector);
	free_topic(all, t);
}

/* Saved metadata may be outdated, and recovery must finish before records are removed. */
static bool is_active(const struct tiering *all)
{
	const struct host *host = all->host;

	return host->fs && host->ready && !parts_are_rejoining(host->parts) && !all->is_stopped &&
	       metadata_tiering(host_metadata(host))->generation;
}

static void repair_all(struct tiering *all)
{
	all->marker.due_ms = 0;
	tier_add_unopened(all);
	LIST_FOREACH_ENTRY(struct tier_part, tp, &all->checks, check.link) {
		if (tp->part->is_elsewhere || (part_is_replicated(tp->part) &&
					       part_leader(tp->part) != all->host->options->node))
			continue;
		tp->check.offset = 0;
		tp->check.pass_ms = host_round_ms(all->host) + tier_pass_ms(all);
		tp->check.is_hurried = tp->repair.must_report = true;
		tier_want_repair(all, tp, -1, false);
	}
}

static void on_notice(struct tiering *all, const struct metadata_result *res)
{
	struct be_partition *p = find_partition(all->host, res->topic_id, res->partition);
	struct tier_part *tp = p ? find_part(all, p, !p->is_elsewhere) : NULL;

	if (res->tier_notice == NOTICE_FLUSH)
		flush_on_notice(all);
	else if (res->tier_notice == NOTICE_CLAIMED)
		snapshots_on_claimed(all->snapshots, false);
	else if (res->tier_notice == NOTICE_REPAIR_ALL)
		repair_all(all);
	else if (res->tier_notice == NOTICE_REPAIR && tp)
		tier_want_repair(all, tp, res->tier_offset, true);
	else if (res->tier_notice == NOTICE_BACKUP)
		backup_leader_begin(all, res->tier_offset);
	else if (res->tier_notice > NOTICE_BACKUP && res->tier_notice <= NOTICE_BACKUP_FAILED)
		backup_run_on_notice(all->backup, res);
}

void tiering_on_applied(struct tiering *all, const struct metadata_result *res)
{
	struct be_topic *t;

	host_wake(all->host);
	/* A broker that has died may have left the objects of an unfinished upload, and an erasure
	 * waits for a sweep. */
	if (!res || res->kind == METADATA_JOIN || res->kind == METADATA_DOWN ||
	    (res->kind == METADATA_ERASE &&
	     metadata_erasure_awaits_sweep(host_metadata(all->host), UINT64_MAX)))
		collector_wake(all->collector);
	if (!res || res->kind != METADATA_TIER || res->tier_action == TIER_SWEEP ||
	    res->tier_action == TIER_FORGET || res->tier_action == TIER_SNAPSHOT ||
	    res->tier_action == TIER_EVICT)
		return;
	collector_wake(all->collector);
	if (res->tier_action == TIER_ABANDON) {
		/* A broker that starts replays old notices. */
		if (is_active(all))
			on_notice(all, res);
		return;
	}
	t = host_stored_topic(all->host, res->topic_id);
	publish(all, t->parts[res->partition]);
	tiering_on_change(all, t->parts[res->partition]);
}

/* ---- Steps ---- */

static void watch_clock(struct tiering *all)
{
	int64_t skew_ms = all->host->now_ms - host_round_ms(all->host);
	bool has_jumped;

	/* The retention clock lags by up to one tick, unless it is holding back a jump. */
	if (skew_ms - (store_steady_ms(all->host->store) - host_round_ms(all->host)) > 60000)
		skew_ms = INT64_MIN / 2;
	has_jumped = llabs(skew_ms - all->skew_ms) >= JUMP_MS;
	all->skew_ms = skew_ms;
	if (!has_jumped)
		return;
	LIST_FOREACH_ENTRY(struct tier_part, tp, &all->checks, check.link) {
		if (timer_due_ms(&tp->look) == INT64_MAX)
			continue;
		tp->checked_ms = 0;
		tier_schedule(all, tp, 0);
	}
}

static void watch_disk(struct tiering *all)
{
	bool was_low = all->is_disk_low;
	struct store_stats st;

	store_stats(all->host->store, &st);
	all->is_disk_low = st.free_bytes / 2 < st.reserve_bytes;
	if (!all->is_disk_low || was_low || list_is_empty(&all->checks))
		return;
	LOG_AT(LOG_INFO, "store", 0, "the disk is nearly full: deleting uploaded segments early");
	LIST_FOREACH(pos, &all->checks)
		check_again(all, LIST_ENTRY(pos, struct tier_part, check.link));
}

static bool can_dequeue(const struct tiering *all, enum tier_lane lane)
{
	return !list_is_empty(&all->queues[lane]) && job_has_slot(all, lane);
}

void tiering_step(struct tiering *all)
{
	unsigned left = LOOKS_MAX;
	struct timer *t;

	flush_step(all);
	backup_run_step(all->backup);
	if (!is_active(all))
		return;
	watch_clock(all);
	watch_disk(all);
	marker_step(all);
	snapshots_step(all->snapshots);
	checks_step(all);
	backup_leader_step(all);
	for (unsigned lane = 0; lane < LANE_CNT; lane++)
		for (; left && can_dequeue(all, lane); left--) {
			struct tier_part *tp =
				LIST_ENTRY(all->queues[lane].next, struct tier_part, queued);

			list_remove(&tp->queued);
			tier_look(all, tp);
		}
	for (left = LOOKS_MAX; left && (t = timers_take(&all->looks, host_round_ms(all->host)));
	     left--)
		tier_look(all, CONTAINER_OF(t, struct tier_part, look));
	notices_step(all);
	reports_step(all);
	trims_step(all);
	collector_step(all->collector);
	timers_wake_at(&all->host->timers, timer_due_ms(all->looks.first));
	if (can_dequeue(all, LANE_STORE) || can_dequeue(all, LANE_METADATA))
		host_wake(all->host);
	else if (!list_is_empty(&all->queues[LANE_STORE]) &&
		 all->retry_ms > host_round_ms(all->host))
		timers_wake_at(&all->host->timers, all->retry_ms);
}

void tiering_stop(struct tiering *all)
{
	all->is_stopped = true;
	all->expired_ms = MIN(all->expired_ms, host_round_ms(all->host));
	reports_step(all);
}

void tiering_suspend(struct tiering *all, bool is_suspended)
{
	bool resumes = all->is_suspended && !is_suspended;

	all->is_suspended = is_suspended;
	if (resumes)
		all->host->ops->refresh_topics(all->host);
}

bool tier_is_controller(const struct tiering *all)
{
	const struct host *host = all->host;

	return !host->cluster || host->ops->controller(host) == host->options->node;
}

struct tiering *tiering_new(struct host *host)
{
	struct tiering *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	all->host = host;
	list_init(&all->checks);
	list_init(&all->jobs);
	list_init(&all->trims);
	for (unsigned lane = 0; lane < LANE_CNT; lane++)
		list_init(&all->queues[lane]);
	all->collector = collector_new(all);
	all->snapshots = snapshots_new(all);
	all->backup = backup_run_new(all);
	if (all->collector && all->snapshots && all->backup)
		return all;
	free(all->backup);
	free(all->collector);
	free(all->snapshots);
	free(all);
	return NULL;
}

void tiering_free(struct tiering *all)
{
	if (!all)
		return;
	for (size_t i = 0; i < all->host->topics.cnt; i++)
		if (all->host->topics.v[i].what)
			free_topic(all, all->host->topics.v[i].what);
	LIST_FOREACH_SAFE(pos, tmp, &all->jobs)
		job_drop(LIST_ENTRY(pos, struct tier_job, link));
	trims_free(all);
	marker_fini(all);
	flush_fini(all);
	buf_fini(&all->notices);
	collector_free(all->collector);
	snapshots_free(all->snapshots);
	backup_run_free(all->backup);
	free(all);
}
