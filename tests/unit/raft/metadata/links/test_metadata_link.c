/* Tests the commands of links, the states of mirrors, and their snapshots. */
#include "tests/lib/fixtures/metadata_fixture.h"

#define TOPIC_ID "the topic's id.."
#define IDS ((struct word){ TOPIC_ID, 16 })
#define LINK(md, ...) change(md, (struct link_change){ .action = __VA_ARGS__ })

static const struct metadata_link *the_link(const struct metadata *md)
{
	return metadata_find_link(md, "old");
}

static const struct metadata_topic *topic(const struct metadata *md)
{
	return metadata_find_topic(md, "orders");
}

/* Every state must survive a snapshot. */
static void check_snapshot(const struct metadata *md)
{
	struct buf first = { 0 }, second = { 0 };
	struct metadata *copy;

	metadata_encode(md, &first);
	assert_int_equal(metadata_decode(first.data, first.len, &copy), 0);
	metadata_encode(copy, &second);
	assert_int_equal(first.len, second.len);
	assert_memory_equal(first.data, second.data, first.len);
	assert_true(!the_link(md) == !the_link(copy));
	if (topic(md) && topic(md)->mirror)
		assert_int_equal(topic(copy)->mirror->state, topic(md)->mirror->state);
	metadata_free(copy);
	buf_fini(&first);
	buf_fini(&second);
}

static int change(struct metadata *md, struct link_change c)
{
	struct metadata_cmd cmd = { .kind = METADATA_LINK, .name = "old", .link = c };
	int err;

	cmd.link.serial = the_link(md) ? the_link(md)->serial : 0;
	err = apply(md, &cmd);
	check_snapshot(md);
	return err;
}

static int mark(struct metadata *md, enum mirror_mark_kind kind, uint32_t partition,
		int32_t epoch_delta, int64_t end)
{
	struct mirror_mark m = { .partition = partition,
				 .kind = kind,
				 .epoch = topic(md)->partitions[partition].epoch + epoch_delta,
				 .source_epoch = 7,
				 .end = end };
	struct buf marks = { 0 };
	int err;

	memcpy(m.topic_id, TOPIC_ID, 16);
	mirror_mark_put(&marks, &m);
	err = LINK(md, LINK_MARK, .data = { (const char *)marks.data, marks.len });
	buf_fini(&marks);
	return err;
}

static int create_mirror(struct metadata *md, uint64_t version)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .name = "orders",
				    .partition_cnt = 2,
				    .link = { .serial = the_link(md)->serial,
					      .id = version,
					      .data = { "the source's id.\0\1", 18 } } };

	memcpy(cmd.topic_id, TOPIC_ID, 16);
	return apply(md, &cmd);
}

static struct metadata *with_link(void)
{
	struct metadata_cmd join = { .kind = METADATA_JOIN, .node = 1, .directory_id = "disk" };
	struct metadata *md = fresh();

	assert_int_equal(apply(md, &join), 0);
	assert_int_equal(LINK(md, LINK_CREATE), 0);
	assert_int_equal(LINK(md, LINK_SET_STATE, LINK_RUNNING), 0);
	assert_int_equal(LINK(md, LINK_PIN, .id = the_link(md)->version, .text = word_of("A")), 0);
	return md;
}

static struct metadata *with_mirror(void)
{
	struct metadata *md = with_link();

	assert_int_equal(create_mirror(md, the_link(md)->version), 0);
	return md;
}

static void test_the_source_stays_pinned_once_it_has_a_mirror(void **state)
{
	struct metadata *md = with_link();
	uint64_t old = the_link(md)->version;

	assert_int_equal(LINK(md, LINK_PIN, .id = old, .text = word_of("B")), -EAGAIN);
	assert_int_equal(LINK(md, LINK_CONFIGURE, .id = old, .text = word_of("topics=a\n")), 0);
	assert_string_equal(the_link(md)->source, "");
	assert_int_equal(LINK(md, LINK_CONFIGURE, .id = old), -EAGAIN);
	assert_int_equal(LINK(md, LINK_PIN, .id = old, .text = word_of("A")), -EAGAIN);
	assert_int_equal(LINK(md, LINK_PIN, .id = the_link(md)->version, .text = word_of("B")), 0);
	assert_int_equal(create_mirror(md, old), -EAGAIN);
	assert_int_equal(create_mirror(md, the_link(md)->version), 0);
	assert_int_equal(LINK(md, LINK_CONFIGURE, .id = the_link(md)->version), 0);
	assert_string_equal(the_link(md)->source, "B");
	assert_int_equal(topic(md)->mirror->partitions[0].gap_offset, -1);
	assert_int_equal(topic(md)->mirror->partitions[1].gap_offset, 0);
	metadata_free(md);
}

static void test_only_the_current_leader_releases_a_partition(void **state)
{
	struct metadata *md = with_mirror();
	const struct metadata_mirror *m = topic(md)->mirror;

	assert_int_equal(mark(md, MARK_END, 0, 0, 5), 0);
	assert_int_equal(LINK(md, LINK_BEGIN, JOB_FAILOVER, .id = 1, .data = IDS), 0);
	assert_int_equal(mark(md, MARK_END, 0, -1, 6), 0);
	assert_false(m->partitions[0].is_released);
	assert_int_equal(mark(md, MARK_END, 0, 0, 7), 0);
	assert_int_equal(mark(md, MARK_END, 0, 0, 8), 0);
	assert_int_equal(m->partitions[0].end, 7);
	assert_int_equal(m->state, MIRROR_RELEASING);
	assert_int_equal(LINK(md, LINK_SET_STATE, LINK_RUNNING, .data = IDS), -EINVAL);
	assert_int_equal(LINK(md, LINK_DELETE), -EBUSY);
	assert_int_equal(mark(md, MARK_END, 1, 0, 0), 0);
	assert_int_equal(m->state, MIRROR_RELEASED);
	assert_int_equal(LINK(md, LINK_DELETE), 0);
	assert_string_equal(m->source, "A");
	metadata_free(md);
}

static void test_a_job_that_has_ended_releases_nothing(void **state)
{
	struct metadata *md = with_mirror();

	assert_int_equal(LINK(md, LINK_BEGIN, JOB_PROMOTE, .id = 1), 0);
	assert_int_equal(LINK(md, LINK_BEGIN, JOB_CHECK, .id = 2), -EBUSY);
	assert_int_equal(LINK(md, LINK_END, .id = 1, .err = -ECANCELED), 0);
	assert_int_equal(LINK(md, LINK_RELEASE, .id = 1), -ESTALE);
	assert_int_equal(LINK(md, LINK_BEGIN, JOB_PROMOTE, .id = 3), 0);
	assert_int_equal(LINK(md, LINK_RELEASE, .id = 1), -ESTALE);
	assert_int_equal(topic(md)->mirror->state, MIRROR_ACTIVE);
	assert_int_equal(LINK(md, LINK_BEGIN, JOB_FAILOVER, .id = 4), 0);
	assert_int_equal(LINK(md, LINK_END, .id = 3), -ESTALE);
	assert_true(topic(md)->mirror->is_failover);
	metadata_free(md);
}

static void test_only_the_link_adds_partitions(void **state)
{
	struct metadata *md = with_mirror();
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .changes = { { .setting = TOPIC_NUM_PARTITIONS, .num = 3 } },
				    .change_cnt = 1 };
	char message[SENTENCE_MAX];

	memcpy(cmd.topic_id, TOPIC_ID, 16);
	assert_int_equal(metadata_check_proposal(md, &cmd, message), -EPERM);
	cmd.link.is_own = true;
	assert_int_equal(metadata_check_proposal(md, &cmd, message), 0);
	assert_int_equal(apply(md, &cmd), 0);
	assert_false(topic(md)->mirror->partitions[2].is_released);
	check_snapshot(md);
	metadata_free(md);
}

/* Returns a demoted topic whose partition 0 ends at 9, of which the source has 5. */
static struct metadata *with_tail(void)
{
	struct metadata *md = with_mirror();
	const struct word pair = { TOPIC_ID "the source's id.", 32 };

	assert_int_equal(LINK(md, LINK_BEGIN, JOB_FAILOVER, .id = 1), 0);
	assert_int_equal(mark(md, MARK_END, 0, 0, 0) ?: mark(md, MARK_END, 1, 0, 0), 0);
	assert_int_equal(LINK(md, LINK_DEMOTE, .text = word_of("B"), .data = pair), -EBUSY);
	assert_int_equal(LINK(md, LINK_DEMOTE, .text = word_of("A"), .data = pair), 0);
	assert_int_equal(mark(md, MARK_SEAL, 0, 0, (int64_t)topic(md)->mirror->version - 1), 0);
	assert_int_equal(topic(md)->mirror->state, MIRROR_CLOSING);
	assert_int_equal(mark(md, MARK_SEAL, 0, 0, (int64_t)topic(md)->mirror->version), 0);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(mark(md, MARK_END, i, -1, 3), 0);
		assert_int_equal(mark(md, MARK_END, i, 0, i ? 5 : 9), 0);
		assert_int_equal(mark(md, MARK_COPIED, i, 0, 5), 0);
		assert_int_equal(mark(md, MARK_COMMON, i, 0, 5), 0);
	}
	assert_int_equal(topic(md)->mirror->partitions[0].demotion.sealed_end, 9);
	return md;
}

static void test_a_tail_is_cut_only_after_it_is_saved(void **state)
{
	struct metadata *md = with_tail();
	struct metadata_cmd cmd = {
		.kind = METADATA_CREATE_SET,
		.name = "saved",
		.partition_cnt = 2,
		.link = { .kind = MIRROR_SAVING, .serial = the_link(md)->serial, .data = IDS }
	};
	int32_t epoch = topic(md)->partitions[0].epoch;

	memcpy(cmd.topic_id, "the saved one id", 16);
	assert_true(mirror_needs_saving(md, topic(md)));
	assert_int_equal(apply(md, &cmd), 0);
	assert_false(mirror_needs_saving(md, topic(md)));
	for (uint32_t i = 0; i < 2; i++) {
		const struct metadata_topic *saved = metadata_find_topic(md, "saved");
		struct mirror_mark done = { .partition = i,
					    .kind = MARK_DONE,
					    .epoch = saved->partitions[i].epoch };
		struct buf marks = { 0 };

		assert_int_equal(mark(md, MARK_DONE, i, 0, 0), 0);
		assert_int_equal(topic(md)->mirror->state, MIRROR_SEALING);
		memcpy(done.topic_id, saved->id, 16);
		mirror_mark_put(&marks, &done);
		assert_int_equal(
			LINK(md, LINK_MARK, .data = { (const char *)marks.data, marks.len }), 0);
		buf_fini(&marks);
	}
	assert_null(metadata_find_topic(md, "saved")->mirror);
	assert_int_equal(mark(md, MARK_RENEW, 0, 0, 0) ?: mark(md, MARK_DONE, 0, -1, 0), 0);
	assert_int_equal(topic(md)->partitions[0].epoch, epoch + 1);
	assert_int_equal(mark(md, MARK_DONE, 1, 0, 0), 0);
	assert_int_equal(topic(md)->mirror->state, MIRROR_CUTTING);
	assert_int_equal(mark(md, MARK_DONE, 0, 0, 0), 0);
	assert_int_equal(topic(md)->mirror->state, MIRROR_ACTIVE);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_source_stays_pinned_once_it_has_a_mirror),
		cmocka_unit_test(test_only_the_current_leader_releases_a_partition),
		cmocka_unit_test(test_a_job_that_has_ended_releases_nothing),
		cmocka_unit_test(test_only_the_link_adds_partitions),
		cmocka_unit_test(test_a_tail_is_cut_only_after_it_is_saved),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
