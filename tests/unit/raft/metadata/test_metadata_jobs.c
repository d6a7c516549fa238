/*
 * Tests the operator's commands: reassign, add, drain and remove. It checks which commands are
 * rejected, and that no replica is dropped before other replicas have its records.
 */
#include "tests/lib/fixtures/metadata_brokers.h"

static int tell(struct metadata *md, enum metadata_kind kind, uint32_t node)
{
	struct metadata_cmd cmd = { .kind = kind, .node = node };

	if (kind == METADATA_ADD)
		snprintf(cmd.address, sizeof(cmd.address), "127.0.0.1:%u", 9000 + node);
	return apply(md, &cmd);
}

static int assign(struct metadata *md, const char *topic, uint32_t a, uint32_t b, uint32_t c)
{
	struct metadata_assign what = { .nodes = { a, b, c } };
	struct metadata_cmd cmd = { .kind = METADATA_ASSIGN, .assign_cnt = 1 };
	struct buf mem;
	int r;

	buf_init(&mem);
	memcpy(what.topic_id, metadata_find_topic(md, topic)->id, 16);
	metadata_put_assign(&mem, &what);
	cmd.assign = mem.data;
	r = apply(md, &cmd);
	buf_fini(&mem);
	return r;
}

static void is_refused(int got, int err, const char *sentence)
{
	assert_int_equal(got, err);
	assert_string_equal(result.sentence, sentence);
}

/* Returns three brokers with the topic t, and a fourth that hosts no replica of it. */
static struct metadata *four(void)
{
	struct metadata *md = three();

	joins(md, 4);
	return md;
}

/* ---- reassign ---- */

static void test_a_replica_goes_when_the_new_one_is_in_sync(void **state)
{
	struct metadata *md = four();
	int32_t epoch = partition(md, "t", 0)->epoch;

	assert_int_equal(assign(md, "t", 1, 4, 3), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1,4,3,2 isr=1,3,2 leaving=2");
	assert_true(partition(md, "t", 0)->epoch > epoch);
	assert_int_equal(snapshot_version(md), 14);
	assert_true(caught_up(md, "t", 4));
	is_shown(md, "t", 0, "leader=1 replicas=1,4,3 isr=1,4,3");
	assert_int_equal(snapshot_version(md), 14);
	metadata_free(md);
}

/* A leader's replica stays until the controller has transferred the leadership. */
static void test_a_leader_goes_when_another_one_leads(void **state)
{
	struct metadata *md = four();

	assert_int_equal(assign(md, "t", 4, 2, 3), 0);
	assert_true(caught_up(md, "t", 4));
	is_shown(md, "t", 0, "leader=1 replicas=4,2,3,1 isr=4,2,3,1 leaving=1");
	assert_int_equal(metadata_preferred(partition(md, "t", 0)), 4);
	assert_int_equal(appoint(md, "t", 4), 0);
	is_shown(md, "t", 0, "leader=4 replicas=4,2,3 isr=4,2,3");
	metadata_free(md);
}

/* A reassignment does not change the number of in-sync replicas required. */
static void test_a_move_leaves_min_insync_as_it_is(void **state)
{
	struct metadata *md = four();
	const struct metadata_topic *t = metadata_find_topic(md, "t");

	joins(md, 5);
	joins(md, 6);
	assert_int_equal(metadata_min_insync(t, 0), 2);
	assert_int_equal(assign(md, "t", 4, 5, 6), 0);
	assert_int_equal(metadata_min_insync(t, 0), 2);
	assert_true(caught_up(md, "t", 4));
	is_shown(md, "t", 0, "leader=1 replicas=4,5,6,1,2 isr=4,1,2 leaving=1,2");
	assert_int_equal(metadata_min_insync(t, 0), 2);
	assert_true(caught_up(md, "t", 5));
	assert_true(caught_up(md, "t", 6));
	assert_int_equal(metadata_min_insync(t, 0), 2);
	assert_int_equal(appoint(md, "t", 4), 0);
	is_shown(md, "t", 0, "leader=4 replicas=4,5,6 isr=4,5,6");
	metadata_free(md);
}

static void test_a_move_is_called_off_by_the_old_list(void **state)
{
	struct metadata *md = four();

	assert_int_equal(assign(md, "t", 4, 2, 3), 0);
	assert_int_equal(assign(md, "t", 1, 2, 3), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	metadata_free(md);
}

/* An old replica that is needed for acknowledged records stays until the new ones are in sync. */
static void test_nothing_goes_while_a_new_replica_is_down(void **state)
{
	struct metadata *md = four();

	assert_int_equal(assign(md, "t", 1, 4, 3), 0);
	goes_down(md, 4);
	goes_down(md, 3);
	is_shown(md, "t", 0, "leader=1 replicas=1,4,3,2 isr=1,2 leaving=2");
	joins(md, 4);
	assert_true(caught_up(md, "t", 4));
	is_shown(md, "t", 0, "leader=1 replicas=1,4,3,2 isr=1,4,2 leaving=2");
	joins(md, 3);
	assert_true(caught_up(md, "t", 3));
	is_shown(md, "t", 0, "leader=1 replicas=1,4,3 isr=1,4,3");
	metadata_free(md);
}

static void test_what_cannot_be_assigned(void **state)
{
	struct metadata *md = four();

	joins(md, 5);
	goes_down(md, 5);
	assert_int_equal(tell(md, METADATA_ADD, 6), 0);
	is_refused(assign(md, "t", 1, 2, 0), -EINVAL,
		   "replication.factor of topic t is 3, but 2 brokers are listed");
	is_refused(assign(md, "t", 1, 2, 9), -ENOENT, "there is no broker 9");
	is_refused(assign(md, "t", 1, 2, 2), -EINVAL, "broker 2 is listed twice");
	is_refused(assign(md, "t", 1, 2, 5), -EINVAL, "broker 5 is down");
	is_refused(assign(md, "t", 1, 2, 6), -EINVAL, "broker 6 has not joined yet");
	assert_int_equal(tell(md, METADATA_DRAIN, 4), 0);
	is_refused(assign(md, "t", 1, 2, 4), -EINVAL, "broker 4 is draining or drained");
	/* A reordering may name a broker that is down, because it already hosts a replica. */
	goes_down(md, 2);
	assert_int_equal(assign(md, "t", 3, 2, 1), 0);
	is_shown(md, "t", 0, "leader=1 replicas=3,2,1 isr=3,1");
	metadata_free(md);
}

static void test_the_number_of_brokers_is_limited(void **state)
{
	struct metadata_cmd add = { .kind = METADATA_ADD, .node = 999, .address = "a:1" };
	struct metadata *md = four();
	char message[SENTENCE_MAX];

	for (uint32_t node = 5; node <= BROKERS_MAX; node++)
		assert_int_equal(tell(md, METADATA_ADD, node), 0);
	assert_int_equal(metadata_check_proposal(md, &add, message), -ENOSPC);
	assert_string_equal(message, "the cluster has reached the limit of 256 brokers");
	assert_int_equal(tell(md, METADATA_REMOVE, 5), 0);
	assert_int_equal(metadata_check_proposal(md, &add, message), 0);
	assert_int_equal(apply(md, &add), 0);
	/* Release 29e0ce5 could commit more, and its commands have no actor. */
	assert_int_equal(tell(md, METADATA_ADD, 1000), 0);
	add = (struct metadata_cmd){
		.kind = METADATA_ADD, .node = 1001, .address = "b:1", .actor.is_known = true
	};
	assert_int_equal(apply(md, &add), -ENOSPC);
	metadata_free(md);
}

/* ---- drain ---- */

static void test_a_drained_broker_gives_its_replicas_to_others(void **state)
{
	struct metadata *md = four();

	assert_int_equal(tell(md, METADATA_DRAIN, 1), 0);
	assert_int_equal(metadata_find_broker(md, 1)->drain_cnt, 1);
	/* The new replica takes the old one's position, and so its share of leadership. */
	is_shown(md, "t", 0, "leader=1 replicas=4,1,2,3 isr=1,2,3 leaving=1");
	create(md, "u", 8);
	assert_int_equal(metadata_kept_cnt(md, 1), 1);
	assert_true(caught_up(md, "t", 4));
	assert_int_equal(appoint(md, "t", 4), 0);
	is_shown(md, "t", 0, "leader=4 replicas=4,2,3 isr=4,2,3");
	assert_int_equal(metadata_kept_cnt(md, 1), 0);
	assert_int_equal(snapshot_version(md), 14);
	/* The broker stays drained across a restart. */
	joins(md, 1);
	assert_int_equal(metadata_find_broker(md, 1)->duty, DUTY_DRAINS);
	metadata_free(md);
}

/* The default replication factor follows the number of brokers. */
static void test_a_drained_one_of_three_leaves_two_replicas(void **state)
{
	struct metadata *md = three();

	assert_int_equal(tell(md, METADATA_DRAIN, 3), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1,2 isr=1,2");
	assert_int_equal(tell(md, METADATA_ADD, 3), 0);
	assert_int_equal(partition(md, "t", 0)->replica_cnt, 3);
	assert_int_equal(partition(md, "t", 0)->leader, 1);
	metadata_free(md);
}

static void test_drains_that_would_leave_too_few(void **state)
{
	struct metadata *md = three();

	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 3), 0);
	is_refused(tell(md, METADATA_DRAIN, 3), -EBUSY,
		   "replication.factor of topic t is 3, but only 2 brokers would be left: lower "
		   "it, or add a broker first");
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 0), 0);
	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 3), 0);
	is_refused(tell(md, METADATA_DRAIN, 3), -EBUSY,
		   "min.insync.replicas of topic t is 3, but only 2 brokers would be left: lower "
		   "it, or add a broker first");
	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 0), 0);
	is_refused(tell(md, METADATA_DRAIN, 9), -ENOENT, "there is no broker 9");
	assert_int_equal(tell(md, METADATA_DRAIN, 3), 0);
	assert_int_equal(tell(md, METADATA_DRAIN, 3), 0);
	assert_int_equal(tell(md, METADATA_DRAIN, 2), 0);
	is_refused(tell(md, METADATA_DRAIN, 1), -EBUSY,
		   "broker 1 is the last broker that can host replicas");
	metadata_free(md);
}

/* ---- add ---- */

static void test_an_added_broker_counts_when_it_has_joined(void **state)
{
	struct metadata *md = no_cluster();

	joins(md, 1);
	joins(md, 2);
	create(md, "t", 1);
	assert_int_equal(tell(md, METADATA_ADD, 3), 0);
	assert_int_equal(partition(md, "t", 0)->replica_cnt, 2);
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 3), -EINVAL);
	assert_int_equal(snapshot_version(md), 14);
	is_refused(tell(md, METADATA_DRAIN, 3), -EINVAL, "broker 3 has not joined yet");
	/* Adding it again can correct a wrong address. */
	assert_int_equal(tell(md, METADATA_ADD, 3), 0);
	joins(md, 3);
	assert_int_equal(partition(md, "t", 0)->replica_cnt, 3);
	assert_int_equal(snapshot_version(md), 14);
	metadata_free(md);
}

static void test_a_number_or_an_address_is_added_once(void **state)
{
	struct metadata *md = three();
	struct metadata_cmd cmd = { .kind = METADATA_ADD, .node = 5, .address = "127.0.0.1:9004" };

	is_refused(tell(md, METADATA_ADD, 2), -EEXIST, "broker 2 is already in the cluster, at ");
	assert_int_equal(tell(md, METADATA_ADD, 4), 0);
	is_refused(apply(md, &cmd), -EEXIST, "127.0.0.1:9004 is already the address of broker 4");
	metadata_free(md);
}

/* ---- remove ---- */

static void test_a_live_broker_is_drained_before_it_is_removed(void **state)
{
	struct metadata *md = four();
	struct metadata_cmd again;

	is_refused(tell(md, METADATA_REMOVE, 3), -EBUSY,
		   "broker 3 is up and hosts replicas of 1 partition: drain it first");
	assert_int_equal(tell(md, METADATA_DRAIN, 3), 0);
	assert_true(caught_up(md, "t", 4));
	assert_int_equal(tell(md, METADATA_REMOVE, 3), 0);
	is_refused(tell(md, METADATA_REMOVE, 3), -ENOENT, "there is no broker 3");
	assert_int_equal(snapshot_version(md), 14);
	/* A removed broker cannot rejoin until it is added again. */
	again = join_cmd(3, "disk");
	is_refused(apply(md, &again), -EPERM,
		   "broker 3 was removed from the cluster: add it first");
	assert_int_equal(tell(md, METADATA_ADD, 3), 0);
	joins(md, 3);
	assert_int_equal(metadata_find_broker(md, 3)->duty, DUTY_KEEPS);
	metadata_free(md);
}

static void test_a_dead_broker_is_replaced_when_it_is_removed(void **state)
{
	struct metadata *md = four();

	goes_down(md, 1);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=2,3");
	assert_int_equal(tell(md, METADATA_REMOVE, 1), 0);
	is_shown(md, "t", 0, "leader=2 replicas=2,3,4 isr=2,3");
	metadata_free(md);
}

static void test_the_only_copy_is_not_removed(void **state)
{
	struct metadata *md = four();

	goes_down(md, 2);
	goes_down(md, 1);
	goes_down(md, 3);
	joins(md, 2);
	joins_after_power_loss(md, 1);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=1,3 marked=1");
	is_refused(tell(md, METADATA_REMOVE, 3), -EBUSY,
		   "only broker 3 has all records of partition 0 of topic t: start it, or discard "
		   "them with elect");
	assert_int_equal(appoint_by(md, METADATA_ELECT, "t", 2), 0);
	assert_int_equal(tell(md, METADATA_REMOVE, 3), 0);
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 1), 0);
	is_shown(md, "t", 0, "leader=2 replicas=2 isr=2");
	goes_down(md, 2);
	is_refused(tell(md, METADATA_REMOVE, 2), -EBUSY,
		   "only broker 2 has all records of partition 0 of topic t: start it, or discard "
		   "them with rmdir and purge");
	metadata_free(md);
}

/* ---- Racks ---- */

static void joins_on(struct metadata *md, uint32_t node, const char *rack)
{
	struct metadata_cmd cmd = join_cmd(node, "disk");

	snprintf(cmd.rack, sizeof(cmd.rack), "%s", rack);
	assert_int_equal(apply(md, &cmd), 0);
}

static unsigned rack_cnt(const struct metadata *md, const struct metadata_partition *p)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < p->replica_cnt; i++) {
		const char *rack = metadata_find_broker(md, p->replicas[i])->rack;
		bool is_new = true;

		for (unsigned k = 0; k < i; k++)
			is_new &= strcmp(metadata_find_broker(md, p->replicas[k])->rack, rack) != 0;
		cnt += is_new;
	}
	return cnt;
}

static void test_replicas_stand_on_different_racks(void **state)
{
	static const char *const RACKS[] = { "a", "a", "a", "b", "b", "c" };
	struct metadata *md = no_cluster();
	unsigned led[NODE_CNT + 1] = { 0 };

	for (uint32_t node = 1; node <= 6; node++)
		joins_on(md, node, RACKS[node - 1]);
	create(md, "t", 30);
	for (uint32_t i = 0; i < 30; i++) {
		assert_int_equal(rack_cnt(md, partition(md, "t", i)), 3);
		led[partition(md, "t", i)->leader]++;
	}
	for (uint32_t node = 1; node <= 6; node++)
		assert_int_equal(led[node], 5);
	/* Replacement replicas are also spread over the racks, as far as possible. */
	assert_int_equal(tell(md, METADATA_DRAIN, 4), 0);
	for (uint32_t i = 0; i < 30; i++)
		assert_true(rack_cnt(md, partition(md, "t", i)) == 3);
	assert_int_equal(tell(md, METADATA_DRAIN, 5), 0);
	create(md, "u", 6);
	for (uint32_t i = 0; i < 6; i++) {
		assert_int_equal(partition(md, "u", i)->replica_cnt, 3);
		assert_int_equal(rack_cnt(md, partition(md, "u", i)), 2);
	}
	metadata_free(md);
}

/* ---- Extended commands ---- */

/* Applies a CONFIG of t that assigns one partition, and changes one setting if num is not 0. */
static int configure(struct metadata *md, enum topic_setting setting, int64_t num,
		     struct metadata_assign what)
{
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .changes = { { .setting = setting, .num = num } },
				    .change_cnt = num != 0,
				    .assign_cnt = 1 };
	struct buf mem = { 0 };
	int r;

	memcpy(cmd.topic_id, metadata_find_topic(md, "t")->id, 16);
	memcpy(what.topic_id, cmd.topic_id, 16);
	metadata_put_assign(&mem, &what);
	cmd.assign = mem.data;
	r = apply(md, &cmd);
	buf_fini(&mem);
	return r;
}

static void test_a_new_partition_follows_its_assignment(void **state)
{
	struct metadata_assign a = { .partition = 1, .nodes = { 4, 3, 1 } };
	struct metadata *md = four();

	goes_down(md, 4);
	is_refused(configure(md, TOPIC_NUM_PARTITIONS, 3, a), -EINVAL,
		   "2 new partitions, but 1 assignments");
	assert_int_equal(configure(md, TOPIC_NUM_PARTITIONS, 2, a), 0);
	is_shown(md, "t", 1, "leader=3 replicas=4,3,1 isr=3,1");
	assert_int_equal(metadata_adding(md, partition(md, "t", 1)), 0);
	is_refused(configure(md, TOPIC_NUM_PARTITIONS, 3, a), -EINVAL,
		   "an assignment is for another partition");
	metadata_free(md);
}

static void test_a_lower_factor_keeps_a_replica_with_all_records(void **state)
{
	struct metadata *md = four();

	assert_int_equal(configure(md, TOPIC_REPLICATION_FACTOR, 1,
				   (struct metadata_assign){ .nodes = { 4 } }),
			 0);
	is_shown(md, "t", 0, "leader=1 replicas=4,1 isr=1 leaving=1");
	assert_int_equal(metadata_adding(md, partition(md, "t", 0)), 1);
	metadata_free(md);
}

static void test_a_cancellation_keeps_the_replicas_that_are_in_sync(void **state)
{
	struct metadata *md = four();
	const struct metadata_topic *t = metadata_find_topic(md, "t");
	struct metadata_assign back = { 0 };

	joins(md, 5);
	assert_false(metadata_revert(md, t, 0, back.nodes));
	assert_int_equal(assign(md, "t", 1, 5, 4), 0);
	assert_true(caught_up(md, "t", 4));
	is_shown(md, "t", 0, "leader=1 replicas=1,5,4,2 isr=1,4,2 leaving=2");
	assert_true(metadata_revert(md, t, 0, back.nodes));
	assert_int_equal(configure(md, 0, 0, back), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1,4,2 isr=1,4,2");
	metadata_free(md);
}

static void test_a_cancellation_restores_the_order_after_a_snapshot(void **state)
{
	const struct metadata_cmd finalize = { .kind = METADATA_VERSION,
					       .upgrade.version = SINCE_FORMER_REPLICAS };
	const uint32_t wanted[FACTOR_MAX] = { 1, 2, 3 };
	struct metadata *md = four(), *loaded = NULL;
	uint32_t nodes[FACTOR_MAX];
	struct buf snapshot = { 0 };

	assert_int_equal(apply(md, &finalize), 0);
	assert_int_equal(assign(md, "t", 3, 2, 4), 0);
	assert_int_equal(assign(md, "t", 2, 4, 3), 0);
	metadata_encode(md, &snapshot);
	assert_int_equal(metadata_decode(snapshot.data, snapshot.len, &loaded), 0);
	assert_true(metadata_revert(loaded, metadata_find_topic(loaded, "t"), 0, nodes));
	assert_memory_equal(nodes, wanted, sizeof(wanted));
	buf_fini(&snapshot);
	metadata_free(loaded);
	metadata_free(md);
}

static void test_a_command_with_an_outdated_revision_fails(void **state)
{
	struct metadata *md = three();
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .changes = { { .setting = TOPIC_PREALLOCATE, .num = 1 } },
				    .change_cnt = 1,
				    .revision = metadata_applied_index(md) };

	memcpy(cmd.topic_id, metadata_find_topic(md, "t")->id, 16);
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(apply(md, &cmd), -ESTALE);
	metadata_free(md);
}

static void test_a_change_with_an_outdated_basis_fails(void **state)
{
	struct metadata *md = three();
	const struct metadata_topic *t = metadata_find_topic(md, "t");
	struct metadata_cmd cmd = { .kind = METADATA_CONFIG,
				    .changes = { { .setting = TOPIC_PREALLOCATE, .num = 1 } },
				    .change_cnt = 1,
				    .basis = metadata_basis(t) };

	memcpy(cmd.topic_id, t->id, 16);
	assert_int_equal(set(md, "t", TOPIC_SEGMENT_MS, 5), 0);
	assert_int_equal(apply(md, &cmd), -EAGAIN);
	assert_int_equal(snapshot_version(md), 14);
	cmd.basis = metadata_basis(t);
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(snapshot_version(md), 14);
	assert_int_equal(set(md, "t", TOPIC_PREALLOCATE, 0), 0);
	assert_int_equal(snapshot_version(md), 14);
	metadata_free(md);
}

/* ---- spread ---- */

static void test_spreading_moves_the_offsets_to_all_brokers(void **state)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_INTERNAL,
				    .name = "__consumer_offsets",
				    .topic_id = "offsets",
				    .partition_cnt = 4 };
	struct metadata *md = four();
	const struct metadata_partition *first;
	unsigned preferred = 0;

	assert_int_equal(apply(md, &cmd), 0);
	first = partition(md, "__consumer_offsets", 0);
	cmd = (struct metadata_cmd){ .kind = METADATA_SPREAD,
				     .topic_id = "offsets",
				     .node = first->leader,
				     .version = UINT32_MAX };
	for (uint32_t i = 0; i < 4; i++)
		cmd.version += (uint32_t)partition(md, "__consumer_offsets", i)->epoch;
	assert_int_equal(apply(md, &cmd), -ESTALE);
	assert_int_equal(assign(md, "__consumer_offsets", 2, 3, 4), -EPERM);
	cmd.version++;
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(apply(md, &cmd), -EEXIST);
	for (uint32_t i = 0; i < 4; i++)
		preferred |= 1U << metadata_preferred(partition(md, "__consumer_offsets", i));
	assert_int_equal(preferred, 0x1e);
	assert_int_equal(assign(md, "__consumer_offsets", 2, 3, 4), 0);
	assert_int_equal(snapshot_version(md), 14);
	metadata_rescue(md, cluster_id, 1);
	assert_false(metadata_is_spread(md));
	assert_int_equal(snapshot_version(md), 14);
	metadata_free(md);
}

static void test_a_request_to_spread_lets_only_the_data_topic_grow(void **state)
{
	struct metadata_cmd offsets = { .kind = METADATA_CREATE_INTERNAL,
					.name = "__consumer_offsets",
					.topic_id = "offsets",
					.partition_cnt = 4 };
	struct metadata_cmd data = { .kind = METADATA_CREATE_INTERNAL,
				     .name = "__topicfs_transaction_data",
				     .topic_id = "data",
				     .partition_cnt = 1 };
	struct metadata_cmd grow = { .kind = METADATA_CONFIG,
				     .topic_id = "data",
				     .changes = { { .setting = TOPIC_NUM_PARTITIONS, .num = 4 } },
				     .change_cnt = 1 };
	struct metadata_cmd request = { .kind = METADATA_BALANCE, .action = BALANCE_SHARD };
	struct metadata *md = four();

	assert_int_equal(apply(md, &offsets), 0);
	assert_int_equal(apply(md, &data), 0);
	assert_int_equal(apply(md, &grow), -EPERM);
	assert_int_equal(apply(md, &request), 0);
	request.action = BALANCE_CANCEL;
	assert_int_equal(apply(md, &request), 0);
	assert_int_equal(snapshot_version(md), 14);
	assert_int_equal(apply(md, &grow), 0);
	assert_int_not_equal(partition(md, data.name, 1)->leader,
			     partition(md, data.name, 2)->leader);
	grow.changes[0].num = 5;
	assert_int_equal(apply(md, &grow), -EPERM);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_replica_goes_when_the_new_one_is_in_sync),
		cmocka_unit_test(test_a_leader_goes_when_another_one_leads),
		cmocka_unit_test(test_a_move_leaves_min_insync_as_it_is),
		cmocka_unit_test(test_a_move_is_called_off_by_the_old_list),
		cmocka_unit_test(test_nothing_goes_while_a_new_replica_is_down),
		cmocka_unit_test(test_what_cannot_be_assigned),
		cmocka_unit_test(test_the_number_of_brokers_is_limited),
		cmocka_unit_test(test_a_drained_broker_gives_its_replicas_to_others),
		cmocka_unit_test(test_a_drained_one_of_three_leaves_two_replicas),
		cmocka_unit_test(test_drains_that_would_leave_too_few),
		cmocka_unit_test(test_an_added_broker_counts_when_it_has_joined),
		cmocka_unit_test(test_a_number_or_an_address_is_added_once),
		cmocka_unit_test(test_a_live_broker_is_drained_before_it_is_removed),
		cmocka_unit_test(test_a_dead_broker_is_replaced_when_it_is_removed),
		cmocka_unit_test(test_the_only_copy_is_not_removed),
		cmocka_unit_test(test_replicas_stand_on_different_racks),
		cmocka_unit_test(test_a_new_partition_follows_its_assignment),
		cmocka_unit_test(test_a_lower_factor_keeps_a_replica_with_all_records),
		cmocka_unit_test(test_a_cancellation_keeps_the_replicas_that_are_in_sync),
		cmocka_unit_test(test_a_cancellation_restores_the_order_after_a_snapshot),
		cmocka_unit_test(test_a_command_with_an_outdated_revision_fails),
		cmocka_unit_test(test_a_change_with_an_outdated_basis_fails),
		cmocka_unit_test(test_spreading_moves_the_offsets_to_all_brokers),
		cmocka_unit_test(test_a_request_to_spread_lets_only_the_data_topic_grow),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
