/* Tests which voters a cluster can lose and still have a quorum. */
#include "daemon/cluster/cluster.h"
#include "tests/lib/fixtures/metadata_brokers.h"

/* Returns metadata with brokers 1 to 4, of which the first cnt are voters. */
static struct metadata *voting(unsigned cnt)
{
	struct metadata_cmd cmd = { .kind = METADATA_MEMBERS, .members.cnt = 4 };
	struct metadata *md = no_cluster();

	for (uint32_t node = 1; node <= 4; node++) {
		joins(md, node);
		cmd.members.v[node - 1].id = (uint64_t)node << 32 | 7;
		cmd.members.v[node - 1].votes = node <= cnt;
	}
	assert_int_equal(apply(md, &cmd), 0);
	return md;
}

static void test_who_is_needed_for_a_majority_stays(void **state)
{
	struct metadata *md = voting(3);

	assert_true(cluster_can_spare(md, 1));
	goes_down(md, 3);
	/* Only one of the voters 1 and 3 would be up, which is not a majority. */
	assert_false(cluster_can_spare(md, 2));
	assert_true(cluster_can_spare(md, 3));
	/* Broker 4 is not a voter. */
	assert_true(cluster_can_spare(md, 4));
	metadata_free(md);
}

static void test_one_of_two_can_go(void **state)
{
	struct metadata *md = voting(2);

	assert_true(cluster_can_spare(md, 1));
	assert_true(cluster_can_spare(md, 2));
	goes_down(md, 2);
	assert_false(cluster_can_spare(md, 1));
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_who_is_needed_for_a_majority_stays),
		cmocka_unit_test(test_one_of_two_can_go),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
