#include "raft/metadata/versions/versions.h"

#include "lib/quota/quota.h"

#include <string.h>

VERSIONS_COVER(COMMAND_VERSIONS, METADATA_KIND_LAST);
VERSIONS_COVER(QUOTA_KEY_VERSIONS, QUOTA_KEY_CNT);

#define CHECK_KEY(key, version)                                                                    \
	static_assert((version) <= WIRE_OLDEST, "metadata_settings_since() must check " #key);
QUOTA_KEY_VERSIONS(CHECK_KEY)

#define TOPIC_RANGE(...) { SETTING_OF_TOPIC, __VA_ARGS__ },
#define GROUP_RANGE(...) { SETTING_OF_GROUP, __VA_ARGS__ },
#define BROKER_RANGE(...) { SETTING_OF_BROKER, __VA_ARGS__ },
static const struct value_range {
	enum setting_owner owner;
	unsigned setting, version;
	int64_t min, max;
} ranges[] = { TOPIC_VALUE_VERSIONS(TOPIC_RANGE) GROUP_VALUE_VERSIONS(GROUP_RANGE)
		       BROKER_VALUE_VERSIONS(BROKER_RANGE) };

unsigned metadata_kind_since(enum metadata_kind kind)
{
#define KIND(kind, version) [kind] = (version),
	static const uint16_t versions[] = { COMMAND_VERSIONS(KIND) };

	PRE(kind >= METADATA_NOOP && kind <= METADATA_KIND_LAST);
	return versions[kind];
}

static unsigned setting_since(enum setting_owner owner, unsigned setting)
{
	if (owner == SETTING_OF_BROKER)
		return override_setting(setting).override_since;
	return (owner == SETTING_OF_TOPIC ? topic_settings : group_setting_table)[setting].since;
}

unsigned metadata_value_since(enum setting_owner owner, unsigned setting, int64_t value)
{
	const unsigned since = setting_since(owner, setting);

	if (owner == SETTING_OF_BROKER && override_is_topic_default(setting)) {
		owner = SETTING_OF_TOPIC;
		setting = override_topic_setting(setting);
	}
	for (const struct value_range *r = ranges; r < ranges + ARRAY_CNT(ranges); r++)
		if (r->owner == owner && r->setting == setting && value >= r->min &&
		    value <= r->max)
			return MAX(since, r->version);
	return since;
}

static unsigned change_since(enum setting_owner owner, unsigned setting, bool is_reset,
			     int64_t value)
{
	return is_reset ? setting_since(owner, setting)
			: metadata_value_since(owner, setting, value);
}

static int64_t value_of(const struct setting *s, int64_t num, size_t text_len)
{
	return s->type == SETTING_TEXT ? (int64_t)text_len : num;
}

unsigned metadata_settings_since(const struct metadata_cmd *cmd)
{
	unsigned since = 0;

	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];
		int64_t value = value_of(&topic_settings[c->setting], c->num, c->text_len);

		since = MAX(since, change_since(SETTING_OF_TOPIC, c->setting, c->reset, value));
		if (c->setting == TOPIC_SCHEMA && !c->reset && c->text &&
		    memchr(c->text, '%', c->text_len))
			since = MAX(since, (unsigned)SINCE_SLASHED_SUBJECTS);
	}
	for (unsigned i = 0; i < cmd->group_change_cnt; i++) {
		const struct setting_change *c = &cmd->group_changes[i];
		int64_t value = value_of(&group_setting_table[c->setting], c->num, c->text_len);

		since = MAX(since, change_since(SETTING_OF_GROUP, c->setting, c->reset, value));
	}
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		if (cmd->override_mask >> i & 1)
			since = MAX(since, change_since(SETTING_OF_BROKER, i,
							!(cmd->overrides.set >> i & 1),
							cmd->overrides.values[i]));
	return since;
}
