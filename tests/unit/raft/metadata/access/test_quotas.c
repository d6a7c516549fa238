#include "raft/metadata/access/quotas.h"

#include "tests/lib/fixtures/metadata_fixture.h"

#define ANNA 1001U
#define BOB 1002U

static int parse(const char *line, struct buf *out, char ret_message[SENTENCE_MAX])
{
	char names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX];
	bool is_removal = !strncmp(line, "remove ", 7);
	struct quota q;
	int r = quota_parse(word_of(line + (is_removal ? 7 : 0)), is_removal, names, &q,
			    ret_message);

	if (!r)
		quota_put_change(out, &q);
	return r;
}

static int apply_changes(struct metadata *md, struct buf *changes)
{
	struct metadata_cmd cmd = { .kind = METADATA_ACCESS };
	struct buf sections = { 0 };
	int r;

	access_put_section(&sections, ACCESS_QUOTAS, changes);
	cmd.access = sections.data;
	cmd.access_len = (uint32_t)sections.len;
	r = apply(md, &cmd);
	buf_fini(&sections);
	buf_fini(changes);
	return r;
}

static void change(struct metadata *md, const char *line)
{
	char message[SENTENCE_MAX];
	struct buf changes = { 0 };

	assert_int_equal(parse(line, &changes, message), 0);
	assert_int_equal(apply_changes(md, &changes), 0);
}

static struct quota_limit limit(const struct metadata *md, uint32_t uid, const char *client_id)
{
	return quotas_limit(metadata_access(md), uid, word_of(client_id), QUOTA_PRODUCE);
}

static void test_the_most_specific_entity_wins(void **state)
{
	static const char *const entities[] = { "user=1001 client-id=c",
						"user=1001 client-id=*",
						"user=1001",
						"user=* client-id=c",
						"user=* client-id=*",
						"user=*",
						"client-id=c",
						"client-id=*" };
	struct metadata *md = fresh();
	char line[100];

	for (size_t i = ARRAY_CNT(entities); i-- > 0;) {
		bool is_named = strstr(entities[i], "id=c");

		snprintf(line, sizeof(line), "%s producer_byte_rate=%zu", entities[i], i + 1);
		change(md, line);
		assert_int_equal(limit(md, ANNA, "c").value, i + 1);
		/* Only a client ID that a quota names gets a budget of its own. */
		assert_int_equal(limit(md, ANNA, "c").client != 0, is_named);
		assert_int_equal(limit(md, ANNA, "c").is_shared, i == 6);
		assert_int_equal(limit(md, ANNA, "invented").client, 0);
		assert_int_equal(limit(md, ANNA, "").value, i + 1 + is_named);
		assert_int_equal(limit(md, 0, "").value, QUOTA_UNLIMITED);
	}
	assert_int_equal(limit(md, BOB, "c").value, 4);
	assert_int_equal(limit(md, 0, "c").value, 7);
	change(md, "user=0 producer_byte_rate=99");
	assert_int_equal(limit(md, 0, "c").value, 99);
	/* Each key has its own precedence. */
	change(md, "user=1002 consumer_byte_rate=77");
	assert_int_equal(limit(md, BOB, "").value, 5);
	metadata_free(md);
}

static void test_invalid_lines(void **state)
{
	static const char *const lines[][2] = {
		{ "producer_byte_rate=1", "requires a user or a client-id" },
		{ "user=a", "sets no limit" },
		{ "user= connections=1", "1 to 255 bytes" },
		{ "user=\xff connections=1", "UTF-8" },
		{ "user=007 connections=1", "leading zero" },
		{ "user=4294967295 connections=1", "below 4294967295" },
		{ "user=a user=b connections=1", "user occurs twice" },
		{ "user=a connections=1 connections=2", "connections occurs twice" },
		{ "user=a connections", "whole number" },
		{ "user=a connections=-1", "whole number" },
		{ "user=a producer_byte_rate=10MB", "whole number" },
		{ "user=a producer_byte_rate=0", "must be from 1" },
		{ "user=a partitions=9223372036854775808", "must be from 0" },
		{ "user=a partitions=18446744073709551617", "must be from 0" },
		{ "user=a client-id=* partitions=1", "cannot have a client-id" },
		{ "user=a request_percentage=1", "unsupported quota" },
		{ "remove partitions", "requires a user or a client-id" },
	};
	char message[SENTENCE_MAX];

	for (size_t i = 0; i < ARRAY_CNT(lines); i++) {
		assert_int_equal(parse(lines[i][0], NULL, message), -EINVAL);
		if (!strstr(message, lines[i][1]))
			fail_msg("%s: %s", lines[i][0], message);
	}
}

static void test_golden_bytes(void **state)
{
	static const char golden[] = "\x01\x00\x18\x00"
				     "\x00\x00\x00\x00\x00\x00\x00\x00"
				     "\x02\x01\x00\x00\x00\x00\x00\x00"
				     "\x02\x02"
				     "jo"
				     "\x02\x03"
				     "x y"
				     "\x02\x00"
				     "\x80\x96\x98\x00\x00\x00\x00\x00";
	struct metadata *md = fresh();
	struct buf b = { 0 };

	change(md, "user=jo client-id=x\\ y consumer_byte_rate=10000000");
	change(md, "user=<default> connections=3 partitions=0");
	change(md, "user=* transaction_bytes=258");
	change(md, "remove user=* connections");
	change(md, "user=gone connections=1");
	change(md, "remove user=gone");
	quotas_ops.encode(metadata_access(md), &b);
	assert_int_equal(b.len, sizeof(golden) - 1);
	assert_memory_equal(b.data, golden, b.len);
	buf_fini(&b);
	metadata_free(md);
}

static void test_a_removal_of_a_whole_entry_names_the_first_keys(void **state)
{
	struct metadata *md = fresh();
	char message[SENTENCE_MAX];
	struct buf changes = { 0 };

	assert_int_equal(parse("remove user=a", &changes, message), 0);
	ASSERT(changes.data);
	assert_int_equal(changes.data[changes.len - 1], 31);
	buf_fini(&changes);
	change(md, "user=a partitions=1 groups=2");
	change(md, "remove user=a producer_byte_rate consumer_byte_rate connections partitions "
		   "transaction_bytes");
	assert_int_equal(quotas_at(metadata_access(md), 0)->set, 1U << QUOTA_GROUPS);
	change(md, "remove user=a");
	assert_null(quotas_at(metadata_access(md), 0));
	metadata_free(md);
}

static void test_the_table_is_bounded(void **state)
{
	struct metadata *md = fresh();
	char line[100], message[SENTENCE_MAX];
	struct buf changes = { 0 };

	for (unsigned i = 0; i < QUOTA_CNT_MAX; i++) {
		snprintf(line, sizeof(line), "user=u%06u connections=1", i);
		assert_int_equal(parse(line, &changes, message), 0);
	}
	assert_int_equal(apply_changes(md, &changes), 0);
	change(md, "user=u000007 partitions=1");
	assert_int_equal(parse("user=* partitions=1", &changes, message), 0);
	assert_int_equal(apply_changes(md, &changes), -ENOSPC);
	metadata_free(md);
}

static int create(struct metadata *md, const char *name, uint32_t uid, uint32_t partition_cnt)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE,
				    .uid = uid,
				    .partition_cnt = partition_cnt,
				    .topic_id = { (uint8_t)*name } };

	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	return apply(md, &cmd);
}

static void test_partitions_are_counted_after_a_snapshot(void **state)
{
	struct metadata_cmd remove = { .kind = METADATA_DELETE, .topic_id = { 'a' } };
	struct metadata *md = fresh(), *copy;
	struct buf b = { 0 };

	assert_int_equal(create(md, "a", ANNA, 3), 0);
	change(md, "user=* partitions=4");
	metadata_encode(md, &b);
	assert_int_equal(metadata_decode(b.data, b.len, &copy), 0);
	assert_int_equal(create(copy, "b", ANNA, 2), -EDQUOT);
	assert_int_equal(create(copy, "c", BOB, 4), 0);
	assert_int_equal(create(copy, "d", 0, 5), 0);
	assert_int_equal(apply(copy, &remove), 0);
	assert_int_equal(create(copy, "b", ANNA, 4), 0);
	buf_fini(&b);
	metadata_free(md);
	metadata_free(copy);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_most_specific_entity_wins),
		cmocka_unit_test(test_invalid_lines),
		cmocka_unit_test(test_golden_bytes),
		cmocka_unit_test(test_a_removal_of_a_whole_entry_names_the_first_keys),
		cmocka_unit_test(test_the_table_is_bounded),
		cmocka_unit_test(test_partitions_are_counted_after_a_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
