/* Tests what the brokers accept from a restricted client-only mount that runs modified software. */
#include "daemon/access/mount_commands.h"
#include "fusefs/forward/guest_scope.h"
#include "fusefs/fs_wire.h"
#include "raft/metadata/access/acls.h"
#include "raft/metadata/access/scope.h"
#include "raft/metadata/access/users.h"
#include "tests/lib/fixtures/metadata_fixture.h"

#include <linux/fuse.h>

#define BROKER_UID 900U
#define BY(id) .actor = { true, (id) }
#define APPLY(...) assert_int_equal(apply(md, &(struct metadata_cmd){ __VA_ARGS__ }), 0)
#define MAY(...)                                                                                   \
	mount_may_propose(md, BROKER_UID, false, &scope, &(struct metadata_cmd){ __VA_ARGS__ })

static struct metadata *md;
static struct id_scope scope;

static void use_scope(const char *text)
{
	assert_int_equal(id_scope_parse(word_of(text), &scope), 0);
}

/* uid 1001 owns everything that is called "ours", and uid 50 everything that is "theirs". */
static int set_up(void **state)
{
	md = fresh();
	use_scope("uids=1000-4000000000 gids=1000-1999");
	for (unsigned i = 0; i < 2; i++) {
		struct metadata_cmd cmd = { .partition_cnt = 1, .mode = 0750 };

		cmd.uid = cmd.gid = i ? 50 : 1001;
		snprintf(cmd.name, sizeof(cmd.name), "%s", i ? "theirs" : "ours");
		memcpy(cmd.topic_id, cmd.name, 16);
		memcpy(cmd.group_id, cmd.name, 16);
		cmd.kind = METADATA_CREATE;
		assert_int_equal(apply(md, &cmd), 0);
		cmd.kind = METADATA_GROUP_CREATE;
		assert_int_equal(apply(md, &cmd), 0);
		cmd.kind = METADATA_SUBJECT_CREATE;
		assert_int_equal(apply(md, &cmd), 0);
	}
	return 0;
}

static int tear_down(void **state)
{
	metadata_free(md);
	return 0;
}

static void change(enum access_table table, struct buf *changes)
{
	struct buf sections = { 0 };

	access_put_section(&sections, table, changes);
	APPLY(.kind = METADATA_ACCESS, .access = sections.data,
	      .access_len = (uint32_t)sections.len);
	buf_fini(&sections);
	buf_fini(changes);
}

static void add_rule(const char *line)
{
	char message[SENTENCE_MAX];
	struct buf changes = { 0 };
	struct acl_rule rule;
	unsigned ops;

	assert_int_equal(acl_parse(word_of(line), &rule, &ops, message), 0);
	rule.op = (enum acl_op)__builtin_ctz(ops);
	acl_put_change(&changes, &rule, false);
	change(ACCESS_ACLS, &changes);
}

static bool may_read(const char *name, uint32_t uid, uint32_t gid, uint32_t mode)
{
	struct acl_object on = { ACL_TOPIC, name, uid, gid, mode, NULL };

	return scope_allows(metadata_access(md), &scope, NULL, &on, ACL_READ, MAY_READ);
}

static void test_mode_bits_count_for_any_listed_user(void **state)
{
	assert_true(may_read("t", 3999999999, 50, 0700));
	assert_true(may_read("t", 50, 1999, 0750));
	assert_true(may_read("t", 1000, 1000, 0004));
	assert_false(may_read("t", 50, 2000, 0770));
	use_scope("uids=1000 gids=1000");
	assert_false(may_read("t", 1000, 1000, 0044));
	use_scope("uids=0 gids=1000");
	assert_true(may_read("t", 50, 50, 0));
}

static void test_rules_count_for_any_listed_user(void **state)
{
	struct buf changes = { 0 };

	add_rule("allow User:3000000000 read topic a*");
	add_rule("allow User:50 read topic b");
	add_rule("allow Group:1500 read topic c");
	add_rule("deny Group:1600 read topic c");
	add_rule("allow Group:50 read topic d");
	add_rule("deny User:* read topic e");
	add_rule("deny User:1000 read topic f");
	assert_true(may_read("abc", 50, 50, 0700));
	assert_false(may_read("b", 50, 50, 0700));
	assert_true(may_read("c", 50, 50, 0700));
	assert_false(may_read("d", 50, 50, 0700));
	assert_false(may_read("e", 1001, 1001, 0777));
	assert_true(may_read("f", 50, 50, 0777));

	add_rule("allow User:anna read topic g");
	assert_false(may_read("g", 50, 50, 0700));
	user_change_encode(&(struct user_change){ .type = USER_PUT, .name = "anna" }, &changes);
	change(ACCESS_USERS, &changes);
	assert_true(may_read("g", 50, 50, 0700));
}

static void test_a_command_without_an_actor_needs_some_listed_user(void **state)
{
	static const enum metadata_kind owned[] = {
		METADATA_DELETE,	  METADATA_CONFIG,
		METADATA_PERMS,		  METADATA_GROUP_CONFIG,
		METADATA_GROUP_PERMS,	  METADATA_SUBJECT_DELETE,
		METADATA_SUBJECT_PERMS,	  METADATA_SUBJECT_CONFIG,
		METADATA_REGISTRY_CONFIG, METADATA_SCHEMA_PUT,
		METADATA_SCHEMA_IMPORT,	  METADATA_SCHEMA_REGISTER,
		METADATA_SCHEMA_DELETE,	  METADATA_SCHEMA_SOFT_DELETE,
	};

	for (unsigned i = 0; i < ARRAY_CNT(owned); i++)
		assert_true(MAY(.kind = owned[i], .topic_id = "ours", .group_id = "ours",
				.name = "ours"));
	/* This also covers the kinds that are added later. */
	for (unsigned kind = METADATA_NOOP; kind <= METADATA_KIND_LAST; kind++)
		assert_false(MAY(.kind = kind, .topic_id = "theirs", .group_id = "theirs",
				 .name = "theirs", .uid = 50, .assign_cnt = 1));
	assert_true(MAY(.kind = METADATA_ASSIGN));
	assert_false(MAY(.kind = METADATA_REGISTRY_CONFIG));
}

static void test_ownership_stays_within_the_scope(void **state)
{
	assert_true(MAY(.kind = METADATA_CREATE, .name = "t", .uid = 1001, .gid = 1001));
	assert_false(MAY(.kind = METADATA_CREATE, .name = "t", .uid = 1001, .gid = 50));
	assert_false(MAY(.kind = METADATA_PERMS, .topic_id = "ours", .perms_mask = METADATA_UID,
			 .uid = 1002));
	assert_false(MAY(.kind = METADATA_PERMS, .topic_id = "ours", .perms_mask = METADATA_GID,
			 .gid = 50));
	assert_true(MAY(.kind = METADATA_PERMS, .topic_id = "ours", .perms_mask = METADATA_GID,
			.gid = 1002));
	/* An owner may not choose the brokers. */
	assert_false(MAY(.kind = METADATA_CONFIG, .topic_id = "ours", .assign_cnt = 1));
}

static void test_an_audited_command_needs_its_own_actor(void **state)
{
	assert_false(MAY(.kind = METADATA_DELETE, BY(1001), .topic_id = "ours"));
	add_rule("deny User:1002 create topic t");
	assert_false(MAY(.kind = METADATA_DELETE, .topic_id = "ours"));
	assert_false(MAY(.kind = METADATA_DELETE, BY(1002), .topic_id = "ours"));
	assert_false(MAY(.kind = METADATA_DELETE, BY(0), .topic_id = "ours"));
	assert_false(MAY(.kind = METADATA_DELETE, BY(50), .topic_id = "theirs"));
	assert_true(MAY(.kind = METADATA_DELETE, BY(1001), .topic_id = "ours"));
	assert_false(MAY(.kind = METADATA_CREATE, BY(1002), .name = "t", .uid = 1002, .gid = 1002));
	assert_false(MAY(.kind = METADATA_CREATE, BY(1002), .name = "t", .uid = 1001, .gid = 1001));
	assert_true(MAY(.kind = METADATA_CREATE, BY(1001), .name = "t", .uid = 1001, .gid = 1001));

	add_rule("allow User:1002 alter-configs topic ours");
	assert_true(MAY(.kind = METADATA_CONFIG, BY(1002), .topic_id = "ours"));
	assert_false(MAY(.kind = METADATA_CONFIG, BY(1002), .topic_id = "ours", .change_cnt = 1,
			 .changes = { { .setting = TOPIC_NUM_PARTITIONS, .num = 2 } }));

	assert_false(MAY(.kind = METADATA_DRAIN, BY(1001)));
	add_rule("allow User:1001 alter cluster");
	assert_true(MAY(.kind = METADATA_DRAIN, BY(1001)));
	assert_false(MAY(.kind = METADATA_OVERRIDES, BY(1001)));
	assert_false(MAY(.kind = METADATA_AUDIT, .audit.action = AUDIT_TRIM));
}

static bool may_change_user(struct user_change c)
{
	struct buf changes = { 0 }, sections = { 0 };
	bool is_allowed;

	user_change_encode(&c, &changes);
	access_put_section(&sections, ACCESS_USERS, &changes);
	is_allowed = MAY(.kind = METADATA_ACCESS, BY(1001), .access = sections.data,
			 .access_len = (uint32_t)sections.len);
	buf_fini(&changes);
	buf_fini(&sections);
	return is_allowed;
}

static void test_a_delegated_administrator_cannot_become_root(void **state)
{
	struct user_change put = {
		.type = USER_PUT, .name = "boss", .fields = USER_HAS_UID, .uid = 5
	};
	struct buf changes = { 0 };

	add_rule("allow User:1001 describe cluster");
	assert_false(may_change_user(put));
	add_rule("allow User:1001 alter cluster");
	assert_true(may_change_user(put));
	put.uid = BROKER_UID;
	assert_false(may_change_user(put));
	put.uid = 0;
	assert_false(may_change_user(put));
	assert_false(may_change_user((struct user_change){ .type = USER_ADOPT, .name = "boss" }));
	user_change_encode(&put, &changes);
	change(ACCESS_USERS, &changes);
	assert_false(
		may_change_user((struct user_change){ .type = USER_SET_TOKEN, .name = "boss" }));
}

static bool is_well_formed(uint32_t opcode, bool has_path, const void *body, size_t len)
{
	struct fuse_in_header head = { .len = (uint32_t)(sizeof(head) + len), .opcode = opcode };
	struct buf request = { 0 };
	struct fs_args in;
	bool is_good;

	buf_put(&request, &head, sizeof(head));
	buf_put(&request, body, len);
	is_good = !fs_wire_get_request((struct word){ (const char *)request.data, request.len },
				       &in) &&
		  guest_is_well_formed(&in, has_path);
	buf_fini(&request);
	return is_good;
}

static void test_a_forwarded_request_cannot_reach_other_files(void **state)
{
	struct fuse_getattr_in attr = { .getattr_flags = FUSE_GETATTR_FH };
	struct fuse_write_in write = { .size = 100 };
	struct fuse_read_in read = { .size = 100 };
	struct fuse_setattr_in set = { 0 };

	assert_true(is_well_formed(FUSE_READ, false, &read, sizeof(read)));
	assert_false(is_well_formed(FUSE_READ, true, &read, sizeof(read)));
	assert_false(is_well_formed(FUSE_READ, false, &read, 8));
	assert_false(is_well_formed(FUSE_GETATTR, true, &attr, sizeof(attr)));
	assert_false(is_well_formed(FUSE_WRITE, false, &write, sizeof(write)));
	assert_false(is_well_formed(FUSE_SETATTR, true, &set, sizeof(set)));
	assert_true(is_well_formed(FUSE_LOOKUP, true, "name", 5));
	assert_false(is_well_formed(FUSE_LOOKUP, true, "name", 4));
	assert_false(is_well_formed(FUSE_LOOKUP, true, "a/b", 4));
	assert_false(is_well_formed(FUSE_LOOKUP, true, "a\0b", 4));
	assert_false(is_well_formed(FUSE_LOOKUP, true, "", 1));
}

static void test_a_forwarded_fsync_may_check_the_size_of_a_producer(void **state)
{
	const struct {
		struct fuse_fsync_in sync;
		uint64_t size;
	} body = { .size = 100 };

	assert_true(is_well_formed(FUSE_FSYNC, false, &body, sizeof(body)));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_mode_bits_count_for_any_listed_user),
		TEST(test_rules_count_for_any_listed_user),
		TEST(test_a_command_without_an_actor_needs_some_listed_user),
		TEST(test_ownership_stays_within_the_scope),
		TEST(test_an_audited_command_needs_its_own_actor),
		TEST(test_a_delegated_administrator_cannot_become_root),
		TEST(test_a_forwarded_request_cannot_reach_other_files),
		TEST(test_a_forwarded_fsync_may_check_the_size_of_a_producer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
