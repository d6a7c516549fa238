#include "daemon/mirrors/link_request.h"

#include "lib/protocol/error.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void set_result(struct link_request *q, int err, const char *text)
{
	if (q->has_result)
		return;
	q->has_result = true;
	q->err = err;
	snprintf(q->why.text, sizeof(q->why.text), "%s", text);
	host_wake(q->all->host);
}

static void look_at_job(struct link_request *q)
{
	const struct metadata_link *ml =
		metadata_find_link_serial(host_metadata(q->all->host), q->link);

	if (ml && ml->job.id == q->job_id && ml->job.err != -EINPROGRESS)
		set_result(q, ml->job.err, ml->job.message);
	else if (!q->is_proposing && (!ml || ml->job.id != q->job_id))
		set_result(q, -ECANCELED,
			   ml ? "another command has replaced this one; see status for its effects"
			      : "the link was removed");
}

static void on_proposed(struct completion *token, int err, const struct be_why *why)
{
	struct link_request *q = CONTAINER_OF(token, struct link_request, proposed);

	q->is_proposing = false;
	host_wake(q->all->host);
	if (err)
		set_result(q, err, why ? why->text : "");
	else
		look_at_job(q);
}

struct link_request *request_new(struct mirrors *all, uint64_t link, struct completion *token)
{
	struct link_request *q = calloc(1, sizeof(*q));

	if (!q)
		return NULL;
	q->all = all;
	q->link = link;
	q->token = token;
	q->proposed.done = on_proposed;
	list_put(&all->requests, &q->entry);
	return q;
}

void request_free(struct link_request *q)
{
	list_remove(&q->entry);
	survey_fini(&q->survey);
	free(q);
}

void requests_on_applied(struct mirrors *all)
{
	LIST_FOREACH_ENTRY(struct link_request, q, &all->requests, entry)
		if (!q->out && !*q->removed)
			look_at_job(q);
}

static void finish_read(struct link_request *q)
{
	const struct metadata_link *ml =
		metadata_find_link_serial(host_metadata(q->all->host), q->link);

	if (ml && q->file == BE_LINK_STATUS)
		link_put_status(q->all, ml, &q->survey, q->out);
	else if (ml)
		link_put_report(ml, &q->survey, q->out);
	set_result(q, !ml ? -ESTALE : q->survey.err ?: buf_err(q->out),
		   ml ? "" : "the link was removed");
}

/* A standalone broker shows a commit's records and offsets together. */
static bool has_shards(struct host *host)
{
	return host->cluster && host_topic_find(host, OFFSETS_TOPIC);
}

int mirrors_list_commits(struct mirrors *all, struct buf *out, struct completion *token)
{
	struct link_request *q = request_new(all, 0, token);

	if (!q)
		return -ENOMEM;
	q->out = out;
	if (has_shards(all->host))
		survey_start(all, &q->survey, 0, SURVEY_PROGRESS);
	else
		set_result(q, 0, "");
	host_wake(all->host);
	return -EINPROGRESS;
}

static void finish_commits(struct link_request *q)
{
	static const uint8_t no_topic[16];
	/* A client-only mount does not know the number of shards. */
	uint32_t cnt = q->survey.row_cnt
			       ? (uint32_t)MIN(q->survey.rows->start, (int64_t)PARTITION_CNT_MAX)
			       : 1;

	for (uint32_t shard = 0; shard < cnt; shard++) {
		const struct survey_row *found = survey_find(&q->survey, no_topic, shard);
		struct mirror_row row = { .error = ERROR_NOT_COORDINATOR };

		if (found && found->start == cnt)
			row = (struct mirror_row){ .num = { found->end, found->synced_end } };
		mirror_row_put(q->out, &row);
	}
	set_result(q, q->survey.err ?: buf_err(q->out), "");
}

/* The link's status was the only sign of the records that a split partition lacks. */
static void finish_removal(struct link_request *q)
{
	char path[TOPIC_NAME_MAX + 16], text[2 * SENTENCE_MAX];
	const struct survey_row *first = NULL;
	struct host *host = q->all->host;
	size_t cnt = 0;

	if (q->survey.is_pending || q->has_result)
		return;
	set_result(q, 0, "");
	for (size_t i = 0; i < q->survey.row_cnt; i++)
		if (q->survey.rows[i].status == STATUS_SPLIT && !cnt++)
			first = &q->survey.rows[i];
	if (!first)
		return;
	snprintf(path, sizeof(path), "links/%s", q->removed);
	snprintf(text, sizeof(text),
		 "the removed link had split partitions (%zu), so keep the source until you have "
		 "copied their records: %.*s",
		 cnt, (int)first->reason.len, first->reason.text);
	LOG_AT(LOG_WARN, path, 0, "%s", text);
	host->ops->note(host, -ESTALE, q->uid, path, text);
}

/* Without a controller, nothing would end the job. */
static void check_controller(struct link_request *q)
{
	const struct host *host = q->all->host;
	int64_t now_ms = host_round_ms(q->all->host);

	if (!host->cluster || host->ops->controller(host))
		q->unheard_ms = 0;
	else if (!q->unheard_ms)
		q->unheard_ms = now_ms;
	else if (now_ms - q->unheard_ms > host->options->config.request_timeout_ms)
		set_result(q, -EHOSTUNREACH,
			   "there is no controller: the command may still take effect; see report");
}

void requests_step(struct mirrors *all)
{
	struct list todo;

	/* A callback may add a request. */
	list_init(&todo);
	list_put_all(&todo, &all->requests);
	while (!list_is_empty(&todo)) {
		struct link_request *q = LIST_ENTRY(todo.next, struct link_request, entry);
		struct completion *token = q->token;

		list_move(&all->requests, &q->entry);
		if (*q->removed)
			finish_removal(q);
		else if (!q->out)
			check_controller(q);
		else if (!q->has_result && !q->survey.is_pending)
			(q->link ? finish_read : finish_commits)(q);
		if (!q->has_result)
			continue;
		q->token = NULL;
		complete(token, q->err, &q->why);
		if (!q->is_proposing)
			request_free(q);
	}
}

void requests_stop(struct mirrors *all)
{
	LIST_FOREACH_ENTRY(struct link_request, q, &all->requests, entry) {
		set_result(
			q, -EHOSTUNREACH,
			q->out ? "the broker is shutting down"
			       : "the broker is shutting down: the command may still take effect; "
				 "see report");
	}
	requests_step(all);
}
