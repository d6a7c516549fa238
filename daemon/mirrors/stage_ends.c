/* Compares the ends of the source's partitions with those of the local ones. */
#include "daemon/mirrors/run.h"

#include <errno.h>
#include <stdio.h>

/* The shortest time between two changes of a mirror's synced_ms. */
#define SYNCED_MIN_MS (60LL * 1000)

static void ask_ends(struct run *r, const struct source_topic *s)
{
	struct mirror_row row = { .name = word_of(s->name), .num = { QUERY_END } };

	memcpy(row.id, s->id, 16);
	for (; (uint32_t)row.partition < MIN(s->partition_cnt, PARTITION_CNT_MAX); row.partition++)
		mirror_row_put(&r->scratch, &row);
}

/* Takes the next row of the reply that still has a local topic. */
static const struct metadata_topic *next_end(const struct run *r, struct cursor *rows,
					     struct mirror_row *ret)
{
	char name[TOPIC_NAME_MAX + 1];

	while (mirror_row_next(rows, ret)) {
		const struct metadata_topic *t;

		snprintf(name, sizeof(name), "%.*s", (int)MIN(ret->name.len, sizeof(name)),
			 ret->name.text);
		t = metadata_find_topic(run_metadata(r), name);
		if (t && t->mirror && t->mirror->link == r->link->serial)
			return t;
	}
	return NULL;
}

static int fail_unknown_end(struct run *r, const struct metadata_topic *t,
			    const struct mirror_row *row)
{
	return run_fail(r, -EHOSTUNREACH, "cannot read the end of %s-%d on the source: %.*s",
			t->name, row->partition, (int)MIN(row->text.len, (size_t)SENTENCE_MAX),
			row->text.text);
}

/* ---- Waiting for the mirrors ---- */

static int take_ends(struct run *r)
{
	struct cursor rows = run_rows(r);
	const struct metadata_topic *t;
	struct mirror_row row;

	while ((t = next_end(r, &rows, &row))) {
		struct source_end e = { .partition = (uint32_t)row.partition, .end = row.num[0] };

		if (row.error || row.num[0] < 0)
			return fail_unknown_end(r, t, &row);
		memcpy(e.topic_id, t->id, 16);
		buf_put(&r->ends, &e, sizeof(e));
	}
	return buf_err(&r->ends);
}

int stage_read_ends(struct run *r)
{
	const struct source_topic *s;

	if (r->phase)
		return take_ends(r);
	buf_reset(&r->ends);
	r->ends_asked_ms = run_now(r);
	for (size_t i = 0; (s = run_topic_at(r, i)); i++) {
		const struct metadata_topic *t = run_find_mirror(r, s);

		if (t && mirror_is_importing(t->mirror) && (r->commits.len || run_selects(r, t)))
			ask_ends(r, s);
	}
	return r->scratch.len || buf_err(&r->scratch) ? run_ask(r, QUERY_OFFSETS, &r->scratch) : 0;
}

/* Returns -EINPROGRESS if the wait should continue. */
static int explain_wait(struct run *r, const struct metadata_topic *t, const struct source_end *e,
			const struct survey_row *row)
{
	enum mirror_status status = row ? row->status : STATUS_OFFLINE;
	bool is_hopeless = status_is_stopped(status) || status == STATUS_PAUSED;
	struct word reason = row ? row->reason : word_of("");
	char where[64] = "";

	/* A task reports each new message, and the source's end keeps moving. */
	if (row && row->end >= 0 && !r->is_job)
		snprintf(where, sizeof(where), " at offset %lld", (long long)row->end);
	else if (row && row->end >= 0)
		snprintf(where, sizeof(where), " at offset %lld of %lld", (long long)row->end,
			 (long long)e->end);
	run_fail(r, 0, "%s%s-%u is %s%s%s%.*s",
		 r->commits.len && (!r->is_job || !run_selects(r, t))
			 ? "the group offsets wait, because "
			 : "",
		 t->name, e->partition, status_name(status), where, reason.len ? ": " : "",
		 (int)reason.len, reason.text);
	if (is_hopeless)
		return -EBUSY;
	if (run_now(r) < r->until_ms)
		return -EINPROGRESS;
	/* The mirror had reached the ends of an earlier round, so these are new. */
	if (r->ends_hash && status == STATUS_MIRRORING && run_selects(r, t))
		return run_fail(r, -EBUSY, STILL_WRITTEN_TEXT);
	/* A mount turns -ETIMEDOUT into EHOSTUNREACH, which would blame the network. */
	return status == STATUS_MIRRORING || status == STATUS_WAITING ? -EBUSY : -ETIMEDOUT;
}

/* Returns 0 if all have synced, 1 if only syncs are missing, or else like explain_wait(). */
static int compare_ends(struct run *r)
{
	const struct source_end *ends = (const void *)r->ends.data;
	int result = 0;

	for (size_t i = 0; i < r->ends.len / sizeof(*ends); i++) {
		const struct source_end *e = &ends[i];
		const struct metadata_topic *t = metadata_live_topic(run_metadata(r), e->topic_id);
		const struct survey_row *row = survey_find(&r->survey, e->topic_id, e->partition);

		if (!t || !mirror_is_importing(t->mirror))
			continue;
		/* A mirror may be longer than a source that has diverged or was recreated. */
		if (!row || row->end < e->end || row->status == STATUS_DIVERGED ||
		    row->status == STATUS_RECREATED ||
		    (row->synced_end < e->end &&
		     run_now(r) - run_host(r)->options->config.request_timeout_ms >= r->until_ms))
			return explain_wait(r, t, e, row);
		result |= row->synced_end < e->end;
	}
	return result;
}

/* A sync is requested only when everything has arrived, so that it does not slow a first copy. */
int stage_await_ends(struct run *r)
{
	enum { ASK, COMPARE, ASK_SYNC, COMPARE_SYNCED };
	int result;

	if (!r->ends.len)
		return 0;
	if (r->phase == ASK || r->phase == ASK_SYNC)
		return run_survey(r, r->phase == ASK ? SURVEY_ROWS : SURVEY_ROWS | SURVEY_SYNC);
	result = compare_ends(r);
	if (result > 0 && r->phase == COMPARE)
		r->pause_ms = 0;
	if (result > 0 || result == -EINPROGRESS)
		return run_poll(r, result > 0 ? ASK_SYNC : ASK);
	return result;
}

/* ---- After a promotion ---- */

/* The offset at which the copy of a released partition ended. */
static int64_t copied_end(const struct metadata_topic *t, int32_t partition)
{
	return (uint32_t)partition < t->partition_cnt ? t->mirror->partitions[partition].end : 0;
}

static void find_splits(struct run *r, struct buf *splits)
{
	struct cursor rows = run_rows(r);
	const struct metadata_topic *t;
	struct mirror_row row;

	while ((t = next_end(r, &rows, &row))) {
		struct survey_row split = { .partition = row.partition,
					    .status = STATUS_SPLIT,
					    .source_end = row.num[0] };
		bool is_known = (uint32_t)row.partition < t->partition_cnt;
		int64_t end = copied_end(t, row.partition);

		if (row.error || row.num[0] <= end)
			continue;
		run_fail(r, 0,
			 "the source has offsets %lld to %lld of %s-%d, which this cluster lacks",
			 (long long)end, (long long)row.num[0] - 1, t->name, row.partition);
		/* A partition that exists only on the source is reported with the last one. */
		split.partition = is_known ? row.partition : (int32_t)t->partition_cnt - 1;
		split.reason = word_of(r->message);
		memcpy(split.topic_id, t->id, 16);
		survey_put_row(splits, &split);
	}
}

static size_t row_cnt(const struct buf *rows)
{
	struct survey_row row;
	struct cursor c;
	size_t cnt = 0;

	for (cur_init(&c, rows->data, rows->len); survey_next_row(&c, &row); cnt++)
		continue;
	return cnt;
}

/* A demoting source may be a mirror by the time that its ends are read, and then has this cluster's
 * new records. After a failover, it is watched until its tail is saved. */
static bool is_watched(const struct metadata_topic *t, const struct source_topic *s)
{
	bool is_demoting = s->relation == PEER_CLOSING || s->relation == PEER_SEALED;

	return t->mirror->state == MIRROR_RELEASED && s->relation != PEER_MIRROR &&
	       (!is_demoting || t->mirror->is_failover);
}

/* Returns 0 if the run has no topic to watch. */
static int ask_watched_ends(struct run *r)
{
	const struct source_topic *s;

	for (size_t i = 0; (s = run_topic_at(r, i)); i++) {
		const struct metadata_topic *t = run_find_mirror(r, s);

		if (t && is_watched(t, s) && run_selects(r, t))
			ask_ends(r, s);
	}
	return r->scratch.len || buf_err(&r->scratch) ? run_ask(r, QUERY_OFFSETS, &r->scratch) : 0;
}

int stage_watch_source(struct run *r)
{
	struct buf *splits = &r->link->steward->splits;
	size_t old_cnt = row_cnt(splits);
	int err = r->phase ? 0 : ask_watched_ends(r);

	if (err)
		return err;
	buf_reset(splits);
	if (r->phase)
		find_splits(r, splits);
	if (row_cnt(splits) > old_cnt)
		link_tell(r->link, -ESTALE, "split: %s", r->message);
	return buf_err(splits);
}

int stage_report_splits(struct run *r)
{
	struct cursor rows = run_rows(r);
	const struct metadata_topic *t;
	struct mirror_row row;

	if (!r->phase)
		return ask_watched_ends(r);
	while ((t = next_end(r, &rows, &row))) {
		int64_t end = copied_end(t, row.partition);

		if (row.error || row.num[0] < 0)
			return fail_unknown_end(r, t, &row);
		if (row.num[0] > end)
			verify_report(r, t->name, (uint32_t)row.partition, end,
				      "the source continues here");
	}
	return 0;
}

/* ---- Compacted mirrors ---- */

static bool is_due(struct run *r, const struct metadata_topic *t)
{
	const struct be_topic *local = host_topic_by_id(run_host(r), t->id);

	return metadata_is_mirror_of(t, r->link->serial) && t->mirror->state == MIRROR_ACTIVE &&
	       local->wants_keys &&
	       run_host(r)->now_ms - t->mirror->synced_ms >
		       MAX(local->log_config->delete_retention_ms / 8, SYNCED_MIN_MS);
}

static void mark_synced(struct run *r, const struct metadata_topic *t)
{
	struct mirror_mark mark = { .kind = MARK_SYNCED, .end = INT64_MAX };
	/* The ages are at least as recent as the start of the survey. */
	int64_t asked_ms = run_host(r)->now_ms - (run_now(r) - r->ends_asked_ms);

	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		const struct survey_row *row = survey_find(&r->survey, t->id, i);

		if (!row || row->complete_age_ms < 0)
			return;
		mark.end = MIN(mark.end, asked_ms - row->complete_age_ms);
	}
	memcpy(mark.topic_id, t->id, 16);
	if (mark.end > t->mirror->synced_ms + SYNCED_MIN_MS / 2)
		mirror_mark_put(&r->scratch, &mark);
}

/* A new leader does not know when its partition was last caught up, so the metadata has a bound. */
int stage_record_synced(struct run *r)
{
	const struct metadata_topic *t;

	if (r->phase > 1)
		return run_result(r);
	for (uint32_t i = 0; (t = metadata_live_topic_at(run_metadata(r), i)); i++) {
		if (!t->mirror || !is_due(r, t))
			continue;
		if (!r->phase) {
			r->ends_asked_ms = run_now(r);
			return run_survey(r, SURVEY_ROWS);
		}
		mark_synced(r, t);
	}
	r->phase = 2;
	return run_propose_marks(r, &r->scratch) ?: -EINPROGRESS;
}
