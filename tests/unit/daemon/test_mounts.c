/* Tests which messages a client-only mount may send to a broker. */
#include "daemon/cluster/cluster_impl.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static const struct peer web = { .node = NET_MOUNT_BIT | 7, .self = { .directory_id = "a mount" } };

static bool may_say(enum wire_kind kind)
{
	static struct wire_message m;

	m = (struct wire_message){ .kind = kind };
	return mounts_may_say(&web, &m);
}

static void test_it_uses_partitions(void **state)
{
	assert_true(may_say(WIRE_APPEND));
	assert_true(may_say(WIRE_QUERY));
	assert_true(may_say(WIRE_TRIM));
}

static void test_it_keeps_none_and_is_no_broker(void **state)
{
	assert_false(may_say(WIRE_FETCH));
	assert_false(may_say(WIRE_RECORDS));
	assert_false(may_say(WIRE_APPENDED));
	assert_false(may_say(WIRE_RESULT));
	assert_false(may_say(WIRE_CLAIM));
	assert_false(may_say(WIRE_SESSION));
	assert_false(may_say(WIRE_EVERYWHERE));
}

static void test_it_hears_of_the_log_and_has_no_vote(void **state)
{
	static struct wire_message m;

	for (unsigned kind = 0; kind <= RAFT_SNAPSHOT_ACK; kind++) {
		bool tells = kind == RAFT_APPENDED || kind == RAFT_SNAPSHOT_ACK;

		m = (struct wire_message){ .kind = WIRE_RAFT,
					   .raft.kind = (enum raft_message_kind)kind };
		assert_int_equal(mounts_may_say(&web, &m), tells);
	}
}

static void test_it_asks_about_groups_and_does_not_answer(void **state)
{
	static struct wire_message m;

	for (unsigned kind = REMOTE_REQUEST; kind <= REMOTE_UNKNOWN; kind++) {
		m = (struct wire_message){ .kind = WIRE_REMOTE,
					   .remote.kind = (enum remote_kind)kind };
		assert_int_equal(mounts_may_say(&web, &m), kind <= REMOTE_FIRST);
	}
}

static bool may_propose(enum metadata_kind kind, const char *directory)
{
	static struct wire_message m;
	struct metadata_cmd cmd = { .kind = kind, .name = "t", .partition_cnt = 1 };
	struct buf b;
	bool may;

	memcpy(cmd.origin.directory_id, directory, strlen(directory));
	cmd.members.cnt = 1;
	cmd.members.v[0].id = 1;
	buf_init(&b);
	metadata_cmd_encode(&cmd, &b);
	assert_int_equal(buf_err(&b), 0);
	m = (struct wire_message){ .kind = WIRE_PROPOSE, .data = b.data, .len = b.len };
	may = mounts_may_say(&web, &m);
	buf_fini(&b);
	return may;
}

static void test_it_changes_what_users_change(void **state)
{
	assert_true(may_propose(METADATA_CREATE, "a mount"));
	assert_true(may_propose(METADATA_DELETE, "a mount"));
	assert_true(may_propose(METADATA_GROUP_CREATE, "a mount"));
	assert_true(may_propose(METADATA_ELECT, "a mount"));
	/* A mount cannot propose under another name. */
	assert_false(may_propose(METADATA_CREATE, "another"));
	assert_false(may_propose(METADATA_JOIN, "a mount"));
	assert_false(may_propose(METADATA_BROKER, "a mount"));
	assert_false(may_propose(METADATA_DOWN, "a mount"));
	assert_false(may_propose(METADATA_MEMBERS, "a mount"));
	assert_false(may_propose(METADATA_INSYNC, "a mount"));
	assert_false(may_propose(METADATA_LEAD, "a mount"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_it_uses_partitions),
		cmocka_unit_test(test_it_keeps_none_and_is_no_broker),
		cmocka_unit_test(test_it_hears_of_the_log_and_has_no_vote),
		cmocka_unit_test(test_it_asks_about_groups_and_does_not_answer),
		cmocka_unit_test(test_it_changes_what_users_change),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
