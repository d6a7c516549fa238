#include "daemon/kafka/admin/settings.h"

#include "lib/base/word_parse.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* ---- Formatting ---- */

/* Prints a number from 0 to 1 as Java does, with the fewest digits that identify it. */
static void format_double(double value, char ret[SPELLING_MAX + 1])
{
	char text[SPELLING_MAX + 1];
	int digits = 0, exponent;
	char *mark;

	do
		snprintf(text, sizeof(text), "%.*e", digits, value);
	while (strtod(text, NULL) != value && ++digits < 17);
	mark = strchr(text, 'e');
	ASSERT(mark);
	exponent = (int)strtol(mark + 1, NULL, 10);
	*mark = '\0';
	if (exponent >= -3)
		snprintf(ret, SPELLING_MAX + 1, "%.*f", MAX(digits - exponent, 1), value);
	else
		snprintf(ret, SPELLING_MAX + 1, "%.18s%sE%hd", text, digits ? "" : ".0",
			 (short)exponent);
}

struct word settings_format(const struct setting *s, int64_t num, char room[SPELLING_MAX + 1])
{
	PRE(s->type != SETTING_TEXT);
	if (s->choices == topic_cleanup_choices && num == CLEANUP_NONE)
		return word_of("");
	if (s->type == SETTING_CHOICE)
		return word_of(s->choices[num]);
	if (s->type == SETTING_RATIO)
		format_double((double)num / RATIO_ONE, room);
	else
		snprintf(room, SPELLING_MAX + 1, "%lld", (long long)num);
	return word_of(room);
}

struct word settings_text(const struct setting_change *value, char room[SPELLING_MAX + 1])
{
	const struct setting *s = &topic_settings[value->setting];

	if (value->text_len)
		return (struct word){ value->text, value->text_len };
	return s->type == SETTING_TEXT ? word_of("") : settings_format(s, value->num, room);
}

/* ---- Lists ---- */

/* Iterates over the elements of a list, starting with *pos at 0. */
static bool next_element(struct word list, size_t *pos, struct word *ret)
{
	const char *comma;
	size_t len;

	if (!list.len || *pos > list.len)
		return false;
	comma = memchr(list.text + *pos, ',', list.len - *pos);
	len = comma ? (size_t)(comma - list.text) - *pos : list.len - *pos;
	*ret = word_trim((struct word){ list.text + *pos, len }, WORD_SPACES);
	*pos += len + 1;
	return true;
}

static bool has_element(struct word list, struct word wanted)
{
	struct word element;

	for (size_t pos = 0; next_element(list, &pos, &element);)
		if (element.len == wanted.len && !memcmp(element.text, wanted.text, wanted.len))
			return true;
	return false;
}

/* Appends the elements that are not in `except`. Returns false if one is empty. */
static bool put_elements(struct buf *out, struct word list, struct word except, bool is_unique)
{
	struct word element;

	for (size_t pos = 0; next_element(list, &pos, &element);) {
		if (!element.len)
			return false;
		if (has_element(except, element) ||
		    (is_unique && has_element(word_of_buf(out), element)))
			continue;
		buf_put(out, ",", out->len ? 1 : 0);
		buf_put(out, element.text, element.len);
	}
	return true;
}

static bool is_list(enum topic_setting setting)
{
	return setting == TOPIC_CLEANUP_POLICY || setting == TOPIC_LEADER_THROTTLED ||
	       setting == TOPIC_FOLLOWER_THROTTLED;
}

/* Builds the list that results from the operation. */
static bool build_list(const struct settings *s, enum topic_setting setting, enum settings_op op,
		       struct word value, struct buf *out)
{
	const struct setting_change current = settings_get(s, setting);
	const struct word none = { 0 };
	char room[SPELLING_MAX + 1];

	if (op == SETTINGS_SET)
		return put_elements(out, value, none, setting == TOPIC_CLEANUP_POLICY);
	if (op == SETTINGS_SUBTRACT)
		return put_elements(out, settings_text(&current, room), value, false);
	return put_elements(out, settings_text(&current, room), none, false) &&
	       put_elements(out, value, none, true);
}

/* ---- Parsing ---- */

int settings_parse_num(const struct setting *s, struct word value, int64_t *ret,
		       char ret_message[SENTENCE_MAX])
{
	value = word_trim(value, WORD_SPACES);
	if (value.len > 1 && value.text[0] == '+' && value.text[1] != '-')
		value.text++, value.len--;
	return setting_parse(s, value.text, value.len, ret, ret_message);
}

/* Kafka's range is wider for two settings. The nearest value that topicfs has takes effect. */
static int parse_wide(struct word value, struct setting_change *c, struct buf *spelling,
		      char ret_message[SENTENCE_MAX])
{
	const struct setting *s = &topic_settings[c->setting];
	struct setting wide = *s;
	int64_t num;

	if (c->setting == TOPIC_RETENTION_BYTES)
		wide.min = INT64_MIN;
	else
		wide.max = INT32_MAX;
	if (settings_parse_num(&wide, value, &num, ret_message))
		return -EINVAL;
	c->num = MIN(MAX(num, s->min), s->max);
	buf_printf(spelling, "%lld", (long long)num);
	return 0;
}

static int parse_double(struct word value, struct setting_change *c, struct buf *spelling,
			char ret_message[SENTENCE_MAX])
{
	char text[128], room[SPELLING_MAX + 1], *end;
	double ratio;

	snprintf(text, sizeof(text), "%.*s", (int)value.len, value.text);
	ratio = strtod(text, &end);
	if (!value.len || (size_t)(end - text) != value.len || !(ratio >= 0 && ratio <= 1))
		return sentence_refuse(ret_message, "%s must be 0 to 1, not \"%.64s\"",
				       topic_settings[c->setting].name, text);
	/* The ratio is not negative, so this rounds to the nearest millionth. */
	c->num = ((int64_t)(ratio * 2 * RATIO_ONE) + 1) / 2;
	format_double(ratio > 0 ? ratio : 0, room);
	buf_put_str(spelling, room);
	return 0;
}

/* Converts a value to the syntax of `config`. */
static struct word translate(const struct setting *s, struct word value)
{
	if (s->type == SETTING_NUM && value.len > 1 && value.text[0] == '+' && value.text[1] != '-')
		return (struct word){ value.text + 1, value.len - 1 };
	if (s->choices == topic_cleanup_choices && !value.len)
		return word_of(topic_cleanup_choices[CLEANUP_NONE]);
	for (const char *const *b = setting_booleans; s->type == SETTING_CHOICE && *b; b++)
		if (value.len == strlen(*b) && !strncasecmp(value.text, *b, value.len))
			return word_of(*b);
	return value;
}

static int parse_plain(const struct settings *all, struct word value, struct setting_change *c,
		       char ret_message[SENTENCE_MAX])
{
	const struct setting *s = &topic_settings[c->setting];
	struct word text = translate(s, value);
	const struct setting_line line = { s->name, text.text, strlen(s->name), text.len };

	if (!text.len && s->type != SETTING_TEXT && settings_is_kafkas(c->setting))
		return sentence_refuse(ret_message, "%s requires a value", s->name);
	if (c->setting == TOPIC_CLEANUP_POLICY && word_is(value, "none"))
		return sentence_refuse(ret_message, "%s must be a list of compact and delete",
				       s->name);
	/* A text must remain one line of `config`. */
	if (memchr(text.text, '\r', text.len))
		return sentence_refuse(ret_message, "%s contains a carriage return", s->name);
	return topic_change_parse(&line, &all->defaults, c, ret_message);
}

/* `text` is empty, or contains the value. It keeps the text or the spelling of the result. */
static int parse_value(const struct settings *all, struct word value, struct setting_change *c,
		       struct buf *text, char ret_message[SENTENCE_MAX])
{
	const struct setting *s = &topic_settings[c->setting];
	char room[SPELLING_MAX + 1];
	struct word usual;
	int err;

	if (s->type == SETTING_RATIO)
		err = parse_double(value, c, text, ret_message);
	else if (c->setting == TOPIC_RETENTION_BYTES || c->setting == TOPIC_MAX_MESSAGE_BYTES)
		err = parse_wide(value, c, text, ret_message);
	else
		err = parse_plain(all, value, c, ret_message);
	if (err || s->type == SETTING_TEXT)
		return err;
	usual = settings_format(s, c->num, room);
	if (text->len &&
	    (text->len != usual.len || memcmp(text->data, usual.text, usual.len) != 0)) {
		c->text = (const char *)text->data;
		c->text_len = text->len;
	}
	return 0;
}

/* ---- A topic's settings ---- */

bool settings_is_kafkas(enum topic_setting setting)
{
	return !topic_settings[setting].is_not_kafkas;
}

void settings_init(struct settings *s, const struct host *host, const struct metadata_topic *t)
{
	*s = (struct settings){ .defaults = host->topic_defaults };
	if (t)
		memcpy(s->own, t->own.set, sizeof(s->own));
	if (t && t->is_internal)
		config_topic_defaults(&host->static_config, &s->defaults);
	for (unsigned i = 0; t && i < TOPIC_SETTING_CNT; i++)
		topic_config_get(&t->own, i, &s->values[i]);
}

void settings_init_broker(struct settings *s, const struct host *host, uint32_t node,
			  const struct broker_overrides *own)
{
	struct config inherited = host->static_config;

	*s = (struct settings){ 0 };
	if (node)
		config_override(&inherited, metadata_find_overrides(host_metadata(host), 0));
	config_topic_defaults(&inherited, &s->defaults);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++) {
		enum topic_setting setting;

		if (!override_is_topic_default(i))
			continue;
		setting = override_topic_setting(i);
		s->own[setting] = own->set >> i & 1;
		s->values[setting] =
			(struct setting_change){ .setting = setting, .num = own->values[i] };
	}
}

void settings_fini(struct settings *s)
{
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		buf_fini(&s->texts[i]);
}

struct setting_change settings_get(const struct settings *s, enum topic_setting setting)
{
	struct setting_change value = s->values[setting];

	if (!s->own[setting])
		topic_config_get(&s->defaults, setting, &value);
	return value;
}

int settings_change(struct settings *s, enum settings_op op, struct word name, struct word value,
		    char ret_message[SENTENCE_MAX])
{
	int idx = setting_find(topic_settings, TOPIC_SETTING_CNT, name.text, name.len);
	const struct setting_line reset = { name.text, "", name.len, 0 };
	struct setting_change c = { .setting = (enum topic_setting)idx };
	struct buf text = { 0 };
	int err;

	if (idx < 0)
		return op == SETTINGS_DELETE
			       ? 0
			       : topic_change_parse(&reset, &s->defaults, &c, ret_message);
	value = word_trim(value, WORD_SPACES);
	if (op == SETTINGS_DELETE)
		err = topic_change_parse(&reset, &s->defaults, &c, ret_message);
	else if (value.len > THROTTLED_REPLICAS_MAX)
		err = sentence_refuse(ret_message, "a value is limited to %d bytes",
				      THROTTLED_REPLICAS_MAX);
	else if (!is_list(c.setting) && op != SETTINGS_SET)
		err = sentence_refuse(ret_message, "APPEND and SUBTRACT require a list, unlike %s",
				      topic_settings[idx].name);
	else if (is_list(c.setting) && !build_list(s, c.setting, op, value, &text))
		err = sentence_refuse(ret_message, "%s contains an empty element",
				      topic_settings[idx].name);
	else
		err = parse_value(s, is_list(c.setting) ? word_of_buf(&text) : value, &c, &text,
				  ret_message);
	if (!err && buf_err(&text))
		err = sentence_refuse(ret_message, "out of memory");
	if (err) {
		buf_fini(&text);
		return err;
	}
	buf_fini(&s->texts[idx]);
	s->texts[idx] = text;
	s->values[idx] = c;
	s->changed[idx] = true;
	s->own[idx] = !c.reset;
	return 0;
}

int settings_finish(const struct settings *s, struct metadata_cmd *cmd,
		    char ret_message[SENTENCE_MAX])
{
	const bool has_new_lag =
		s->changed[TOPIC_MIN_COMPACTION_LAG_MS] || s->changed[TOPIC_MAX_COMPACTION_LAG_MS];

	if (has_new_lag && settings_get(s, TOPIC_MIN_COMPACTION_LAG_MS).num >
				   settings_get(s, TOPIC_MAX_COMPACTION_LAG_MS).num)
		return sentence_refuse(ret_message,
				       "min.compaction.lag.ms exceeds max.compaction.lag.ms");
	cmd->change_cnt = 0;
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (s->changed[i])
			cmd->changes[cmd->change_cnt++] = s->values[i];
	return 0;
}
