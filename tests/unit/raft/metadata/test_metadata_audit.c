/* Tests auditing in the state machine: the records, the outbox and the audit topic's protection. */
#include "raft/metadata/access/users.h"
#include "tests/lib/fixtures/metadata_brokers.h"

#define BROKER_UID 900U
#define BY(id) .actor = { true, (id) }, .time_ms = NOW_MS
#define APPLY(...) apply(md, &(struct metadata_cmd){ __VA_ARGS__ })
#define AUDIT_ID "the audit topic"

static struct metadata *md;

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

static const struct audit_outbox *outbox(void)
{
	return &metadata_audit(md)->outbox;
}

static const char *last_record(void)
{
	const struct audit_record *r = outbox()->v[outbox()->cnt - 1];
	static char text[1024];

	snprintf(text, sizeof(text), "%.*s", (int)r->len, r->text);
	return text;
}

static int create_audit_topic(const char *name)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_INTERNAL,
				    .topic_id = AUDIT_ID,
				    .partition_cnt = 1,
				    .uid = BROKER_UID };

	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	return apply(md, &cmd);
}

static void start(void)
{
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, BY(0)), 0);
	assert_int_equal(create_audit_topic(AUDIT_TOPIC), 0);
	assert_int_equal(APPLY(.kind = METADATA_CREATE, BY(7), .topic_id = "t", .name = "t",
			       .partition_cnt = 1),
			 0);
}

static int chmod_as(uint32_t uid)
{
	return APPLY(.kind = METADATA_PERMS, BY(uid), .topic_id = "t", .perms_mask = METADATA_MODE,
		     .mode = 0750);
}

static int configure_audit_topic(enum topic_setting setting, int64_t value)
{
	return APPLY(.kind = METADATA_CONFIG, BY(0), .topic_id = AUDIT_ID, .change_cnt = 1,
		     .changes = { { .setting = setting, .num = value } });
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

static void test_nothing_is_audited_by_default(void **state)
{
	assert_int_equal(create_audit_topic(AUDIT_TOPIC), -EINVAL);
	assert_int_equal(APPLY(.kind = METADATA_CREATE, .topic_id = "t", .name = AUDIT_TOPIC,
			       .partition_cnt = 1),
			 0);
	assert_false(metadata_audit(md)->is_on);

	/* The user's topic stays an ordinary one. */
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, BY(0)), 0);
	assert_int_equal(create_audit_topic(AUDIT_TOPIC), -EEXIST);
	assert_int_equal(create_audit_topic(AUDIT_TOPIC "-1"), 0);
	assert_int_equal(chmod_as(0), 0);
	assert_int_equal(APPLY(.kind = METADATA_DELETE, BY(0), .topic_id = "t"), 0);
}

static void test_the_first_user_starts_auditing_without_its_secret(void **state)
{
	struct user_change token = { .type = USER_SET_TOKEN, .name = "anna" };
	struct buf changes = { 0 }, sections = { 0 };

	memset(token.hash, 'S', sizeof(token.hash));
	user_change_encode(
		&(struct user_change){
			.type = USER_PUT, .name = "anna", .fields = USER_HAS_UID, .uid = 7 },
		&changes);
	user_change_encode(&token, &changes);
	access_put_section(&sections, ACCESS_USERS, &changes);
	assert_int_equal(APPLY(.kind = METADATA_ACCESS, BY(0), .access = sections.data,
			       .access_len = (uint32_t)sections.len),
			 0);
	assert_non_null(strstr(last_record(), "\"action\":\"user.change\""));
	assert_non_null(strstr(last_record(), "anna"));
	/* The hash as it is, in hexadecimal and in base64. */
	assert_null(strstr(last_record(), "SSSS"));
	assert_null(strstr(last_record(), "5353"));
	assert_null(strstr(last_record(), "U1NT"));

	assert_int_equal(APPLY(.kind = METADATA_GROUP_CREATE, BY(7), .group_id = "g",
			       .name = "a \"group\"", .uid = 7, .gid = 8, .mode = 0750),
			 0);
	assert_string_equal(strchr(last_record(), ','),
			    ",\"time\":\"2026-02-02T10:30:00.123Z\",\"uid\":7,\"user\":\"anna\","
			    "\"action\":\"group.create\",\"resource\":\"a \\\"group\\\"\","
			    "\"details\":{\"owner\":7,\"group\":8,\"mode\":\"0750\"}}");
	buf_fini(&changes);
	buf_fini(&sections);
}

static void test_rejected_and_repeated_commands_add_no_record(void **state)
{
	struct metadata_cmd cmd = {
		.kind = METADATA_DELETE, BY(7), .topic_id = "t", .origin = { "a mount", 1, 1 }
	};

	start();
	assert_int_equal(apply(md, &cmd), 0);
	assert_non_null(strstr(last_record(), "\"topic.delete\",\"resource\":\"t\""));
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(chmod_as(7), -ENOENT);
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, BY(0)), 0);
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, .audit.action = AUDIT_DENY), -EACCES);
	assert_int_equal(outbox()->cnt, 3);
}

static void test_a_trim_removes_only_earlier_records(void **state)
{
	start();
	assert_int_equal(chmod_as(7), 0);
	for (unsigned i = 0; i < 2; i++)
		assert_int_equal(APPLY(.kind = METADATA_AUDIT, .audit = { AUDIT_TRIM, 3 }), 0);
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, .audit = { AUDIT_TRIM, 5 }), -EINVAL);
	reload();
	assert_int_equal(outbox()->cnt, 1);
	assert_int_equal(audit_outbox_resume(outbox(), 2, NOW_MS), 0);
	assert_int_equal(audit_outbox_resume(outbox(), 3, NOW_MS), 1);
	/* These topics are from a newer backup than the metadata. */
	assert_int_equal(audit_outbox_resume(outbox(), 3, NOW_MS - 1), 0);
	assert_int_equal(audit_outbox_resume(outbox(), 9, NOW_MS), 0);
}

static void test_the_audit_topic_is_protected(void **state)
{
	start();
	reload();
	assert_int_equal(APPLY(.kind = METADATA_DELETE, BY(0), .topic_id = AUDIT_ID), -EPERM);
	assert_int_equal(APPLY(.kind = METADATA_PERMS, BY(0), .topic_id = AUDIT_ID), -EPERM);
	assert_int_equal(configure_audit_topic(TOPIC_NUM_PARTITIONS, 2), -EPERM);
	assert_int_equal(configure_audit_topic(TOPIC_CLEANUP_POLICY, CLEANUP_COMPACT), -EPERM);
	assert_int_equal(configure_audit_topic(TOPIC_TIMESTAMP_TYPE, TIMESTAMP_LOG_APPEND), -EPERM);
	assert_int_equal(configure_audit_topic(TOPIC_RETENTION_MS, 1000), 0);
	assert_non_null(strstr(last_record(), "{\"settings\":{\"retention.ms\":\"1000\"}}"));
}

static void test_a_full_outbox_admits_only_repairs(void **state)
{
	uint32_t cnt;

	start();
	while (!chmod_as(7))
		assert_in_range(outbox()->cnt, 1, 70000);
	assert_int_equal(result.err, -ENOSPC);
	cnt = outbox()->cnt;
	assert_in_range(cnt, 50000, 70000);
	while (!chmod_as(BROKER_UID))
		assert_in_range(outbox()->cnt, cnt, 2 * cnt);
	assert_in_range(outbox()->cnt, 2 * cnt - 2, 2 * cnt);
	assert_int_equal(chmod_as(0), -ENOSPC);
	assert_int_equal(configure_audit_topic(TOPIC_MIN_INSYNC_REPLICAS, 1), 0);
	assert_non_null(strstr(last_record(), "min.insync.replicas"));
	assert_int_equal(APPLY(.kind = METADATA_BROKER, .node = 1, .directory_id = "disk"), 0);
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, .audit = { AUDIT_TRIM, 2 * cnt - 10 }), 0);
	assert_int_equal(chmod_as(7), 0);
}

static void test_only_an_election_without_a_leader_is_unclean(void **state)
{
	metadata_free(md);
	md = three();
	assert_int_equal(APPLY(.kind = METADATA_AUDIT, BY(0)), 0);
	assert_int_equal(appoint_by(md, METADATA_ELECT, "t", 2), 0);
	assert_non_null(strstr(last_record(), "\"unclean\":false"));
	goes_down(md, 3);
	goes_down(md, 1);
	goes_down(md, 2);
	joins(md, 3);
	assert_int_equal(appoint_by(md, METADATA_ELECT, "t", 3), 0);
	assert_non_null(strstr(last_record(), "\"unclean\":true"));
}

static void test_the_stored_bytes_stay_as_they_are(void **state)
{
	static const char command[] = "\x81\x27" /* version 1 with an actor, AUDIT */
				      "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
				      "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0" /* no origin */
				      "\x05\0\0\0\0\0\0\0"		 /* time */
				      "\x07\0\0\0"			 /* uid */
				      "\x01\x02\x01\0\0\0\0\0\0";	 /* TRIM 258 */
	static const char section[] = "\x03\0\0\0\0\0\0\0\x01\0\0\0"	 /* number and count */
				      "\x00\x01\0\0\x05\0\0\0\0\0\0\0\x02\0\0\0{}";
	struct audit_outbox o = { .trimmed_cnt = 2 };
	struct buf b = { 0 };

	metadata_cmd_encode(&(struct metadata_cmd){ .kind = METADATA_AUDIT,
						    .time_ms = 5,
						    .actor = { true, 7 },
						    .audit = { AUDIT_TRIM, 258 } },
			    &b);
	assert_int_equal(b.len, sizeof(command) - 1);
	assert_memory_equal(b.data, command, b.len);
	buf_reset(&b);
	audit_outbox_put(&o, 5, AUDIT_RECORD_WEIGHT, "{}", 2);
	audit_outbox_encode(&o, &b);
	assert_int_equal(b.len, sizeof(section) - 1);
	assert_memory_equal(b.data, section, b.len);
	audit_outbox_fini(&o);
	buf_fini(&b);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_nothing_is_audited_by_default),
		TEST(test_the_first_user_starts_auditing_without_its_secret),
		TEST(test_rejected_and_repeated_commands_add_no_record),
		TEST(test_a_trim_removes_only_earlier_records),
		TEST(test_the_audit_topic_is_protected),
		TEST(test_a_full_outbox_admits_only_repairs),
		TEST(test_only_an_election_without_a_leader_is_unclean),
		TEST(test_the_stored_bytes_stay_as_they_are),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
