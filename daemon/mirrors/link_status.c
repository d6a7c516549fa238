/* The contents of a link's status and report, from the metadata and a survey. */
#include "daemon/mirrors/link_request.h"

#include "lib/base/rfc3339.h"
#include "lib/record/json_text.h"

#include <errno.h>

/* A status can have tens of thousands of lines, and buf_printf() takes several times as long. */
static void put_number(struct buf *out, const char *label, int64_t value)
{
	buf_put_str(out, label);
	if (value >= 0)
		json_text_put_i64(out, value);
}

static void put_seconds(struct buf *out, const char *label, int64_t ms)
{
	const char fraction[] = { '.', (char)('0' + ms / 100 % 10), (char)('0' + ms / 10 % 10),
				  (char)('0' + ms % 10) };

	put_number(out, label, ms < 0 ? -1 : ms / 1000);
	if (ms >= 0)
		buf_put(out, fraction, sizeof(fraction));
}

static void put_reason(struct buf *out, struct word reason)
{
	buf_put_str(out, " reason=");
	json_put_string(out, reason.len ? reason.text : "", reason.len);
	buf_put_u8(out, '\n');
}

static void put_row(struct buf *out, struct word topic, const struct survey_row *row)
{
	bool has_lag = row->end >= 0 && row->source_end >= 0;

	buf_put_str(out, "topic=");
	buf_put(out, topic.text, topic.len);
	put_number(out, " partition=", row->partition);
	buf_put_str(out, " state=");
	buf_put_str(out, status_name(row->status));
	put_number(out, " leader=", row->leader ? (int64_t)row->leader : -1);
	put_number(out, " start=", row->start);
	put_number(out, " end=", row->end);
	put_number(out, " source_end=", row->source_end);
	put_number(out, " lag=", has_lag ? MAX(row->source_end - row->end, (int64_t)0) : -1);
	put_seconds(out, " lag_seconds=", row->lag_ms);
	put_seconds(out, " fetch_age_seconds=", row->fetch_age_ms);
	put_reason(out, row->reason);
}

static struct survey_row unknown_row(int32_t partition, enum mirror_status status,
				     struct word reason)
{
	return (struct survey_row){ .partition = partition,
				    .status = status,
				    .start = -1,
				    .end = -1,
				    .source_end = -1,
				    .lag_ms = -1,
				    .fetch_age_ms = -1,
				    .reason = reason };
}

static struct survey_row row_of(const struct mirrors *all, const struct metadata_topic *t,
				uint32_t i, const struct survey *s)
{
	const struct mirror_partition *p = &t->mirror->partitions[i];
	const struct survey_row *found = survey_find(s, t->id, i);
	struct survey_row row = unknown_row((int32_t)i, STATUS_OFFLINE, word_of(""));

	row.leader = t->partitions ? t->partitions[i].leader : all->host->options->node;
	if (!p->is_released && found)
		return *found;
	if (!p->is_released) {
		row.reason = word_of(row.leader ? "its leader is not ready, or has not responded"
						: "the partition has no leader");
		return row;
	}
	row.status = t->mirror->is_failover ? STATUS_FAILED_OVER : STATUS_PROMOTED;
	row.end = p->end;
	row.source_end = p->source_end;
	if (found && found->status == STATUS_SPLIT) {
		row.status = found->status;
		row.source_end = found->source_end;
		row.reason = found->reason;
	}
	return row;
}

static void put_link(const struct metadata_link *ml, const struct survey *s, struct buf *out)
{
	static const char *const states[] = { "new", "running", "paused" };
	bool is_failing = ml->state == LINK_RUNNING && s->summary.failure.len;

	buf_printf(out, "link=%s state=%s source=", ml->name,
		   is_failing ? "failing" : states[ml->state]);
	for (const char *c = ml->source; *c; c++)
		buf_put_u8(out, *c > ' ' && *c != '"' ? (uint8_t)*c : '?');
	buf_printf(out, " command=%s",
		   ml->job.err == -EINPROGRESS ? link_job_name(ml->job.kind) : "");
	put_seconds(out, " offsets_age_seconds=", s->summary.offsets_age_ms);
	put_reason(out, is_failing ? s->summary.failure : s->summary.warning);
}

void link_put_status(struct mirrors *all, const struct metadata_link *ml, const struct survey *s,
		     struct buf *out)
{
	const struct metadata_topic *t;

	put_link(ml, s, out);
	for (uint32_t idx = 0; (t = metadata_topic_at(host_metadata(all->host), idx)); idx++) {
		if (!t->mirror || t->mirror->link != ml->serial)
			continue;
		for (uint32_t i = 0; i < t->partition_cnt; i++) {
			struct survey_row row = row_of(all, t, i, s);

			put_row(out, word_of(t->name), &row);
		}
	}
	for (const struct survey_row *found = s->rows; found < s->rows + s->row_cnt; found++) {
		struct survey_row row = unknown_row(-1, found->status, found->reason);

		if (found->name.len)
			put_row(out, found->name, &row);
	}
}

void link_put_report(const struct metadata_link *ml, const struct survey *s, struct buf *out)
{
	const struct link_job *job = &ml->job;
	char time[RFC3339_LEN + 1];

	if (job->kind == JOB_NONE)
		return;
	rfc3339_encode(MAX(job->began_ms, (int64_t)0), time);
	buf_printf(out, "command=%s started=%s result=%s", link_job_name(job->kind), time,
		   job->err == -EINPROGRESS ? "running"
		   : job->err		    ? log_errno_name(job->err)
					    : "ok");
	if (job->err == -EINPROGRESS && s->summary.job_id == job->id)
		put_reason(out, s->summary.progress);
	else
		put_reason(out, word_of(job->message));
	if (s->summary.job_id == job->id)
		buf_put(out, s->summary.report.text, s->summary.report.len);
	else if (job->err != -EINPROGRESS)
		buf_put_str(out,
			    "The details are not available, because the controller has changed "
			    "or has not responded.\n");
}
