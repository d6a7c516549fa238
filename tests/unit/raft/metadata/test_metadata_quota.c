/* Tests each user's share of the topics, groups, subjects and schemas. */
#include "tests/lib/fixtures/metadata_fixture.h"

#define ANNA 1001U
#define BOB 1002U
#define CARL 1003U

static char text[SCHEMA_LEN_MAX];

/* Names and IDs ascend, which keeps insertions cheap. */
static struct metadata_cmd creation(enum metadata_kind kind, uint32_t uid)
{
	struct metadata_cmd cmd = { .kind = kind, .uid = uid, .partition_cnt = 1 };

	snprintf(cmd.name, sizeof(cmd.name), "n%09llu", (unsigned long long)next_index);
	memcpy(cmd.topic_id, cmd.name, 10);
	memcpy(cmd.group_id, cmd.name, 10);
	return cmd;
}

static int propose(struct metadata *md, struct metadata_cmd cmd)
{
	cmd.uses_shares = true;
	return apply(md, &cmd);
}

/* Replaces the state with its snapshot. */
static struct metadata *reload(struct metadata *md)
{
	struct buf b = { 0 };

	metadata_encode(md, &b);
	metadata_free(md);
	assert_int_equal(metadata_decode(b.data, b.len, &md), 0);
	buf_fini(&b);
	return md;
}

static struct metadata *check_count(enum metadata_kind kind, uint32_t share)
{
	struct metadata *md = fresh();
	struct metadata_cmd old;

	for (uint32_t i = 0; i < share; i++)
		assert_int_equal(propose(md, creation(kind, BOB)), 0);
	assert_int_equal(propose(md, creation(kind, BOB)), -ENOSPC);
	/* An older broker's command has the result that it had there. */
	old = creation(kind, ANNA);
	assert_int_equal(apply(md, &old), -ENOSPC);
	assert_non_null(strstr(result.sentence, "the limit of 65536 "));
	assert_int_equal(propose(md, creation(kind, ANNA)), 0);
	md = reload(md);
	assert_int_equal(propose(md, creation(kind, BOB)), -ENOSPC);
	assert_non_null(strstr(result.sentence, "uid 1002 has reached the limit of 65536 "));
	assert_int_equal(propose(md, creation(kind, CARL)), 0);
	return md;
}

static void test_topics(void **state)
{
	struct metadata *md = check_count(METADATA_CREATE, TOPIC_CNT_MAX);
	struct metadata_cmd cmd = creation(METADATA_CREATE_INTERNAL, BOB);

	snprintf(cmd.name, sizeof(cmd.name), "__consumer_offsets");
	assert_int_equal(propose(md, cmd), 0);
	metadata_free(md);
}

static void test_groups(void **state)
{
	struct metadata *md = check_count(METADATA_GROUP_CREATE, GROUP_CNT_MAX);
	struct metadata_cmd cmd = { .kind = METADATA_GROUP_DELETE };

	memcpy(cmd.group_id, metadata_group_at(md, 0)->id, 16);
	assert_int_equal(propose(md, cmd), 0);
	assert_int_equal(propose(md, creation(METADATA_GROUP_CREATE, BOB)), 0);
	metadata_free(md);
}

static void test_subjects(void **state)
{
	metadata_free(check_count(METADATA_SUBJECT_CREATE, SUBJECT_CNT_MAX));
}

static int add_schema(struct metadata *md, uint32_t uid)
{
	struct metadata_cmd cmd = creation(METADATA_SUBJECT_CREATE, uid);

	assert_int_equal(propose(md, cmd), 0);
	cmd.kind = METADATA_SCHEMA_PUT;
	cmd.schema_version = cmd.format = 1;
	cmd.schema = text;
	cmd.schema_len = sizeof(text);
	return propose(md, cmd);
}

static void test_schemas(void **state)
{
	const uint32_t cnt = SCHEMA_BYTES_MAX / SCHEMA_LEN_MAX;
	struct metadata_cmd cmd = { .kind = METADATA_SCHEMA_SOFT_DELETE, .schema_version = 1 };
	struct metadata *md = fresh();

	for (uint32_t i = 0; i < cnt; i++)
		assert_int_equal(add_schema(md, BOB), 0);
	assert_int_equal(add_schema(md, BOB), -ENOSPC);
	for (uint32_t i = 0; i < cnt; i++)
		assert_int_equal(add_schema(md, i % 2 ? ANNA : CARL), 0);
	assert_int_equal(add_schema(md, 0), -ENOSPC);

	memcpy(cmd.name, metadata_subject_at(md, 0)->name, sizeof(cmd.name));
	assert_int_equal(propose(md, cmd), 0);
	md = reload(md);
	assert_int_equal(add_schema(md, BOB), -ENOSPC);
	cmd.kind = METADATA_SCHEMA_PURGE;
	cmd.deleted_serial = metadata_deleted_from(md, 0)->serial;
	assert_int_equal(propose(md, cmd), 0);
	assert_int_equal(add_schema(md, BOB), 0);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_topics),
		cmocka_unit_test(test_groups),
		cmocka_unit_test(test_subjects),
		cmocka_unit_test(test_schemas),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
