/*
 * Kafka's admin requests for topics. Each maps to a command or a small file of the mount, and
 * errors carry the mount's message.
 */
#include "gateway/kafka/topic.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* Kafka's resource type for topics. */
#define RESOURCE_TOPIC 2

/* The topic and the result of one operation. */
struct change {
	char topic[TOPIC_TEXT_LEN];
	int error;
	struct refusal refusal;
};

static void change_begin(struct change *c, struct word name)
{
	*c = (struct change){ 0 };
	if (topic_name_of(name, c->topic))
		return;
	c->error = ERROR_INVALID_TOPIC;
	refuse(&c->refusal, EINVAL, "invalid topic name");
}

static void change_refuse(struct change *c, int error, const char *message)
{
	c->error = error;
	refuse(&c->refusal, EINVAL, "%s", message);
}

/* Records the result of a call that changes something. */
static void change_end(struct change *c, bool is_done)
{
	if (!is_done)
		c->error = c->refusal.err == EINVAL ? ERROR_INVALID_CONFIG
						    : error_of_change(c->refusal.err);
}

/* Records the result of a call that only reads. */
static void change_read(struct change *c, bool is_done)
{
	if (!is_done)
		c->error = error_of(c->refusal.err);
}

static const char *error_message(const struct change *c)
{
	return c->error ? c->refusal.detail : NULL;
}

/* Whether w is non-empty and has no whitespace, which would break a command or config line. */
static bool is_word(struct word w)
{
	for (size_t i = 0; i < w.len; i++)
		if ((uint8_t)w.text[i] <= ' ')
			return false;
	return w.len;
}

/* ---- CreateTopics ---- */

static void put_setting(struct buf *command, struct word name, struct word value, struct change *c)
{
	if (!is_word(name) || (value.len && !is_word(value)))
		change_refuse(c, ERROR_INVALID_CONFIG,
			      "a setting has an empty name or contains whitespace");
	buf_put_u8(command, ' ');
	buf_put(command, name.text, name.len);
	buf_put_u8(command, '=');
	buf_put(command, value.text, value.len);
}

/* Parses one topic, builds its command for cluster/control and returns its name. */
static struct word in_topic(struct call *q, struct change *c, struct buf *command)
{
	struct word name = in_text(q);
	int32_t part_cnt = in_i32(q), replica_cnt = in_i16(q);

	change_begin(c, name);
	buf_printf(command, "create %s", c->topic);
	if (part_cnt > 0)
		buf_printf(command, " num.partitions=%d", part_cnt);
	if (replica_cnt > 0)
		buf_printf(command, " replication.factor=%d", replica_cnt);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		change_refuse(c, ERROR_INVALID_REQUEST,
			      "manual replica assignment is not supported");
		in_i32(q);
		for (int32_t left = in_cnt(q); left > 0 && !q->in.err; left--)
			in_i32(q);
		in_tags(q);
	}
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word setting = in_text(q), value = in_text(q);

		in_tags(q);
		put_setting(command, setting, value, c);
	}
	in_tags(q);
	buf_put_u8(command, '\n');
	return name;
}

void call_create_topics(struct call *q)
{
	int32_t cnt = in_cnt(q);
	struct call topics = *q; /* for a second pass, once validate_only is known */
	struct buf command;
	struct change c;
	bool validate_only;

	buf_init(&command);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		in_topic(q, &c, &command);
		buf_reset(&command);
	}
	in_i32(q); /* the timeout */
	validate_only = in_i8(q);
	out_i32(q, 0);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct word name = in_topic(&topics, &c, &command);

		if (!c.error && validate_only)
			change_refuse(&c, ERROR_INVALID_REQUEST,
				      "validate-only topic creation is not supported");
		if (!c.error)
			change_end(&c, mount_write(&client_of(q)->kafka->mount, &command,
						   &c.refusal, "cluster/control"));
		buf_reset(&command);
		out_text(q, name);
		out_error(q, c.error);
		out_str(q, error_message(&c));
		if (q->version >= 5) {
			out_i32(q, -1); /* clients must look up partitions, replicas and settings */
			out_i16(q, -1);
			out_cnt(q, -1);
		}
		out_tags(q);
	}
	out_tags(q);
	buf_fini(&command);
}

/* ---- DeleteTopics, CreatePartitions, DeleteRecords ---- */

void call_delete_topics(struct call *q)
{
	int32_t cnt = in_cnt(q);

	out_i32(q, 0);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct word name = in_text(q);
		struct change c;

		change_begin(&c, name);
		if (!c.error)
			change_end(&c, mount_rmdir(&client_of(q)->kafka->mount, &c.refusal,
						   "topics/%s", c.topic));
		out_text(q, name);
		out_error(q, c.error);
		if (q->version >= 5)
			out_str(q, error_message(&c));
		out_tags(q);
	}
	out_tags(q);
}

static void grow(struct call *q, struct change *c, int32_t cnt, bool validate_only)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	struct buf line;
	struct topic t;

	if (!topic_read(m, c->topic, &t, &c->refusal)) {
		change_read(c, false);
		return;
	}
	if (cnt <= t.cnt) {
		change_refuse(c, ERROR_INVALID_PARTITIONS,
			      "the number of partitions can only be increased");
	} else if (validate_only && cnt > (int32_t)PARTITION_CNT_MAX) {
		change_refuse(c, ERROR_INVALID_CONFIG,
			      "the number of partitions exceeds the limit");
	} else if (validate_only) {
		change_read(c, mount_permits(m, W_OK, &c->refusal, "topics/%s/config", c->topic));
	} else {
		buf_init(&line);
		buf_printf(&line, "num.partitions=%d\n", cnt);
		change_end(c, mount_write(m, &line, &c->refusal, "topics/%s/config", c->topic));
		buf_fini(&line);
	}
	topic_fini(&t);
}

/* Parses one topic of CreatePartitions and returns its name. */
static struct word in_growth(struct call *q, struct change *c, int32_t *ret_part_cnt)
{
	struct word name = in_text(q);

	*ret_part_cnt = in_i32(q);
	change_begin(c, name);
	for (int32_t left = in_cnt(q); left > 0 && !q->in.err; left--) {
		change_refuse(c, ERROR_INVALID_REQUEST,
			      "manual replica assignment is not supported");
		for (int32_t k = in_cnt(q); k > 0 && !q->in.err; k--)
			in_i32(q);
		in_tags(q);
	}
	in_tags(q);
	return name;
}

void call_create_partitions(struct call *q)
{
	int32_t cnt = in_cnt(q), part_cnt;
	struct call topics = *q; /* for a second pass, as in call_create_topics() */
	struct change c;
	bool validate_only;

	for (int32_t i = 0; i < cnt && !q->in.err; i++)
		in_growth(q, &c, &part_cnt);
	in_i32(q); /* the timeout */
	validate_only = in_i8(q);
	out_i32(q, 0);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct word name = in_growth(&topics, &c, &part_cnt);

		if (!c.error)
			grow(q, &c, part_cnt, validate_only);
		out_text(q, name);
		out_error(q, c.error);
		out_str(q, error_message(&c));
		out_tags(q);
	}
	out_tags(q);
}

static void delete_records(struct call *q, struct change *c, int32_t partition, int64_t offset,
			   int64_t *ret_start)
{
	const struct mount *m = &client_of(q)->kafka->mount;
	const struct topic_part *p;
	struct buf line;
	struct topic t;

	buf_init(&line);
	if (offset < 0)
		buf_printf(&line, "delete-records %s %d latest\n", c->topic, partition);
	else
		buf_printf(&line, "delete-records %s %d %lld\n", c->topic, partition,
			   (long long)offset);
	if (!mount_write(m, &line, &c->refusal, "cluster/control")) {
		c->error = c->refusal.err == EINVAL ? ERROR_OFFSET_OUT_OF_RANGE
						    : error_of_change(c->refusal.err);
	} else if (topic_read(m, c->topic, &t, &c->refusal)) {
		p = topic_part(&t, partition);
		*ret_start = p ? p->start : -1;
		topic_fini(&t);
	}
	buf_fini(&line);
}

void call_delete_records(struct call *q)
{
	int32_t topic_cnt = in_cnt(q);

	out_i32(q, 0);
	out_cnt(q, topic_cnt);
	while (topic_cnt-- > 0 && !q->in.err) {
		struct word name = in_text(q);
		int32_t cnt = in_cnt(q);

		out_text(q, name);
		out_cnt(q, cnt);
		while (cnt-- > 0 && !q->in.err) {
			int32_t partition = in_i32(q);
			int64_t offset = in_i64(q), start = -1;
			struct change c;

			in_tags(q);
			change_begin(&c, name);
			if (!c.error && !q->in.err)
				delete_records(q, &c, partition, offset, &start);
			out_i32(q, partition);
			out_i64(q, start);
			out_error(q, c.error);
			out_tags(q);
		}
		in_tags(q);
		out_tags(q);
	}
	out_tags(q);
}

/* ---- DescribeConfigs, IncrementalAlterConfigs ---- */

/* Whether Kafka topics also have this setting. The others are reported as read-only, so that
 * mirroring tools do not copy them. A Kafka broker would reject them, and another topicfs cluster
 * has its own values. */
static bool is_known_to_kafka(struct word name)
{
	static const char *const own[] = { "acks", "hot.keys", "num.partitions",
					   "replication.factor", "schema" };

	for (size_t i = 0; i < ARRAY_CNT(own); i++)
		if (word_is(name, own[i]))
			return false;
	return true;
}

static void out_setting(struct call *q, struct word line)
{
	struct word name, value;

	text_split(line, &name, &value);
	out_text(q, name);
	out_text(q, value);
	out_i8(q, is_known_to_kafka(name) ? 0 : 1); /* read-only */
	out_i8(q, 1);				    /* source: the topic's own config */
	out_i8(q, 0);
	out_cnt(q, 0); /* synonyms */
	if (q->version >= 3) {
		out_i8(q, 0);
		out_str(q, NULL);
	}
	out_tags(q);
}

/* Writes the requested settings, or all settings if key_cnt is negative. */
static void out_settings(struct call *q, const struct buf *text, const struct call *keys,
			 int32_t key_cnt)
{
	int32_t cnt = 0;

	for (int pass = 0; pass < 2; pass++) {
		struct word line, name, value;

		for (size_t pos = 0; text_line(text, &pos, &line);) {
			struct call k = *keys;
			bool is_wanted = key_cnt < 0;

			text_split(line, &name, &value);
			for (int32_t i = 0; i < key_cnt && !is_wanted; i++) {
				struct word key = in_text(&k);

				is_wanted = key.len == name.len &&
					    !memcmp(key.text, name.text, name.len);
			}
			if (is_wanted && pass)
				out_setting(q, line);
			cnt += is_wanted && !pass ? 1 : 0;
		}
		if (!pass)
			out_cnt(q, cnt);
	}
}

void call_describe_configs(struct call *q)
{
	int32_t cnt = in_cnt(q);

	out_i32(q, 0);
	out_cnt(q, cnt);
	while (cnt-- > 0 && !q->in.err) {
		int8_t kind = in_i8(q);
		struct word name = in_text(q);
		int32_t key_cnt = in_cnt(q);
		struct call keys = *q;
		struct change c = { 0 };
		struct buf text;

		for (int32_t i = 0; i < key_cnt && !q->in.err; i++)
			in_text(q);
		in_tags(q);
		buf_init(&text);
		/* Broker settings are not exposed, so other resources have an empty list. */
		if (kind == RESOURCE_TOPIC)
			change_begin(&c, name);
		if (kind == RESOURCE_TOPIC && !c.error)
			change_read(&c, mount_read(&client_of(q)->kafka->mount, &text, &c.refusal,
						   "topics/%s/config", c.topic));
		out_error(q, c.error);
		out_str(q, error_message(&c));
		out_i8(q, kind);
		out_text(q, name);
		out_settings(q, &text, &keys, key_cnt);
		out_tags(q);
		buf_fini(&text);
	}
	out_tags(q);
}

static bool has_setting(const struct buf *text, struct word wanted)
{
	struct word line, name, value;

	for (size_t pos = 0; text_line(text, &pos, &line);) {
		text_split(line, &name, &value);
		if (name.len == wanted.len && !memcmp(name.text, wanted.text, name.len))
			return true;
	}
	return false;
}

/* Parses the changes to one resource into lines for `config`. `settings` is the current config.
 * Deleting a setting that is not in it is a no-op. */
static void in_settings(struct call *q, struct change *c, const struct buf *settings,
			struct buf *lines)
{
	enum { SET, DELETE };

	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word name = in_text(q);
		int8_t operation = in_i8(q);
		struct word value = in_text(q);

		in_tags(q);
		if (operation != SET && operation != DELETE)
			change_refuse(c, ERROR_INVALID_CONFIG,
				      "only the SET and DELETE operations are supported");
		if (!is_word(name) || (value.len && memchr(value.text, '\n', value.len)))
			change_refuse(
				c, ERROR_INVALID_CONFIG,
				"a setting has an invalid name, or its value contains a newline");
		if (operation == DELETE && !has_setting(settings, name))
			continue;
		/* An empty value resets the setting to its default. */
		buf_put(lines, name.text, name.len);
		buf_put_u8(lines, '=');
		buf_put(lines, value.text, operation == SET ? value.len : 0);
		buf_put_u8(lines, '\n');
	}
	in_tags(q);
}

void call_alter_configs(struct call *q)
{
	int32_t cnt = in_cnt(q);
	struct call resources = *q; /* for a second pass, as in call_create_topics() */
	const struct mount *m = &client_of(q)->kafka->mount;
	struct buf settings, lines;
	struct change c = { 0 };
	bool validate_only;

	buf_init(&settings);
	buf_init(&lines);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		in_i8(q);
		in_text(q);
		in_settings(q, &c, &settings, &lines);
	}
	validate_only = in_i8(q);
	out_i32(q, 0);
	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		int8_t kind = in_i8(&resources);
		struct word name = in_text(&resources);

		buf_reset(&settings);
		buf_reset(&lines);
		change_begin(&c, name);
		if (kind != RESOURCE_TOPIC)
			change_refuse(&c, ERROR_INVALID_REQUEST,
				      "only topic settings can be changed");
		else if (validate_only)
			change_refuse(&c, ERROR_INVALID_REQUEST,
				      "validate-only configuration changes are not supported");
		if (!c.error)
			change_read(&c, mount_read(m, &settings, &c.refusal, "topics/%s/config",
						   c.topic));
		in_settings(&resources, &c, &settings, &lines);
		if (!c.error && lines.len)
			change_end(&c,
				   mount_write(m, &lines, &c.refusal, "topics/%s/config", c.topic));
		out_error(q, c.error);
		out_str(q, error_message(&c));
		out_i8(q, kind);
		out_text(q, name);
		out_tags(q);
	}
	out_tags(q);
	buf_fini(&settings);
	buf_fini(&lines);
}

/* ---- DescribeAcls ---- */

/* There are no ACLs. File permissions control access. */
void call_describe_acls(struct call *q)
{
	in_i8(q); /* resource type */
	in_text(q);
	in_i8(q);
	in_text(q); /* principal, then host */
	in_text(q);
	in_i8(q);
	in_i8(q);
	in_tags(q);
	out_i32(q, 0);
	out_error(q, ERROR_SECURITY_DISABLED);
	out_str(q, "ACLs are not supported; use the permissions of the mount's directories");
	out_cnt(q, 0);
	out_tags(q);
}
