/* The command check, which reports what a link would copy and what would not carry over. */
#include "daemon/mirror/run.h"

#include <errno.h>
#include <stdio.h>

/* Topics per query. */
#define CHUNK_CNT 32U

static int shown(struct word w)
{
	return (int)MIN(w.len, (size_t)255);
}

/* ---- Topics ---- */

static const struct source_topic *chunk_at(const struct run *r, size_t idx)
{
	size_t pos = r->work_pos + 4 * idx;

	return idx < CHUNK_CNT && pos < r->work.len ? run_topic_at(r, le32_load(r->work.data + pos))
						    : NULL;
}

static void report_unfollowed(struct run *r, const struct source_topic *s)
{
	struct cursor rows = run_rows(r);
	struct mirror_row row;

	while (mirror_row_next(&rows, &row))
		if (word_is(row.name, s->name) && !row.error && row.num[0] &&
		    !mirror_setting_is_followed(r->link, row.key))
			run_report(r, "not copied: the setting %.*s=%.*s of topic %s",
				   shown(row.key), row.key.text, shown(row.text), row.text.text,
				   s->name);
}

static void report_topic(struct run *r, const struct source_topic *s)
{
	const struct metadata_topic *t = metadata_find_topic(run_metadata(r), s->name);
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = s->partition_cnt,
				    .topic_id = "any unused ID" };
	char why[SENTENCE_MAX] = "";
	int err = 0;

	memcpy(cmd.name, s->name, sizeof(cmd.name));
	if (!run_find_mirror(r, s))
		err = mirror_settings_follow(r->link, NULL, s->name, run_rows(r), &cmd, why)
			      ?: run_host(r)->ops->check(run_host(r), &cmd, why);
	run_report(r, "topic=%s partitions=%u action=%s", s->name, s->partition_cnt,
		   err				    ? "conflict"
		   : !t				    ? "copy"
		   : mirror_is_importing(t->mirror) ? "continue"
						    : "none");
	if (err)
		run_report(r, "not copied: topic %s: %s", s->name, why);
	r->problem_cnt += err != 0;
	report_unfollowed(r, s);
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
				   shown(item), item.text);
		r->problem_cnt += !s;
	}
	return err;
}

static int stage_check_topics(struct run *r)
{
	const struct source_topic *s;

	if (!r->phase)
		run_report(r, "source=%.200s topics=%zu", r->query.text,
			   r->topics.len / sizeof(*s));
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
	for (size_t i = 0; r->phase && (s = chunk_at(r, i)); i++)
		report_topic(r, s);
	r->work_pos += r->phase ? (size_t)4 * CHUNK_CNT : 0;
	buf_reset(&r->scratch);
	for (size_t i = 0; (s = chunk_at(r, i)); i++)
		mirror_row_put(&r->scratch, &(struct mirror_row){ .name = word_of(s->name) });
	return chunk_at(r, 0) ? run_ask(r, QUERY_SETTINGS, &r->scratch) : buf_err(&r->work);
}

/* ---- Groups ---- */

static bool is_copied(const struct run *r, struct word topic)
{
	char name[TOPIC_NAME_MAX + 2];
	const struct source_topic *s;

	snprintf(name, sizeof(name), "%.*s", shown(topic), topic.text);
	s = run_find_topic(r, name);
	return s && (s->is_wanted || run_find_mirror(r, s));
}

static int stage_check_groups(struct run *r)
{
	bool has_none = r->commits_ms && !r->commits.len;
	struct mirror_row row, last = { 0 };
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
			run_report(r, "group=%.*s type=%s", shown(row.key), row.key.text,
				   row.num[1] ? "queue" : "consumer");
		if ((is_new || word_compare(row.name, last.name)) && !is_copied(r, row.name))
			run_report(r, "not copied: the offsets of group %.*s in topic %.*s",
				   shown(row.key), row.key.text, shown(row.name), row.name.text);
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

stage_fn *const check_stages[] = { stage_read_topics,
				   stage_check_topics,
				   stage_read_commits,
				   stage_check_groups,
				   stage_import_schemas,
				   stage_conclude,
				   NULL };
