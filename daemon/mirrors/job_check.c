/* The command check, which reports what a link would copy and what would not carry over. */
#include "daemon/mirrors/run.h"

#include "lib/protocol/call.h"

#include <errno.h>
#include <stdio.h>

static void report_conflict(struct run *r, const char *kind, const char *name, const char *why)
{
	run_report(r, "not copied: %s %s: %s", kind, name, why);
	r->problem_cnt++;
}

/* ---- Topics ---- */

static void report_settings(struct run *r, const struct source_topic *s)
{
	struct cursor rows = run_rows(r);
	struct buf *local = &r->scratch;
	struct mirror_row row;

	while (mirror_row_next(&rows, &row)) {
		buf_reset(local);
		if (word_is(row.name, s->name) && !row.error &&
		    mirror_setting_differs(r, &row, local))
			run_report(r, "not copied: the setting %.*s=%.*s of topic %s%s%.*s",
				   run_shown(row.key), row.key.text, run_shown(row.text),
				   row.text.text, s->name, local->len ? "; the mirror gets " : "",
				   local->len ? (int)local->len - 1 : 0,
				   local->len ? (const char *)local->data : "");
	}
}

/* The partitions of the earlier new mirrors count too, because quotas apply to their sum. */
static int check_creation(struct run *r, const struct source_topic *s, char why[SENTENCE_MAX])
{
	uint32_t earlier_cnt = r->new_uid == s->uid ? r->new_partition_cnt : 0;
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = s->partition_cnt,
				    .uid = s->uid,
				    .gid = s->gid,
				    .topic_id = "any unused ID" };
	int err;

	memcpy(cmd.name, s->name, sizeof(cmd.name));
	if (s->partition_cnt <= PARTITION_CNT_MAX)
		cmd.partition_cnt = MIN(earlier_cnt + s->partition_cnt, PARTITION_CNT_MAX);
	err = mirror_settings_follow(r, NULL, s->name, run_rows(r), &cmd, why)
		      ?: run_host(r)->ops->check(run_host(r), &cmd, why);
	if (!err) {
		r->new_uid = s->uid;
		r->new_partition_cnt = cmd.partition_cnt;
	}
	return err;
}

/* promote waits for the new partitions of an existing mirror. */
static int check_growth(struct run *r, const struct source_topic *s, const struct metadata_topic *t,
			char why[SENTENCE_MAX])
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .changes = { { TOPIC_NUM_PARTITIONS,
						   .num = s->partition_cnt } },
				    .change_cnt = 1,
				    .link.is_own = true };

	memcpy(cmd.topic_id, t->id, 16);
	return mirror_is_importing(t->mirror) && s->partition_cnt > t->partition_cnt
		       ? run_host(r)->ops->check(run_host(r), &cmd, why)
		       : 0;
}

static void report_topic(struct run *r, const struct source_topic *s)
{
	const struct metadata_topic *t = run_find_mirror(r, s);
	char why[SENTENCE_MAX] = "";
	int err = t ? check_growth(r, s, t, why) : check_creation(r, s, why);

	run_report(r, "topic=%s partitions=%u action=%s", s->name, s->partition_cnt,
		   err				    ? "conflict"
		   : !t				    ? "copy"
		   : mirror_is_importing(t->mirror) ? "continue"
						    : "none");
	if (err)
		report_conflict(r, "topic", s->name, why);
	report_settings(r, s);
}

/* Such a pattern usually has a typing error. */
static int report_unused_patterns(struct run *r)
{
	struct word list = r->link->settings.text[LINK_TOPICS], item;
	int err = 0;

	while (!err && name_filter_next(&list, &item)) {
		const struct source_topic *s;
		struct name_filter f;
		size_t idx = 0;

		err = name_filter_init(&f, item, r->message);
		while ((s = run_topic_at(r, idx)) && !name_filter_matches(&f, s->name))
			idx++;
		name_filter_fini(&f);
		if (!s)
			run_report(r, "not copied: %.*s, which matches no visible topic",
				   run_shown(item), item.text);
		r->problem_cnt += !s;
	}
	return err;
}

static int stage_check_topics(struct run *r)
{
	const struct source_topic *s;

	for (uint32_t i = 0; !r->phase && (s = run_topic_at(r, i)); i++)
		if (s->is_wanted)
			buf_put_le32(&r->work, i);
	if (!r->phase && !r->work.len) {
		run_report(
			r,
			"not copied: any topic, because none matches `topics`, or the link's user "
			"lacks the permission Describe");
		r->problem_cnt++;
	} else if (!r->phase && report_unused_patterns(r)) {
		return -ENOMEM;
	}
	for (size_t i = 0; r->phase && (s = run_chunk_at(r, i)); i++)
		report_topic(r, s);
	r->work_pos += r->phase ? (size_t)4 * RUN_CHUNK_CNT : 0;
	buf_reset(&r->scratch);
	for (size_t i = 0; (s = run_chunk_at(r, i)); i++)
		mirror_row_put(&r->scratch, &(struct mirror_row){ .name = word_of(s->name) });
	return run_chunk_at(r, 0) ? run_ask(r, QUERY_SETTINGS, &r->scratch) : buf_err(&r->work);
}

/* Compare stage_pin_source(). It must directly follow stage_read_topics. */
static int stage_check_cluster(struct run *r)
{
	const char *pinned = link_metadata(r->link)->source;

	run_report(r, "source=%.200s topics=%zu", r->query.text,
		   r->topics.len / sizeof(struct source_topic));
	if (*pinned && strcmp(pinned, r->query.text) != 0) {
		run_report(r, "not copied: any topic, because the link belongs to cluster %s",
			   pinned);
		r->problem_cnt++;
	}
	return 0;
}

/* Returns whether the state of an existing mirror would fail promote. */
static bool is_stuck(const struct run *r, const struct metadata_topic *t, char why[SENTENCE_MAX])
{
	const struct source_topic *s = run_find_topic(r, t->name);

	if (mirror_is_demoting(t->mirror))
		return sentence_refuse(why, "it is being demoted");
	if (!mirror_is_importing(t->mirror))
		return false;
	if (!s)
		return sentence_refuse(why, "it was deleted or hidden on the source");
	/* report_topic() has reported a wanted one. */
	if (!run_find_mirror(r, s))
		return !s->is_wanted && sentence_refuse(why, "it was recreated on the source");
	for (uint32_t i = 0; i < t->partition_cnt; i++) {
		const struct survey_row *row = survey_find(&r->survey, t->id, i);
		enum mirror_status status = row ? row->status : STATUS_OFFLINE;
		struct word reason = row ? row->reason : word_of("");

		/* A pause of the whole link is not a problem of its topics. */
		if (status != STATUS_MIRRORING && status != STATUS_WAITING &&
		    (status != STATUS_PAUSED || t->mirror->state == MIRROR_PAUSED))
			return sentence_refuse(why, "partition %u is %s%s%.*s", i,
					       status_name(status), reason.len ? ": " : "",
					       (int)reason.len, reason.text);
	}
	return false;
}

static int stage_check_mirrors(struct run *r)
{
	const struct metadata_topic *t;
	char why[SENTENCE_MAX];

	if (!r->phase)
		return run_survey(r, SURVEY_ROWS);
	for (uint32_t idx = 0; (t = run_next_mirror(r, &idx));)
		if (is_stuck(r, t, why))
			report_conflict(r, "topic", t->name, why);
	return 0;
}

/* ---- Groups ---- */

static bool is_copied(const struct run *r, struct word topic)
{
	char name[TOPIC_NAME_MAX + 2];
	const struct source_topic *s;

	snprintf(name, sizeof(name), "%.*s", run_shown(topic), topic.text);
	s = run_find_topic(r, name);
	return s && (s->is_wanted || run_find_mirror(r, s));
}

/* Compare coordinator_import(). Only the coordinator knows whether a local group is unused, and can
 * therefore still become a queue. */
static void check_group(struct run *r, const struct mirror_row *row)
{
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_CREATE, .group_id = "any unused ID" };
	char name[TOPIC_TEXT_LEN], why[SENTENCE_MAX];
	const struct source_group *owner;
	const struct metadata_group *g;

	if (!group_name_of(row->key, name)) {
		report_conflict(r, "a", "group", "the group ID is invalid");
		return;
	}
	g = metadata_find_group(run_metadata(r), name);
	owner = run_find_group(r, name);
	cmd.uid = owner ? owner->uid : link_metadata(r->link)->uid;
	snprintf(cmd.name, sizeof(cmd.name), "%.*s", (int)TOPIC_NAME_MAX, name);
	if (!g && run_host(r)->ops->check(run_host(r), &cmd, why))
		report_conflict(r, "group", name, why);
	else if (g && g->own.is_queue != row->num[1])
		report_conflict(r, "group", name,
				row->num[1] ? "the local group is not a queue"
					    : "the local group is a queue");
}

static int stage_check_groups(struct run *r)
{
	bool has_none = r->commits_ms && !r->commits.len;
	struct mirror_row row, last = { 0 };
	bool is_checked = false;
	struct cursor rows;

	if (!r->link->settings.text[LINK_GROUPS].len)
		run_report(r, "not copied: any group, because `groups` is not set");
	if (*r->unread)
		run_report(r, "not copied: %s", r->unread);
	else if (has_none)
		run_report(r, "not copied: any group, because " NO_GROUP_TEXT);
	r->problem_cnt += *r->unread || has_none;
	cur_init(&rows, r->commits.data, r->commits.len);
	for (; mirror_row_next(&rows, &row); last = row) {
		bool is_new = !last.key.text || word_compare(row.key, last.key);

		if (is_new)
			run_report(r, "group=%.*s type=%s", run_shown(row.key), row.key.text,
				   row.num[1] ? "queue" : "consumer");
		is_checked &= !is_new;
		if (!is_copied(r, row.name)) {
			if (is_new || word_compare(row.name, last.name))
				run_report(r, "not copied: the offsets of group %.*s in topic %.*s",
					   run_shown(row.key), row.key.text, run_shown(row.name),
					   row.name.text);
			continue;
		}
		if (!is_checked)
			check_group(r, &row);
		is_checked = true;
		if (row.text.len > OFFSET_METADATA_MAX) {
			run_report(r, "not copied: group %.*s: an offset's metadata is too long",
				   run_shown(row.key), row.key.text);
			r->problem_cnt++;
		}
	}
	return 0;
}

static int stage_conclude(struct run *r)
{
	if (!r->link->settings.text[LINK_REGISTRY_URL].len)
		run_report(r, "not copied: any schema, because schema.registry.url is not set");
	run_report(r, "not copied: ACLs; see import-acls");
	run_report(r, "not copied: users, quotas, producer IDs and open transactions");
	return run_fail(r, 0, "problems: %llu", (unsigned long long)r->problem_cnt);
}

stage_fn *const check_stages[] = { stage_read_topics,  stage_check_cluster,
				   stage_check_topics, stage_check_mirrors,
				   stage_read_commits, stage_read_owners,
				   stage_check_groups, stage_import_schemas,
				   stage_conclude,     NULL };
