/* The table of wire versions has every value of every setting, and commands are checked against it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "metadata/versions/versions.h"

static void check_value(enum setting_owner owner, unsigned idx, const struct setting *s,
			int64_t value)
{
	if (!metadata_value_since(owner, idx, value))
		fail_msg("the value %lld of %s has no row in metadata/versions/table.h",
			 (long long)value, s->name);
}

static void check_values(enum setting_owner owner, unsigned idx, struct setting s)
{
	if (s.type == SETTING_CHOICE) {
		for (int64_t i = 0; s.choices[i]; i++)
			check_value(owner, idx, &s, i);
		return;
	}
	check_value(owner, idx, &s, s.min);
	check_value(owner, idx, &s, s.type == SETTING_RATIO ? RATIO_ONE : s.max);
}

static void test_every_value_has_a_version(void **state)
{
	for (unsigned i = 0; i < TOPIC_SETTING_CNT; i++)
		check_values(SETTING_OF_TOPIC, i, topic_settings[i]);
	for (unsigned i = 0; i < GROUP_SETTING_CNT; i++)
		check_values(SETTING_OF_GROUP, i, group_setting_table[i]);
	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		check_values(SETTING_OF_BROKER, i, override_setting(i));
	assert_int_equal(metadata_value_since(SETTING_OF_TOPIC, TOPIC_ACKS, ACKS_ALL + 1), 0);
}

/* Forgetting to raise the version in a copied row would add a name to a release. */
static void test_releases_gain_no_rows(void **state)
{
#define VERSION(name, version, ...) version,
	/* clang-format off */
	static const unsigned versions[] = {
		FEATURE_VERSIONS(VERSION) MESSAGE_VERSIONS(VERSION) FORWARDED_VERSIONS(VERSION)
		REMOTE_VERSIONS(VERSION) COMMAND_VERSIONS(VERSION) QUOTA_KEY_VERSIONS(VERSION)
		TOPIC_SETTING_VERSIONS(VERSION) GROUP_SETTING_VERSIONS(VERSION)
		BROKER_SETTING_VERSIONS(VERSION) TOPIC_VALUE_VERSIONS(VERSION)
		GROUP_VALUE_VERSIONS(VERSION) BROKER_VALUE_VERSIONS(VERSION)
	};
	/* clang-format on */
	static const struct {
		unsigned version, row_cnt;
	} releases[] = { { 2, 87 }, { 8, 158 }, { 9, 172 } };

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

	assert_int_equal(group_config_parse(text, strlen(text), cmd.group_changes,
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
	assert_int_equal(group_since("commit=manual\ndlq=failed"), 1);
	assert_int_equal(group_since("commit=manual\nmode=queue"), 8);
	assert_int_equal(metadata_settings_since(&cmd), 8);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_every_value_has_a_version),
		cmocka_unit_test(test_releases_gain_no_rows),
		cmocka_unit_test(test_a_command_needs_its_newest_setting_or_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
