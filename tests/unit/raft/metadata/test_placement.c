/*
 * Tests replica and leader placement in a large cluster: 100 brokers in 10 racks, with 10,000
 * partitions.
 */
#include "tests/lib/fixtures/metadata_fixture.h"

#include <time.h>

#define BROKERS 100U
#define RACK_SIZE 10U
#define TOPICS 100U
#define PARTITIONS 100U /* per topic */
#define ALL (TOPICS * PARTITIONS)

static struct metadata *md;

static void joins(uint32_t node)
{
	struct metadata_cmd cmd = { .kind = METADATA_JOIN, .node = node, .incarnation = 1 };

	snprintf((char *)cmd.directory_id, 16, "disk %u", node);
	snprintf(cmd.rack, sizeof(cmd.rack), "rack%u", (node - 1) / RACK_SIZE);
	assert_int_equal(apply(md, &cmd), 0);
}

static void goes_down(uint32_t node)
{
	struct metadata_cmd cmd = { .kind = METADATA_DOWN, .node = node, .incarnation = 1 };

	assert_int_equal(apply(md, &cmd), 0);
}

static int setup(void **state)
{
	md = fresh();
	for (uint32_t node = 1; node <= BROKERS; node++)
		joins(node);
	for (unsigned i = 0; i < TOPICS; i++) {
		struct metadata_cmd cmd = { .kind = METADATA_CREATE, .partition_cnt = PARTITIONS };

		snprintf((char *)cmd.topic_id, 16, "topic %u", i);
		snprintf(cmd.name, sizeof(cmd.name), "topic-%u", i);
		assert_int_equal(apply(md, &cmd), 0);
	}
	return 0;
}

static int teardown(void **state)
{
	metadata_free(md);
	return 0;
}

/* Leader and replica counts, indexed by node ID. */
struct load {
	unsigned leads[BROKERS + 1], keeps[BROKERS + 1];
	unsigned leaderless, read_only; /* partitions */
};

static struct load load(void)
{
	struct load ret = { 0 };

	for (unsigned i = 0; i < TOPICS; i++) {
		const struct metadata_topic *t = metadata_topic_at(md, i);

		for (unsigned k = 0; k < PARTITIONS; k++) {
			const struct metadata_partition *p = &t->partitions[k];
			unsigned live = 0;

			for (unsigned r = 0; r < p->replica_cnt; r++) {
				ret.keeps[p->replicas[r]]++;
				live += metadata_find_broker(md, p->replicas[r])->is_live;
			}
			ret.leads[p->leader]++;
			ret.leaderless += !p->leader;
			ret.read_only += live < metadata_min_insync(t, k);
		}
	}
	return ret;
}

static void bounds(const unsigned *v, unsigned *ret_min, unsigned *ret_max)
{
	*ret_min = UINT32_MAX;
	*ret_max = 0;
	for (uint32_t node = 1; node <= BROKERS; node++) {
		if (!metadata_find_broker(md, node)->is_live)
			continue;
		*ret_min = MIN(*ret_min, v[node]);
		*ret_max = MAX(*ret_max, v[node]);
	}
}

static int64_t now_us(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000000LL + ts.tv_nsec / 1000;
}

static void tell(const char *what, const struct load *l)
{
	unsigned min, max;

	bounds(l->leads, &min, &max);
	print_message("# %s: a broker leads %u to %u of %u partitions; %u have no leader, %u take "
		      "no appends\n",
		      what, min, max, ALL, l->leaderless, l->read_only);
}

static void test_all_have_the_same_share(void **state)
{
	struct load l = load();
	unsigned min, max;

	tell("100 brokers", &l);
	bounds(l.leads, &min, &max);
	assert_int_equal(min, ALL / BROKERS);
	assert_int_equal(max, ALL / BROKERS);
	bounds(l.keeps, &min, &max);
	assert_true(min >= 3 * ALL / BROKERS * 9 / 10 && max <= 3 * ALL / BROKERS * 11 / 10);
}

/* A dead broker's leaderships spread over many brokers, and all partitions stay writable. */
static void test_the_death_of_one_is_spread(void **state)
{
	struct load before = load(), after;
	unsigned heirs = 0, most = 0;
	int64_t began_us = now_us();

	goes_down(42);
	print_message("# its death is applied in %lld us\n", (long long)(now_us() - began_us));
	after = load();
	tell("one dead", &after);
	for (uint32_t node = 1; node <= BROKERS; node++) {
		if (after.leads[node] <= before.leads[node])
			continue;
		heirs++;
		most = MAX(most, after.leads[node] - before.leads[node]);
	}
	print_message("# %u others lead what it led, %u partitions more at most\n", heirs, most);
	assert_int_equal(after.leaderless, 0);
	assert_int_equal(after.read_only, 0);
	assert_int_equal(after.leads[42], 0);
	assert_true(most <= before.leads[42] / 20);
}

static void test_the_death_of_a_rack(void **state)
{
	struct load l;

	for (uint32_t node = 1; node <= RACK_SIZE; node++)
		goes_down(node);
	l = load();
	tell("a rack dead", &l);
	/* Partitions without a replica in that rack are unaffected. */
	assert_true(l.leaderless <= l.read_only);
	assert_true(l.read_only <= ALL * RACK_SIZE / BROKERS);
}

#define EACH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		EACH(test_all_have_the_same_share),
		EACH(test_the_death_of_one_is_spread),
		EACH(test_the_death_of_a_rack),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
