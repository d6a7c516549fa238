#include "metadata/versions/versions.h"

#include "quota/quota.h"

VERSIONS_COVER(COMMAND_VERSIONS, METADATA_KIND_LAST);
VERSIONS_COVER(QUOTA_KEY_VERSIONS, QUOTA_KEY_CNT);
VERSIONS_COVER(TOPIC_SETTING_VERSIONS, TOPIC_SETTING_CNT);
VERSIONS_COVER(GROUP_SETTING_VERSIONS, GROUP_SETTING_CNT);
VERSIONS_COVER(BROKER_SETTING_VERSIONS, OVERRIDE_CNT);

#define CHECK_KEY(key, version)                                                                    \
	static_assert((version) <= WIRE_OLDEST, "metadata_settings_since() must check " #key);
QUOTA_KEY_VERSIONS(CHECK_KEY)

#define NAME(name, ...) name,
enum { BROKER_SETTING_VERSIONS(NAME) };
static_assert(BROKER_COMPRESSION_TYPE == OVERRIDE_COMPRESSION, "the rows are in order");

struct value_range {
	unsigned setting, version;
	int64_t min, max;
};

/* The first row of a setting has the version of the setting itself. */
#define RANGE(setting, version, min, max) { setting, version, min, max },
static const struct value_range topic_ranges[] = { TOPIC_SETTING_VERSIONS(RANGE)
							   TOPIC_VALUE_VERSIONS(RANGE) };
static const struct value_range group_ranges[] = { GROUP_SETTING_VERSIONS(RANGE)
							   GROUP_VALUE_VERSIONS(RANGE) };
static const struct value_range broker_ranges[] = { BROKER_SETTING_VERSIONS(RANGE)
							    BROKER_VALUE_VERSIONS(RANGE) };

static const struct {
	const struct value_range *ranges;
	size_t cnt;
} owners[] = {
	[SETTING_OF_TOPIC] = { topic_ranges, ARRAY_CNT(topic_ranges) },
	[SETTING_OF_GROUP] = { group_ranges, ARRAY_CNT(group_ranges) },
	[SETTING_OF_BROKER] = { broker_ranges, ARRAY_CNT(broker_ranges) },
};

unsigned metadata_kind_since(enum metadata_kind kind)
{
#define KIND(kind, version) [kind] = (version),
	static const uint16_t versions[] = { COMMAND_VERSIONS(KIND) };

	PRE(kind >= METADATA_NOOP && kind <= METADATA_KIND_LAST);
	return versions[kind];
}

/* If `value` is NULL, returns the version of the setting itself. */
static unsigned find_version(enum setting_owner owner, unsigned setting, const int64_t *value)
{
	for (size_t i = 0; i < owners[owner].cnt; i++) {
		const struct value_range *r = &owners[owner].ranges[i];

		if (r->setting == setting && (!value || (*value >= r->min && *value <= r->max)))
			return r->version;
	}
	return 0;
}

unsigned metadata_value_since(enum setting_owner owner, unsigned setting, int64_t value)
{
	return find_version(owner, setting, &value);
}

static unsigned change_since(enum setting_owner owner, unsigned setting, bool is_reset,
			     int64_t value)
{
	return (is_reset ? 0 : metadata_value_since(owner, setting, value))
		       ?: find_version(owner, setting, NULL);
}

static int64_t value_of(const struct setting *s, int64_t num, size_t text_len)
{
	return s->type == SETTING_TEXT ? (int64_t)text_len : num;
}

unsigned metadata_settings_since(const struct metadata_cmd *cmd)
{
	unsigned since = 0;

	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct topic_change *c = &cmd->changes[i];
		int64_t value = value_of(&topic_settings[c->setting], c->num, c->text_len);

		since = MAX(since, change_since(SETTING_OF_TOPIC, c->setting, c->reset, value));
	}
	for (unsigned i = 0; i < cmd->group_change_cnt; i++) {
		const struct group_change *c = &cmd->group_changes[i];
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
