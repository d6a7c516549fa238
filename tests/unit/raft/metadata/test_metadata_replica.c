/* Tests how each cluster event changes the replicas and the leader of a partition. */
#include "raft/metadata/metadata_state.h"
#include "tests/lib/fixtures/metadata_brokers.h"

/* ---- From one broker to several ---- */

static void test_a_single_broker_places_nothing(void **state)
{
	struct metadata *md = no_cluster();
	struct metadata_cmd cmd = join_cmd(1, "disk");

	cmd.kind = METADATA_BROKER;
	assert_int_equal(apply(md, &cmd), 0);
	create(md, "t", 1);
	assert_null(metadata_find_topic(md, "t")->partitions);
	assert_false(metadata_is_cluster(md));
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 1), 0);
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 2), -EINVAL);
	assert_string_equal(result.sentence, "replication.factor cannot be 2: there is 1 broker");
	assert_int_equal(snapshot_version(md), 14);
	metadata_free(md);
}

static void test_the_first_to_join_has_everything(void **state)
{
	struct metadata *md = no_cluster();
	struct metadata_cmd cmd = join_cmd(1, "disk");

	cmd.kind = METADATA_BROKER;
	assert_int_equal(apply(md, &cmd), 0);
	create(md, "old", 2);
	present_term = 7;
	joins(md, 1);
	assert_true(metadata_is_cluster(md));
	is_shown(md, "old", 0, "leader=1 replicas=1 isr=1");
	is_shown(md, "old", 1, "leader=1 replicas=1 isr=1");
	/* Its existing records have lower terms as their epochs. */
	assert_int_equal(partition(md, "old", 1)->epoch, 7);
	assert_int_equal(snapshot_version(md), 14);
	/* There is no way back to a single broker, because epochs no longer equal terms. */
	cmd.incarnation = ++incarnations[1];
	assert_int_equal(apply(md, &cmd), -EINVAL);
	assert_string_equal(result.sentence, "this data directory belongs to a cluster of 1 "
					     "brokers: start the broker with --listen");
	metadata_free(md);
}

static void test_new_brokers_get_replicas_up_to_three(void **state)
{
	struct metadata *md = no_cluster();
	struct metadata_partition before;

	joins(md, 1);
	create(md, "t", 1);
	before = *partition(md, "t", 0);
	joins(md, 2);
	is_shown(md, "t", 0, "leader=1 replicas=1,2 isr=1");
	assert_true(partition(md, "t", 0)->epoch > before.epoch);
	assert_true(partition(md, "t", 0)->version > before.version);
	joins(md, 3);
	joins(md, 4);
	assert_int_equal(partition(md, "t", 0)->replica_cnt, 3);
	assert_int_equal(partition(md, "t", 0)->in_sync,
			 metadata_find_topic(md, "t")->partitions->joined);
	assert_int_equal(partition(md, "t", 0)->leader, 1);
	metadata_free(md);
}

/* Otherwise, the first broker would lead all partitions forever. */
static void test_new_brokers_are_preferred_for_their_share(void **state)
{
	struct metadata *md = no_cluster();
	unsigned preferred[4] = { 0 };

	joins(md, 1);
	create(md, "t", 12);
	joins(md, 2);
	joins(md, 3);
	for (uint32_t i = 0; i < 12; i++) {
		assert_int_equal(partition(md, "t", i)->leader, 1);
		preferred[partition(md, "t", i)->replicas[0]]++;
	}
	for (uint32_t node = 1; node <= 3; node++)
		assert_int_equal(preferred[node], 4);
	metadata_free(md);
}

/* A replica that is still catching up is ignored, so growth never makes a topic read-only. */
static void test_more_than_half_of_the_finished_replicas_must_be_in_sync(void **state)
{
	struct metadata *md = no_cluster();
	const struct metadata_topic *t;

	joins(md, 1);
	create(md, "t", 1);
	t = metadata_find_topic(md, "t");
	joins(md, 2);
	joins(md, 3);
	assert_int_equal(metadata_min_insync(t, 0), 1);
	assert_true(caught_up(md, "t", 2));
	assert_int_equal(metadata_min_insync(t, 0), 2);
	assert_true(caught_up(md, "t", 3));
	assert_int_equal(metadata_min_insync(t, 0), 2);
	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 3), 0);
	assert_int_equal(metadata_min_insync(t, 0), 3);
	metadata_free(md);
}

/* ---- Placement ---- */

static void test_leaders_and_replicas_are_spread(void **state)
{
	struct metadata *md = no_cluster();
	unsigned led[5] = { 0 }, kept[5] = { 0 };

	for (uint32_t node = 1; node <= 4; node++)
		joins(md, node);
	create(md, "a", 5);
	create(md, "b", 3);
	assert_int_equal(set(md, "b", TOPIC_NUM_PARTITIONS, 7), 0);
	for (uint32_t i = 0; i < 12; i++) {
		const struct metadata_partition *p =
			i < 5 ? partition(md, "a", i) : partition(md, "b", i - 5);

		led[p->leader]++;
		for (unsigned k = 0; k < p->replica_cnt; k++)
			kept[p->replicas[k]]++;
	}
	for (uint32_t node = 1; node <= 4; node++) {
		assert_int_equal(led[node], 3);
		assert_int_equal(kept[node], 9);
	}
	/* The dead broker's leaderships are spread evenly, too. */
	goes_down(md, 1);
	memset(led, 0, sizeof(led));
	for (uint32_t i = 0; i < 12; i++)
		led[i < 5 ? partition(md, "a", i)->leader : partition(md, "b", i - 5)->leader]++;
	for (uint32_t node = 2; node <= 4; node++)
		assert_int_equal(led[node], 4);
	metadata_free(md);
}

static void test_dead_brokers_get_replicas_that_are_not_in_sync(void **state)
{
	struct metadata *md = three();

	goes_down(md, 2);
	create(md, "u", 3);
	is_shown(md, "u", 0, "leader=3 replicas=2,3,1 isr=3,1");
	is_shown(md, "u", 1, "leader=3 replicas=3,1,2 isr=3,1");
	is_shown(md, "u", 2, "leader=1 replicas=1,3,2 isr=1,3");
	/* If no broker is alive, all replicas are in sync, because no record exists yet. */
	goes_down(md, 1);
	goes_down(md, 3);
	create(md, "v", 1);
	assert_int_equal(partition(md, "v", 0)->leader, 0);
	assert_int_equal(partition(md, "v", 0)->in_sync, 7);
	metadata_free(md);
}

static void test_the_factor_can_be_changed(void **state)
{
	struct metadata *md = three();
	struct metadata_partition before;

	joins(md, 4);
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 5), -EINVAL);
	assert_string_equal(result.sentence, "replication.factor cannot be 5: there are 4 brokers");
	before = *partition(md, "t", 0);
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 4), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3,4 isr=1,2,3");
	assert_true(partition(md, "t", 0)->epoch > before.epoch);
	assert_int_equal(appoint(md, "t", 3), 0);
	/* The last replicas are dropped, except for the leader. */
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 2), 0);
	is_shown(md, "t", 0, "leader=3 replicas=1,3 isr=1,3");
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 1), 0);
	is_shown(md, "t", 0, "leader=3 replicas=3 isr=3");
	/* Back to the default. */
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 0), 0);
	assert_int_equal(partition(md, "t", 0)->replica_cnt, 3);
	metadata_free(md);
}

static void test_replicas_that_are_needed_stay_until_others_are_in_sync(void **state)
{
	struct metadata *md = three();

	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 2), 0);
	assert_true(lags(md, "t", 2));
	assert_int_equal(set(md, "t", TOPIC_REPLICATION_FACTOR, 1), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1,3 isr=1,3");
	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 1), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1 isr=1");
	metadata_free(md);
}

/* ---- Broker failures and restarts ---- */

static void test_leadership_moves_when_a_session_ends(void **state)
{
	struct metadata *md = three();
	struct metadata_cmd late = { .kind = METADATA_DOWN, .node = 1, .incarnation = 1 };
	struct metadata_partition before = *partition(md, "t", 0);

	goes_down(md, 1);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=2,3");
	assert_true(partition(md, "t", 0)->epoch > before.epoch);
	/* Two replicas are required, so the ISR does not shrink further. */
	goes_down(md, 2);
	is_shown(md, "t", 0, "leader=3 replicas=1,2,3 isr=2,3");
	goes_down(md, 3);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=2,3");
	/* Broker 1 may be missing records, but broker 2 is not. */
	joins(md, 1);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=2,3");
	joins(md, 2);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=2,3");
	/* A command about an earlier session is rejected. */
	assert_int_equal(apply(md, &late), -ESTALE);
	assert_true(metadata_find_broker(md, 1)->is_live);
	metadata_free(md);
}

/* A restart invalidates what was known about a broker: its log end offset and its leadership. */
static void test_a_start_begins_a_new_version(void **state)
{
	struct metadata *md = three();
	struct metadata_partition before = *partition(md, "t", 0);

	joins(md, 2);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	assert_int_equal(partition(md, "t", 0)->epoch, before.epoch);
	assert_true(partition(md, "t", 0)->version > before.version);
	joins(md, 1);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	assert_true(partition(md, "t", 0)->epoch > before.epoch);
	metadata_free(md);
}

/* KIP-966. tests/sim/known.c tests the same with complete brokers. */
static void test_who_may_have_lost_records_does_not_lead(void **state)
{
	struct metadata *md = three();

	joins_after_power_loss(md, 1);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=2,3 marked=1");
	/* Another restart does not clear the flag. */
	joins(md, 1);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=2,3 marked=1");
	assert_true(caught_up(md, "t", 1));
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=1,2,3");
	/* The same applies to an empty disk. */
	joins_with_another_disk(md, 3);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=1,2 marked=3");
	metadata_free(md);
}

static void joins_without_cache(struct metadata *md, uint32_t node, const char *disk)
{
	struct metadata_cmd cmd = join_cmd(node, disk);

	cmd.may_have_lost = cmd.has_synced = true;
	assert_int_equal(apply(md, &cmd), 0);
}

static void finalize(struct metadata *md)
{
	struct metadata_cmd cmd = { .kind = METADATA_VERSION, .upgrade.version = SINCE_SURVIVORS };

	assert_int_equal(apply(md, &cmd), 0);
}

static void test_a_survivor_has_lost_only_its_cache(void **state)
{
	struct metadata *md = three();

	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 3), 0);
	joins_without_cache(md, 1, "disk");
	finalize(md);
	joins_without_cache(md, 1, "disk");
	joins_without_cache(md, 2, "other disk");
	joins_without_cache(md, 3, "disk");
	joins_without_cache(md, 3, "disk");
	assert_int_equal(metadata_survivors(md, partition(md, "t", 0)), 1 << 2);
	joins_after_power_loss(md, 3);
	assert_int_equal(metadata_survivors(md, partition(md, "t", 0)), 0);
	metadata_free(md);
}

static void test_a_gap_in_flushing_invalidates_the_report(void **state)
{
	struct metadata *md = three();
	struct metadata_insync report;

	assert_int_equal(set(md, "t", TOPIC_FLUSH_MESSAGES, 1), 0);
	finalize(md);
	assert_int_equal(partition(md, "t", 0)->flush, METADATA_FLUSH_PENDING);
	report = insync(md, "t", 0);
	report.what = METADATA_INSYNC_FLUSHED;
	assert_int_equal(set(md, "t", TOPIC_FLUSH_MESSAGES, 2), 0);
	assert_int_equal(set(md, "t", TOPIC_FLUSH_MESSAGES, 1), 0);
	assert_false(says(md, 1, &report));
	report.version = partition(md, "t", 0)->version;
	assert_false(says(md, 2, &report));
	assert_true(says(md, 1, &report));
	metadata_free(md);
}

static void test_where_all_are_marked_the_controller_appoints_one(void **state)
{
	struct metadata *md = three();

	for (uint32_t node = 1; node <= 3; node++)
		goes_down(md, node);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=2,3");
	joins_after_power_loss(md, 1);
	joins_after_power_loss(md, 2);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=2,3 marked=1,2");
	assert_int_equal(appoint(md, "t", 1), -EINVAL);
	assert_string_equal(result.sentence,
			    "node 1 cannot lead partition 0 of topic t: it is down or not in sync");
	joins_after_power_loss(md, 3);
	assert_int_equal(appoint(md, "t", 3), 0);
	is_shown(md, "t", 0, "leader=3 replicas=1,2,3 isr=2,3 marked=1,2");
	/* Broker 2 stays in the ISR while it catches up, because one replica is too few. */
	assert_true(caught_up(md, "t", 2));
	is_shown(md, "t", 0, "leader=3 replicas=1,2,3 isr=2,3 marked=1");
	metadata_free(md);
}

/* The only in-sync replica returns with an empty disk. The others have some of the records. */
static void test_where_nobody_is_whole_any_replica_may_be_appointed(void **state)
{
	struct metadata *md = three();

	assert_int_equal(set(md, "t", TOPIC_MIN_INSYNC_REPLICAS, 1), 0);
	goes_down(md, 2);
	goes_down(md, 3);
	joins(md, 2);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1");
	goes_down(md, 1);
	assert_int_equal(appoint(md, "t", 2), -EINVAL);
	joins_with_another_disk(md, 1);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=1 marked=1");
	assert_int_equal(appoint(md, "t", 3), -EINVAL);
	assert_int_equal(appoint(md, "t", 2), 0);
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=2 marked=1");
	metadata_free(md);
}

static void test_the_only_replica_leads_with_what_is_left(void **state)
{
	struct metadata *md = no_cluster();

	joins(md, 1);
	create(md, "t", 1);
	joins_after_power_loss(md, 1);
	is_shown(md, "t", 0, "leader=1 replicas=1 isr=1");
	/* An empty disk may be the wrong disk, so an operator must decide. */
	joins_with_another_disk(md, 1);
	is_shown(md, "t", 0, "leader=0 replicas=1 isr=1 marked=1");
	assert_int_equal(appoint(md, "t", 1), 0);
	is_shown(md, "t", 0, "leader=1 replicas=1 isr=1");
	metadata_free(md);
}

static void test_registrations_are_never_taken_for_each_other(void **state)
{
	struct metadata *md = three();
	struct metadata_cmd cmd = join_cmd(2, "other disk");

	cmd.incarnation = 1;
	assert_int_equal(apply(md, &cmd), -ESTALE);
	assert_string_equal(result.sentence,
			    "node 2 used a different data directory up to its registration 1");
	cmd.incarnation = 2;
	assert_int_equal(apply(md, &cmd), 0);
	metadata_free(md);
}

/* ---- Proposals from leaders and the controller ---- */

static void test_a_change_that_was_decided_on_another_version_is_void(void **state)
{
	struct metadata *md = three();
	struct metadata_insync drop = insync(md, "t", 3), other;

	drop.what = METADATA_INSYNC_DROP;
	assert_false(says(md, 2, &drop)); /* not the leader */
	other = drop;
	other.epoch--;
	assert_false(says(md, 1, &other));
	other = drop;
	other.version--;
	assert_false(says(md, 1, &other));
	other = drop;
	other.node = 4;
	assert_false(says(md, 1, &other));
	other.node = 1;
	assert_false(says(md, 1, &other));
	other = drop;
	other.partition = 1;
	assert_false(says(md, 1, &other));
	other = drop;
	other.topic_id[0]++;
	assert_false(says(md, 1, &other));
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	assert_true(says(md, 1, &drop));
	assert_false(says(md, 1, &drop));
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2");
	metadata_free(md);
}

static void test_the_set_keeps_enough_members(void **state)
{
	struct metadata *md = three();

	assert_true(lags(md, "t", 3));
	assert_false(lags(md, "t", 2));
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2");
	/* Broker 2 dies, and can leave the ISR once broker 3 has caught up. */
	goes_down(md, 2);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2");
	assert_true(caught_up(md, "t", 3));
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,3");
	metadata_free(md);
}

/* The leader has treated the replica as in sync ever since it made the proposal. */
static void test_a_member_is_taken_back_though_it_has_died_since(void **state)
{
	struct metadata *md = three();

	goes_down(md, 3);
	goes_down(md, 2);
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2");
	assert_true(caught_up(md, "t", 3));
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	metadata_free(md);
}

static void test_who_is_left_leads_when_somebody_says_so(void **state)
{
	struct metadata *md = three();

	goes_down(md, 3);
	goes_down(md, 2);
	goes_down(md, 1);
	joins(md, 3);
	is_shown(md, "t", 0, "leader=0 replicas=1,2,3 isr=1,2");
	assert_int_equal(appoint(md, "t", 3), -EINVAL);
	assert_int_equal(appoint_by(md, METADATA_ELECT, "t", 2), -EINVAL);
	assert_int_equal(appoint_by(md, METADATA_ELECT, "t", 3), 0);
	is_shown(md, "t", 0, "leader=3 replicas=1,2,3 isr=3");
	joins(md, 1);
	is_shown(md, "t", 0, "leader=3 replicas=1,2,3 isr=3");
	assert_true(caught_up(md, "t", 1));
	is_shown(md, "t", 0, "leader=3 replicas=1,2,3 isr=1,3");
	metadata_free(md);
}

static void test_leadership_returns_when_the_controller_says_so(void **state)
{
	struct metadata *md = three();
	struct metadata_cmd cmd = { .kind = METADATA_LEAD, .node = 1 };
	int32_t epoch;

	goes_down(md, 1);
	joins(md, 1);
	assert_int_equal(appoint(md, "t", 1), -EINVAL);
	assert_true(caught_up(md, "t", 1));
	is_shown(md, "t", 0, "leader=2 replicas=1,2,3 isr=1,2,3");
	epoch = partition(md, "t", 0)->epoch;
	assert_int_equal(appoint(md, "t", 1), 0);
	assert_string_equal(result.topic, "t");
	is_shown(md, "t", 0, "leader=1 replicas=1,2,3 isr=1,2,3");
	assert_true(partition(md, "t", 0)->epoch > epoch);
	memcpy(cmd.topic_id, metadata_find_topic(md, "t")->id, 16);
	assert_int_equal(apply(md, &cmd), -ESTALE);
	assert_string_equal(result.sentence, "partition 0 of topic t has changed in the meantime");
	cmd.partition = 1;
	assert_int_equal(apply(md, &cmd), -ENOENT);
	metadata_free(md);
}

static void test_a_repeated_join_is_answered_and_changes_nothing(void **state)
{
	struct metadata *md = three();
	struct metadata_cmd cmd = join_cmd(2, "disk");
	uint32_t version;

	memcpy(cmd.origin.directory_id, cmd.directory_id, 16);
	cmd.origin.incarnation = cmd.incarnation;
	cmd.origin.number = 1;
	assert_int_equal(apply(md, &cmd), 0);
	goes_down(md, 2);
	version = partition(md, "t", 0)->version;
	assert_int_equal(apply(md, &cmd), 0);
	assert_true(result.repeated);
	assert_false(metadata_find_broker(md, 2)->is_live);
	assert_int_equal(partition(md, "t", 0)->version, version);
	metadata_free(md);
}

static void test_the_quorum_is_in_the_snapshot(void **state)
{
	struct metadata *md = no_cluster(), *again = NULL;
	struct metadata_cmd cmd = { .kind = METADATA_MEMBERS,
				    .members = { .cnt = 2, .v = { { 11, true }, { 12, false } } } };
	struct buf b;

	/* This also works before any broker has joined. */
	assert_int_equal(apply(md, &cmd), 0);
	assert_int_equal(snapshot_version(md), 14);
	buf_init(&b);
	metadata_encode(md, &b);
	assert_int_equal(metadata_decode(b.data, b.len, &again), 0);
	assert_false(metadata_is_cluster(again));
	assert_int_equal(metadata_members(again)->cnt, 2);
	assert_int_equal(metadata_members(again)->v[1].id, 12);
	assert_false(metadata_members(again)->v[1].votes);
	metadata_free(again);
	buf_fini(&b);
	metadata_free(md);
}

static void create_with_majority(struct metadata *md, const char *name, uint32_t partition_cnt)
{
	struct metadata_cmd cmd = { .kind = METADATA_CREATE_SET,
				    .partition_cnt = partition_cnt,
				    .needs_majority = true };

	snprintf((char *)cmd.topic_id, 16, "%s", name);
	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	assert_int_equal(apply(md, &cmd), 0);
}

static void test_a_majority_of_new_replicas_is_live_despite_racks(void **state)
{
	struct metadata *md = no_cluster();

	for (uint32_t node = 1; node <= NODE_CNT; node++) {
		struct metadata_cmd cmd = join_cmd(node, "disk");

		snprintf(cmd.rack, sizeof(cmd.rack), "rack%u", MIN(node, 3U));
		assert_int_equal(apply(md, &cmd), 0);
	}
	goes_down(md, 1);
	goes_down(md, 2);
	create_with_majority(md, "t", 12);
	for (uint32_t i = 0; i < 12; i++) {
		const struct metadata_partition *p = partition(md, "t", i);

		assert_int_equal(p->replica_cnt, 3);
		assert_false(metadata_replica(p, 1) && metadata_replica(p, 2));
	}
	metadata_free(md);
}

static void test_a_new_partition_with_a_live_minority_is_read_only(void **state)
{
	struct metadata *md = three();

	goes_down(md, 2);
	goes_down(md, 3);
	create_with_majority(md, "u", 1);
	assert_int_equal(partition(md, "u", 0)->leader, 1);
	assert_int_equal(metadata_min_insync(metadata_find_topic(md, "u"), 0), 2);
	assert_int_equal(__builtin_popcount(partition(md, "u", 0)->in_sync), 3);
	/* Every replica of an empty partition is complete, so any of them can lead. */
	goes_down(md, 1);
	joins(md, 2);
	assert_int_equal(partition(md, "u", 0)->leader, 2);
	metadata_free(md);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_single_broker_places_nothing),
		cmocka_unit_test(test_the_first_to_join_has_everything),
		cmocka_unit_test(test_new_brokers_get_replicas_up_to_three),
		cmocka_unit_test(test_new_brokers_are_preferred_for_their_share),
		cmocka_unit_test(test_more_than_half_of_the_finished_replicas_must_be_in_sync),
		cmocka_unit_test(test_leaders_and_replicas_are_spread),
		cmocka_unit_test(test_dead_brokers_get_replicas_that_are_not_in_sync),
		cmocka_unit_test(test_a_majority_of_new_replicas_is_live_despite_racks),
		cmocka_unit_test(test_a_new_partition_with_a_live_minority_is_read_only),
		cmocka_unit_test(test_the_factor_can_be_changed),
		cmocka_unit_test(test_replicas_that_are_needed_stay_until_others_are_in_sync),
		cmocka_unit_test(test_leadership_moves_when_a_session_ends),
		cmocka_unit_test(test_a_start_begins_a_new_version),
		cmocka_unit_test(test_who_may_have_lost_records_does_not_lead),
		cmocka_unit_test(test_a_survivor_has_lost_only_its_cache),
		cmocka_unit_test(test_a_gap_in_flushing_invalidates_the_report),
		cmocka_unit_test(test_where_all_are_marked_the_controller_appoints_one),
		cmocka_unit_test(test_where_nobody_is_whole_any_replica_may_be_appointed),
		cmocka_unit_test(test_the_only_replica_leads_with_what_is_left),
		cmocka_unit_test(test_registrations_are_never_taken_for_each_other),
		cmocka_unit_test(test_a_change_that_was_decided_on_another_version_is_void),
		cmocka_unit_test(test_the_set_keeps_enough_members),
		cmocka_unit_test(test_a_member_is_taken_back_though_it_has_died_since),
		cmocka_unit_test(test_who_is_left_leads_when_somebody_says_so),
		cmocka_unit_test(test_leadership_returns_when_the_controller_says_so),
		cmocka_unit_test(test_a_repeated_join_is_answered_and_changes_nothing),
		cmocka_unit_test(test_the_quorum_is_in_the_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
