/* Tests the metadata of a broker that is rescued from a cluster, and growing a new cluster. */
#include "tests/lib/fixtures/metadata_fixture.h"

static void joins(struct metadata *md, uint32_t node, uint64_t incarnation)
{
	struct metadata_cmd cmd = { .kind = METADATA_JOIN,
				    .node = node,
				    .incarnation = incarnation };

	snprintf((char *)cmd.directory_id, 16, "disk %u", node);
	assert_int_equal(apply(md, &cmd), 0);
}

static void create(struct metadata *md, const char *name)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE, .partition_cnt = 2, .mode = 0750 };

	snprintf((char *)cmd.topic_id, 16, "%s", name);
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	assert_int_equal(apply(md, &cmd), 0);
}

/* Returns a cluster of two brokers in which a topic's leader has changed that many times. */
static struct metadata *cluster(unsigned changes)
{
	struct metadata *md = fresh();

	present_term = 1;
	joins(md, 1, 1);
	joins(md, 2, 1);
	create(md, "orders");
	for (unsigned i = 0; i < changes; i++)
		joins(md, 1 + i % 2, 2 + i / 2);
	return md;
}

/* Encodes and decodes the metadata, as a restart does. */
static struct metadata *read_again(struct metadata *md)
{
	struct metadata *ret;
	struct buf b;

	buf_init(&b);
	metadata_encode(md, &b);
	assert_int_equal(metadata_decode(b.data, b.len, &ret), 0);
	buf_fini(&b);
	metadata_free(md);
	next_index = metadata_applied_index(ret) + 1;
	return ret;
}

static void test_topics_stay_and_brokers_go(void **state)
{
	static const uint8_t other[16] = "another cluster";
	struct metadata *md = cluster(0);
	uint64_t index = metadata_applied_index(md);

	metadata_rescue(md, other, 1);
	md = read_again(md);
	assert_memory_equal(metadata_cluster_id(md), other, 16);
	assert_int_equal(metadata_applied_index(md), index + 1);
	assert_false(metadata_is_cluster(md));
	assert_int_equal(metadata_members(md)->cnt, 0);
	assert_null(metadata_broker_at(md, 0));
	assert_int_equal(metadata_find_topic(md, "orders")->mode, 0750);
	assert_null(metadata_find_topic(md, "orders")->partitions);
	metadata_free(md);
}

/* Epochs never decrease, even if they were above the term or a log has a higher one. */
static void test_a_cluster_grows_from_it(void **state)
{
	struct metadata *md = cluster(10);
	int32_t epoch = metadata_find_topic(md, "orders")->partitions[0].epoch;
	const struct metadata_partition *p;

	assert_true(epoch > 1);
	metadata_rescue(md, cluster_id, 1);
	md = read_again(md);
	assert_true(metadata_applied_term(md) >= (uint64_t)epoch);
	metadata_rescue(md, cluster_id, 70);
	md = read_again(md);
	assert_int_equal(metadata_applied_term(md), 70);

	present_term = 71;
	joins(md, 2, 1);
	joins(md, 3, 1);
	for (unsigned i = 0; i < 2; i++) {
		p = &metadata_find_topic(md, "orders")->partitions[i];
		assert_int_equal(p->leader, 2);
		assert_true(p->epoch >= 71);
		assert_int_equal(p->replica_cnt, 2);
	}
	assert_int_equal(metadata_broker_at(md, 0)->node, 2);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_topics_stay_and_brokers_go),
		cmocka_unit_test(test_a_cluster_grows_from_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
