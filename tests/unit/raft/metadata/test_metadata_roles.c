/* Tests the internal topics whose names a user may have taken, from the log and from a snapshot. */
#include "lib/base/name.h"
#include "raft/metadata/access/acls.h"
#include "tests/lib/fixtures/metadata_fixture.h"

#define APPLY(...) apply(md, &(struct metadata_cmd){ __VA_ARGS__ })
#define PROPOSE(...) metadata_check_proposal(md, &(struct metadata_cmd){ __VA_ARGS__ }, message)
#define USER 7U

static const char *const names[] = { [ROLE_TRANSACTION_DATA] = TRANSACTION_DATA_TOPIC,
				     [ROLE_PRODUCER_SHARDS] = PRODUCER_SHARDS_TOPIC };
static struct metadata *md;
static char message[SENTENCE_MAX];

static int set_up(void **state)
{
	md = fresh();
	return 0;
}

static int tear_down(void **state)
{
	metadata_free(md);
	return 0;
}

static void reload(void)
{
	struct buf before = { 0 }, after = { 0 };

	metadata_encode(md, &before);
	metadata_free(md);
	assert_int_equal(metadata_decode(before.data, before.len, &md), 0);
	metadata_encode(md, &after);
	assert_int_equal(before.len, after.len);
	assert_memory_equal(before.data, after.data, before.len);
	buf_fini(&before);
	buf_fini(&after);
}

/* The command as the broker proposes it. */
static struct metadata_cmd creation(enum topic_role role, char id)
{
	bool is_data = role == ROLE_TRANSACTION_DATA;
	struct metadata_cmd cmd = {
		.kind = METADATA_CREATE_INTERNAL,
		.topic_id = { (uint8_t)id, (uint8_t)role },
		.partition_cnt = 2,
		.mode = 0600,
		.changes = { { .setting = TOPIC_RETENTION_MS, .num = -1 },
			     { .setting = TOPIC_RETENTION_BYTES, .num = -1 },
			     { .setting = TOPIC_SEGMENT_BYTES, .num = 16 * MIB },
			     { .setting = TOPIC_CLEANUP_POLICY,
			       .num = is_data ? CLEANUP_DELETE : CLEANUP_COMPACT } },
		.change_cnt = 4
	};

	metadata_choose_name(md, role, &cmd);
	return cmd;
}

/* The user's topic differs from the internal one only in its owner and in the command's kind. */
static void create_as_user(enum topic_role role)
{
	struct metadata_cmd cmd = creation(role, 'u');

	cmd.kind = METADATA_CREATE_SET;
	cmd.uid = USER;
	assert_int_equal(metadata_check_proposal(md, &cmd, message), -EPERM);
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(metadata_check_proposal(md, &cmd, message), -EEXIST);
}

static bool wildcard_opens(const char *name)
{
	const struct metadata_topic *t = metadata_find_topic(md, name);
	const struct identity other = { .uid = 9, .gid = 9 };

	return acl_is_allowed(acls_decide(metadata_access(md), &other, ACL_OBJECT(ACL_TOPIC, t),
					  ACL_READ, MAY_READ));
}

static void allow_everything(void)
{
	const struct acl_rule rule = {
		.type = ACL_TOPIC, .op = ACL_ALL, .principal = "User:*", .name = "*"
	};
	struct buf changes = { 0 }, sections = { 0 };

	acl_put_change(&changes, &rule, false);
	access_put_section(&sections, ACCESS_ACLS, &changes);
	assert_int_equal(APPLY(.kind = METADATA_ACCESS, .access = sections.data,
			       .access_len = (uint32_t)sections.len),
			 0);
	buf_fini(&changes);
	buf_fini(&sections);
}

static void test_a_user_keeps_the_name(void **state)
{
	allow_everything();
	for (enum topic_role role = 0; role < ROLE_NONE; role++) {
		struct metadata_cmd cmd, second;

		create_as_user(role);
		reload();
		assert_string_equal(metadata_role_topic(md, role), "");
		cmd = creation(role, 'i');
		second = creation(role, 'j');
		assert_int_equal(metadata_role_of_command(&cmd), role);
		assert_int_equal(metadata_role_of_name(cmd.name), ROLE_NONE);
		assert_int_equal(metadata_check_proposal(md, &cmd, message), 0);
		assert_int_equal(apply(md, &cmd), 0);
		for (int i = 0; i < 2; i++, reload()) {
			assert_int_equal(apply(md, &second), -EEXIST);
			assert_string_equal(metadata_role_topic(md, role), cmd.name);
			assert_int_equal(metadata_owned_partition_cnt(md, USER), 2);
			assert_true(wildcard_opens(names[role]));
			assert_false(wildcard_opens(cmd.name));
			assert_int_equal(
				APPLY(.kind = METADATA_DELETE, .topic_id = { 'i', (uint8_t)role }),
				-EPERM);
		}
		assert_int_equal(APPLY(.kind = METADATA_DELETE, .topic_id = { 'u', (uint8_t)role }),
				 0);
		reload();
		assert_string_equal(metadata_role_topic(md, role), cmd.name);
	}
}

static void test_an_internal_topic_with_the_usual_name_stays_internal(void **state)
{
	allow_everything();
	for (enum topic_role role = 0; role < ROLE_NONE; role++) {
		struct metadata_cmd cmd = creation(role, 'i');

		assert_int_equal(metadata_role_of_name(cmd.name), role);
		assert_int_equal(apply(md, &cmd), 0);
		reload();
		assert_string_equal(metadata_role_topic(md, role), names[role]);
		assert_false(wildcard_opens(names[role]));
		assert_int_equal(APPLY(.kind = METADATA_DELETE, .topic_id = { 'i', (uint8_t)role }),
				 -EPERM);
	}
}

/* Release a5058bed skipped the user's command, and then created the internal topic. */
static void test_a_committed_internal_topic_displaces_a_skipped_one(void **state)
{
	struct metadata_cmd cmd = creation(ROLE_TRANSACTION_DATA, 'i');

	create_as_user(ROLE_TRANSACTION_DATA);
	assert_int_equal(metadata_check_proposal(md, &cmd, message), -EEXIST);
	assert_int_equal(apply(md, &cmd), 0);
	assert_true(metadata_find_topic(md, TRANSACTION_DATA_TOPIC)->is_internal);
	assert_int_equal(metadata_topic_cnt(md), 1);
	assert_int_equal(metadata_owned_partition_cnt(md, USER), 0);
}

static void test_a_dead_letter_topic_takes_the_name(void **state)
{
	const struct metadata_cmd dlq = {
		.kind = METADATA_GROUP_CONFIG,
		.group_id = "g",
		.group_changes = { { .setting = GROUP_DLQ,
				     .text = PRODUCER_SHARDS_TOPIC,
				     .text_len = strlen(PRODUCER_SHARDS_TOPIC) } },
		.group_change_cnt = 1
	};
	struct metadata_cmd cmd;

	assert_int_equal(APPLY(.kind = METADATA_GROUP_CREATE, .group_id = "g", .name = "g"), 0);
	assert_int_equal(metadata_check_proposal(md, &dlq, message), -EINVAL);
	assert_int_equal(apply(md, &dlq), 0);
	reload();
	cmd = creation(ROLE_PRODUCER_SHARDS, 'i');
	assert_int_equal(metadata_role_of_name(cmd.name), ROLE_NONE);
	assert_int_equal(PROPOSE(.kind = METADATA_CREATE, .topic_id = "t",
				 .name = PRODUCER_SHARDS_TOPIC, .partition_cnt = 1),
			 0);
}

static void test_a_replay_rejects_what_every_release_rejected(void **state)
{
	assert_int_equal(APPLY(.kind = METADATA_CREATE, .topic_id = "a", .name = OFFSETS_TOPIC,
			       .partition_cnt = 1),
			 -EPERM);
	assert_int_equal(APPLY(.kind = METADATA_CREATE, .topic_id = "b",
			       .name = "__topicfs.producers", .partition_cnt = 1),
			 0);
	assert_int_equal(APPLY(.kind = METADATA_CREATE, .topic_id = "c",
			       .name = PRODUCER_SHARDS_TOPIC, .partition_cnt = 1),
			 -EEXIST);
	assert_int_equal(APPLY(.kind = METADATA_CREATE_INTERNAL, .topic_id = "d",
			       .name = PRODUCER_SHARDS_TOPIC "-00000000", .partition_cnt = 1),
			 -EINVAL);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_user_keeps_the_name),
		TEST(test_an_internal_topic_with_the_usual_name_stays_internal),
		TEST(test_a_committed_internal_topic_displaces_a_skipped_one),
		TEST(test_a_dead_letter_topic_takes_the_name),
		TEST(test_a_replay_rejects_what_every_release_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
