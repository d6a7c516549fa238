/* Tests the commands of tiered storage: fencing, generations, deleted topics and snapshots. */
#include "tests/lib/fixtures/metadata_fixture.h"

static const uint8_t topic_id[16] = "orders";

static int configure(struct metadata *md, enum topic_setting setting, int64_t num)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .changes = { { .setting = setting, .num = num } },
				    .change_cnt = 1 };

	memcpy(cmd.topic_id, topic_id, 16);
	return apply(md, &cmd);
}

static void join(struct metadata *md, uint32_t node, uint64_t incarnation)
{
	struct metadata_cmd cmd = { .kind = METADATA_JOIN,
				    .node = node,
				    .incarnation = incarnation };

	snprintf((char *)cmd.directory_id, 16, "disk %u", node);
	assert_int_equal(apply(md, &cmd), 0);
}

static const struct metadata_topic *topic(const struct metadata *md)
{
	return metadata_find_topic(md, "orders");
}

static struct metadata *untiered(void)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE, .partition_cnt = 1, .name = "orders" };
	struct metadata *md = fresh();

	join(md, 1, 1);
	join(md, 2, 1);
	memcpy(cmd.topic_id, topic_id, 16);
	assert_int_equal(apply(md, &cmd), 0);
	assert_null(topic(md)->remote);
	return md;
}

static struct metadata *tiered(void)
{
	struct metadata *md = untiered();

	assert_int_equal(configure(md, TOPIC_REMOTE_STORAGE, 1), 0);
	return md;
}

static struct metadata *tiered_by_default(void)
{
	struct metadata_cmd cmd = { .kind = METADATA_OVERRIDES,
				    .override_mask = 1ULL << OVERRIDE_REMOTE_STORAGE,
				    .overrides.set = 1ULL << OVERRIDE_REMOTE_STORAGE,
				    .overrides.values[OVERRIDE_REMOTE_STORAGE] = 1 };
	struct metadata *md = untiered();

	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(metadata_tier_use(md, topic(md)), TIER_USED);
	return md;
}

static struct metadata_cmd command(const struct metadata *md, enum tier_action action)
{
	struct metadata_cmd cmd = { .kind = METADATA_TIER,
				    .tier = { .action = action,
					      .generation = metadata_tiering(md)->generation } };

	if (topic(md) && topic(md)->partitions)
		cmd.tier.epoch = topic(md)->partitions->epoch;
	memcpy(cmd.topic_id, topic_id, 16);
	return cmd;
}

/* An upload that extends the current extent. Each record has 10 bytes. */
static struct metadata_cmd upload(const struct metadata *md, int64_t end)
{
	struct metadata_cmd cmd = command(md, TIER_UPLOAD);
	struct tier_extent *e = &cmd.tier.next.extent;

	*e = topic(md)->remote->extent;
	cmd.tier.previous = e->manifest;
	cmd.tier.previous_end = e->end;
	e->end = end;
	e->end_pos = (uint64_t)end * 10;
	e->manifest.name = (struct tier_name){ .kind = TIER_MANIFEST, .end = end };
	e->manifest.name.stamp.generation = cmd.tier.generation;
	memcpy(e->manifest.name.stamp.incarnation, metadata_cluster_id(md), 16);
	return cmd;
}

static int submit(struct metadata *md, struct metadata_cmd cmd)
{
	return apply(md, &cmd);
}

static void trim(struct metadata *md, int64_t start)
{
	struct metadata_cmd cmd = command(md, TIER_TRIM);
	uint64_t pos = (uint64_t)start * 10;

	cmd.tier.next.extent = (struct tier_extent){
		.start = start, .end = start, .start_pos = pos, .end_pos = pos
	};
	assert_int_equal(apply(md, &cmd), 0);
}

static void sweep(struct metadata *md)
{
	struct metadata_cmd cmd = command(md, TIER_SWEEP);

	cmd.tier.generation++;
	assert_int_equal(apply(md, &cmd), 0);
}

static struct metadata *read_again(struct metadata *md)
{
	struct buf first = { 0 }, second = { 0 };
	struct metadata *ret;

	metadata_encode(md, &first);
	assert_int_equal(metadata_decode(first.data, first.len, &ret), 0);
	metadata_encode(ret, &second);
	assert_int_equal(first.len, second.len);
	assert_memory_equal(first.data, second.data, first.len);
	buf_fini(&first);
	buf_fini(&second);
	metadata_free(md);
	next_index = metadata_applied_index(ret) + 1;
	return ret;
}

static void test_an_upload_is_idempotent_and_needs_the_current_manifest(void **state)
{
	struct metadata *md = tiered();
	struct metadata_cmd first = upload(md, 10), rival = upload(md, 20);

	assert_int_equal(submit(md, first), 0);
	assert_int_equal(submit(md, first), 0);
	assert_int_equal(submit(md, rival), -ESTALE);
	assert_int_equal(submit(md, upload(md, 30)), 0);
	assert_int_equal(submit(md, first), -ESTALE);
	md = read_again(md);
	assert_int_equal(topic(md)->remote->extent.end, 30);
	metadata_free(md);
}

static void test_a_deposed_leader_cannot_commit(void **state)
{
	struct metadata *md = tiered();
	struct metadata_cmd late = upload(md, 10), late_trim = command(md, TIER_TRIM);

	join(md, topic(md)->partitions->leader, 2);
	assert_int_equal(submit(md, late), -ESTALE);
	assert_int_equal(submit(md, late_trim), -ESTALE);
	assert_int_equal(submit(md, upload(md, 10)), 0);
	metadata_free(md);
}

static void test_a_sweep_fences_older_uploads_unless_they_are_reserved(void **state)
{
	struct metadata *md = tiered();
	struct metadata_cmd cmd = upload(md, 10), reserve = command(md, TIER_RESERVE);

	sweep(md);
	assert_int_equal(submit(md, cmd), -ETIME);
	assert_int_equal(submit(md, reserve), -ETIME);
	assert_int_equal(submit(md, command(md, TIER_RESERVE)), 0);
	cmd = upload(md, 10);
	sweep(md);
	md = read_again(md);
	assert_int_equal(submit(md, cmd), 0);
	assert_int_equal(topic(md)->remote->reserved, 0);
	metadata_free(md);
}

static void test_an_upload_never_lowers_the_log_start(void **state)
{
	struct metadata *md = tiered();
	struct metadata_cmd cmd;

	assert_int_equal(submit(md, upload(md, 10)), 0);
	cmd = upload(md, 20);
	trim(md, 5);
	assert_int_equal(submit(md, cmd), 0);
	assert_int_equal(topic(md)->remote->extent.start, 5);
	assert_int_equal(topic(md)->remote->extent.start_pos, 50);
	cmd = upload(md, 30);
	trim(md, 25);
	assert_int_equal(submit(md, cmd), -ESTALE);
	assert_int_equal(topic(md)->remote->extent.end, 25);
	assert_false(tier_extent_has_manifest(&topic(md)->remote->extent));
	metadata_free(md);
}

static void test_a_deleted_topic_stays_until_it_is_forgotten(void **state)
{
	struct metadata *md = tiered();
	struct metadata_cmd cmd = { .kind = METADATA_DELETE }, late = upload(md, 10);

	memcpy(cmd.topic_id, topic_id, 16);
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(submit(md, late), -ENOENT);
	md = read_again(md);
	assert_int_equal(metadata_tiering(md)->deleted_cnt, 1);
	assert_string_equal(metadata_tiering(md)->deleted->name, "orders");
	assert_int_equal(submit(md, command(md, TIER_FORGET)), 0);
	assert_int_equal(metadata_tiering(md)->deleted_cnt, 0);
	metadata_free(md);
}

static void test_compaction_is_rejected_while_there_are_ranges(void **state)
{
	struct metadata *md = tiered();

	assert_int_equal(submit(md, upload(md, 10)), 0);
	assert_int_equal(configure(md, TOPIC_CLEANUP_POLICY, CLEANUP_COMPACT), -EINVAL);
	trim(md, 10);
	assert_int_equal(configure(md, TOPIC_CLEANUP_POLICY, CLEANUP_COMPACT), 0);
	metadata_free(md);
}

static int evict(struct metadata *md, uint64_t to)
{
	struct metadata_cmd cmd = command(md, TIER_EVICT);

	cmd.tier.generation = to;
	return apply(md, &cmd);
}

static void test_an_eviction_and_compaction_exclude_each_other(void **state)
{
	struct metadata *md = tiered_by_default();

	assert_int_equal(submit(md, upload(md, 10)), 0);
	assert_int_equal(evict(md, 5), 0);
	md = read_again(md);
	assert_int_equal(configure(md, TOPIC_CLEANUP_POLICY, CLEANUP_COMPACT), -EINVAL);
	trim(md, 5);
	assert_int_equal(configure(md, TOPIC_CLEANUP_POLICY, CLEANUP_COMPACT), 0);
	assert_int_equal(evict(md, 10), -ECANCELED);
	metadata_free(md);
}

static void test_an_internal_topic_cannot_be_tiered(void **state)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_INTERNAL,
				    .partition_cnt = 1,
				    .name = "__consumer_offsets",
				    .topic_id = "offsets",
				    .changes = { { .setting = TOPIC_REMOTE_STORAGE, .num = 1 } },
				    .change_cnt = 1 };
	struct metadata *md = fresh();

	assert_int_equal(apply(md, &cmd), -EINVAL);
	metadata_free(md);
}

static void test_a_rescue_starts_a_new_incarnation(void **state)
{
	static const uint8_t other[16] = "another cluster";
	struct metadata *md = tiered();
	struct metadata_cmd old;

	assert_int_equal(submit(md, upload(md, 10)), 0);
	assert_int_equal(configure(md, TOPIC_NUM_PARTITIONS, 3), 0);
	old = upload(md, 20);
	metadata_rescue(md, other, 1);
	md = read_again(md);
	present_term = metadata_applied_term(md);
	assert_int_equal(topic(md)->remote[0].extent.end, 10);
	assert_int_equal(topic(md)->remote[2].extent.end, 0);
	assert_int_equal(submit(md, old), -EINVAL);
	assert_int_equal(submit(md, upload(md, 20)), 0);
	assert_int_equal(topic(md)->remote->borrowed_end, 10);
	/* A repair needs to know which of an ancestor's ranges belong to this history. */
	metadata_own_ancestors(md, 0);
	assert_int_equal(topic(md)->remote->borrowed_end, 10);
	metadata_leave_ancestors(md);
	assert_int_equal(topic(md)->remote->borrowed_end, 0);
	metadata_free(md);
}

static void test_golden_bytes(void **state)
{
	static const uint8_t want[75] = { 1,	    37,	      [34] = 9, [42] = 'o',
					  [58] = 4, [59] = 5, [63] = 6, [67] = 7 };
	struct metadata_cmd cmd = { .kind = METADATA_TIER,
				    .time_ms = 9,
				    .topic_id = "o",
				    .partition = 5,
				    .tier = { .action = TIER_SWEEP, .epoch = 6, .generation = 7 } };
	struct buf b = { 0 };

	metadata_cmd_encode(&cmd, &b);
	assert_int_equal(b.len, sizeof(want));
	assert_memory_equal(b.data, want, sizeof(want));
	buf_reset(&b);
	cmd.tier = (struct tier_change){ .action = TIER_UPLOAD,
					 .next = { .extent.end = 1, .oldest = { 2, 3, 4 } },
					 .previous.len = 5,
					 .previous_end = 6 };
	metadata_cmd_encode(&cmd, &b);
	assert_int_equal(b.len, 293);
	assert_memory_equal(((uint8_t[]){ b.data[83], b.data[196], b.data[204], b.data[212],
					  b.data[273], b.data[285] }),
			    "\1\2\3\4\5\6", 6);
	buf_fini(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_upload_is_idempotent_and_needs_the_current_manifest),
		cmocka_unit_test(test_a_deposed_leader_cannot_commit),
		cmocka_unit_test(test_a_sweep_fences_older_uploads_unless_they_are_reserved),
		cmocka_unit_test(test_an_upload_never_lowers_the_log_start),
		cmocka_unit_test(test_a_deleted_topic_stays_until_it_is_forgotten),
		cmocka_unit_test(test_compaction_is_rejected_while_there_are_ranges),
		cmocka_unit_test(test_an_eviction_and_compaction_exclude_each_other),
		cmocka_unit_test(test_an_internal_topic_cannot_be_tiered),
		cmocka_unit_test(test_golden_bytes),
		cmocka_unit_test(test_a_rescue_starts_a_new_incarnation),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
