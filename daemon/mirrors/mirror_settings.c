/* The topic settings that a mirror takes from its source. */
#include "daemon/mirrors/run.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum following {
	IGNORED,
	/* The source's value in effect. Its brokers' default may keep more records than ours. */
	REQUIRED,
	ALWAYS,	  /* the same, but a value that topicfs cannot read is left out */
	IF_SET,	  /* only a value that the source's topic sets */
	IF_STORE, /* the same, if this cluster has an object store */
};

static const uint8_t following[TOPIC_SETTING_CNT] = {
	[TOPIC_CLEANUP_POLICY] = REQUIRED,
	[TOPIC_RETENTION_MS] = REQUIRED,
	[TOPIC_RETENTION_BYTES] = REQUIRED,
	[TOPIC_DELETE_RETENTION_MS] = REQUIRED,
	[TOPIC_MIN_COMPACTION_LAG_MS] = ALWAYS,
	[TOPIC_MAX_COMPACTION_LAG_MS] = ALWAYS,
	[TOPIC_MIN_DIRTY_RATIO] = ALWAYS,
	[TOPIC_MAX_MESSAGE_BYTES] = ALWAYS,
	[TOPIC_TIMESTAMP_TYPE] = ALWAYS,
	[TOPIC_TIMESTAMP_BEFORE_MAX_MS] = IF_SET,
	[TOPIC_TIMESTAMP_AFTER_MAX_MS] = IF_SET,
	[TOPIC_SEGMENT_BYTES] = IF_SET,
	[TOPIC_SEGMENT_MS] = IF_SET,
	[TOPIC_COMPRESSION_TYPE] = IF_SET,
	[TOPIC_KEY_INDEX] = IF_SET,
	[TOPIC_KEY_TTL_MS] = ALWAYS,
	[TOPIC_REMOTE_STORAGE] = IF_STORE,
	[TOPIC_LOCAL_RETENTION_MS] = IF_STORE,
	[TOPIC_LOCAL_RETENTION_BYTES] = IF_STORE,
};

/* ---- Reading the source's values ---- */

#define VALUE_LEN 64

enum fit { EXACT, NEAREST, UNREADABLE };

/* Redpanda disables a limit with -1. Java prints a small ratio as 1.0E-4. */
static enum fit read_number(enum topic_setting i, const char *text, int64_t *ret)
{
	const struct setting *s = &topic_settings[i];
	bool is_ratio = s->type == SETTING_RATIO;
	int64_t min = is_ratio ? 0 : s->min, max = is_ratio ? RATIO_ONE : s->max;
	char *end;
	long double value = strtold(text, &end) * (is_ratio ? RATIO_ONE : 1), error;

	if (end == text || *end || isnan(value))
		return UNREADABLE;
	if (value < 0 && !is_ratio && min >= 0 && i != TOPIC_MIN_COMPACTION_LAG_MS) {
		*ret = max;
		return max == INT64_MAX ? EXACT : NEAREST;
	}
	if (value <= (long double)min || value >= (long double)max)
		*ret = value <= (long double)min ? min : max;
	else
		*ret = (int64_t)(is_ratio ? value + 0.5L : value);
	error = value - (long double)*ret;
	return error > -1e-6L && error < 1e-6L ? EXACT : NEAREST;
}

/* Kafka's list can be empty, and can have whitespace and repeated items. */
static enum fit read_policy(char *text, int64_t *ret)
{
	bool compacts = false, deletes = false;

	for (const char *item; (item = strsep(&text, ", "));) {
		compacts |= !strcmp(item, "compact");
		deletes |= !strcmp(item, "delete");
		if (*item && strcmp(item, "compact") != 0 && strcmp(item, "delete") != 0 &&
		    strcmp(item, "none") != 0)
			return UNREADABLE;
	}
	*ret = compacts ? (deletes ? CLEANUP_BOTH : CLEANUP_COMPACT)
			: (deletes ? CLEANUP_DELETE : CLEANUP_NONE);
	return EXACT;
}

static enum fit read_value(enum topic_setting i, struct word w, int64_t *ret)
{
	const struct setting *s = &topic_settings[i];
	char text[VALUE_LEN];

	while (w.len && w.text[w.len - 1] == ' ')
		w.len--;
	if (w.len >= sizeof(text) || s->type == SETTING_TEXT)
		return UNREADABLE;
	snprintf(text, sizeof(text), "%.*s", (int)w.len, w.len ? w.text : "");
	if (i == TOPIC_CLEANUP_POLICY)
		return read_policy(text, ret);
	if (s->type != SETTING_CHOICE)
		return read_number(i, text, ret);
	for (*ret = 0; s->choices[*ret]; ++*ret)
		if (!strcasecmp(text + strspn(text, " "), s->choices[*ret]))
			return EXACT;
	return UNREADABLE;
}

/* ---- Following them ---- */

static int find_setting(const struct mirror_row *row)
{
	return setting_find(topic_settings, TOPIC_SETTING_CNT, row->key.text, row->key.len);
}

static bool is_followed(const struct link *l, int i, const struct mirror_row *row)
{
	int64_t value;

	if (i < 0 || following[i] == IGNORED || (following[i] == IF_STORE && !l->all->host->bucket))
		return false;
	/* Turning it off could delete the only copy of old records. */
	if (i == TOPIC_REMOTE_STORAGE && (read_value(i, row->text, &value) || !value))
		return false;
	return (row->text.len || i == TOPIC_CLEANUP_POLICY) &&
	       (following[i] < IF_SET || row->num[0]);
}

static int read_override(const struct link *l, enum topic_setting i, struct setting_change *ret,
			 char ret_message[SENTENCE_MAX])
{
	const char *name = topic_settings[i].name;
	const struct word value = l->settings.topic[i];
	const struct setting_line line = { name, value.text, strlen(name), value.len };

	return topic_change_parse(&line, &l->all->host->topic_defaults, ret, ret_message);
}

/* What an inherited age limit of topicfs spares depends on the source's groups. A link copies their
 * offsets late or not at all, and never their settings, so no limit here would spare the same. */
static bool spares_records(const struct run *r, int i, const struct mirror_row *row)
{
	return r->is_topicfs && i == TOPIC_RETENTION_MS && !row->num[0];
}

bool mirror_setting_differs(const struct run *r, const struct mirror_row *row, struct buf *out)
{
	const struct link *l = r->link;
	int i = find_setting(row);
	struct setting_change local;
	char unused[SENTENCE_MAX];
	int64_t value = 0;
	enum fit fit;

	/* A product's own default matters only for the settings that a mirror can follow. */
	if (!row->num[0] && (!row->text.len || (!row->num[1] && (i < 0 || !following[i]))))
		return false;
	if (i < 0)
		return true;
	if (topic_settings[i].type == SETTING_TEXT)
		return word_compare(row->text, l->settings.topic[i]);
	fit = read_value(i, row->text, &value);
	if (!l->settings.topic[i].len || read_override(l, i, &local, unused)) {
		if (!following[i] && row->num[0])
			return true;
		local.num = fit != UNREADABLE && is_followed(l, i, row)
				    ? value
				    : setting_get_num(&topic_settings[i],
						      &l->all->host->topic_defaults);
		if (spares_records(r, i, row))
			local.num = -1;
	}
	if (fit == EXACT && local.num == value)
		return false;
	setting_print(&topic_settings[i], local.num, NULL, out);
	return true;
}

static bool is_in_effect(const struct metadata_topic *t, const struct setting_change *wanted)
{
	struct setting_change own;

	if (!t || !t->own.set[wanted->setting])
		return wanted->reset;
	if (wanted->reset)
		return false;
	topic_config_get(&t->own, wanted->setting, &own);
	if (topic_settings[wanted->setting].type != SETTING_TEXT)
		return own.num == wanted->num;
	return !word_compare((struct word){ own.text, own.text_len },
			     (struct word){ wanted->text, wanted->text_len });
}

/* An existing mirror keeps its own key.index=false, which resolves a conflict. */
static bool may_index(const struct metadata_topic *t)
{
	return !t || (!t->own.set[TOPIC_KEY_INDEX] && !t->remote && !t->own.hot_keys &&
		      t->partition_cnt == 1);
}

static bool will_index(const struct metadata_topic *t, const struct metadata_cmd *cmd)
{
	for (unsigned i = 0; i < cmd->change_cnt; i++)
		if (cmd->changes[i].setting == TOPIC_KEY_INDEX)
			return !cmd->changes[i].reset && cmd->changes[i].num;
	return t && t->own.key_index;
}

/* After a migration from Kafka, an inherited limit spares the jobs of this cluster's queues. */
static bool is_default_age(const struct link *l, const struct setting_change *c)
{
	return c->setting == TOPIC_RETENTION_MS && !l->settings.topic[c->setting].len &&
	       c->num >= 0 && c->num == l->all->host->topic_defaults.retention_ms;
}

int mirror_settings_follow(const struct run *r, const struct metadata_topic *t, const char *name,
			   struct cursor rows, struct metadata_cmd *cmd,
			   char ret_message[SENTENCE_MAX])
{
	const struct link *l = r->link;
	struct word values[TOPIC_SETTING_CNT] = { 0 };
	char why[SENTENCE_MAX];
	struct mirror_row row;
	bool is_found = false, inherits_age = false;

	while (mirror_row_next(&rows, &row)) {
		int i;

		if (!word_is(row.name, name))
			continue;
		if (row.error)
			return sentence_fail(
				ret_message, -EACCES, "cannot read the settings of topic %s: %.*s",
				name, (int)MIN(row.text.len, (size_t)SENTENCE_MAX), row.text.text);
		is_found = true;
		i = find_setting(&row);
		inherits_age |= i == TOPIC_RETENTION_MS && !row.num[0];
		if (spares_records(r, i, &row))
			values[i] = word_of("-1");
		else if (is_followed(l, i, &row))
			values[i] = row.text.len ? row.text : word_of("none");
	}
	if (!is_found)
		return sentence_refuse(ret_message, "the source has no settings for topic %s",
				       name);
	/* Only topicfs has resumable producers. */
	values[TOPIC_RESUMABLE_START] = word_of(r->is_topicfs ? "manual" : "zero");
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		struct setting_change change = { .setting = i };
		int err = 0;

		if (l->settings.topic[i].len)
			err = read_override(l, i, &change, why);
		else if (!values[i].len)
			continue;
		else if (read_value(i, values[i], &change.num) == UNREADABLE)
			err = sentence_refuse(why, "the value \"%.*s\" is unknown",
					      (int)MIN(values[i].len, (size_t)VALUE_LEN),
					      values[i].text);
		if (err && following[i] == REQUIRED)
			return sentence_refuse(
				ret_message,
				"cannot copy a setting of topic %s, so set topic.%s: %s", name,
				topic_settings[i].name, why);
		if (i == TOPIC_KEY_INDEX && change.num && !may_index(t))
			continue;
		if ((inherits_age && is_default_age(l, &change)) ||
		    (i == TOPIC_KEY_TTL_MS && (change.num < 0 || !will_index(t, cmd))))
			change = (struct setting_change){ .setting = i, .reset = true };
		if (!err && !is_in_effect(t, &change))
			cmd->changes[cmd->change_cnt++] = change;
	}
	return 0;
}
