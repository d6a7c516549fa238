#include "daemon/broker/setting_log.h"

#include "daemon/broker/forecast.h"

#include <stdio.h>

#define PATH_LEN (GROUP_NAME_MAX + TOPIC_NAME_MAX)

/* Appends the resource's settings as name=value lines, and writes its name for the log. */
static void list_settings(struct broker *b, struct buf *out, char ret_path[PATH_LEN])
{
	const struct metadata *md = host_metadata(&b->host);
	const struct setting_log *c = &b->setting_log;

	if (c->kind == METADATA_CONFIG) {
		const struct metadata_topic *t = metadata_find_topic_id(md, c->id);
		struct topic_config config;

		if (!t)
			return;
		snprintf(ret_path, PATH_LEN, "topics/%s", t->name);
		broker_topic_config(b, t, &config);
		topic_config_print(&config, out);
	} else if (c->kind == METADATA_GROUP_CONFIG) {
		const struct metadata_group *g = metadata_find_group_id(md, c->id);
		struct group_config config;

		if (!g)
			return;
		snprintf(ret_path, PATH_LEN, "groups/%s", g->name);
		group_config_merge(&g->own, metadata_version(md), &config);
		group_config_print(&config, g->name, out);
	} else if (c->kind == METADATA_LINK) {
		const struct metadata_link *l = metadata_find_link_serial(md, c->number);

		if (!l)
			return;
		snprintf(ret_path, PATH_LEN, "links/%s", l->name);
		buf_put_str(out, l->settings);
	} else {
		const struct broker_overrides *o = metadata_find_overrides(md, (uint32_t)c->number);

		snprintf(ret_path, PATH_LEN, c->number ? "broker %u" : "all brokers",
			 (uint32_t)c->number);
		for (unsigned i = 0; o && i < OVERRIDE_CNT; i++) {
			const struct setting s = override_setting(i);

			if (o->set >> i & 1)
				setting_print(&s, o->values[i], NULL, out);
		}
	}
}

void setting_log_on_applying(void *ctx, const void *data, size_t len)
{
	struct broker *b = ctx;
	struct setting_log *c = &b->setting_log;
	const struct metadata_topic *t;
	struct metadata_cmd cmd;
	char path[PATH_LEN];

	c->is_watched = b->host.ready && !metadata_cmd_decode(data, len, &cmd) &&
			(cmd.kind == METADATA_CONFIG || cmd.kind == METADATA_GROUP_CONFIG ||
			 cmd.kind == METADATA_OVERRIDES ||
			 (cmd.kind == METADATA_LINK && cmd.link.action == LINK_CONFIGURE));
	if (!c->is_watched)
		return;
	c->is_own = !b->host.cluster ||
		    !memcmp(cmd.origin.directory_id, store_directory_id(b->host.store), 16);
	c->kind = cmd.kind;
	memcpy(c->id, cmd.kind == METADATA_CONFIG ? cmd.topic_id : cmd.group_id, 16);
	c->number = cmd.kind == METADATA_LINK ? cmd.link.serial : cmd.node;
	c->old = b->host.topic_defaults;
	t = metadata_find_topic_id(host_metadata(&b->host), cmd.topic_id);
	if (t)
		broker_topic_config(b, t, &c->old);
	buf_fini(&c->before);
	list_settings(b, &c->before, path);
}

static bool next_line(const struct buf *text, size_t *pos, struct setting_line *ret)
{
	char message[SENTENCE_MAX];

	return setting_next_line((const char *)text->data, text->len, pos, ret, message) > 0;
}

/* Returns a word without text if the setting is not listed. */
static struct word find_value(const struct buf *text, const struct setting_line *wanted)
{
	struct setting_line l;

	for (size_t pos = 0; next_line(text, &pos, &l);)
		if (l.name_len == wanted->name_len && !memcmp(l.name, wanted->name, l.name_len))
			return (struct word){ l.value, l.value_len };
	return (struct word){ 0 };
}

static void log_change(const char *path, const struct setting_line *l, struct word from,
		       struct word to)
{
	/* There is no rate limit, because undoing a script's changes needs all the old values. */
	struct log_site site = { 0 };

	if (!word_compare(from, to))
		return;
	from = from.len ? from : word_of("(unset)");
	to = to.len ? to : word_of("(unset)");
	log_event(&site, LOG_INFO, path, 0, "%.*s changed from %.*s to %.*s", (int)l->name_len,
		  l->name, (int)from.len, from.text, (int)to.len, to.text);
}

void setting_log_on_applied(struct broker *b, const struct metadata_result *res)
{
	struct setting_log *c = &b->setting_log;
	struct buf after = { 0 };
	char path[PATH_LEN] = "";
	struct setting_line l;

	c->is_watched &= !res->err && !res->repeated && res->kind == c->kind;
	if (!c->is_watched)
		return;
	list_settings(b, &after, path);
	if (!buf_err(&c->before) && !buf_err(&after)) {
		for (size_t pos = 0; next_line(&after, &pos, &l);)
			log_change(path, &l, find_value(&c->before, &l),
				   (struct word){ l.value, l.value_len });
		for (size_t pos = 0; next_line(&c->before, &pos, &l);)
			if (!find_value(&after, &l).text)
				log_change(path, &l, (struct word){ l.value, l.value_len },
					   word_of(""));
	}
	buf_fini(&after);
}

void setting_log_forecast(struct broker *b)
{
	const struct metadata *md = host_metadata(&b->host);
	const struct setting_log *c = &b->setting_log;
	const struct metadata_topic *t;

	if (!c->is_watched || !c->is_own)
		return;
	if (c->kind == METADATA_CONFIG)
		forecast_start(b, metadata_find_topic_id(md, c->id), &c->old, false);
	for (uint32_t i = 0; c->kind == METADATA_OVERRIDES && (t = metadata_live_topic_at(md, i));
	     i++) {
		struct topic_config old;

		topic_config_merge(&t->own, &c->old, t->partition_cnt, &old);
		forecast_start(b, t, &old, true);
	}
}

void setting_log_fini(struct setting_log *c)
{
	buf_fini(&c->before);
}
