/* The commands that end or repair a mirror: promote, failover and accept. */
#include "daemon/mirrors/run.h"

#include "lib/base/hash.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdlib.h>

/* ---- Becoming writable ---- */

static void report_conflicts(struct run *r)
{
	const struct buf *conflicts = &r->link->steward->conflicts;
	struct survey_row row;
	struct cursor c = cur_of(conflicts->data, conflicts->len);

	while (survey_next_row(&c, &row))
		run_report(r, "not copied: topic %.*s: %.*s", (int)row.name.len, row.name.text,
			   (int)row.reason.len, row.reason.text);
}

static int report_released(struct run *r)
{
	const struct link_job *job = &link_metadata(r->link)->job;
	unsigned topic_cnt = 0, unknown_cnt = 0;
	const struct metadata_topic *t;
	int64_t total = 0;

	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx));) {
		int64_t lag = 0;
		unsigned unknown = 0;

		if (t->mirror->state != MIRROR_RELEASED)
			continue;
		for (uint32_t i = 0; t->mirror->is_failover && i < t->partition_cnt; i++) {
			const struct mirror_partition *p = &t->mirror->partitions[i];

			unknown += p->source_end < 0;
			lag += MAX(p->source_end - p->end, (int64_t)0);
		}
		run_report(r, "topic=%s partitions=%u lag=%lld unknown=%u", t->name,
			   t->partition_cnt, (long long)lag, unknown);
		topic_cnt++;
		total += lag;
		unknown_cnt += unknown;
	}
	/* An abandoned demotion leaves an ordinary topic. */
	for (uint32_t i = 0; i < job->topic_cnt; i++) {
		t = metadata_live_topic(run_metadata(r), job->topics + (size_t)16 * i);
		topic_cnt += t && !t->mirror;
	}
	if (r->commits_ms && !r->commits.len)
		run_report(r, "not copied: any group, because " NO_GROUP_TEXT);
	if (job->kind != JOB_FAILOVER)
		return run_fail(r, 0, "writable topics: %u", topic_cnt);
	if (!job->topic_cnt)
		report_conflicts(r);
	return run_fail(
		r, 0,
		"writable topics: %u; last known lag: %lld; partitions with an unknown lag: %u",
		topic_cnt, (long long)total, unknown_cnt);
}

int stage_await_release(struct run *r)
{
	const struct metadata_topic *t;

	if (!r->phase)
		r->release_ms = run_now(r) + run_host(r)->options->config.request_timeout_ms;
	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx));) {
		uint32_t i = 0;

		if (t->mirror->state != MIRROR_RELEASING)
			continue;
		if (run_now(r) < r->release_ms)
			return run_poll(r, 1);
		while (t->mirror->partitions[i].is_released)
			i++;
		return run_fail(r, -EHOSTUNREACH,
				"the copy has ended, but %s-%u becomes writable only when it has a "
				"leader and enough in-sync replicas",
				t->name, i);
	}
	return report_released(r);
}

stage_fn *const failover_stages[] = { stage_await_release, NULL };

/* ---- promote ---- */

/* An earlier steward may already have released the topics. */
static int stage_check_promotion(struct run *r)
{
	const struct metadata_link *ml = link_metadata(r->link);
	const struct metadata_topic *t;
	bool has_any = false, has_importing = false;

	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx)); has_any = true) {
		if (mirror_is_demoting(t->mirror))
			return run_fail(r, -EBUSY, DEMOTING_FORMAT, t->name);
		has_importing |= mirror_is_importing(t->mirror);
	}
	if (has_any && !has_importing)
		return stage_await_release(r) ?: RUN_DONE;
	if (ml->state != LINK_RUNNING)
		return run_fail(r, -EBUSY, "the link is not running: write %s first, or fail over",
				ml->state == LINK_NEW ? "start" : "resume");
	return 0;
}

int stage_check_sources(struct run *r)
{
	const struct buf *conflicts = &r->link->steward->conflicts;
	const struct metadata_topic *t;
	struct survey_row row;
	struct cursor c;

	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx));) {
		const struct source_topic *s = run_find_topic(r, t->name);

		if (mirror_is_importing(t->mirror) && (!s || !run_find_mirror(r, s)))
			return run_fail(
				r, -ENOENT,
				"topic %s was %s on the source: use failover to keep the copy",
				t->name, s ? "recreated" : "deleted or hidden");
		if (mirror_is_importing(t->mirror) && t->own.key_index && s &&
		    s->partition_cnt > t->partition_cnt)
			return run_fail(r, -EEXIST,
					"topic %s lacks the source's new partitions: set "
					"key.index=false in its config",
					t->name);
	}
	cur_init(&c, conflicts->data, conflicts->len);
	if (link_metadata(r->link)->job.topic_cnt || !survey_next_row(&c, &row))
		return 0;
	return run_fail(r, -EEXIST, "topic %.*s has no mirror: %.*s", (int)row.name.len,
			row.name.text, (int)row.reason.len, row.reason.text);
}

/* Covers only the topics of the job. It is never 0. */
static uint64_t hash_ends(const struct run *r)
{
	const struct source_end *ends = (const void *)r->ends.data;
	const struct link_job *job = &link_metadata(r->link)->job;
	uint64_t hash = 1;

	for (size_t i = 0; i < r->ends.len / sizeof(*ends); i++)
		if (link_job_has(job, ends[i].topic_id))
			hash = hash_xxh3_seed(ends[i].topic_id, 16, hash + (uint64_t)ends[i].end);
	return hash | 1;
}

/* The time only gives a writer the chance to show. The watch finds any that comes later. */
static int stage_await_quiet(struct run *r)
{
	int64_t quiet_ms = r->link->settings.num[LINK_PROMOTE_QUIET_MS];
	uint64_t hash = hash_ends(r);
	bool has_moved = r->ends_hash && r->ends_hash != hash;

	if (r->phase)
		return RUN_AGAIN;
	if (r->ends_hash == hash && r->ends_asked_ms - r->quiet_ms >= quiet_ms)
		return 0;
	if (has_moved && run_now(r) >= r->until_ms)
		return run_fail(r, -EBUSY, STILL_WRITTEN_TEXT);
	if (r->ends_hash != hash)
		r->quiet_ms = run_now(r);
	r->ends_hash = hash;
	return run_pause(r, MAX(r->quiet_ms + quiet_ms - run_now(r), (int64_t)1));
}

/* A mirror that is newer than the ends has not been waited for. */
int stage_release(struct run *r)
{
	const struct source_end *ends = (const void *)r->ends.data;
	struct link_change release = { .action = LINK_RELEASE, .id = r->link->steward->job_id };

	if (r->phase++)
		return run_result(r);
	for (size_t i = 0; i < r->ends.len / sizeof(*ends); i++)
		if (!ends[i].partition &&
		    link_job_has(&link_metadata(r->link)->job, ends[i].topic_id))
			buf_put(&r->work, ends[i].topic_id, 16);
	if (!r->work.len || buf_err(&r->work))
		return buf_err(&r->work);
	qsort(r->work.data, r->work.len / 16, 16, order_id);
	release.data = (struct word){ (const char *)r->work.data, r->work.len };
	return run_propose_link(r, &release) ?: -EINPROGRESS;
}

stage_fn *const promote_stages[] = {
	stage_check_promotion, stage_read_commits,  stage_await_commits,  stage_read_topics,
	stage_pin_source,      stage_follow_topics, stage_check_sources,  stage_read_ends,
	stage_await_ends,      stage_await_quiet,   stage_import_schemas, stage_read_owners,
	stage_store_commits,   stage_release,	    stage_await_release,  NULL
};

/* ---- accept ---- */

static int stage_accept(struct run *r)
{
	const struct metadata_topic *t;
	unsigned cnt = 0;

	if (!r->phase)
		return run_survey(r, SURVEY_ROWS);
	if (r->phase++ > 1)
		return run_result(r);
	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx));) {
		for (uint32_t i = 0; i < t->partition_cnt; i++) {
			const struct survey_row *row = survey_find(&r->survey, t->id, i);
			struct mirror_mark mark = { .kind = MARK_GAP, .partition = i };

			if (!row || row->status != STATUS_OVERTAKEN || row->end < 0)
				continue;
			memcpy(mark.topic_id, t->id, 16);
			mark.end = row->end;
			mirror_mark_put(&r->scratch, &mark);
			run_report(r, "topic=%s partition=%u gap_at=%lld", t->name, i,
				   (long long)row->end);
			cnt++;
		}
	}
	if (!cnt)
		return run_fail(r, -EINVAL, "no partition of these topics is overtaken");
	run_fail(r, 0, "partitions that continue after a gap: %u", cnt);
	return run_propose_marks(r, &r->scratch) ?: -EINPROGRESS;
}

stage_fn *const accept_stages[] = { stage_accept, NULL };
