/* The table of wire versions has every value of every setting, and commands are checked against it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "lib/base/hash.h"
#include "raft/metadata/versions/versions.h"

#define RELEASED 12U

/* Adds the name, the version and the bounds that the last release accepts to a hash. */
static void add_setting(uint64_t *hash, enum setting_owner owner, unsigned idx, struct setting s)
{
	const unsigned since = owner == SETTING_OF_BROKER ? s.override_since : s.since;
	int64_t bounds[] = { s.min, s.max };

	if (since > RELEASED)
		return;
	if (metadata_value_since(owner, idx, s.def) > RELEASED)
		s.def = s.min;
	while (s.type == SETTING_CHOICE && s.choices[bounds[1] + 1])
		bounds[1]++;
	/* Values that have a row of a later version do not count. */
	for (int bit = 62; bit >= 0; bit--) {
		const int64_t step = 1LL << bit;

		if (bounds[1] > s.def && (uint64_t)bounds[1] - s.def >= (uint64_t)step &&
		    metadata_value_since(owner, idx, bounds[1] - step + 1) > RELEASED)
			bounds[1] -= step;
		if (bounds[0] < s.def && (uint64_t)s.def - bounds[0] >= (uint64_t)step &&
		    metadata_value_since(owner, idx, bounds[0] + step - 1) > RELEASED)
			bounds[0] += step;
	}
	*hash = hash_xxh3_seed(s.name, strlen(s.name), *hash + since + 256ULL * idx);
	*hash = hash_xxh3_seed(bounds, sizeof(bounds), *hash);
}

/* This fails if a released setting is moved, or accepts a value that has no row in table.h. */
static void test_released_settings_stay(void **state)
{
	uint64_t hash = 0;

	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		add_setting(&hash, SETTING_OF_TOPIC, i, topic_settings[i]);
	for (unsigned i = 0; i < GROUP_SETTING_CNT; i++)
		add_setting(&hash, SETTING_OF_GROUP, i, group_setting_table[i]);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		add_setting(&hash, SETTING_OF_BROKER, i, override_setting(i));
	assert_int_equal(hash, 0x32a55efd9e3cac63);
}

/* Forgetting to raise the version in a copied row would add a name to a release. */
static void test_releases_gain_no_rows(void **state)
{
#define VERSION(name, version, ...) version,
	/* clang-format off */
	static const unsigned versions[] = {
		FEATURE_VERSIONS(VERSION) MESSAGE_VERSIONS(VERSION) FORWARDED_VERSIONS(VERSION)
		REMOTE_VERSIONS(VERSION) COMMAND_VERSIONS(VERSION) QUOTA_KEY_VERSIONS(VERSION)
		TOPIC_VALUE_VERSIONS(VERSION)
		GROUP_VALUE_VERSIONS(VERSION) BROKER_VALUE_VERSIONS(VERSION)
	};
	/* clang-format on */
	static const struct {
		unsigned version, row_cnt;
	} releases[] = { { 2, 53 }, { 8, 84 }, { 9, 97 }, { 10, 113 }, { 11, 117 }, { 12, 128 } };

	for (size_t r = 0; r < ARRAY_CNT(releases); r++) {
		unsigned cnt = 0;

		for (size_t i = 0; i < ARRAY_CNT(versions); i++)
			cnt += versions[i] <= releases[r].version;
		assert_int_equal(cnt, releases[r].row_cnt);
	}
}

static unsigned topic_since(const char *text)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG };
	struct topic_config defaults;
	char message[SENTENCE_MAX];

	topic_config_defaults(&defaults);
	assert_int_equal(topic_config_parse(text, strlen(text), &defaults, cmd.changes,
					    &cmd.change_cnt, message),
			 0);
	return metadata_settings_since(&cmd);
}

static unsigned group_since(const char *text)
{
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_CONFIG };
	char message[SENTENCE_MAX];

	assert_int_equal(setting_changes_parse(&group_rules, text, strlen(text), cmd.group_changes,
					       &cmd.group_change_cnt, message),
			 0);
	return metadata_settings_since(&cmd);
}

static void test_a_command_needs_its_newest_setting_or_value(void **state)
{
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES, .override_mask = 1 };

	assert_int_equal(topic_since("cleanup.policy=compact\nhot.keys=a,b"), 1);
	assert_int_equal(topic_since("cleanup.policy=none\nhot.keys=a,b"), 8);
	assert_int_equal(topic_since("cleanup.policy="), 1);
	assert_int_equal(topic_since("acks=1\npreallocate="), 8);
	assert_int_equal(topic_since("compression.type=lz4"), 9);
	assert_int_equal(topic_since("key.index=true"), 11);
	assert_int_equal(group_since("commit=manual\ndlq=failed"), 1);
	assert_int_equal(group_since("commit=manual\nmode=queue"), 8);
	assert_int_equal(group_since("commit=shell"), 12);
	assert_int_equal(metadata_settings_since(&cmd), 8);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_released_settings_stay),
		cmocka_unit_test(test_releases_gain_no_rows),
		cmocka_unit_test(test_a_command_needs_its_newest_setting_or_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
