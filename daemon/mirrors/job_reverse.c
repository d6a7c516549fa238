/* The commands that swap the roles of two topicfs clusters: reverse and demote. */
#include "daemon/mirrors/run.h"

#include <errno.h>

static int stage_check_peer(struct run *r)
{
	if (!r->is_topicfs)
		return run_fail(r, -EOPNOTSUPP,
				"the source is not a topicfs cluster with links: use promote");
	if (link_metadata(r->link)->state != LINK_RUNNING)
		return run_fail(r, -EBUSY, "the link is not running: write start or resume first");
	return 0;
}

static int check_partitions(struct run *r, const char *name, uint32_t demoted_cnt, uint32_t cnt)
{
	if (demoted_cnt <= cnt)
		return 0;
	return run_fail(
		r, -EINVAL,
		"topic %s has %u partitions, but its copy has %u: add partitions to the copy", name,
		demoted_cnt, cnt);
}

/* ---- demote ---- */

/* Returns the source's topic that is or was a mirror of this one, or NULL. */
static const struct source_topic *find_copy(const struct run *r, const struct metadata_topic *t)
{
	const struct source_topic *s = run_find_topic(r, t->name);

	return s && s->relation >= PEER_MIRROR && !memcmp(s->related_id, t->id, 16) ? s : NULL;
}

static int list_demoted(struct run *r)
{
	const struct link_job *job = &link_metadata(r->link)->job;
	const struct metadata_topic *t;
	unsigned cnt = 0;

	for (uint32_t idx = 0; (t = metadata_live_topic_at(run_metadata(r), idx)); idx++) {
		const struct source_topic *s = find_copy(r, t);
		bool has_begun = metadata_is_mirror_of(t, r->link->serial) && t->mirror->is_demoted;
		int err = s ? check_partitions(r, t->name, t->partition_cnt, s->partition_cnt) : 0;

		/* `all` leaves out a topic that would then be writable in neither cluster. */
		if (!run_selects(r, t) ||
		    (!job->topic_cnt && !has_begun && s && s->relation != PEER_RELEASED))
			continue;
		if (!s && !has_begun && job->topic_cnt)
			return run_fail(r, -EINVAL, "the source has never mirrored topic %s",
					t->name);
		if (err)
			return err;
		cnt += s || has_begun;
		if (!s || has_begun)
			continue;
		buf_put(&r->scratch, t->id, 16);
		buf_put(&r->scratch, s->id, 16);
	}
	return cnt ? buf_err(&r->scratch)
		   : run_fail(r, -EINVAL, "the source has promoted no mirror of this cluster");
}

static int stage_close(struct run *r)
{
	struct link_change change = { .action = LINK_DEMOTE,
				      .text = word_of(link_metadata(r->link)->source) };
	int err;

	if (r->phase++)
		return run_result(r);
	err = list_demoted(r);
	change.data = (struct word){ (const char *)r->scratch.data, r->scratch.len };
	return err || !change.data.len ? err : run_propose_link(r, &change) ?: -EINPROGRESS;
}

static void report_demoted(struct run *r, const struct metadata_topic *t)
{
	const struct metadata_topic *saved =
		metadata_live_topic(run_metadata(r), t->mirror->saved_id);
	int64_t cnt = 0;

	for (uint32_t i = 0; mirror_has_reached(t, STEP_COMPARED) && i < t->partition_cnt; i++) {
		const struct mirror_demotion *d = &t->mirror->partitions[i].demotion;

		cnt += d->sealed_end - d->common_end;
	}
	run_report(r, "topic=%s state=%s saved=%lld saved_in=%s", t->name,
		   mirror_is_demoting(t->mirror) ? "demoting" : "mirroring", (long long)cnt,
		   saved ? saved->name : "");
}

/* Returns 0 if the topic needs no more waiting. */
static int check_demoted(struct run *r, const struct metadata_topic *t)
{
	const struct source_topic *s = find_copy(r, t);

	if (!mirror_is_demoting(t->mirror) ||
	    (s && s->relation == PEER_MIRROR && mirror_has_reached(t, STEP_SEALED)))
		return 0;
	run_fail(r, 0, "%s: %s", t->name, demotion_reason(t->mirror, 0));
	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		const struct survey_row *row = survey_find(&r->survey, t->id, i);

		if (row && row->status == STATUS_DIVERGED)
			return run_fail(r, -ENOTRECOVERABLE, "%s-%u: %.*s", t->name, i,
					(int)row->reason.len, row->reason.text);
	}
	return run_now(r) >= r->until_ms ? -ETIMEDOUT : -EINPROGRESS;
}

static const struct metadata_topic *next_demoted(const struct run *r, uint32_t *idx)
{
	const struct metadata_topic *t;

	while ((t = run_next_mirror(r, idx)))
		if (mirror_is_demoting(t->mirror) ||
		    (mirror_is_importing(t->mirror) && t->mirror->is_demoted))
			break;
	return t;
}

static int stage_await_demotion(struct run *r)
{
	unsigned cnts[2] = { 0 };
	const struct metadata_topic *t;
	char failure[SENTENCE_MAX];
	int err = 0;

	if (!r->phase)
		return run_survey(r, SURVEY_ROWS);
	for (uint32_t idx = 0; (t = next_demoted(r, &idx));) {
		int result = check_demoted(r, t);

		if (result == -EINPROGRESS)
			return run_poll(r, 0);
		if (result && !err)
			memcpy(failure, r->message, sizeof(failure));
		err = err ?: result;
	}
	for (uint32_t idx = 0; (t = next_demoted(r, &idx)); cnts[mirror_is_demoting(t->mirror)]++)
		report_demoted(r, t);
	if (err)
		return run_fail(r, err, "%s", failure);
	return run_fail(r, 0, "mirrors: %u; read-only until the source promotes them: %u", cnts[0],
			cnts[1]);
}

stage_fn *const demote_stages[] = { stage_read_topics, stage_pin_source,     stage_check_peer,
				    stage_close,       stage_await_demotion, NULL };

/* ---- reverse ---- */

/* Returns the next topic of the job whose source has not reached that relation, or NULL. */
static const struct source_topic *next_behind(const struct run *r, uint32_t *idx,
					      enum peer_relation relation,
					      const struct metadata_topic **ret_local)
{
	while ((*ret_local = run_next_mirror(r, idx))) {
		const struct source_topic *s = run_find_topic(r, (*ret_local)->name);

		if (s && run_find_mirror(r, s) &&
		    (s->relation < relation || s->relation == PEER_RELEASED ||
		     memcmp(s->related_id, (*ret_local)->id, 16) != 0))
			return s;
	}
	return NULL;
}

static int stage_check_reversal(struct run *r)
{
	const struct metadata_topic *t;

	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx));)
		if (mirror_is_demoting(t->mirror))
			return run_fail(r, -EBUSY, DEMOTING_FORMAT, t->name);
	return stage_check_peer(r);
}

static int stage_demote_source(struct run *r)
{
	const struct metadata_topic *t;
	const struct source_topic *s;
	unsigned cnt = 0;

	if (r->phase)
		return 0;
	run_begin_peer(r, PEER_DEMOTE);
	for (uint32_t idx = 0; (s = next_behind(r, &idx, PEER_CLOSING, &t)); cnt++) {
		struct mirror_row row = { .key = { (const char *)t->id, 16 } };
		int err =
			mirror_is_importing(t->mirror)
				? 0
				: check_partitions(r, t->name, s->partition_cnt, t->partition_cnt);

		if (err)
			return err;
		if (!mirror_is_importing(t->mirror))
			run_report(r,
				   "topic=%s: the source saves what this cluster lacks in "
				   "%s.unmirrored",
				   t->name, t->name);
		memcpy(row.id, s->id, 16);
		mirror_row_put(&r->scratch, &row);
	}
	return cnt ? run_ask(r, QUERY_PEER, &r->scratch) : 0;
}

/* Reads the source's topics until all have reached that relation. */
static int await_source(struct run *r, enum peer_relation relation, const char *what)
{
	const struct metadata_topic *t;
	const struct source_topic *s;
	uint32_t idx = 0;
	int err = stage_read_topics(r);

	if (err)
		return err;
	s = next_behind(r, &idx, relation, &t);
	if (!s)
		return 0;
	run_fail(r, 0, "topic %s is not %s yet on the source: see the status of its link", t->name,
		 what);
	if (run_now(r) >= r->until_ms)
		return -ETIMEDOUT;
	/* The mirror is newer than the request, or the responding broker is behind. */
	if (s->relation == PEER_UNRELATED || s->relation == PEER_RELEASED)
		return RUN_AGAIN;
	return run_poll(r, 0);
}

static int stage_await_sealed(struct run *r)
{
	/* The timeout restarts, because a failure from here on leaves both clusters read-only. */
	if (!r->failure_prefix)
		r->until_ms = run_now(r) + r->link->settings.num[LINK_PROMOTE_TIMEOUT_MS];
	r->failure_prefix = "the source is read-only, so repeat reverse: ";
	return await_source(r, PEER_SEALED, "sealed");
}

/* A mirror that was created after the others were sealed must not be promoted with them. */
static int stage_check_sealed(struct run *r)
{
	const struct metadata_topic *t;
	uint32_t idx = 0;

	return next_behind(r, &idx, PEER_SEALED, &t) ? RUN_AGAIN : 0;
}

static int stage_await_mirrors(struct run *r)
{
	int err;

	r->failure_prefix = "writers can use this cluster, but ";
	err = await_source(r, PEER_MIRROR, "a mirror");
	return err ?: run_fail(r, 0, "the topics are writable here, and the source mirrors them");
}

/* The mirrors catch up first, so that neither cluster is writable only for a moment. */
/* clang-format off */
stage_fn *const reverse_stages[] = {
	stage_read_topics, stage_pin_source, stage_check_reversal, stage_follow_topics,
	stage_check_sources, stage_read_ends, stage_await_ends, stage_import_schemas,
	stage_demote_source, stage_await_sealed,
	stage_read_commits, stage_await_commits, stage_follow_topics, stage_read_ends,
	stage_check_sealed, stage_await_ends, stage_import_schemas, stage_read_owners,
	stage_store_commits, stage_release, stage_await_release, stage_await_mirrors, NULL,
};
/* clang-format on */
