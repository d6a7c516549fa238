/* Tests the rebalance planner, the rebalance commands, and placement on hosts. */
#include "raft/metadata/balance.h"
#include "tests/lib/fixtures/metadata_fixture.h"

#include <time.h>

#define NODES_MAX 128U

static struct metadata *md;
static uint64_t dice_state, size_seed; /* size_seed 0: all partitions are empty */
static unsigned hosts[NODES_MAX], racks[NODES_MAX];

static uint32_t dice(uint32_t cnt)
{
	dice_state++;
	return (uint32_t)(hash_xxh3(&dice_state, sizeof(dice_state)) % cnt);
}

/* Rack 0 is none. */
static void joins(uint32_t node, unsigned host, unsigned rack)
{
	struct metadata_cmd cmd = { .kind = METADATA_JOIN, .node = node, .incarnation = 1 };

	hosts[node] = host;
	racks[node] = rack ? rack : NODES_MAX + node;
	snprintf((char *)cmd.directory_id, 16, "disk %u", node);
	snprintf(cmd.address, sizeof(cmd.address), "[fd00::%u]:%u", host, 9000 + node);
	if (rack)
		snprintf(cmd.rack, sizeof(cmd.rack), "rack%u", rack);
	assert_int_equal(apply(md, &cmd), 0);
}

static void creates(uint32_t partition_cnt, unsigned factor)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = partition_cnt,
				    .changes = { { TOPIC_REPLICATION_FACTOR, .num = factor } },
				    .change_cnt = 1 };

	snprintf(cmd.name, sizeof(cmd.name), "topic-%03u", metadata_topic_cnt(md));
	memcpy(cmd.topic_id, cmd.name, 16);
	assert_int_equal(apply(md, &cmd), 0);
}

static int acts(enum balance_action action, uint64_t run)
{
	return apply(md, &(struct metadata_cmd){
				 .kind = METADATA_BALANCE, .action = action, .run = run });
}

/* From 1 to 1024 MiB. Most partitions are small. */
static uint64_t size_of(const struct metadata_topic *t, uint32_t partition)
{
	uint64_t hash = hash_xxh3_seed(t->id, 16, size_seed << 20 | partition);

	return size_seed ? (1 + (hash >> 8) % (2U << hash % 10)) * MIB : 0;
}

static unsigned step_cnt;

static struct balance *plan(void)
{
	const struct metadata_topic *t;
	struct balance *b;

	assert_int_equal(balance_new(md, &b), 0);
	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++)
		for (uint32_t k = 0; k < t->partition_cnt; k++)
			balance_set_bytes(b, t->id, k, size_of(t, k));
	for (step_cnt = 1; !balance_step(b);)
		step_cnt++;
	return b;
}

static unsigned distinct_cnt(const unsigned *places, const uint32_t *nodes, unsigned max)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < max && nodes[i]; i++) {
		unsigned k = 0;

		while (places[nodes[k]] != places[nodes[i]])
			k++;
		cnt += k == i;
	}
	return cnt;
}

/* Starts all moves, and returns the number of replicas that they copy. */
static unsigned executes(const struct balance *b)
{
	unsigned copy_cnt = 0;

	assert_int_equal(acts(BALANCE_START, 0), 0);
	for (uint32_t i = 0; i < balance_move_cnt(b); i++) {
		struct metadata_cmd cmd = { .kind = METADATA_BALANCE,
					    .action = BALANCE_MOVE,
					    .run = metadata_balance(md)->run,
					    .assign_cnt = 1 };
		struct buf assign = { 0 };
		struct balance_move m;

		balance_get_move(b, i, &m);
		assert_true(balance_is_current(md, &m));
		metadata_put_assign(&assign, &m.to);
		cmd.assign = assign.data;
		assert_int_equal(apply(md, &cmd), 0);
		assert_false(balance_is_current(md, &m));
		buf_fini(&assign);
		copy_cnt += m.copy_cnt;
	}
	return copy_cnt;
}

struct range {
	struct balance_load min, max;
};

static struct range range_after(const struct balance *b)
{
	struct range r = { balance_broker_at(b, 0)->after, balance_broker_at(b, 0)->after };
	const struct balance_broker *each;

	for (uint32_t i = 1; (each = balance_broker_at(b, i)); i++) {
		r.min.replicas = MIN(r.min.replicas, each->after.replicas);
		r.max.replicas = MAX(r.max.replicas, each->after.replicas);
		r.min.leaders = MIN(r.min.leaders, each->after.leaders);
		r.max.leaders = MAX(r.max.leaders, each->after.leaders);
		r.min.bytes = MIN(r.min.bytes, each->after.bytes);
		r.max.bytes = MAX(r.max.bytes, each->after.bytes);
	}
	return r;
}

/* Every partition uses as many of these places as it can. */
static void assert_spread(const unsigned *places, unsigned place_cnt)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(md, i)); i++) {
		for (uint32_t k = 0; k < t->partition_cnt; k++) {
			const struct metadata_partition *p = &t->partitions[k];
			uint32_t nodes[REPLICA_MAX] = { 0 };
			unsigned cnt = 0;

			for (unsigned r = 0; r < p->replica_cnt; r++)
				if (!(p->leaving >> r & 1))
					nodes[cnt++] = p->replicas[r];
			assert_int_equal(distinct_cnt(places, nodes, cnt), MIN(cnt, place_cnt));
		}
	}
}

static int setup(void **state)
{
	md = fresh();
	size_seed = 0;
	return 0;
}

static int teardown(void **state)
{
	metadata_free(md);
	return 0;
}

static void test_a_new_broker_gets_its_share_of_each_topic_and_nothing_else_moves(void **state)
{
	unsigned moved[4] = { 0 };
	struct balance *b;
	struct range r;

	for (uint32_t node = 1; node <= 3; node++)
		joins(node, 1, 0);
	for (unsigned i = 0; i < 4; i++)
		creates(14, 3);
	joins(4, 1, 0);
	b = plan();
	r = range_after(b);
	assert_true(r.min.replicas == 42 && r.max.replicas == 42);
	assert_true(r.min.leaders == 14 && r.max.leaders == 14);
	assert_int_equal(executes(b), 42);
	for (unsigned i = 0; i < 4; i++) {
		for (uint32_t k = 0; k < 14; k++)
			moved[i] += metadata_topic_at(md, i)->partitions[k].leaving != 0;
		assert_in_range(moved[i], 7, 13);
	}
	balance_free(b);
}

/* Hosts and racks are either unconstrained, or one of the two is. */
static void check_random_cluster(uint64_t seed)
{
	unsigned old_cnt, cnt, place_cnt, mode;
	const struct balance_broker *each;
	struct balance *b, *again;
	struct range r;

	dice_state = seed << 32;
	size_seed = dice(3) ? seed : 0;
	old_cnt = 5 + dice(5);
	cnt = old_cnt + dice(8);
	place_cnt = 1 + dice(5);
	mode = dice(3);
	for (uint32_t node = 1; node <= cnt; node++) {
		unsigned place = node + place_cnt > cnt ? cnt - node + 1 : 1 + dice(place_cnt);

		joins(node, mode == 1 ? place : node, mode == 2 ? place : 0);
		for (unsigned i = node == old_cnt ? 3 + dice(4) : 0; i > 0; i--)
			creates(60 + dice(60), 1 + dice(mode ? 4 : 3));
	}
	b = plan();
	r = range_after(b);
	executes(b);
	if (mode) {
		assert_spread(mode == 1 ? hosts : racks, place_cnt);
	} else {
		assert_in_range(r.max.replicas - r.min.replicas, 0, 1);
		assert_in_range(r.max.leaders - r.min.leaders, 0, 2 + r.max.leaders / 10);
		assert_in_range(r.max.bytes - r.min.bytes, 0, r.max.bytes / 4);
	}
	again = plan();
	assert_int_equal(balance_move_cnt(again), 0);
	for (uint32_t i = 0; (each = balance_broker_at(b, i)); i++)
		assert_memory_equal(&each->after, &balance_broker_at(again, i)->before,
				    sizeof(each->after));
	balance_free(again);
	balance_free(b);
}

static void test_a_plan_reaches_the_goals_and_leaves_nothing_to_do(void **state)
{
	for (uint64_t seed = 1; seed <= 150; seed++) {
		metadata_free(md);
		md = fresh();
		check_random_cluster(seed);
	}
}

static void test_five_replicas_stay_within_the_limit_of_a_move(void **state)
{
	struct balance *b;

	for (uint32_t node = 1; node <= 40; node++) {
		joins(node, node, 0);
		if (node == 5)
			creates(20, 5);
	}
	b = plan();
	assert_int_equal(executes(b), 20 * (REPLICA_MAX - 5));
	balance_free(b);
}

/* Three racks of unequal size are a hard case: most pairs of brokers can exchange nothing. */
static unsigned steps_for(unsigned topic_cnt)
{
	struct balance *b;
	clock_t began;

	metadata_free(md);
	md = fresh();
	size_seed = 1;
	for (uint32_t node = 1; node <= 100; node++) {
		joins(node, node, node <= 90 ? 1 + node % 3 : 1);
		for (unsigned i = 0; node == 90 && i < topic_cnt; i++)
			creates(10000, 3);
	}
	began = clock();
	b = plan();
	print_message("# %u partitions: %u moves in %u steps and %ld ms\n", topic_cnt * 10000,
		      balance_move_cnt(b), step_cnt, (clock() - began) / (CLOCKS_PER_SEC / 1000));
	balance_free(b);
	return step_cnt;
}

static void test_the_work_grows_with_the_partitions(void **state)
{
	unsigned few = steps_for(1);

	assert_in_range(steps_for(5), few, 8 * few);
}

static void reloads(void)
{
	struct buf snapshot = { 0 };

	metadata_encode(md, &snapshot);
	metadata_free(md);
	assert_int_equal(metadata_decode(snapshot.data, snapshot.len, &md), 0);
	buf_fini(&snapshot);
}

static void test_only_the_current_run_can_move_or_finish(void **state)
{
	uint64_t run;

	joins(1, 1, 0);
	assert_int_equal(acts(BALANCE_MOVE, 0), -ESTALE);
	assert_int_equal(acts(BALANCE_START, 0), 0);
	run = metadata_balance(md)->run;
	reloads();
	assert_int_equal(acts(BALANCE_MOVE, run), 0);
	assert_int_equal(acts(BALANCE_CANCEL, 0), 0);
	assert_int_equal(acts(BALANCE_MOVE, run), -ESTALE);
	assert_int_equal(acts(BALANCE_START, 0), 0);
	assert_int_equal(acts(BALANCE_FINISH, run), -ESTALE);
	assert_int_equal(acts(BALANCE_FINISH, metadata_balance(md)->run), 0);
	reloads();
}

static void test_new_partitions_and_drains_avoid_a_used_host(void **state)
{
	for (uint32_t node = 1; node <= 12; node++)
		joins(node, 1 + (node - 1) / 4, 0);
	assert_int_equal(acts(BALANCE_SPREAD_HOSTS, 0), 0);
	reloads();
	creates(120, 3);
	creates(120, 2);
	creates(120, 4);
	assert_spread(hosts, 3);
	assert_int_equal(apply(md, &(struct metadata_cmd){ .kind = METADATA_DRAIN, .node = 2 }), 0);
	assert_spread(hosts, 3);
}

/* An old log must give the placement that it gave when it was written. */
static void test_hosts_are_ignored_until_the_log_says_otherwise(void **state)
{
	static const uint32_t neighbors[] = { 1, 2, 3 };

	for (uint32_t node = 1; node <= 12; node++)
		joins(node, 1 + (node - 1) / 4, 0);
	creates(1, 3);
	assert_memory_equal(metadata_topic_at(md, 0)->partitions[0].replicas, neighbors,
			    sizeof(neighbors));
}

#define EACH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		EACH(test_a_new_broker_gets_its_share_of_each_topic_and_nothing_else_moves),
		EACH(test_a_plan_reaches_the_goals_and_leaves_nothing_to_do),
		EACH(test_five_replicas_stay_within_the_limit_of_a_move),
		EACH(test_the_work_grows_with_the_partitions),
		EACH(test_only_the_current_run_can_move_or_finish),
		EACH(test_new_partitions_and_drains_avoid_a_used_host),
		EACH(test_hosts_are_ignored_until_the_log_says_otherwise),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
