#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "lib/base/duration.h"
#include "raft/metadata/topic_config.h"

static struct setting_change changes[TOPIC_CHANGE_MAX];
static unsigned change_cnt;
static char sentence[SENTENCE_MAX];

static int parse(const char *text)
{
	struct topic_config defaults;

	topic_config_defaults(&defaults);
	change_cnt = 0;
	sentence[0] = '\0';
	return topic_config_parse(text, strlen(text), &defaults, changes, &change_cnt, sentence);
}

static void refused(const char *text, const char *expected)
{
	assert_int_equal(parse(text), -EINVAL);
	assert_int_equal(change_cnt, 0);
	assert_string_equal(sentence, expected);
}

static void test_lines_become_changes_in_table_order(void **state)
{
	assert_int_equal(parse("\n# a comment\n \tretention.ms =\t5 \r\nacks=1\nhot.keys=a,b\n"
			       "segment.ms="),
			 0);
	assert_int_equal(change_cnt, 4);
	assert_int_equal(changes[0].setting, TOPIC_ACKS);
	assert_int_equal(changes[0].num, ACKS_1);
	assert_int_equal(changes[1].setting, TOPIC_RETENTION_MS);
	assert_int_equal(changes[1].num, 5);
	assert_false(changes[1].reset);
	assert_int_equal(changes[2].setting, TOPIC_SEGMENT_MS);
	assert_true(changes[2].reset);
	assert_int_equal(changes[3].setting, TOPIC_HOT_KEYS);
	assert_int_equal(changes[3].text_len, 3);
	assert_memory_equal(changes[3].text, "a,b", 3);
	assert_int_equal(parse(""), 0);
	assert_int_equal(change_cnt, 0);
}

/* As editors of other systems save it, and as two such files look in one. */
static void test_text_may_come_from_any_editor(void **state)
{
	assert_int_equal(parse("\xef\xbb\xbf"
			       "retention.ms=5\r\n\r\nacks=1\r\n"),
			 0);
	assert_int_equal(change_cnt, 2);
	assert_int_equal(parse("\xef\xbb\xbf# kept for long\r\rretention.ms=6\racks=0\r"), 0);
	assert_int_equal(change_cnt, 2);
	assert_int_equal(changes[0].num, ACKS_0);
	assert_int_equal(changes[1].num, 6);
	assert_int_equal(parse("acks=1\n\xef\xbb\xbf"
			       "retention.ms=7\n\xef\xbb\xbf\n"),
			 0);
	assert_int_equal(change_cnt, 2);
	assert_int_equal(changes[1].num, 7);
}

static void test_utf16_is_rejected(void **state)
{
	static const char expected[] = "a line contains a NUL byte; use UTF-8";
	static const struct {
		const char *text;
		size_t len;
	} texts[] = {
		{ "\xff\xfe"
		  "a\0=\0"
		  "1\0\n\0",
		  10 },
		{ "\xfe\xff\0a\0=\0"
		  "1\0\n",
		  10 },
		{ "a\0=\0"
		  "1\0\n\0",
		  8 },
		{ "\0a\0=\0"
		  "1\0\n",
		  8 },
	};
	struct topic_config defaults;

	topic_config_defaults(&defaults);
	for (size_t i = 0; i < ARRAY_CNT(texts); i++) {
		assert_int_equal(topic_config_parse(texts[i].text, texts[i].len, &defaults, changes,
						    &change_cnt, sentence),
				 -EINVAL);
		assert_string_equal(sentence, expected);
	}
}

static void test_the_last_of_equal_names_counts(void **state)
{
	assert_int_equal(parse("retention.ms=5\nretention.ms=6\n"), 0);
	assert_int_equal(change_cnt, 1);
	assert_int_equal(changes[0].num, 6);
}

static void test_refusals_say_what_is_wrong(void **state)
{
	refused("retention.m=5",
		"unknown setting \"retention.m\"; settings are listed by cat config"
		" (did you mean \"retention.ms\"?)");
	refused("colour=blue", "unknown setting \"colour\"; settings are listed by cat config");
	refused("acks=1\nretention.ms=soon", "retention.ms must be -1 to 9223372036854775807, not "
					     "\"soon\"; a duration is " DURATION_FORM);
	refused("retention.ms=-2", "retention.ms must be -1 to 9223372036854775807, not \"-2\"");
	refused("retention.ms=9223372036854775808",
		"retention.ms must be -1 to 9223372036854775807, not \"9223372036854775808\"");
	refused("retention.ms=5x", "retention.ms must be -1 to 9223372036854775807, not \"5x\"; a "
				   "duration is " DURATION_FORM);
	refused("acks=2", "acks must be 0 | 1 | all, not \"2\"");
	refused("segment.bytes=1023", "segment.bytes must be 1024 to 2147483647, not \"1023\"");
	refused("replication.factor=6", "replication.factor must be 1 to 5, not \"6\"");
	refused("num.partitions=65537", "num.partitions must be 1 to 65536, not \"65537\"");
	refused("cleanup.policy=shred",
		"cleanup.policy must be delete | compact | compact,delete | none, not \"shred\"");
	refused("min.cleanable.dirty.ratio=half",
		"min.cleanable.dirty.ratio must be 0 to 1, not \"half\"");
	refused("compression.type=brotli", "compression.type must be uncompressed | zstd | "
					   "producer | gzip | snappy | lz4, not \"brotli\"");
	refused("flush.messages=0", "flush.messages must be 1 to 9223372036854775807, not \"0\"");
	refused("leader.replication.throttled.replicas=0:1,2",
		"leader.replication.throttled.replicas must be * or a list of PARTITION:BROKER, of "
		"at most 32767 bytes");
	refused("schema=a b", "schema must be a subject name, not \"a b\"");
	refused("retention.ms", "\"retention.ms\" is not name=value");
	refused("=5", "\"=5\" is not name=value");
	refused("hot.keys=a,,b", "hot.keys contains an empty key");
	refused("hot.keys=,", "hot.keys contains an empty key");
	refused("a\x01\xff=1", "unknown setting \"a??\"; settings are listed by cat config");
}

static int64_t effective_compression(int64_t stored, const char *spelling, int64_t default_type)
{
	const struct setting_change change = { TOPIC_COMPRESSION_TYPE, false, stored, spelling,
					       strlen(spelling) };
	struct topic_config stored_config = { 0 }, broker = { .compression_type = default_type },
			    merged;

	topic_config_put(&stored_config, &change);
	topic_config_merge(&stored_config, &broker, 1, &merged);
	topic_config_fini(&stored_config);
	return merged.compression_type;
}

static void test_compression_types_of_older_releases(void **state)
{
	const int64_t none = COMPRESSION_NONE, producer = COMPRESSION_PRODUCER;

	assert_int_equal(effective_compression(COMPRESSION_ZSTD, "lz4", none), COMPRESSION_LZ4);
	assert_int_equal(effective_compression(none, "producer", none), none);
	assert_int_equal(effective_compression(none, "producer", producer), producer);
	assert_int_equal(effective_compression(none, "", producer), none);
}

static void test_extremes_are_taken(void **state)
{
	assert_int_equal(parse("retention.ms=9223372036854775807\nretention.bytes=-1\n"
			       "min.insync.replicas=3\nmax.message.bytes=67108864"),
			 0);
	assert_int_equal(change_cnt, 4);
}

static void test_ratios(void **state)
{
	static const struct {
		const char *text;
		int64_t value;
	} good[] = { { "0", 0 },	  { "1", 1000000 },
		     { "1.0", 1000000 },  { ".5", 500000 },
		     { "0.5", 500000 },	  { "0.01", 10000 },
		     { "0.000001", 1 },	  { "0.", 0 },
		     { "00.25", 250000 }, { "0.1234567", 123456 } };
	static const char *const bad[] = {
		".",	"-0",  "-0.5", "1.000001", "2",
		"0.5.", "0,5", "1e-1", "+1",	   "99999999999999999999999"
	};
	const struct setting *s = &topic_settings[TOPIC_MIN_DIRTY_RATIO];
	int64_t value;

	for (unsigned i = 0; i < ARRAY_CNT(good); i++) {
		assert_int_equal(
			setting_parse(s, good[i].text, strlen(good[i].text), &value, sentence), 0);
		assert_int_equal(value, good[i].value);
	}
	for (unsigned i = 0; i < ARRAY_CNT(bad); i++)
		assert_int_equal(setting_parse(s, bad[i], strlen(bad[i]), &value, sentence),
				 -EINVAL);
}

static void test_cleanup_policies(void **state)
{
	static const char *const texts[] = { "delete", "compact", "compact,delete",
					     "delete,compact" };

	for (unsigned i = 0; i < ARRAY_CNT(texts); i++) {
		char line[64];

		snprintf(line, sizeof(line), "cleanup.policy=%s", texts[i]);
		assert_int_equal(parse(line), 0);
		assert_int_equal(changes[0].num, MIN(i, (unsigned)CLEANUP_BOTH));
	}
}

static void put_all(struct topic_config *own)
{
	for (unsigned i = 0; i < change_cnt; i++)
		topic_config_put(own, &changes[i]);
}

static void test_reset_returns_to_the_default(void **state)
{
	struct topic_config own = { 0 }, defaults, merged;

	topic_config_defaults(&defaults);
	defaults.retention_ms = 77;
	assert_int_equal(parse("retention.ms=5\nhot.keys=k\nnum.partitions=4"), 0);
	put_all(&own);
	topic_config_merge(&own, &defaults, 4, &merged);
	assert_int_equal(merged.retention_ms, 5);
	assert_string_equal(merged.hot_keys, "k");
	assert_int_equal(merged.num_partitions, 4);
	assert_int_equal(parse("retention.ms=\nhot.keys=\nnum.partitions="), 0);
	put_all(&own);
	topic_config_merge(&own, &defaults, 4, &merged);
	assert_int_equal(setting_count(own.set, 0, TOPIC_SETTING_CNT), 0);
	assert_int_equal(merged.retention_ms, 77);
	assert_null(merged.hot_keys);
	assert_null(own.hot_keys);
}

/* What is printed is taken back whole, and gives the same settings in force. */
static void test_print_is_parsed_back(void **state)
{
	struct topic_config own = { 0 }, again = { 0 }, defaults, merged, merged2;
	struct buf text, text2;

	buf_init(&text);
	buf_init(&text2);
	topic_config_defaults(&defaults);
	assert_int_equal(parse("segment.bytes=4096\nacks=0\nhot.keys=x y,z\n"
			       "message.timestamp.type=LogAppendTime\n"
			       "min.cleanable.dirty.ratio=0.07\ncleanup.policy=delete,compact\n"
			       "leader.replication.throttled.replicas=0:1"),
			 0);
	put_all(&own);
	topic_config_merge(&own, &defaults, 3, &merged);
	topic_config_print(&merged, &text);
	assert_int_equal(buf_err(&text), 0);
	buf_put_u8(&text, 0);
	assert_ptr_equal(strstr((char *)text.data, "acks=0\nsegment.bytes=4096\n"), text.data);
	assert_non_null(strstr((char *)text.data, "\nnum.partitions=3\n"));
	assert_int_equal(parse((char *)text.data), 0);
	/* Of the settings without an effect, only the one that is set is printed. */
	assert_int_equal(change_cnt, TOPIC_SCHEMA + 2);
	for (unsigned i = 0; i < change_cnt; i++) {
		assert_int_equal(topic_change_check(&changes[i], sentence), 0);
		topic_config_put(&again, &changes[i]);
	}
	topic_config_merge(&again, &defaults, 3, &merged2);
	memcpy(merged2.set, merged.set, sizeof(merged.set));
	topic_config_print(&merged2, &text2);
	buf_put_u8(&text2, 0);
	assert_string_equal((char *)text.data, (char *)text2.data);
	topic_config_fini(&own);
	topic_config_fini(&again);
	buf_fini(&text);
	buf_fini(&text2);
}

static unsigned distance(const char *a, const char *b)
{
	return setting_distance(a, strlen(a), b, strlen(b));
}

static void test_distance_counts_slips(void **state)
{
	assert_int_equal(distance("acks", "acks"), 0);
	assert_int_equal(distance("akcs", "acks"), 1);
	assert_int_equal(distance("", "acks"), 4);
	assert_int_equal(distance("ack", "acks"), 1);
	assert_int_equal(distance("kitten", "sitting"), 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lines_become_changes_in_table_order),
		cmocka_unit_test(test_text_may_come_from_any_editor),
		cmocka_unit_test(test_utf16_is_rejected),
		cmocka_unit_test(test_the_last_of_equal_names_counts),
		cmocka_unit_test(test_refusals_say_what_is_wrong),
		cmocka_unit_test(test_compression_types_of_older_releases),
		cmocka_unit_test(test_extremes_are_taken),
		cmocka_unit_test(test_ratios),
		cmocka_unit_test(test_cleanup_policies),
		cmocka_unit_test(test_reset_returns_to_the_default),
		cmocka_unit_test(test_print_is_parsed_back),
		cmocka_unit_test(test_distance_counts_slips),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
