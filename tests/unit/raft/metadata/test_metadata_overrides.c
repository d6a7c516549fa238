#include "tests/lib/fixtures/metadata_fixture.h"

static unsigned number_of(const char *name)
{
	int idx = override_find(name, strlen(name));

	assert_true(idx >= 0);
	return (unsigned)idx;
}

static struct metadata_cmd set_cmd(uint32_t node, const char *name, int64_t value)
{
	unsigned idx = number_of(name);
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES,
				    .node = node,
				    .override_mask = 1ULL << idx,
				    .overrides.set = 1ULL << idx };

	cmd.overrides.values[idx] = value;
	return cmd;
}

static int set(struct metadata *md, uint32_t node, const char *name, int64_t value)
{
	struct metadata_cmd cmd = set_cmd(node, name, value);

	return apply(md, &cmd);
}

static int64_t get(const struct metadata *md, uint32_t node, const char *name)
{
	return metadata_find_overrides(md, node)->values[number_of(name)];
}

/* A state with the brokers 1 to cnt. */
static struct metadata *with_brokers(enum metadata_kind kind, uint8_t cnt)
{
	struct metadata *md = fresh();

	for (uint8_t node = 1; node <= cnt; node++) {
		const struct metadata_cmd cmd = {
			.kind = kind, .node = node, .directory_id = { node }, .incarnation = 1
		};

		assert_int_equal(apply(md, &cmd), 0);
	}
	return md;
}

/* Replaces the state with its snapshot, and returns the snapshot's version. */
static uint32_t restore(struct metadata **md)
{
	struct buf b = { 0 };
	uint32_t version;

	metadata_encode(*md, &b);
	metadata_free(*md);
	assert_int_equal(metadata_decode(b.data, b.len, md), 0);
	version = le32_load(b.data + 4);
	buf_fini(&b);
	return version;
}

static void test_overrides_survive_a_snapshot_until_they_are_removed(void **state)
{
	struct metadata_cmd clear = { .kind = METADATA_OVERRIDES, .override_mask = OVERRIDE_ALL };
	struct metadata *md = with_brokers(METADATA_JOIN, 2);

	assert_int_equal(set(md, 0, "log.retention.ms", -1), 0);
	assert_int_equal(set(md, 2, "log.retention.ms", 5), 0);
	assert_int_equal(set(md, 2, "log.cleaner.backoff.ms", 6), 0);
	assert_int_equal(set(md, 3, "log.retention.ms", 5), -ENOENT);
	assert_int_equal(restore(&md), 14);
	assert_int_equal(get(md, 0, "log.retention.ms"), -1);
	assert_int_equal(metadata_find_overrides(md, 1)->set, 0);
	assert_int_equal(apply(md, &clear), 0);
	assert_int_equal(restore(&md), 14);
	assert_int_equal(get(md, 2, "log.retention.ms"), 5);
	assert_int_equal(get(md, 2, "log.cleaner.backoff.ms"), 6);
	clear.node = 2;
	assert_int_equal(apply(md, &clear), 0);
	assert_int_equal(restore(&md), 14);
	metadata_free(md);
}

static void test_only_a_single_broker_has_its_own_cleanup_policy(void **state)
{
	struct metadata *md = with_brokers(METADATA_JOIN, 2);

	assert_int_equal(set(md, 1, "log.cleanup.policy", CLEANUP_COMPACT), -EINVAL);
	assert_int_equal(set(md, 1, "log.message.timestamp.type", TIMESTAMP_CREATE), -EINVAL);
	assert_int_equal(set(md, 1, "remote.storage.enable", 1), -EINVAL);
	assert_int_equal(set(md, 0, "log.cleanup.policy", CLEANUP_COMPACT), 0);
	metadata_free(md);
	md = with_brokers(METADATA_BROKER, 1);
	assert_int_equal(set(md, 1, "log.cleanup.policy", CLEANUP_COMPACT), 0);
	metadata_free(md);
}

static void test_a_new_cluster_keeps_the_values_of_its_first_broker(void **state)
{
	const struct metadata_cmd join = {
		.kind = METADATA_JOIN, .node = 1, .directory_id = { 1 }, .incarnation = 2
	};
	struct metadata *md = with_brokers(METADATA_BROKER, 1);

	assert_int_equal(set(md, 1, "log.retention.ms", -1), 0);
	assert_int_equal(apply(md, &join), 0);
	assert_int_equal(get(md, 0, "log.retention.ms"), -1);
	assert_int_equal(metadata_find_overrides(md, 1)->set, 0);
	metadata_free(md);
}

static void test_an_outdated_basis_is_rejected(void **state)
{
	struct metadata_cmd cmd = set_cmd(0, "log.cleanup.policy", CLEANUP_BOTH);
	struct metadata *md = fresh();

	cmd.basis = overrides_basis(metadata_find_overrides(md, 0));
	assert_int_equal(set(md, 0, "log.cleanup.policy", CLEANUP_DELETE), 0);
	assert_int_equal(apply(md, &cmd), -EAGAIN);
	cmd.basis = overrides_basis(metadata_find_overrides(md, 0));
	assert_int_equal(apply(md, &cmd), 0);
	metadata_free(md);
}

static int decode(const struct metadata_cmd *cmd)
{
	struct metadata_cmd again;
	struct buf b = { 0 };
	int err;

	metadata_cmd_encode(cmd, &b);
	err = metadata_cmd_decode(b.data, b.len, &again);
	buf_fini(&b);
	return err;
}

static void test_invalid_and_newer_commands_are_told_apart(void **state)
{
	struct metadata_cmd cmd = set_cmd(0, "log.retention.ms", 0);

	assert_int_equal(decode(&cmd), -EBADMSG);
	cmd = set_cmd(0, "log.retention.ms", 1);
	assert_int_equal(decode(&cmd), 0);
	cmd.override_mask = 0;
	assert_int_equal(decode(&cmd), -EBADMSG);
	cmd.override_mask = cmd.overrides.set = 1ULL << OVERRIDE_CNT;
	assert_int_equal(decode(&cmd), -EPROTONOSUPPORT);
}

static void test_a_rescued_broker_keeps_its_values(void **state)
{
	struct metadata *md = with_brokers(METADATA_JOIN, 3);

	assert_int_equal(set(md, 0, "log.roll.ms", 9), 0);
	for (uint32_t node = 0; node <= 3; node++)
		assert_int_equal(set(md, node, "log.retention.ms", 10 + node), 0);
	metadata_adopt_overrides(md, (const uint8_t[16]){ 2 });
	metadata_rescue(md, cluster_id, 1);
	assert_int_equal(restore(&md), 14);
	assert_int_equal(get(md, 0, "log.retention.ms"), 12);
	assert_int_equal(get(md, 0, "log.roll.ms"), 9);
	metadata_free(md);
}

static struct metadata *finalized_cluster(void)
{
	const struct metadata_cmd cmd = { .kind = METADATA_VERSION,
					  .upgrade.version = SINCE_METADATA_STATIC_SETTINGS };
	struct metadata *md = with_brokers(METADATA_JOIN, 3);

	assert_int_equal(set(md, 3, "log.retention.bytes", 30), 0);
	assert_int_equal(apply(md, &cmd), 0);
	return md;
}

/* The broker reports this setting, and log.sync=false unless that is the setting. */
static void report(struct metadata *md, uint32_t node, const char *name, int64_t value)
{
	struct metadata_cmd cmd = set_cmd(node, name, value);

	cmd.kind = METADATA_STATIC_SETTINGS;
	cmd.overrides.set |= 1U << OVERRIDE_SYNC;
	assert_int_equal(apply(md, &cmd), 0);
}

static int64_t shared(const struct metadata *md, const char *name)
{
	struct broker_overrides all;

	metadata_shared_settings(md, 0, &(struct broker_overrides){ 0 }, true, &all);
	return all.values[number_of(name)];
}

static void test_the_safest_static_value_is_shared(void **state)
{
	static const struct {
		const char *name;
		int64_t a, b, safest;
	} cases[] = {
		{ "log.retention.ms", 5, 7, 7 },
		{ "log.retention.ms", -1, INT64_MAX, -1 },
		{ "log.cleanup.policy", CLEANUP_COMPACT, CLEANUP_DELETE, CLEANUP_NONE },
		{ "log.cleanup.policy", CLEANUP_BOTH, CLEANUP_COMPACT, CLEANUP_COMPACT },
		{ "log.cleanup.policy", CLEANUP_BOTH, CLEANUP_NONE, CLEANUP_NONE },
		{ "log.flush.interval.messages", 1, INT64_MAX, 1 },
		{ "allow.everyone.if.no.acl.found", true, false, false },
		{ "trash.retention.ms", 0, 9, 9 },
		{ "trash.max.partitions", 0, 9, 0 },
		{ "transactional.id.expiration.ms", 5, 7, 7 },
	};
	struct metadata *md = finalized_cluster();

	for (unsigned i = 0; i < 2 * ARRAY_CNT(cases); i++) {
		report(md, 1 + i % 2, cases[i / 2].name, cases[i / 2].a);
		report(md, 2 - i % 2, cases[i / 2].name, cases[i / 2].b);
		assert_int_equal(restore(&md), 16);
		assert_int_equal(shared(md, cases[i / 2].name), cases[i / 2].safest);
	}
	metadata_free(md);
}

static void test_a_cluster_syncs_until_every_broker_has_opted_out(void **state)
{
	const struct metadata_cmd remove = { .kind = METADATA_REMOVE, .node = 3 };
	const struct metadata_cmd down = { .kind = METADATA_DOWN, .node = 3, .incarnation = 1 };
	struct metadata *md = finalized_cluster();

	for (uint32_t node = 1; node <= 3; node++) {
		assert_true(metadata_syncs_by_default(md));
		report(md, node, "log.sync", false);
	}
	assert_false(metadata_syncs_by_default(md));
	report(md, 3, "log.sync", true);
	assert_int_equal(apply(md, &down), 0);
	assert_true(metadata_syncs_by_default(md));
	assert_int_equal(apply(md, &remove), 0);
	assert_false(metadata_syncs_by_default(md));
	metadata_free(md);
}

static void test_an_old_value_of_one_broker_counts_until_it_is_replaced(void **state)
{
	struct metadata *md = finalized_cluster();

	for (uint32_t node = 1; node <= 3; node++)
		report(md, node, "log.retention.bytes", node == 3 ? -1 : 10);
	assert_int_equal(shared(md, "log.retention.bytes"), 30);
	assert_int_equal(set(md, 3, "log.retention.bytes", 5), -EINVAL);
	assert_int_equal(set(md, 0, "log.retention.bytes", 5), 0);
	assert_int_equal(shared(md, "log.retention.bytes"), 5);
	metadata_free(md);
}

static void test_a_rescue_keeps_the_safer_values_of_other_brokers(void **state)
{
	for (uint8_t node = 1; node <= 2; node++) {
		struct metadata *md = finalized_cluster();

		report(md, 1, "log.retention.ms", 5);
		report(md, 2, "log.retention.ms", -1);
		metadata_adopt_overrides(md, (const uint8_t[16]){ node });
		metadata_rescue(md, cluster_id, 1);
		assert_int_equal(get(md, 0, "log.retention.ms"), node == 1 ? -1 : 0);
		metadata_free(md);
	}
}

/* The numbers are part of the disk format. */
static void test_the_numbers_are_stable(void **state)
{
	struct buf names = { 0 };

	for (unsigned i = 0; i < OVERRIDE_CNT; i++)
		buf_printf(&names, "%s ", override_setting(i).name);
	buf_put_u8(&names, 0);
	assert_string_equal(
		(const char *)names.data,
		"log.retention.ms log.retention.bytes log.segment.bytes log.roll.ms "
		"message.max.bytes log.message.timestamp.type log.message.timestamp.before.max.ms "
		"log.message.timestamp.after.max.ms log.index.interval.bytes log.cleanup.policy "
		"log.cleaner.delete.retention.ms log.cleaner.min.cleanable.ratio "
		"log.cleaner.min.compaction.lag.ms log.cleaner.max.compaction.lag.ms "
		"compression.type compression.zstd.level log.cleaner.backoff.ms "
		"log.cleaner.dedupe.buffer.size leader.replication.throttled.rate "
		"follower.replication.throttled.rate "
		"replica.alter.log.dirs.io.max.bytes.per.second "
		"log.flush.interval.messages log.flush.interval.ms log.sync logins "
		"auto.create.topics.enable delete.topic.enable allow.everyone.if.no.acl.found "
		"trash.retention.ms trash.max.disk.percent trash.max.partitions "
		"internal.election.delay.ms offsets.retention.minutes remote.snapshot.retention.ms "
		"transactional.id.expiration.ms log.storage.format remote.storage.enable ");
	buf_fini(&names);
}

/* Release 0.4.0 rejects a command whose flag does not match its value. */
static void test_a_new_compression_type_flags_the_command(void **state)
{
	for (int64_t type = COMPRESSION_NONE; type <= COMPRESSION_LZ4; type++) {
		struct metadata_cmd cmd = set_cmd(type % 2, "compression.type", type);
		struct metadata *md = with_brokers(METADATA_JOIN, 1);
		struct buf b = { 0 };

		metadata_cmd_encode(&cmd, &b);
		assert_int_equal(b.data[0], type > COMPRESSION_ZSTD ? 66 : 2);
		assert_int_equal(apply(md, &cmd), 0);
		assert_int_equal(restore(&md), 14);
		assert_int_equal(metadata_default_compression(md), COMPRESSION_NONE);
		buf_fini(&b);
		metadata_free(md);
	}
}

static void test_the_default_compression_survives_rescue_and_growth(void **state)
{
	struct metadata_cmd cmd = { .kind = METADATA_BROKER,
				    .node = 1,
				    .directory_id = { 1 },
				    .incarnation = 1,
				    .defaults_to_producer = true };
	struct metadata *md = fresh();

	assert_int_equal(apply(md, &cmd), 0);
	cmd.kind = METADATA_JOIN;
	cmd.incarnation++;
	cmd.defaults_to_producer = false;
	assert_int_equal(apply(md, &cmd), 0);
	metadata_rescue(md, cmd.directory_id, 0);
	assert_int_equal(restore(&md), 14);
	assert_int_equal(metadata_default_compression(md), COMPRESSION_PRODUCER);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_overrides_survive_a_snapshot_until_they_are_removed),
		cmocka_unit_test(test_only_a_single_broker_has_its_own_cleanup_policy),
		cmocka_unit_test(test_a_new_cluster_keeps_the_values_of_its_first_broker),
		cmocka_unit_test(test_an_outdated_basis_is_rejected),
		cmocka_unit_test(test_invalid_and_newer_commands_are_told_apart),
		cmocka_unit_test(test_a_rescued_broker_keeps_its_values),
		cmocka_unit_test(test_the_safest_static_value_is_shared),
		cmocka_unit_test(test_a_cluster_syncs_until_every_broker_has_opted_out),
		cmocka_unit_test(test_an_old_value_of_one_broker_counts_until_it_is_replaced),
		cmocka_unit_test(test_a_rescue_keeps_the_safer_values_of_other_brokers),
		cmocka_unit_test(test_the_numbers_are_stable),
		cmocka_unit_test(test_a_new_compression_type_flags_the_command),
		cmocka_unit_test(test_the_default_compression_survives_rescue_and_growth),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
