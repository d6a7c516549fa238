/*
 * IncrementalAlterConfigs for groups. A group's settings are in its `config`, so changing one
 * creates the group, and changing one of a share group also makes the group a queue. Only that last
 * step needs the coordinator.
 *
 * The groups of a request come first, as the items of a group job. An admin job then takes over the
 * request, and changes the other resources.
 */
#include "daemon/kafka/share/share_group.h"

#include "daemon/kafka/admin.h"
#include "daemon/kafka/admin/settings.h"
#include "lib/base/duration.h"
#include "lib/protocol/text_file.h"

#include <errno.h>
#include <stdio.h>

/* The operations on one group. */
struct alteration {
	struct word id;
	char name[TOPIC_TEXT_LEN];
	const struct be_group *group; /* NULL if it does not exist */
	struct buf config, lines;     /* the current `config`, and the lines to write to it */
	unsigned seen;		      /* a bit for each setting */
	bool needs_queue;
	struct be_why why;
};

/* Converts a duration with a unit to milliseconds. Returns any other value unchanged. */
static struct word without_unit(const struct share_setting *s, struct word value, char room[32])
{
	int64_t ms;

	if (!strstr(s->kafka_name, ".ms") || !value.len)
		return value;
	snprintf(room, 32, "%.*s", (int)value.len, value.text);
	if (strlen(room) != value.len || duration_parse(room, &ms))
		return value;
	snprintf(room, 32, "%lld", (long long)ms);
	return word_of(room);
}

/* Fails with -EINVAL and a message. */
static int check_value(const struct share_setting *s, struct word value, char *ret_message)
{
	char topic[TOPIC_TEXT_LEN];

	if (!s->standard && (!topic_name_of(value, topic) || topic_name_is_internal(topic)))
		return sentence_refuse(ret_message, "%s must name a topic that is not internal",
				       s->kafka_name);
	if (!s->standard || word_is(value, s->standard))
		return 0;
	if (!s->name)
		return sentence_refuse(ret_message, "%s is always %s", s->kafka_name, s->standard);
	if (!s->max && !strcmp(s->standard, "true"))
		return word_is(value, "false")
			       ? 0
			       : sentence_refuse(ret_message, "%s must be true or false",
						 s->kafka_name);
	if (!s->max)
		return word_is(value, "earliest")
			       ? 0
			       : sentence_refuse(ret_message, "%s must be earliest or latest",
						 s->kafka_name);
	if (word_is_int(value) && *value.text != '-' && word_uint(value) >= (uint64_t)s->min &&
	    word_uint(value) <= (uint64_t)s->max)
		return 0;
	return sentence_refuse(ret_message, "%s must be from %d to %d", s->kafka_name, s->min,
			       s->max);
}

/* Appends the line for `config`. */
static int take_operation(struct call *q, struct alteration *a)
{
	struct word name = in_text(q);
	int8_t op = in_i8(q);
	struct word value = in_text(q);
	char dlq[SHARE_DLQ_LEN], number[32], *message = a->why.text;
	const struct share_setting *s;
	unsigned idx = 0;

	in_tags(q);
	while ((s = share_setting_at(idx)) && !word_is(name, s->kafka_name))
		idx++;
	if (!s) {
		sentence_refuse(message, "unknown group setting \"%.*s\"",
				(int)MIN(name.len, (size_t)64), name.text ?: "");
		return ERROR_INVALID_CONFIG;
	}
	if (a->seen >> idx & 1 || (op == SETTINGS_SET && !value.text)) {
		sentence_refuse(message, "%s is repeated or has no value", s->kafka_name);
		return ERROR_INVALID_REQUEST;
	}
	a->seen |= 1U << idx;
	if (op != SETTINGS_SET && op != SETTINGS_DELETE) {
		sentence_refuse(message, "%s is not a list", s->kafka_name);
		return ERROR_INVALID_CONFIG;
	}
	if (op == SETTINGS_DELETE && s->is_optional) {
		if (text_setting(&a->config, s->name).len)
			buf_printf(&a->lines, "%s=\n", s->name);
		return ERROR_NONE;
	}
	a->needs_queue |= strncmp(s->kafka_name, "consumer.", strlen("consumer.")) != 0;
	/* In Kafka, an empty topic name is the default, and disables dead letters. */
	if (op == SETTINGS_DELETE || (!s->standard && !value.len))
		value = word_of(share_setting_default(s, a->name, dlq));
	value = without_unit(s, value, number);
	if (check_value(s, value, message))
		return ERROR_INVALID_CONFIG;
	if (s->name)
		buf_printf(&a->lines, "%s=%.*s\n", s->name, (int)value.len, value.text);
	return ERROR_NONE;
}

/* Reads a resource after its type. */
static int in_alteration(const struct request *r, struct call *q, struct alteration *ret)
{
	int error = ERROR_NONE;

	*ret = (struct alteration){ .id = in_text(q) };
	if (!ret->id.len || !group_name_of(ret->id, ret->name)) {
		sentence_refuse(ret->why.text, "the resource has no name");
		return ERROR_INVALID_REQUEST;
	}
	if (r->host->groups)
		ret->group = coordinator_find(r->host->groups, ret->name);
	share_put_config(r->host, ret->group, &ret->config);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !error; cnt--)
		error = take_operation(q, ret);
	return error ?: group_error(buf_err(&ret->config) ?: buf_err(&ret->lines));
}

static void alteration_fini(struct alteration *a)
{
	buf_fini(&a->config);
	buf_fini(&a->lines);
}

static int change(struct group_job *j, struct alteration *a)
{
	int error = share_open(j, a->id, ACL_ALTER_CONFIGS, MAY_OWN | MAY_WRITE, &a->why), err;
	bool validates_only = j->flag;

	if (validates_only || !a->lines.len) {
		if (error == ERROR_GROUP_ID_NOT_FOUND)
			return ERROR_NONE;
		return error ?: a->needs_queue ? share_check_queue(j, &a->why) : ERROR_NONE;
	}
	if (a->needs_queue || error == ERROR_GROUP_ID_NOT_FOUND)
		error = share_create(j, error, &a->why);
	if (error)
		return error;
	err = share_configure(j, word_of_buf(&a->lines), &a->why);
	if (err == -EINPROGRESS)
		return group_job_wait(j);
	if (err == -EINVAL || err == -EOPNOTSUPP)
		return ERROR_INVALID_CONFIG;
	return err && request_change_error(err) == ERROR_REQUEST_TIMED_OUT ? ERROR_REQUEST_TIMED_OUT
									   : group_error(err);
}

static void serve(struct group_job *j)
{
	struct alteration a;
	int error = in_alteration(j->r, &j->q, &a) ?: change(j, &a);

	out_share_error(&j->q, error, &a.why);
	out_i8(&j->q, RESOURCE_GROUP);
	out_text(&j->q, a.id);
	out_tags(&j->q);
	alteration_fini(&a);
}

/* ---- The request ---- */

/* Skips a resource. Returns what follows its type if it is a group, and otherwise no text. */
static struct word skip_resource(struct call *q)
{
	bool is_group = in_i8(q) == RESOURCE_GROUP;
	struct word item = call_rest(q);

	in_text(q);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		if (!in_text(q).text)
			q->in.err = -EBADMSG;
		in_i8(q);
		in_text(q);
		in_tags(q);
	}
	in_tags(q);
	return is_group ? (struct word){ item.text, item.len - cur_left(&q->in) } : word_of(NULL);
}

static void hand_over(struct request *r)
{
	r->on_free(r);
	r->on_free = NULL;
	r->q.in.pos = r->body_pos;
	admin_alter_others(r);
}

static void send_next(struct request *r);

static void on_item(struct group_job *j)
{
	struct request *r = j->r;

	group_job_put_result(j);
	/* Once this broker has applied a later entry, its client sees the coordinator's change. */
	if (j->term < 0 && !j->is_away && !j->flag && !j->error)
		request_count(r, host_propose_unique(r->host, request_token(r), &r->why));
	request_then(r, send_next);
}

static void send_next(struct request *r)
{
	struct group_job *j = r->state;
	struct word item = { 0 };
	struct call fields = r->q;
	struct alteration a;

	while (!item.text && j->left_cnt-- > 0)
		item = skip_resource(&r->q);
	if (!item.text) {
		hand_over(r);
		return;
	}
	cur_init(&fields.in, item.text, item.len);
	j->stays =
		in_alteration(r, &fields, &a) || !a.needs_queue || (a.group && a.group->is_queue);
	alteration_fini(&a);
	group_job_send(j, a.id, item, on_item);
}

void groups_alter_configs(struct request *r)
{
	struct group_job *j = group_job_new(r, serve);
	struct call ahead;

	if (!j)
		return;
	j->left_cnt = admin_in_cnt(&r->q);
	ahead = r->q;
	for (int32_t i = 0; i < j->left_cnt && !ahead.in.err; i++)
		r->is_changing |= skip_resource(&ahead).text != NULL;
	j->flag = in_i8(&ahead);
	r->q.in.err = j->left_cnt > (int32_t)REQUEST_PARTITIONS_MAX ? -EMSGSIZE : ahead.in.err;
	out_i32(&r->q, 0); /* throttle time */
	out_cnt(&r->q, j->left_cnt);
	if (!r->q.in.err)
		send_next(r);
}
