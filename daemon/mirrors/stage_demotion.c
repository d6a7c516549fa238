/* The steward's part in a demotion. It follows the metadata, and needs no running command. */
#include "daemon/mirrors/run.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "lib/base/sort.h"
#include "raft/metadata/access/copies.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Each proposal needs room for its result. */
#define CREATED_MAX 16U

static const struct metadata_topic *next_demoting(const struct run *r, uint32_t *idx,
						  enum mirror_state state)
{
	const struct metadata_topic *t;

	while ((t = metadata_topic_at(run_metadata(r), (*idx)++)))
		if (metadata_is_mirror_of(t, r->link->serial) && t->mirror->state == state)
			return t;
	return NULL;
}

static void put_mark(struct run *r, const struct metadata_topic *t, struct mirror_mark mark)
{
	memcpy(mark.topic_id, t->id, 16);
	mirror_mark_put(&r->scratch, &mark);
}

/* ---- Waiting for the decided commits ---- */

/* Returns the newest version of a closing topic that every shard has seen, or -1. */
static int64_t drained_version(struct run *r)
{
	static const uint8_t no_topic[16];
	struct host *host = run_host(r);
	uint32_t cnt = coordinator_shard_cnt(host->groups);
	int64_t version = (int64_t)link_closing_version(r->link);

	if (host->cluster && !host_topic_find(host, OFFSETS_TOPIC))
		return version;
	for (uint32_t shard = 0; shard < cnt; shard++) {
		const struct survey_row *row = survey_find(&r->survey, no_topic, shard);

		version = row && row->start == cnt ? MIN(version, row->end) : -1;
	}
	return version;
}

static int stage_seal(struct run *r)
{
	const struct metadata_topic *t;
	int64_t version;

	if (!r->phase)
		return link_closing_version(r->link) ? run_survey(r, SURVEY_COMMITS) : 0;
	if (r->phase++ > 1)
		return run_result(r);
	version = drained_version(r);
	for (uint32_t idx = 0; version > 0 && (t = next_demoting(r, &idx, MIRROR_CLOSING));)
		put_mark(r, t, (struct mirror_mark){ .kind = MARK_SEAL, .end = version });
	return run_propose_marks(r, &r->scratch) ?: -EINPROGRESS;
}

/* ---- Saving the tails ---- */

static void choose_name(const struct run *r, const struct metadata_topic *t,
			char ret[TOPIC_NAME_MAX + 1])
{
	const int len = (int)TAIL_BASE_MAX;

	snprintf(ret, TOPIC_NAME_MAX + 1, "%.*s" TAIL_SUFFIX, len, t->name);
	for (unsigned n = 2; metadata_find_topic(run_metadata(r), ret); n++)
		snprintf(ret, TOPIC_NAME_MAX + 1, "%.*s" TAIL_SUFFIX ".%u", len, t->name, n);
}

/* No default of the cluster may remove the saved records. */
static int create_saved(struct run *r, const struct metadata_topic *t)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = t->partition_cnt,
				    .uid = t->uid,
				    .gid = t->gid,
				    .mode = t->mode,
				    .changes = { { TOPIC_RETENTION_MS, .num = -1 },
						 { TOPIC_RETENTION_BYTES, .num = -1 },
						 { TOPIC_CLEANUP_POLICY, .num = CLEANUP_DELETE } },
				    .change_cnt = 3,
				    .link = { .kind = MIRROR_SAVING,
					      .serial = r->link->serial,
					      .data = { (const char *)t->id, 16 } } };
	int err = disk_random(run_host(r)->disk, cmd.topic_id, 16);

	choose_name(r, t, cmd.name);
	/* The rules of a truncated name cannot be found, so only root may read. */
	if (strlen(t->name) > TAIL_BASE_MAX) {
		cmd.uid = 0;
		cmd.mode = 0700;
	}
	if (err)
		return run_fail(r, err, "%s", log_errno_name(err));
	link_tell(r->link, -ESTALE, "topic %s has records that the source lacks: saving them in %s",
		  t->name, cmd.name);
	return run_propose(r, &cmd);
}

static int stage_save(struct run *r)
{
	const struct metadata_topic *t;
	unsigned cnt = 0;
	int err = 0;

	if (r->phase++)
		return run_result(r);
	for (uint32_t idx = 0;
	     !err && cnt < CREATED_MAX && (t = next_demoting(r, &idx, MIRROR_SEALING));) {
		if (!mirror_needs_saving(run_metadata(r), t))
			continue;
		err = create_saved(r, t);
		cnt++;
	}
	return err ?: -EINPROGRESS;
}

/* ---- Learning what the source has copied ---- */

static bool awaits_source(const struct metadata_topic *t)
{
	return mirror_has_reached(t, STEP_SEALED) && !mirror_has_reached(t, STEP_PLANNED);
}

static int ask_ends(struct run *r)
{
	const struct metadata_topic *t;

	for (uint32_t idx = 0; (t = next_demoting(r, &idx, MIRROR_SEALING));)
		if (awaits_source(t))
			buf_put(&r->work, t->mirror->source_id, 16);
	if (!r->work.len || buf_err(&r->work))
		return buf_err(&r->work);
	qsort(r->work.data, r->work.len / 16, 16, order_id);
	run_begin_peer(r, PEER_ENDS);
	for (size_t pos = 0; pos < r->work.len; pos += 16) {
		struct mirror_row row = { 0 };

		memcpy(row.id, r->work.data + pos, 16);
		mirror_row_put(&r->scratch, &row);
	}
	return run_ask(r, QUERY_PEER, &r->scratch);
}

static int stage_plan(struct run *r)
{
	struct cursor rows = run_rows(r);
	struct mirror_row row;

	if (!r->phase)
		return ask_ends(r);
	if (r->phase++ > 1)
		return run_result(r);
	buf_reset(&r->scratch);
	while (mirror_row_next(&rows, &row)) {
		const struct metadata_topic *t =
			row.key.len == 16 ? metadata_live_topic(run_metadata(r),
								(const uint8_t *)row.key.text)
					  : NULL;

		if (!t || !mirror_is_demoting(t->mirror) || row.num[0] < 0)
			continue;
		if (!row.partition)
			put_mark(r, t,
				 (struct mirror_mark){
					 .kind = MARK_SYNCED,
					 .end = MIN(row.num[3], run_host(r)->now_ms) });
		put_mark(r, t,
			 (struct mirror_mark){ .kind = MARK_COPIED,
					       .partition = (uint32_t)row.partition,
					       .end = row.num[0],
					       .source_epoch = (int32_t)row.num[1],
					       .last_epoch = (int32_t)row.num[2] });
	}
	return run_propose_marks(r, &r->scratch) ?: -EINPROGRESS;
}

stage_fn *const demotion_stages[] = { stage_seal, stage_save, stage_plan, NULL };
