/*
 * DescribeConfigs and IncrementalAlterConfigs for groups. The broker serves these requests unless
 * they name a group. The gateway then serves the groups, and asks the broker about the rest.
 *
 * A group's settings are in its `config`, so changing one creates the group.
 */
#include "lib/base/duration.h"
#include "lib/base/name.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/relay/frame.h"
#include "programs/kafka/share/share.h"
#include "programs/kafka/share/share_group.h"
#include "programs/kafka/topic_id.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define RESOURCE_GROUP 32

enum { SOURCE_DEFAULT = 5, SOURCE_GROUP = 8 };
enum { TYPE_BOOLEAN = 1, TYPE_STRING = 2, TYPE_INT = 3 };
enum { OPERATION_SET, OPERATION_DELETE };

struct configs {
	size_t start, end; /* of the resources in the request, with their count */
	int32_t cnt, group_cnt;
	struct buf others; /* the resources that are not groups */
	bool wants_synonyms, wants_documentation, validates_only;
};

/* The operations on one group. */
struct alteration {
	struct buf config, lines; /* the current `config`, and the lines to write to it */
	unsigned seen;		  /* a bit for each setting */
	bool needs_queue;
};

static bool is_describe(const struct call *q)
{
	return q->key == API_DESCRIBE_CONFIGS;
}

/* Returns whether the resource is a group. */
static bool skip_resource(struct call *q)
{
	int8_t type = in_i8(q);

	in_text(q);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		in_text(q);
		if (is_describe(q))
			continue;
		in_i8(q);
		in_text(q);
		in_tags(q);
	}
	in_tags(q);
	return type == RESOURCE_GROUP;
}

bool share_configs_are_named(const struct call *q)
{
	struct call ahead = *q;

	if (!is_describe(q) && q->key != API_INCREMENTAL_ALTER_CONFIGS)
		return false;
	for (int32_t cnt = in_cnt(&ahead); cnt > 0 && !ahead.in.err; cnt--)
		if (skip_resource(&ahead))
			return true;
	return false;
}

/* The setting with the default that it has in this group. The result may borrow from `dlq`. */
static struct share_setting setting_of(const struct group_ref *g, unsigned idx,
				       char dlq[SHARE_DLQ_LEN])
{
	struct share_setting s = *share_setting_at(idx);

	if (!s.standard) {
		share_default_dlq(g->name, dlq);
		s.standard = dlq;
	}
	return s;
}

/* ---- Describing ---- */

static int8_t type_of(const struct share_setting *s)
{
	if (s->max)
		return TYPE_INT;
	return strcmp(s->standard, "true") != 0 ? TYPE_STRING : TYPE_BOOLEAN;
}

static void out_synonym(struct call *q, const char *name, struct word value, int8_t source)
{
	out_str(q, name);
	out_text(q, value);
	out_i8(q, source);
	out_tags(q);
}

/* A group that is not a queue has Kafka's defaults for the settings of a queue. */
static void out_setting(struct call *q, const struct configs *c, const struct share_setting *s,
			const struct buf *config)
{
	bool applies = s->is_optional || word_is(text_setting(config, "mode"), "queue");
	struct word value = applies ? share_setting_get(s, config) : word_of(s->standard);
	bool is_set = s->is_optional ? text_setting(config, s->name).len > 0
				     : !word_is(value, s->standard);
	int8_t source = is_set ? SOURCE_GROUP : SOURCE_DEFAULT;
	char default_name[64];

	out_str(q, s->kafka_name);
	out_text(q, value);
	out_i8(q, (int8_t)!s->name); /* read-only */
	out_i8(q, source);
	out_i8(q, 0); /* not sensitive */
	out_cnt(q, c->wants_synonyms ? 1 + is_set : 0);
	/* In Kafka, the default of each number is a broker setting. */
	snprintf(default_name, sizeof(default_name), "%s%s", s->max ? "group." : "", s->kafka_name);
	if (c->wants_synonyms && is_set)
		out_synonym(q, s->kafka_name, value, SOURCE_GROUP);
	if (c->wants_synonyms)
		out_synonym(q, default_name, word_of(s->standard), SOURCE_DEFAULT);
	if (q->version >= 3) {
		out_i8(q, type_of(s));
		out_str(q, c->wants_documentation ? s->help : NULL);
	}
	out_tags(q);
}

/* Returns the setting's index, or -1. */
static int find_setting(struct word name)
{
	for (unsigned i = 0; share_setting_at(i); i++)
		if (word_is(name, share_setting_at(i)->kafka_name))
			return (int)i;
	return -1;
}

/* The text stays empty if the group is missing. */
static int read_config(const struct call *q, const struct group_ref *g, struct buf *out,
		       struct refusal *why)
{
	int error = share_group_read(q, g->name, out, why);

	return error == ERROR_GROUP_ID_NOT_FOUND ? ERROR_NONE : error;
}

static void describe_group(struct call *q, const struct configs *c, const struct group_ref *g,
			   int error, struct refusal *why)
{
	int32_t name_cnt = in_cnt(q), cnt = 0;
	unsigned wanted = name_cnt > 0 ? 0 : ~0U;
	struct buf config = { 0 };

	for (; name_cnt > 0 && !q->in.err; name_cnt--) {
		int idx = find_setting(in_text(q));

		wanted |= idx < 0 ? 0 : 1U << idx;
	}
	if (!error)
		error = read_config(q, g, &config, why);
	out_error(q, error);
	out_str(q, error ? why->detail : "");
	out_i8(q, RESOURCE_GROUP);
	out_text(q, g->id);
	wanted = error ? 0 : wanted;
	for (unsigned i = 0; share_setting_at(i); i++)
		cnt += (int32_t)(wanted >> i & 1);
	out_cnt(q, cnt);
	for (unsigned i = 0; wanted && share_setting_at(i); i++) {
		char dlq[SHARE_DLQ_LEN];
		const struct share_setting s = setting_of(g, i, dlq);

		if (wanted >> i & 1)
			out_setting(q, c, &s, &config);
	}
	buf_fini(&config);
}

/* ---- Altering ---- */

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

static bool check_value(const struct share_setting *s, struct word value, struct refusal *why)
{
	char topic[TOPIC_TEXT_LEN];

	if (!s->standard)
		return (topic_name_of(value, topic) && !topic_name_is_internal(topic)) ||
		       refuse(why, EINVAL, "%s must name a topic that is not internal",
			      s->kafka_name);
	if (!s->name)
		return word_is(value, s->standard) ||
		       refuse(why, EINVAL, "%s is always %s", s->kafka_name, s->standard);
	if (type_of(s) == TYPE_BOOLEAN)
		return word_is(value, "true") || word_is(value, "false") ||
		       refuse(why, EINVAL, "%s must be true or false", s->kafka_name);
	if (!s->max)
		return word_is(value, "earliest") || word_is(value, "latest") ||
		       refuse(why, EINVAL, "%s must be earliest or latest", s->kafka_name);
	return (word_is_int(value) && *value.text != '-' && word_uint(value) >= (uint64_t)s->min &&
		word_uint(value) <= (uint64_t)s->max) ||
	       refuse(why, EINVAL, "%s must be from %d to %d", s->kafka_name, s->min, s->max);
}

/* Appends the line for `config`. */
static int take_operation(struct call *q, const struct group_ref *g, struct alteration *a,
			  struct refusal *why)
{
	struct word name = in_text(q), value;
	int8_t operation = in_i8(q);
	int idx = find_setting(name);
	const struct share_setting *s;
	char dlq[SHARE_DLQ_LEN], number[32];

	value = in_text(q);
	in_tags(q);
	if (idx < 0) {
		refuse(why, EINVAL, "unknown group setting \"%.*s\"",
		       (int)MIN(name.len, (size_t)64), name.text ?: "");
		return ERROR_INVALID_CONFIG;
	}
	s = share_setting_at((unsigned)idx);
	if (a->seen >> idx & 1 || (operation == OPERATION_SET && !value.text)) {
		refuse(why, EINVAL, "%s is repeated or has no value", s->kafka_name);
		return ERROR_INVALID_REQUEST;
	}
	a->seen |= 1U << idx;
	if (operation == OPERATION_DELETE && s->is_optional) {
		if (text_setting(&a->config, s->name).len)
			buf_printf(&a->lines, "%s=\n", s->name);
		return ERROR_NONE;
	}
	a->needs_queue |= strncmp(s->kafka_name, "consumer.", strlen("consumer.")) != 0;
	/* In Kafka, an empty topic name is the default, and disables dead letters. */
	if (operation == OPERATION_DELETE ||
	    (operation == OPERATION_SET && !s->standard && !value.len)) {
		value = word_of(setting_of(g, (unsigned)idx, dlq).standard);
	} else if (operation != OPERATION_SET) {
		refuse(why, EINVAL, "%s is not a list", s->kafka_name);
		return ERROR_INVALID_CONFIG;
	}
	value = without_unit(s, value, number);
	if (!check_value(s, value, why))
		return ERROR_INVALID_CONFIG;
	if (s->name)
		buf_printf(&a->lines, "%s=%.*s\n", s->name, (int)value.len, value.text);
	return ERROR_NONE;
}

static int change_group(struct call *q, const struct configs *c, const struct group_ref *g,
			const struct alteration *a, struct refusal *why)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	int error;

	if (!mount_permits(m, W_OK, why, "groups/%s/config", g->name) && why->err != ENOENT)
		return error_of_group(why->err);
	if (c->validates_only || !a->lines.len)
		return a->needs_queue ? share_group_check(q, g->name, why) : ERROR_NONE;
	if (a->needs_queue)
		error = share_group_create(q, g, why);
	else
		error = a->config.len ? ERROR_NONE : share_group_mkdir(q, g, why);
	if (error || mount_write(m, &a->lines, why, "groups/%s/config", g->name))
		return error;
	if (why->err == EINVAL || why->err == EOPNOTSUPP)
		return ERROR_INVALID_CONFIG;
	return refusal_outcome(why->err) == OUTCOME_NOT_DONE ? error_of_group(why->err)
							     : ERROR_REQUEST_TIMED_OUT;
}

static void alter_group(struct call *q, const struct configs *c, const struct group_ref *g,
			int error, struct refusal *why)
{
	struct alteration a = { 0 };

	if (!error)
		error = read_config(q, g, &a.config, why);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !error; cnt--)
		error = take_operation(q, g, &a, why);
	if (!error)
		error = buf_err(&a.lines) ? ERROR_COORDINATOR_NOT_AVAILABLE
					  : change_group(q, c, g, &a, why);
	out_share_error(q, error, why);
	out_i8(q, RESOURCE_GROUP);
	out_text(q, g->id);
	buf_fini(&a.config);
	buf_fini(&a.lines);
}

/* ---- The request ---- */

static void in_configs(struct call *q, struct configs *c)
{
	c->start = q->in.pos;
	c->cnt = in_cnt(q);
	if (c->cnt > (int32_t)KAFKA_OFFSETS_MAX)
		q->in.err = -EBADMSG;
	for (int32_t i = 0; i < c->cnt && !q->in.err; i++) {
		size_t pos = q->in.pos;

		if (skip_resource(q))
			c->group_cnt++;
		else if (!q->in.err)
			buf_put(&c->others, q->in.data + pos, q->in.pos - pos);
	}
	c->end = q->in.pos;
	if (is_describe(q)) {
		c->wants_synonyms = in_i8(q);
		c->wants_documentation = q->version >= 3 && in_i8(q);
	} else {
		c->validates_only = in_i8(q);
	}
}

/* Sends the request without its groups to the broker, and appends the broker's results. */
static void out_others(struct call *q, const struct configs *c)
{
	struct buf request = { 0 };
	struct call other = { .is_flexible = q->is_flexible, .out = &request };
	struct frame *response = NULL;

	socket_frame_begin(&request);
	buf_put(&request, q->in.data, c->start);
	out_cnt(&other, c->cnt - c->group_cnt);
	buf_put(&request, c->others.data, c->others.len);
	buf_put(&request, q->in.data + c->end, q->in.len - c->end);
	socket_frame_end(&request, 0);
	if (!buf_err(&c->others))
		response = broker_ask(client_of(q), &request);
	if (response) {
		cur_init(&other.in, frame_body(response).text, frame_body(response).len);
		in_i32(&other); /* correlation ID */
		in_tags(&other);
		in_i32(&other); /* throttle time */
	}
	/* The rest includes the final tagged fields. */
	if (response && in_cnt(&other) == c->cnt - c->group_cnt)
		buf_put(q->out, other.in.data + other.in.pos, cur_left(&other.in));
	else
		q->in.err = -ENOTCONN;
	frame_free(response);
	buf_fini(&request);
}

static void serve_group(struct call *q, const struct configs *c)
{
	struct refusal why = { 0 };
	int error = ERROR_NONE;
	struct group_ref g;

	in_i8(q);
	in_group(q, &g);
	if (!g.id.len || !*g.name) {
		refuse(&why, EINVAL, "the resource has no name");
		error = ERROR_INVALID_REQUEST;
	}
	if (is_describe(q))
		describe_group(q, c, &g, error, &why);
	else
		alter_group(q, c, &g, error, &why);
	out_tags(q);
}

void call_share_configs(struct call *q)
{
	struct configs c = { 0 };
	struct call all = *q;

	in_configs(q, &c);
	out_i32(q, 0);
	out_cnt(q, MAX(c.cnt, 0));
	for (int32_t cnt = in_cnt(&all); cnt > 0 && !q->in.err; cnt--) {
		struct call one = all;

		if (skip_resource(&all))
			serve_group(&one, &c);
	}
	if (c.group_cnt >= c.cnt)
		out_tags(q);
	else if (!q->in.err)
		out_others(q, &c);
	buf_fini(&c.others);
}
