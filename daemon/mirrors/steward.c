/* Starts the runs of a link on the controller, and records the results of its jobs. */
#include "daemon/mirrors/run.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define DEMOTION_POLL_MS 5

static stage_fn *const topic_stages[] = { stage_read_topics,   stage_pin_source,
					  stage_follow_topics, stage_watch_source,
					  stage_record_synced, NULL };

static stage_fn *const offset_stages[] = { stage_read_commits,	stage_await_commits,
					   stage_read_topics,	stage_pin_source,
					   stage_follow_topics, stage_read_ends,
					   stage_await_ends,	stage_read_owners,
					   stage_store_commits, NULL };

static stage_fn *const schema_stages[] = { stage_import_schemas, NULL };

static stage_fn *const *const task_stages[TASK_CNT] = {
	[TASK_TOPICS] = topic_stages,
	[TASK_OFFSETS] = offset_stages,
	[TASK_SCHEMAS] = schema_stages,
	[TASK_DEMOTION] = demotion_stages,
};

static stage_fn *const *const job_stages[JOB_KIND_CNT] = {
	[JOB_PROMOTE] = promote_stages,		[JOB_FAILOVER] = failover_stages,
	[JOB_ACCEPT] = accept_stages,		[JOB_CHECK] = check_stages,
	[JOB_VERIFY] = verify_stages,		[JOB_LIST_ACLS] = list_acls_stages,
	[JOB_IMPORT_ACLS] = import_acls_stages, [JOB_REVERSE] = reverse_stages,
	[JOB_DEMOTE] = demote_stages,
};

static void cancel_tasks(struct steward *s)
{
	for (unsigned i = 0; i < TASK_CNT; i++) {
		run_fini(&s->tasks[i]);
		*s->failures[i] = 0;
	}
	*s->warning = 0;
	buf_fini(&s->subjects);
	s->subjects_ms = host_round_ms(s->link->all->host);
	s->offsets_hash = 0;
}

void steward_free(struct link *l)
{
	struct steward *s = l->steward;

	if (!s)
		return;
	cancel_tasks(s);
	run_fini(&s->job);
	buf_fini(&s->report);
	buf_fini(&s->conflicts);
	buf_fini(&s->splits);
	free(s);
	l->steward = NULL;
}

/* ---- Tasks ---- */

/* Writers wait for a demotion, so it is checked often while it makes progress. */
static int64_t interval_of(struct steward *s, enum task task)
{
	const struct mirrors *all = s->link->all;

	if (task != TASK_DEMOTION)
		return s->link->settings.num[LINK_SYNC_INTERVAL_MS];
	if (s->generation != all->generation)
		s->progress_ms = host_round_ms(all->host);
	s->generation = all->generation;
	return MIN(DEMOTION_POLL_MS + (host_round_ms(all->host) - s->progress_ms) / 4,
		   (int64_t)BACKOFF_LONG_MS);
}

static void step_task(struct steward *s, enum task task)
{
	int64_t interval_ms = interval_of(s, task);
	struct run *r = &s->tasks[task];
	int err;

	if (!r->stages && host_round_ms(s->link->all->host) < r->wake_ms)
		return;
	if (!r->stages)
		run_start(r, s->link, task_stages[task], false);
	err = run_step(r);
	if (err == -EINPROGRESS)
		return;
	/* -EAGAIN: the link has changed during the run. A failure of the link is reported once. */
	if (err && err != -EAGAIN && task != TASK_TOPICS && !*link_failure(s->link) &&
	    strcmp(s->failures[task], r->message) != 0)
		link_tell(s->link, err, "%s", r->message);
	snprintf(s->failures[task], SENTENCE_MAX, "%s", err && err != -EAGAIN ? r->message : "");
	run_fini(r);
	r->wake_ms = host_round_ms(s->link->all->host) +
		     (err ? MIN(interval_ms, BACKOFF_LONG_MS) : interval_ms);
}

/* ---- Jobs ---- */

/* The job's writer may use any broker next, so all of them must have applied its changes. */
static int stage_end_job(struct run *r)
{
	const struct steward *s = r->link->steward;
	const struct link_change end = { .action = LINK_END,
					 .id = s->job_id,
					 .err = s->job_err,
					 .text = word_of(s->job_message) };
	struct be_why why = { 0 };
	struct completion *token = run_token(r);
	int err;

	if (r->phase++)
		err = run_propose_link(r, &end);
	else
		err = run_await(r, token ? host_propose_unique(run_host(r), token, &why) : -ENOMEM,
				&why);
	/* The run is cancelled when the metadata has the result. */
	if (err || r->phase > 1)
		r->wake_ms = run_now(r) + BACKOFF_LONG_MS;
	return -EINPROGRESS;
}

static void step_job(struct steward *s, const struct link_job *job)
{
	static stage_fn *const end_stages[] = { stage_end_job, NULL };
	struct run *r = &s->job;
	int err;

	if (r->stages && (job->err != -EINPROGRESS || job->id != s->job_id))
		run_fini(r);
	if (job->err != -EINPROGRESS)
		return;
	if (!r->stages) {
		s->job_id = job->id;
		s->job_err = -EINPROGRESS;
		buf_fini(&s->report);
		run_start(r, s->link, job_stages[job->kind], true);
	}
	err = run_step(r);
	if (err == -EINPROGRESS)
		return;
	s->job_err = err;
	/* Programs take some errors to mean that nothing has happened. */
	if (err && r->failure_prefix)
		s->job_err = -EHOSTUNREACH;
	sentence_refuse(s->job_message, "%s%s", err && r->failure_prefix ? r->failure_prefix : "",
			r->message);
	LOG_AT(err ? LOG_WARN : LOG_INFO, s->link->name, err, "%s has ended: %s",
	       link_job_name(job->kind), s->job_message);
	run_start(r, s->link, end_stages, true);
}

/* ---- The role ---- */

static bool is_controller(const struct host *host)
{
	return !host->cluster || host->ops->controller(host) == host->options->node;
}

static bool runs_tasks(const struct link *l)
{
	const struct metadata_link *ml = link_metadata(l);

	return ml && ml->state == LINK_RUNNING && !*l->invalid;
}

/* A promotion stores the last offsets and schemas itself, and no older ones may follow them. */
static bool runs_task(const struct link *l, enum task task)
{
	const struct link_job *job = runs_tasks(l) ? &link_metadata(l)->job : NULL;

	if (task == TASK_DEMOTION)
		return job && l->has_demoting;
	return job && (task == TASK_TOPICS || job->err != -EINPROGRESS ||
		       (job->kind != JOB_PROMOTE && job->kind != JOB_REVERSE));
}

void steward_step(struct link *l)
{
	struct steward *s;

	if (!is_controller(l->all->host)) {
		steward_free(l);
		return;
	}
	s = l->steward = l->steward ?: calloc(1, sizeof(*s));
	if (!s) {
		mirrors_wake_at(l->all, host_round_ms(l->all->host) + 1);
		return;
	}
	if (!s->link)
		s->since_ms = host_round_ms(l->all->host);
	s->link = l;
	if (s->version != l->version || !runs_tasks(l))
		cancel_tasks(s);
	/* A job must not mix the responses of two sources. */
	if (s->version != l->version && s->job_err == -EINPROGRESS)
		run_fini(&s->job);
	if (s->version != l->version)
		s->registry_ms = s->import_ms = 0;
	s->version = l->version;
	for (unsigned i = 0; i < TASK_CNT; i++) {
		if (runs_task(l, i))
			step_task(s, i);
		else if (s->tasks[i].stages)
			run_fini(&s->tasks[i]);
		if (runs_task(l, i) && !run_is_blocked(&s->tasks[i]))
			mirrors_wake_at(l->all, s->tasks[i].wake_ms);
	}
	if (!l->has_demoting)
		*s->failures[TASK_DEMOTION] = 0;
	step_job(s, &link_metadata(l)->job);
	if (s->job.stages && !run_is_blocked(&s->job))
		mirrors_wake_at(l->all, s->job.wake_ms);
}
