#include "raft/metadata/group_config.h"

#include "lib/base/fund.h"
#include "lib/base/name.h"
#include "raft/metadata/versions/table.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define ROW(id, ...) SETTING_ROW(struct group_config, __VA_ARGS__)
const struct setting group_setting_table[GROUP_SETTING_CNT] = { GROUP_SETTINGS(ROW, ROW) };

/* clang-format off */
/* What a Kafka consumer has and a group here has elsewhere, or has no use for. */
static const struct setting_refusal refusals[] = {
	{ "auto.commit.interval.ms", NULL,
	  "offsets are committed by the next read; see the commit setting" },
	{ "enable.auto.commit", NULL, "use commit=next-read, or commit=manual" },
	{ "fetch.max.bytes", NULL, "the size of the read buffer sets this limit" },
	{ "fetch.max.wait.ms", NULL,
	  "a read blocks until the next record arrives, unless O_NONBLOCK is set" },
	{ "fetch.min.bytes", NULL, "a read returns as soon as any record is available" },
	{ "group.id", NULL, "the group ID is the name of the group's directory" },
	{ "group.instance.id", NULL, "write instance=NAME to join instead" },
	{ "heartbeat.interval.ms", NULL, "not needed, because an open file requires no heartbeat" },
	{ "isolation.level", NULL, "consumers always see only committed records" },
	{ "offsets.retention.minutes", NULL, "this is a broker setting; see offsets.expire" },
	{ "partition.assignment.strategy", NULL, "use assignment.strategy" },
};
/* clang-format on */

static int check_dlq(unsigned setting, const char *text, size_t len,
		     char ret_sentence[SENTENCE_MAX])
{
	char name[TOPIC_NAME_MAX + 1];

	if (!len)
		return 0;
	if (topic_name_check_len(text, len))
		return sentence_refuse(ret_sentence, "dlq must be a topic name, not \"%.*s\"",
				       (int)MIN(len, (size_t)64), text);
	memcpy(name, text, len);
	name[len] = '\0';
	if (topic_name_is_internal(name))
		return sentence_refuse(ret_sentence, "dlq: \"%s\" is reserved for the broker",
				       name);
	return 0;
}

const struct setting_rules group_rules = { group_setting_table, GROUP_SETTING_CNT, refusals,
					   ARRAY_CNT(refusals), check_dlq };

static int default_dlq(const char *group, char ret_topic[TOPIC_NAME_MAX + 1],
		       char ret_sentence[SENTENCE_MAX])
{
	char name[GROUP_NAME_MAX + sizeof(".dlq")];

	PRE(strlen(group) <= GROUP_NAME_MAX);
	snprintf(name, sizeof(name), "%s.dlq", group);
	if (topic_name_check(name) || topic_name_is_internal(name))
		return sentence_refuse(
			ret_sentence,
			"dlq must be set: the default \"%s\" is not a valid topic name", name);
	snprintf(ret_topic, TOPIC_NAME_MAX + 1, "%.*s", TOPIC_NAME_MAX, name);
	return 0;
}

int group_changes_fit(const char *group, const struct group_config *own,
		      const struct setting_change *changes, unsigned cnt,
		      char ret_sentence[SENTENCE_MAX])
{
	bool is_limited = own->max_deliveries > 0, has_dlq = own->dlq;
	char topic[TOPIC_NAME_MAX + 1];

	for (unsigned i = 0; i < cnt; i++) {
		const struct setting_change *c = &changes[i];

		if (c->setting == GROUP_MAX_DELIVERIES)
			is_limited = !c->reset && c->num > 0;
		else if (c->setting == GROUP_DLQ)
			has_dlq = !c->reset && c->text_len;
	}
	return is_limited && !has_dlq ? default_dlq(group, topic, ret_sentence) : 0;
}

void group_config_put(struct group_config *own, const struct setting_change *change)
{
	const struct setting *s = &group_setting_table[change->setting];
	bool reset = change->reset;

	PRE(change->setting < GROUP_SETTING_CNT);
	if (s->type == SETTING_TEXT) {
		reset |= !change->text_len;
		free(own->dlq);
		own->dlq = NULL;
		if (!reset)
			own->dlq = fund_strndup(change->text, change->text_len);
	} else {
		*setting_num(s, own) = reset ? 0 : change->num;
	}
	own->set[change->setting] = !reset;
}

void group_config_merge(const struct group_config *own, unsigned version, struct group_config *ret)
{
	struct group_config c = *own;

	for (unsigned i = 0; i < GROUP_SETTING_CNT; i++) {
		const struct setting *s = &group_setting_table[i];

		if (s->type != SETTING_TEXT)
			*setting_num(s, &c) = own->set[i] ? setting_get_num(s, own) : s->def;
	}
	if (version < SINCE_SHELL_COMMITS && !own->set[GROUP_COMMIT])
		c.commit = COMMIT_NEXT_READ;
	*ret = c;
}

int group_config_dlq(const struct group_config *config, const char *group,
		     char ret_topic[TOPIC_NAME_MAX + 1], char ret_sentence[SENTENCE_MAX])
{
	if (!config->dlq)
		return default_dlq(group, ret_topic, ret_sentence);
	snprintf(ret_topic, TOPIC_NAME_MAX + 1, "%s", config->dlq);
	return 0;
}

bool group_config_has_dlq(const struct group_config *config, const char *group, const char *topic)
{
	char name[TOPIC_NAME_MAX + 1], sentence[SENTENCE_MAX];

	if (config->dlq)
		return !strcmp(config->dlq, topic);
	return strstr(topic, ".dlq") && !default_dlq(group, name, sentence) && !strcmp(name, topic);
}

void group_config_print(const struct group_config *effective, const char *group, struct buf *out)
{
	char dlq[TOPIC_NAME_MAX + 1], sentence[SENTENCE_MAX];

	if (group_config_dlq(effective, group, dlq, sentence))
		*dlq = '\0';
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < GROUP_SETTING_CNT; i++) {
			const struct setting *s = &group_setting_table[i];

			if (effective->set[i] == round ||
			    (round &&
			     i >= (effective->is_queue ? GROUP_OFFSETS_EXPIRE : GROUP_MODE)))
				continue;
			setting_print(s,
				      s->type == SETTING_TEXT ? 0 : setting_get_num(s, effective),
				      dlq, out);
		}
	}
}

void group_config_fini(struct group_config *own)
{
	if (!own)
		return;
	free(own->dlq);
	*own = (struct group_config){ 0 };
}
