#include "daemon/mirrors/run.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define POLL_MIN_MS 2
#define POLL_JOB_MAX_MS 100
#define POLL_TASK_MAX_MS 1000
#define REPORT_MAX (8U * MIB)

/* ---- Waiting for operations ---- */

static void on_done(struct completion *token, int err, const struct be_why *why)
{
	struct proposals *p = CONTAINER_OF(token, struct proposals, token);

	PRE(p->pending_cnt);
	host_wake(p->all->host);
	if (err && !p->err) {
		p->err = err;
		snprintf(p->why.text, sizeof(p->why.text), "%s",
			 why && *why->text ? why->text : log_errno_name(err));
	}
	if (--p->pending_cnt || !p->is_orphan)
		return;
	list_remove(&p->entry);
	free(p);
}

void runs_free_orphans(struct mirrors *all)
{
	LIST_FOREACH_SAFE(pos, tmp, &all->proposals)
		free(LIST_ENTRY(pos, struct proposals, entry));
	list_init(&all->proposals);
}

struct completion *run_token(struct run *r)
{
	if (!r->proposals)
		r->proposals = calloc(1, sizeof(*r->proposals));
	if (!r->proposals)
		return NULL;
	r->proposals->all = r->link->all;
	r->proposals->token.done = on_done;
	return &r->proposals->token;
}

int run_await(struct run *r, int result, const struct be_why *why)
{
	if (result && result != -EINPROGRESS)
		return run_fail(r, result, "%s", *why->text ? why->text : log_errno_name(result));
	if (result)
		r->proposals->pending_cnt++;
	return 0;
}

int run_propose(struct run *r, struct metadata_cmd *cmd)
{
	struct completion *token = run_token(r);
	struct be_why why = { 0 };

	return run_await(r, token ? host_propose(run_host(r), cmd, token, &why) : -ENOMEM, &why);
}

int run_propose_link(struct run *r, const struct link_change *change)
{
	struct completion *token = run_token(r);
	struct be_why why = { 0 };
	int err =
		token ? link_propose(run_host(r), link_metadata(r->link), change, NULL, token, &why)
		      : -ENOMEM;

	return run_await(r, err, &why);
}

int run_propose_marks(struct run *r, const struct buf *marks)
{
	struct completion *token = run_token(r);
	struct be_why why = { 0 };
	int err =
		token ? link_propose_marks(r->link, marks, token, &r->proposals->pending_cnt, &why)
		      : -ENOMEM;

	return run_await(r, err, &why);
}

int run_result(struct run *r)
{
	int err = r->proposals ? r->proposals->err : 0;

	if (!err)
		return 0;
	r->proposals->err = 0;
	return run_fail(r, err, "%s", r->proposals->why.text);
}

/* ---- For stages ---- */

int run_ask(struct run *r, enum mirror_query kind, const struct buf *rows)
{
	query_start(r->link, &r->query, kind, rows);
	r->phase++;
	return -EINPROGRESS;
}

int run_survey(struct run *r, unsigned flags)
{
	survey_start(r->link->all, &r->survey, r->link->serial, flags);
	r->phase++;
	return -EINPROGRESS;
}

int run_pause(struct run *r, int64_t duration_ms)
{
	r->wake_ms = run_now(r) + duration_ms;
	r->phase++;
	return -EINPROGRESS;
}

int run_poll(struct run *r, unsigned phase)
{
	r->pause_ms = MIN(r->pause_ms + r->pause_ms / 2 + POLL_MIN_MS,
			  (int64_t)(r->is_job ? POLL_JOB_MAX_MS : POLL_TASK_MAX_MS));
	r->wake_ms = run_now(r) + r->pause_ms;
	r->phase = phase;
	return -EINPROGRESS;
}

int run_fail(struct run *r, int err, const char *fmt, ...)
{
	char text[SENTENCE_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	return sentence_fail(r->message, err, "%s", text);
}

void run_begin_peer(struct run *r, enum peer_op op)
{
	char own[CLUSTER_ID_TEXT_LEN + 1];

	host_cluster_id_text(run_host(r), own);
	buf_reset(&r->scratch);
	mirror_row_put(&r->scratch, &(struct mirror_row){ .key = word_of(own), .num = { op } });
}

const struct metadata_topic *run_next_mirror(const struct run *r, uint32_t *idx)
{
	const struct metadata_topic *t;

	while ((t = metadata_topic_at(run_metadata(r), (*idx)++)))
		if (t->mirror && t->mirror->link == r->link->serial && run_selects(r, t))
			return t;
	return NULL;
}

struct cursor run_rows(const struct run *r)
{
	return cur_of(r->query.rows.data, r->query.rows.len);
}

void run_report(struct run *r, const char *fmt, ...)
{
	struct buf *report = &r->link->steward->report;
	char line[4 * SENTENCE_MAX];
	va_list args;

	PRE(r->is_job);
	if (report->len >= REPORT_MAX)
		return;
	va_start(args, fmt);
	vsnprintf(line, sizeof(line), fmt, args);
	va_end(args);
	/* The source chooses some of the words, and must not add lines. */
	for (char *c = line; *c; c++)
		if ((uint8_t)*c < ' ' || *c == 0x7f)
			*c = '?';
	buf_printf(report, "%s\n", line);
	if (report->len >= REPORT_MAX)
		buf_put_str(report, "The report is truncated here.\n");
}

/* ---- For the steward ---- */

static void end_stage(struct run *r)
{
	if (r->state)
		r->free_state(r->state);
	r->state = NULL;
	buf_fini(&r->work);
	buf_fini(&r->scratch);
	survey_fini(&r->survey);
	r->work_pos = 0;
	r->phase = 0;
	r->pause_ms = 0;
}

void run_fini(struct run *r)
{
	end_stage(r);
	query_fini(&r->query);
	buf_fini(&r->topics);
	buf_fini(&r->ends);
	buf_fini(&r->commits);
	buf_fini(&r->groups);
	if (r->proposals && r->proposals->pending_cnt) {
		r->proposals->is_orphan = true;
		list_put(&r->proposals->all->proposals, &r->proposals->entry);
	} else {
		free(r->proposals);
	}
	*r = (struct run){ 0 };
}

void run_start(struct run *r, struct link *l, stage_fn *const *stages, bool is_job)
{
	run_fini(r);
	r->link = l;
	r->stages = stages;
	r->is_job = is_job;
	r->began_ms = run_now(r);
	r->until_ms = is_job ? r->began_ms + l->settings.num[LINK_PROMOTE_TIMEOUT_MS] : INT64_MAX;
}

bool run_is_blocked(const struct run *r)
{
	return r->query.is_pending || r->survey.is_pending ||
	       (r->proposals && r->proposals->pending_cnt);
}

int run_step(struct run *r)
{
	int result;

	if (run_is_blocked(r) || (run_now(r) < r->wake_ms && !r->is_polled))
		return -EINPROGRESS;
	if (r->query.err)
		return run_fail(r, r->query.err, "%s", r->query.text);
	if (r->survey.err)
		return run_fail(r, r->survey.err, "out of memory");
	result = r->stages[r->stage](r);
	if (result == -EINPROGRESS)
		return result;
	end_stage(r);
	if (result == -ENOMEM)
		return run_fail(r, result, "out of memory");
	if (result < 0 || result == RUN_DONE)
		return MIN(result, 0);
	r->stage = result == RUN_AGAIN ? 0 : r->stage + 1;
	return r->stages[r->stage] ? -EINPROGRESS : 0;
}
