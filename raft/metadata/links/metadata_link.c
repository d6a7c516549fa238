/* The rules of links and their jobs. metadata_mirror.c has those of their topics. */
#include "lib/base/fund.h"
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

const struct metadata_link *metadata_link_at(const struct metadata *md, uint32_t idx)
{
	return idx < md->link_cnt ? md->links[idx] : NULL;
}

const struct metadata_link *metadata_find_link(const struct metadata *md, const char *name)
{
	for (uint32_t i = 0; i < md->link_cnt; i++)
		if (!strcmp(md->links[i]->name, name))
			return md->links[i];
	return NULL;
}

const struct metadata_link *metadata_find_link_serial(const struct metadata *md, uint64_t serial)
{
	return metadata_link_of(md, serial);
}

const char *link_job_name(enum link_job_kind kind)
{
	static const char *const names[JOB_KIND_CNT] = {
		[JOB_NONE] = "",
		[JOB_CHECK] = "check",
		[JOB_PROMOTE] = "promote",
		[JOB_FAILOVER] = "failover",
		[JOB_ACCEPT] = "accept",
		[JOB_VERIFY] = "verify",
		[JOB_LIST_ACLS] = "import-acls",
		[JOB_IMPORT_ACLS] = "import-acls",
		[JOB_REVERSE] = "reverse",
		[JOB_DEMOTE] = "demote",
	};

	return names[kind];
}

const char *link_action_name(enum link_action action)
{
	static const char *const names[] = {
		"create", "delete", "configure", "set-state", "pin",
		"begin",  "end",    "release",	 "mark",      "demote"
	};

	static_assert(ARRAY_CNT(names) == LINK_ACTION_CNT, "each action has a name");
	return names[action];
}

static void free_link(struct metadata_link *l)
{
	free(l->job.topics);
	free(l->settings);
	free(l);
}

void metadata_free_links(struct metadata *md)
{
	while (md->link_cnt)
		free_link(md->links[--md->link_cnt]);
}

/* ---- Checks ---- */

static int check_create(const struct metadata *md, const char *name, char ret_message[SENTENCE_MAX])
{
	int err = topic_name_check(name);

	if (err)
		return sentence_fail(
			ret_message, err,
			"a link name must have 1 to %d letters, digits, \".\", \"_\" or \"-\"",
			TOPIC_NAME_MAX);
	if (metadata_find_link(md, name))
		return sentence_fail(ret_message, -EEXIST, "link %s exists", name);
	if (md->link_cnt < LINK_CNT_MAX)
		return 0;
	return sentence_fail(ret_message, -ENOSPC, "the limit of %u links has been reached",
			     LINK_CNT_MAX);
}

/* Returns a mirror of the link, or with `or_released` also a former one. */
static const struct metadata_topic *find_mirror(const struct metadata *md, uint64_t serial,
						bool or_released)
{
	for (uint32_t i = 0; i < md->topics.cnt; i++) {
		const struct metadata_topic *t = metadata_catalog_topic_at(md, i);

		if (or_released ? t->mirror && t->mirror->link == serial
				: metadata_is_mirror_of(t, serial))
			return t;
	}
	return NULL;
}

static int check_delete(const struct metadata *md, const struct metadata_link *l,
			char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t = find_mirror(md, l->serial, false);

	if (!t)
		return 0;
	return sentence_fail(
		ret_message, -EBUSY,
		"topic %s is a mirror of this link: promote it, fail it over, or pause the "
		"link and delete it",
		t->name);
}

static int check_version(const struct metadata_link *l, const struct link_change *c,
			 char ret_message[SENTENCE_MAX])
{
	if (c->action == LINK_PIN && (!c->text.len || c->text.len > LINK_SOURCE_MAX))
		return sentence_refuse(ret_message, "the source has no valid cluster ID");
	if (c->id == l->version && (c->action != LINK_PIN || !*l->source))
		return 0;
	return sentence_fail(ret_message, -EAGAIN,
			     "the link's settings have changed in the meantime; try again");
}

static int check_state(const struct metadata *md, const struct metadata_link *l,
		       const struct link_change *c, char ret_message[SENTENCE_MAX])
{
	if (c->kind != LINK_RUNNING && c->kind != LINK_PAUSED)
		return sentence_refuse(ret_message, "no such state of a link");
	return metadata_check_mirrors(md, l, c->data, false, ret_message);
}

static int check_begin(const struct metadata *md, const struct metadata_link *l,
		       const struct link_change *c, char ret_message[SENTENCE_MAX])
{
	if (c->kind == JOB_NONE || c->kind >= JOB_KIND_CNT)
		return sentence_refuse(ret_message, "no such command of a link");
	if (l->job.err == -EINPROGRESS && c->kind != JOB_FAILOVER)
		return sentence_fail(ret_message, -EBUSY,
				     "%s is still running: wait for its report, or write cancel",
				     link_job_name(l->job.kind));
	if (c->kind == JOB_DEMOTE && metadata_ids_ascend(c->data))
		return 0;
	/* A command may be repeated if its outcome was unknown. */
	return metadata_check_mirrors(md, l, c->data, true, ret_message);
}

static int check_job(const struct metadata_link *l, const struct link_change *c,
		     char ret_message[SENTENCE_MAX])
{
	if (c->err == -EINPROGRESS || c->text.len >= SENTENCE_MAX || !metadata_ids_ascend(c->data))
		return sentence_refuse(ret_message, "malformed result of a command");
	if (l->job.id == c->id && l->job.err == -EINPROGRESS)
		return 0;
	return sentence_fail(ret_message, -ESTALE, "the command has already ended");
}

static int check_marks(struct word data, char ret_message[SENTENCE_MAX])
{
	struct mirror_mark mark;
	struct cursor c = cur_of(data.text, data.len);

	while (mirror_mark_next(&c, &mark))
		continue;
	return c.err ? sentence_refuse(ret_message, "malformed marks") : 0;
}

int metadata_check_link(const struct metadata *md, const struct metadata_cmd *cmd,
			char ret_message[SENTENCE_MAX])
{
	const struct link_change *c = &cmd->link;
	const struct metadata_link *l = metadata_link_of(md, c->serial);

	if (c->action != LINK_CREATE && !l)
		return sentence_fail(ret_message, -ESTALE, "the link no longer exists");
	switch (c->action) {
	case LINK_CREATE:
		return check_create(md, cmd->name, ret_message);
	case LINK_DELETE:
		return check_delete(md, l, ret_message);
	case LINK_CONFIGURE:
	case LINK_PIN:
		return check_version(l, c, ret_message);
	case LINK_SET_STATE:
		return check_state(md, l, c, ret_message);
	case LINK_BEGIN:
		return check_begin(md, l, c, ret_message);
	case LINK_END:
	case LINK_RELEASE:
		return check_job(l, c, ret_message);
	case LINK_MARK:
		return check_marks(c->data, ret_message);
	case LINK_DEMOTE:
		return metadata_check_demotion(md, l, c, ret_message);
	case LINK_ACTION_CNT:
		break;
	}
	return sentence_refuse(ret_message, "no such command");
}

/* ---- Changes ---- */

static void create(struct metadata *md, const struct metadata_cmd *cmd)
{
	struct metadata_link *l = metadata_alloc(1, sizeof(*l));
	uint32_t idx = md->link_cnt++;

	snprintf(l->name, sizeof(l->name), "%s", cmd->name);
	l->serial = l->version = md->applied_index;
	l->created_ms = l->changed_ms = cmd->time_ms;
	l->uid = cmd->uid;
	l->gid = cmd->gid;
	l->settings = fund_strndup("", 0);
	for (; idx && strcmp(md->links[idx - 1]->name, l->name) > 0; idx--)
		md->links[idx] = md->links[idx - 1];
	md->links[idx] = l;
}

static void remove_link(struct metadata *md, struct metadata_link *l)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < md->link_cnt; i++)
		if (md->links[i] != l)
			md->links[cnt++] = md->links[i];
	md->link_cnt = cnt;
	free_link(l);
}

static void configure(struct metadata *md, struct metadata_link *l, const struct metadata_cmd *cmd)
{
	free(l->settings);
	l->settings = fund_strndup(cmd->link.text.text, cmd->link.text.len);
	l->version = md->applied_index;
	l->changed_ms = cmd->time_ms;
	/* An address of the wrong cluster can be corrected until a topic has been copied. */
	if (!find_mirror(md, l->serial, true))
		*l->source = 0;
}

static void begin(struct metadata *md, struct metadata_link *l, const struct metadata_cmd *cmd,
		  struct metadata_result *ret)
{
	const struct link_change *c = &cmd->link;

	free(l->job.topics);
	l->job = (struct link_job){ .id = c->id,
				    .kind = c->kind,
				    .uid = cmd->uid,
				    .began_ms = cmd->time_ms,
				    .topics = metadata_alloc(c->data.len, 1),
				    .topic_cnt = (uint32_t)(c->data.len / 16),
				    .err = -EINPROGRESS };
	memcpy(l->job.topics, c->data.text, c->data.len);
	if (c->kind == JOB_FAILOVER)
		metadata_fail_over(md, l, ret);
}

void metadata_move_link(struct metadata *md, const struct metadata_cmd *cmd,
			struct metadata_result *ret)
{
	const struct link_change *c = &cmd->link;
	struct metadata_link *l = metadata_link_of(md, c->serial);

	switch (c->action) {
	case LINK_CREATE:
		create(md, cmd);
		break;
	case LINK_DELETE:
		remove_link(md, l);
		break;
	case LINK_CONFIGURE:
		configure(md, l, cmd);
		break;
	case LINK_SET_STATE:
		if (!c->data.len)
			l->state = c->kind;
		metadata_pause_mirrors(md, c->data, c->kind == LINK_PAUSED);
		break;
	case LINK_PIN:
		snprintf(l->source, sizeof(l->source), "%.*s", (int)c->text.len, c->text.text);
		break;
	case LINK_BEGIN:
		begin(md, l, cmd, ret);
		break;
	case LINK_END:
		l->job.err = c->err;
		snprintf(l->job.message, SENTENCE_MAX, "%.*s", (int)c->text.len, c->text.text);
		break;
	case LINK_RELEASE:
		metadata_promote_mirrors(md, l, c->data);
		break;
	case LINK_MARK:
		metadata_mark_mirrors(md, cmd, ret);
		break;
	case LINK_DEMOTE:
		metadata_demote(md, l, cmd);
		break;
	case LINK_ACTION_CNT:
		break;
	}
}

void metadata_rescue_links(struct metadata *md)
{
	for (uint32_t i = 0; i < md->link_cnt; i++) {
		struct link_job *job = &md->links[i]->job;

		if (job->err != -EINPROGRESS)
			continue;
		job->err = -ECANCELED;
		snprintf(job->message, SENTENCE_MAX, "the cluster was restored or rescued");
	}
}
