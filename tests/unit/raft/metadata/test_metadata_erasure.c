/* Tests when a pending erasure ends. Every command is followed by a snapshot and a restart. */
#include "tests/lib/fixtures/metadata_fixture.h"

static struct metadata *md;

static int run(struct metadata_cmd cmd)
{
	const int err = apply(md, &cmd);
	struct metadata *copy;

	assert_int_equal(metadata_copy(md, &copy), 0);
	metadata_free(md);
	md = copy;
	return err;
}

static void join(uint32_t node, uint64_t incarnation)
{
	assert_int_equal(run((struct metadata_cmd){ .kind = METADATA_JOIN,
						    .node = node,
						    .incarnation = incarnation,
						    .directory_id = { (uint8_t)node } }),
			 0);
}

static const struct metadata_topic *topic(void)
{
	return metadata_find_topic(md, "t");
}

static int change(struct erasure_change erasure, uint32_t node)
{
	return run((struct metadata_cmd){
		.kind = METADATA_ERASE,
		.topic_id = { 1 },
		.node = node,
		.incarnation = node ? metadata_find_broker(md, node)->incarnation : 0,
		.erasure = erasure });
}

static uint64_t begin(void)
{
	assert_int_equal(change((struct erasure_change){ .key.end = 5 }, 0), 0);
	return metadata_applied_index(md);
}

static struct erasure_change report_of(uint32_t node, uint64_t index)
{
	return (struct erasure_change){
		.action = ERASURE_REPORT,
		.index = index,
		.version = metadata_erasure_report(topic(), metadata_find_broker(md, node)).version
	};
}

static void report(uint32_t node, uint64_t index)
{
	assert_int_equal(change(report_of(node, index), node), 0);
}

static int advance(enum erasure_action action, uint64_t index)
{
	return change((struct erasure_change){ .action = action, .index = index }, 0);
}

static void start(bool is_tiered)
{
	md = fresh();
	join(1, 1);
	join(2, 1);
	assert_int_equal(
		run((struct metadata_cmd){
			.kind = METADATA_CREATE_SET,
			.name = "t",
			.topic_id = { 1 },
			.partition_cnt = 1,
			.changes = { { .setting = TOPIC_KEY_INDEX, .num = 1 },
				     { .setting = TOPIC_REMOTE_STORAGE, .num = is_tiered } },
			.change_cnt = 2 }),
		0);
}

static int stop(void **state)
{
	metadata_free(md);
	return 0;
}

static void test_a_report_covers_only_earlier_erasures(void **state)
{
	uint64_t first, second;

	start(false);
	first = begin();
	report(1, UINT64_MAX);
	second = begin();
	report(2, first);
	assert_int_equal(metadata_erasure_cnt(md), 1);
	report(2, second);
	assert_int_equal(metadata_erasure_cnt(md), 1);
	report(1, second);
	assert_int_equal(metadata_erasure_cnt(md), 0);
	assert_non_null(topic()->erasures);
}

static void test_a_restart_ends_a_report(void **state)
{
	uint64_t index;

	start(false);
	index = begin();
	report(1, index);
	join(1, 2);
	report(2, index);
	assert_int_equal(metadata_erasure_cnt(md), 1);
	report(1, index);
	assert_int_equal(metadata_erasure_cnt(md), 0);
}

static void test_a_delayed_report_does_not_undo_a_withdrawal(void **state)
{
	struct erasure_change delayed;

	start(false);
	delayed = report_of(1, begin());
	report(1, 0);
	report(2, delayed.index);
	assert_int_equal(change(delayed, 1), -ESTALE);
	assert_int_equal(metadata_erasure_cnt(md), 1);
}

static void test_objects_are_replaced_after_the_replicas_and_then_swept(void **state)
{
	uint64_t index, generation;

	start(true);
	generation = metadata_tiering(md)->generation;
	index = begin();
	report(1, index);
	assert_int_equal(advance(ERASURE_REPLACED, index), -ESTALE);
	report(2, index);
	assert_int_equal(advance(ERASURE_REPLACED, index), 0);
	report(1, 0);
	report(1, index);
	assert_int_equal(advance(ERASURE_SWEPT, generation + 1), 0);
	assert_int_equal(advance(ERASURE_REPLACED, index), 0);
	assert_int_equal(advance(ERASURE_SWEPT, generation), 0);
	assert_int_equal(metadata_erasure_cnt(md), 1);
	assert_int_equal(advance(ERASURE_SWEPT, generation + 1), 0);
	assert_int_equal(metadata_erasure_cnt(md), 0);
}

static void test_a_removed_broker_is_not_awaited(void **state)
{
	start(false);
	join(3, 1);
	report(1, begin());
	report(2, UINT64_MAX);
	assert_int_equal(
		run((struct metadata_cmd){ .kind = METADATA_DOWN, .node = 3, .incarnation = 1 }),
		0);
	assert_int_equal(metadata_erasure_cnt(md), 1);
	assert_int_equal(run((struct metadata_cmd){ .kind = METADATA_REMOVE, .node = 3 }), 0);
	assert_int_equal(metadata_erasure_cnt(md), 0);
}

static void test_a_rescued_broker_erases_again(void **state)
{
	uint64_t index;

	start(false);
	index = begin();
	report(1, index);
	metadata_rescue(md, (const uint8_t[16]){ 2 }, 1);
	next_index++;
	present_term = metadata_applied_term(md);
	join(1, 1);
	assert_int_equal(metadata_erased_everywhere(md, topic()), 0);
	report(1, index);
	assert_int_equal(metadata_erasure_cnt(md), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_a_report_covers_only_earlier_erasures, stop),
		cmocka_unit_test_teardown(test_a_restart_ends_a_report, stop),
		cmocka_unit_test_teardown(test_a_delayed_report_does_not_undo_a_withdrawal, stop),
		cmocka_unit_test_teardown(
			test_objects_are_replaced_after_the_replicas_and_then_swept, stop),
		cmocka_unit_test_teardown(test_a_removed_broker_is_not_awaited, stop),
		cmocka_unit_test_teardown(test_a_rescued_broker_erases_again, stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
