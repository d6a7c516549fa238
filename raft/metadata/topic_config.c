#include "raft/metadata/topic_config.h"
#include "lib/base/fund.h"
#include "lib/base/name.h"

#include <errno.h>
#include <stdlib.h>

const char *const topic_cleanup_choices[] = { "delete", "compact", "compact,delete", "none", NULL };
const char *const topic_cleanup_aliases[] = { "delete,compact", "compact,delete", NULL };
const char *const topic_compression_choices[] = { "uncompressed", "zstd", "producer", "gzip",
						  "snappy",	  "lz4",  NULL };

#define ROW(id, ...) SETTING_ROW(struct topic_config, __VA_ARGS__)
#define DEFAULT_ROW(id, member, text, broker, ...)                                                 \
	ROW(id, member, text, __VA_ARGS__, .broker_name = (broker))
const struct setting topic_settings[TOPIC_SETTING_CNT] = { TOPIC_SETTINGS(ROW, ROW, DEFAULT_ROW) };

/* clang-format off */
#define NOT_HERE "this setting was removed in Kafka 4"

/* What Kafka or a later build knows. */
static const struct setting_refusal refusals[] = {
	{ "max.decompressed.message.bytes", NULL,
	  "not supported; the limit on decompressed batches is the same for all topics" },
	{ "message.downconversion.enable", NULL, NOT_HERE },
	{ "message.format.version", NULL, NOT_HERE },
	{ "message.timestamp.difference.max.ms", NULL,
	  "deprecated in Kafka; use message.timestamp.before.max.ms and"
	  " message.timestamp.after.max.ms" },
};
/* clang-format on */

const char *topic_setting_broker_name(enum topic_setting s)
{
	PRE(s < TOPIC_SETTING_CNT);
	return topic_settings[s].broker_name ?: "";
}

/* A list without empty items: "a,,b" would be a hot empty key, which nobody means. */
static int check_hot_keys(const char *text, size_t len, char ret_sentence[SENTENCE_MAX])
{
	if (len > HOT_KEYS_MAX)
		return sentence_refuse(ret_sentence, "hot.keys is limited to %d bytes",
				       HOT_KEYS_MAX);
	for (size_t i = 0; i <= len && len; i++) {
		bool ends = i == len || text[i] == ',';

		if (ends && (!i || text[i - 1] == ','))
			return sentence_refuse(ret_sentence, "hot.keys contains an empty key");
		if (i < len && (text[i] == '\n' || !text[i]))
			return sentence_refuse(ret_sentence,
					       "hot.keys contains a line feed or NUL");
	}
	return 0;
}

/* Either "*", or pairs of the form PARTITION:BROKER that are separated by commas. */
static bool is_replica_list(const char *text, size_t len)
{
	char separator = ':';
	bool has_digit = false;

	if (!len || (len == 1 && *text == '*'))
		return true;
	for (size_t i = 0; i < len; i++) {
		bool is_digit = text[i] >= '0' && text[i] <= '9';

		if (!is_digit && (!has_digit || text[i] != separator))
			return false;
		if (!is_digit)
			separator = separator == ':' ? ',' : ':';
		has_digit = is_digit;
	}
	return has_digit && separator == ',';
}

static bool is_spelling(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] <= ' ' || text[i] > '~')
			return false;
	return len <= SPELLING_MAX;
}

int subject_name_check(const char *name, size_t len)
{
	char plain[TOPIC_NAME_MAX];

	if (len > TOPIC_NAME_MAX)
		return -ENAMETOOLONG;
	memcpy(plain, name, len);
	for (char *slash; (slash = memmem(plain, len, "%2F", 3));)
		*slash = '_';
	return topic_name_check_len(plain, len);
}

static int check_text(unsigned setting, const char *text, size_t len,
		      char ret_sentence[SENTENCE_MAX])
{
	if (setting == TOPIC_HOT_KEYS)
		return check_hot_keys(text, len, ret_sentence);
	if (setting != TOPIC_SCHEMA) {
		if (len <= THROTTLED_REPLICAS_MAX && is_replica_list(text, len))
			return 0;
		return sentence_refuse(ret_sentence,
				       "%s must be * or a list of PARTITION:BROKER, of at most %d "
				       "bytes",
				       topic_settings[setting].name, THROTTLED_REPLICAS_MAX);
	}
	if (len && subject_name_check(text, len))
		return sentence_refuse(ret_sentence,
				       "schema must be a subject name, not \"%.*s\"%s",
				       (int)MIN(len, (size_t)64), text,
				       memchr(text, '/', len) ? "; write a slash as %2F" : "");
	return 0;
}

const struct setting_rules topic_rules = { topic_settings, TOPIC_SETTING_CNT, refusals,
					   ARRAY_CNT(refusals), check_text };

static void take_default(struct setting_change *c, const struct topic_config *defaults)
{
	if (c->reset && c->setting == TOPIC_NUM_PARTITIONS)
		c->num = defaults->num_partitions;
}

int topic_change_parse(const struct setting_line *l, const struct topic_config *defaults,
		       struct setting_change *ret, char ret_sentence[SENTENCE_MAX])
{
	int err = setting_change_parse(&topic_rules, l, ret, ret_sentence);

	if (!err)
		take_default(ret, defaults);
	return err;
}

int topic_config_parse(const char *text, size_t len, const struct topic_config *defaults,
		       struct setting_change ret_changes[TOPIC_CHANGE_MAX], unsigned *ret_cnt,
		       char ret_sentence[SENTENCE_MAX])
{
	int err =
		setting_changes_parse(&topic_rules, text, len, ret_changes, ret_cnt, ret_sentence);

	for (unsigned i = 0; !err && i < *ret_cnt; i++)
		take_default(&ret_changes[i], defaults);
	return err;
}

int topic_change_check(const struct setting_change *change, char ret_sentence[SENTENCE_MAX])
{
	struct setting_change c = *change;
	int err;

	c.reset &= c.setting != TOPIC_NUM_PARTITIONS;
	err = setting_change_check(&topic_rules, &c, ret_sentence);
	if (err || c.reset || topic_settings[c.setting].type == SETTING_TEXT ||
	    is_spelling(c.text, c.text_len))
		return err;
	return sentence_refuse(ret_sentence, "%s: invalid spelling",
			       topic_settings[c.setting].name);
}

bool topic_change_is_extended(const struct setting_change *change)
{
	enum topic_setting s = change->setting;

	if (topic_setting_is_optional(s))
		return true;
	if (change->reset || topic_settings[s].type == SETTING_TEXT)
		return false;
	if (s == TOPIC_FILE_DELETE_DELAY_MS || s == TOPIC_UNCLEAN_LEADER_ELECTION)
		return change->num || change->text_len;
	return change->text_len || (s == TOPIC_CLEANUP_POLICY && change->num == CLEANUP_NONE);
}

bool topic_change_needs_tiering(const struct setting_change *change)
{
	return change->setting == TOPIC_UPLOAD_INTERVAL_MS ||
	       (change->setting == TOPIC_REMOTE_STORAGE && !change->reset && change->num);
}

bool topic_change_has_new_compression(const struct setting_change *change)
{
	return change->setting == TOPIC_COMPRESSION_TYPE && !change->reset &&
	       change->num > COMPRESSION_ZSTD;
}

/* The value of a TEXT, or the spelling of any other setting. */
static char **text_of(struct topic_config *c, enum topic_setting s)
{
	if (topic_settings[s].type != SETTING_TEXT)
		return &c->spellings[s];
	return (char **)((char *)c + topic_settings[s].field);
}

const char *topic_config_text(const struct topic_config *c, enum topic_setting s)
{
	PRE(topic_settings[s].type == SETTING_TEXT);
	return *(char *const *)((const char *)c + topic_settings[s].field);
}

void topic_config_get(const struct topic_config *own, enum topic_setting s,
		      struct setting_change *ret)
{
	bool is_text = topic_settings[s].type == SETTING_TEXT;
	const char *text = is_text ? topic_config_text(own, s) : own->spellings[s];

	*ret = (struct setting_change){ .setting = s,
					.num = is_text ? 0
						       : setting_get_num(&topic_settings[s], own),
					.text = text,
					.text_len = text ? strlen(text) : 0 };
}

void topic_config_put(struct topic_config *own, const struct setting_change *change)
{
	const struct setting *s = &topic_settings[change->setting];
	bool reset = change->reset || (s->type == SETTING_TEXT && !change->text_len);
	char **text = text_of(own, change->setting);

	PRE(change->setting < TOPIC_SETTING_CNT);
	free(*text);
	*text = reset || !change->text_len ? NULL : fund_strndup(change->text, change->text_len);
	if (s->type != SETTING_TEXT && change->setting != TOPIC_NUM_PARTITIONS)
		*setting_num(s, own) = reset ? 0 : change->num;
	own->set[change->setting] = !reset;
}

void topic_config_defaults(struct topic_config *ret)
{
	*ret = (struct topic_config){ 0 };
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		if (topic_settings[i].type != SETTING_TEXT)
			*setting_num(&topic_settings[i], ret) = topic_settings[i].def;
}

/* Interprets a compression.type that was stored as a spelling. The spelling "producer" used to
 * guarantee plain values on disk, so it takes effect only if that is also the broker's default. */
static void apply_spelled_compression(struct topic_config *c, int64_t default_type)
{
	const char *spelling = c->spellings[TOPIC_COMPRESSION_TYPE];

	for (int64_t type = 0; spelling && topic_compression_choices[type]; type++)
		if (!strcmp(spelling, topic_compression_choices[type]) &&
		    (type != COMPRESSION_PRODUCER || type == default_type))
			c->compression_type = type;
}

void topic_config_merge(const struct topic_config *own, const struct topic_config *defaults,
			uint32_t partition_cnt, struct topic_config *ret)
{
	struct topic_config c = *own;

	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
		const struct setting *s = &topic_settings[i];

		if (!own->set[i] && s->type != SETTING_TEXT)
			*setting_num(s, &c) = setting_get_num(s, defaults);
	}
	/* A key's latest value must not age out unless the topic asks for it. */
	if (c.key_index && !own->set[TOPIC_RETENTION_MS])
		c.retention_ms = -1;
	apply_spelled_compression(&c, defaults->compression_type);
	c.num_partitions = partition_cnt;
	*ret = c;
}

static bool is_in_effect(const struct topic_config *c, enum topic_setting s)
{
	if (s == TOPIC_LOCAL_RETENTION_BYTES || s == TOPIC_LOCAL_RETENTION_MS ||
	    s == TOPIC_UPLOAD_INTERVAL_MS)
		return c->remote_storage;
	return !topic_setting_is_optional(s) ||
	       (topic_settings[s].broker_name &&
		setting_get_num(&topic_settings[s], c) != topic_settings[s].def);
}

void topic_config_print(const struct topic_config *effective, struct buf *out)
{
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++) {
			const struct setting *s = &topic_settings[i];
			bool is_text = s->type == SETTING_TEXT;

			if (effective->set[i] == round || (round && !is_in_effect(effective, i)))
				continue;
			setting_print(s, is_text ? 0 : setting_get_num(s, effective),
				      is_text ? topic_config_text(effective, i) : NULL, out);
		}
	}
}

void topic_config_fini(struct topic_config *own)
{
	if (!own)
		return;
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		free(*text_of(own, i));
	*own = (struct topic_config){ 0 };
}
