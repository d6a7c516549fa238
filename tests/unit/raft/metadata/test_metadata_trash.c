/* Tests the trash and the VERSION command that enables it, from the log and from a snapshot. */
#include "tests/lib/fixtures/metadata_brokers.h"

#define APPLY(...) apply(md, &(struct metadata_cmd){ __VA_ARGS__ })
#define VERSION(...) APPLY(.kind = METADATA_VERSION, .upgrade = { __VA_ARGS__ })
#define MOUNT 1000000U

static struct metadata *md;

/* The topic has the name and the ID "t". */
static int set_up(void **state)
{
	md = three();
	return 0;
}

static int tear_down(void **state)
{
	metadata_free(md);
	return 0;
}

static void reload(void)
{
	struct buf b = { 0 };

	snapshot_version(md);
	metadata_encode(md, &b);
	metadata_free(md);
	assert_int_equal(metadata_decode(b.data, b.len, &md), 0);
	buf_fini(&b);
}

static void finalize(void)
{
	assert_int_equal(VERSION(.version = 10), 0);
}

/* Applies a command to the topic or group whose ID is one letter, and reloads the state. */
static int change(enum metadata_kind kind, char id, uint64_t life, const char *name)
{
	struct metadata_cmd cmd = { .kind = kind, .life = life };
	int r;

	*(kind >= METADATA_GROUP_TRASH ? cmd.group_id : cmd.topic_id) = (uint8_t)id;
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	r = apply(md, &cmd);
	reload();
	return r;
}

/* The same for a command that must succeed. Returns the life that it has started. */
static uint64_t must(enum metadata_kind kind, char id, uint64_t life, const char *name)
{
	assert_int_equal(change(kind, id, life, name), 0);
	return metadata_applied_index(md);
}

static const struct metadata_topic *topic(char id)
{
	return metadata_find_topic_id(md, (const uint8_t[16]){ (uint8_t)id });
}

static void create_as(char id, const char *name)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE,
				    .topic_id = { (uint8_t)id },
				    .partition_cnt = 1 };

	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	assert_int_equal(apply(md, &cmd), 0);
	reload();
}

static void test_a_topic_comes_back_unchanged(void **state)
{
	struct trash_entry e;
	char key[32];
	uint64_t life;

	assert_int_equal(change(METADATA_TRASH, 't', 0, ""), -EINVAL);
	finalize();
	assert_int_equal(set(md, "t", TOPIC_RETENTION_MS, 77), 0);
	assert_int_equal(APPLY(.kind = METADATA_TRASH, .topic_id = "t", .time_ms = NOW_MS), 0);
	reload();
	life = metadata_applied_index(md);
	assert_null(metadata_find_topic(md, "t"));
	assert_null(metadata_live_topic(md, topic('t')->id));
	assert_null(metadata_live_topic_at(md, 0));
	assert_true(metadata_trash_at(md, 0, &e));
	assert_int_equal(metadata_trash_cnt(md), 1);
	snprintf(key, sizeof(key), "t@%llu", (unsigned long long)life);
	assert_string_equal(e.state->key + 1, key);
	assert_int_equal(e.state->changed_ms, NOW_MS);

	assert_int_equal(change(METADATA_RESTORE, 't', life, "a b"), -EINVAL);
	assert_int_equal(change(METADATA_RESTORE, 't', life, "__consumer_offsets"), -EPERM);
	must(METADATA_RESTORE, 't', life, "u");
	assert_ptr_equal(metadata_find_topic(md, "u"), topic('t'));
	assert_int_equal(topic('t')->own.retention_ms, 77);
	is_shown(md, "u", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	assert_false(metadata_trash_at(md, 0, &e));
}

static void test_a_command_for_an_earlier_life_fails(void **state)
{
	uint64_t first, restored, second;

	finalize();
	assert_int_equal(change(METADATA_PURGE, 't', 0, ""), -ENOENT);
	first = must(METADATA_TRASH, 't', 0, "");
	assert_int_equal(change(METADATA_TRASH, 't', first, ""), -ENOENT);
	assert_int_equal(APPLY(.kind = METADATA_DELETE, .topic_id = "t"), -ENOENT);
	restored = must(METADATA_RESTORE, 't', first, "t");
	assert_int_equal(change(METADATA_PURGE, 't', first, ""), -ENOENT);
	assert_int_equal(change(METADATA_TRASH, 't', 0, ""), -ENOENT);
	second = must(METADATA_TRASH, 't', restored, "");
	assert_int_equal(change(METADATA_PURGE, 't', first, ""), -ENOENT);
	assert_int_equal(change(METADATA_RESTORE, 't', first, "t"), -ENOENT);
	must(METADATA_PURGE, 't', second, "");
	assert_null(topic('t'));
	assert_null(metadata_find_home(md, "t"));
}

static void test_homes_are_unique_and_never_change(void **state)
{
	char home[TOPIC_NAME_MAX + 1];
	uint64_t life;

	finalize();
	life = must(METADATA_TRASH, 't', 0, "");
	/* This topic has the name that the next one would get as its home. */
	snprintf(home, sizeof(home), "t.%llu", (unsigned long long)next_index + 1);
	create_as('a', home);
	create_as('b', "t");
	assert_string_not_equal(metadata_topic_home(topic('b')), home);
	snprintf(home, sizeof(home), "%s", metadata_topic_home(topic('b')));
	create_as('c', home);
	assert_int_equal(change(METADATA_RESTORE, 't', life, "t"), -EEXIST);
	life = must(METADATA_RESTORE, 't', life, "u");
	create_as('d', "v");
	for (const char *id = "tabcd"; *id; id++)
		assert_ptr_equal(metadata_find_home(md, metadata_topic_home(topic(*id))),
				 topic(*id));
	assert_ptr_equal(metadata_find_home(md, "t"), topic('t'));
	assert_null(metadata_find_home(md, "u"));
	must(METADATA_PURGE, 't', must(METADATA_TRASH, 't', life, ""), "");
	assert_null(metadata_find_home(md, "t"));
	assert_string_equal(metadata_topic_home(topic('b')), home);
}

static void test_a_group_is_restored_and_purged(void **state)
{
	uint64_t first, second;
	struct trash_entry e;

	finalize();
	assert_int_equal(APPLY(.kind = METADATA_GROUP_CREATE, .group_id = "g", .name = "a@1 b"), 0);
	first = must(METADATA_GROUP_TRASH, 'g', 0, "");
	assert_null(metadata_find_group(md, "a@1 b"));
	assert_true(metadata_trash_at(md, 0, &e) && !e.topic);
	assert_string_equal(e.on.name, "a@1 b");
	assert_int_equal(APPLY(.kind = METADATA_GROUP_CREATE, .group_id = "h", .name = "a@1 b"), 0);
	assert_int_equal(change(METADATA_GROUP_RESTORE, 'g', first, "a@1 b"), -EEXIST);
	second = must(METADATA_GROUP_TRASH, 'h', 0, "");
	must(METADATA_GROUP_RESTORE, 'g', first, "new");
	assert_string_equal(metadata_find_group(md, "new")->trash.home, "a@1 b");
	assert_int_equal(change(METADATA_GROUP_PURGE, 'g', first, ""), -ENOENT);
	must(METADATA_GROUP_PURGE, 'h', second, "");
	assert_int_equal(metadata_group_cnt(md), 1);
}

static void test_the_version_waits_for_all_registrations(void **state)
{
	assert_int_equal(VERSION(.node = 1, .incarnation = 1, .version = 10), -EINVAL);
	assert_int_equal(VERSION(.version = 9), -EINVAL);
	finalize();
	assert_int_equal(VERSION(.node = MOUNT, .version = 10), 0);
	for (uint32_t node = 3; node; node--) {
		assert_int_equal(VERSION(.version = 11), -EBUSY);
		assert_int_equal(VERSION(.node = node, .incarnation = 1, .version = 11), 0);
		reload();
	}
	assert_int_equal(VERSION(.version = 11), -EBUSY);
	assert_int_equal(VERSION(.node = MOUNT), 0);
	/* A broker that has restarted may run an older release again. */
	joins(md, 2);
	assert_int_equal(VERSION(.version = 11), -EBUSY);
	assert_int_equal(VERSION(.node = 2, .incarnation = 2, .version = 10), 0);
	assert_int_equal(VERSION(.version = 11), -EBUSY);
	assert_int_equal(VERSION(.node = 2, .incarnation = 2, .version = 11), 0);
	assert_int_equal(VERSION(.version = 11), 0);
	finalize();
	assert_int_equal(metadata_version(md), 11);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_topic_comes_back_unchanged),
		TEST(test_a_command_for_an_earlier_life_fails),
		TEST(test_homes_are_unique_and_never_change),
		TEST(test_a_group_is_restored_and_purged),
		TEST(test_the_version_waits_for_all_registrations),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
