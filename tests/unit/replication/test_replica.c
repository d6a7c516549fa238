/*
 * Tests each rule of replication/core/replica.h. Node 1 is the replica under test, and the test
 * supplies the messages of the other nodes.
 */
#include "replication/core/replica.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define SELF 1U
#define LAG_MS 10000
#define REPEAT_MS 500
#define PACE_MS 500
#define EPOCH 7

static struct replica r;
static struct replica_peer peers[REPLICA_MAX];
static struct replica_set set;
static int64_t now_ms;

/*
 * Sets up three in-sync replicas, with node 1 as the leader. Its log has 10 records, none of which
 * is known to be committed.
 */
static int setup(void **state)
{
	now_ms = 1000;
	set = (struct replica_set){ .leader = SELF, .epoch = EPOCH, .version = 1, .min_insync = 2 };
	for (set.cnt = 0; set.cnt < 3; set.cnt++)
		set.v[set.cnt] = (struct replica_member){ .node = SELF + set.cnt,
							  .incarnation = 100 + set.cnt,
							  .in_sync = true,
							  .is_live = true };
	replica_init(&r, SELF, 100, LAG_MS);
	replica_on_log(&r, 0, 10, 10);
	replica_on_set(&r, &set, peers, now_ms);
	return 0;
}

/* Applies `set` as a new version of the metadata. */
static void apply(void)
{
	set.version++;
	replica_on_set(&r, &set, peers, now_ms);
}

static struct replica_fetch fetch_of(uint32_t node, int64_t end, int64_t stable, int64_t watermark)
{
	return (struct replica_fetch){ .node = node,
				       .incarnation = set.v[node - 1].incarnation,
				       .epoch = set.epoch,
				       .end = end,
				       .last_epoch = end ? EPOCH - 1 : -1,
				       .stable = stable,
				       .watermark = watermark };
}

/* Handles a fetch from a follower with a matching log. Returns the response's high watermark. */
static int64_t hear(uint32_t node, int64_t end, int64_t stable, int64_t watermark)
{
	struct replica_fetch f = fetch_of(node, end, stable, watermark);
	struct replica_answer a;

	assert_true(replica_on_fetch(&r, now_ms, &f, f.last_epoch, 0, 0, &a));
	assert_false(a.is_cut);
	return a.watermark;
}

/* Brings both followers up to date, including the high watermark. */
static void agree(void)
{
	for (unsigned i = 0; i < 2; i++)
		for (uint32_t node = 2; node <= 3; node++)
			hear(node, r.end, r.end, r.watermark);
	assert_int_equal(r.watermark, r.end);
}

static void append(unsigned cnt)
{
	replica_on_log(&r, r.start, r.end + cnt, r.stable);
}

static void assert_proposes(int what, uint32_t node)
{
	struct replica_proposal p;

	assert_true(replica_propose(&r, now_ms, &p));
	assert_int_equal(p.what, what);
	assert_int_equal(p.node, node);
	assert_int_equal(p.epoch, set.epoch);
	assert_int_equal(p.version, set.version);
}

static void assert_proposes_nothing(void)
{
	struct replica_proposal p;

	assert_false(replica_propose(&r, now_ms, &p));
}

/* ---- The high watermark ---- */

static void test_the_watermark_is_the_smallest_end_in_sync(void **state)
{
	hear(2, 10, 0, 0);
	assert_int_equal(r.watermark, 0);
	hear(3, 8, 0, 0);
	assert_int_equal(r.watermark, 8);
	/* An old fetch arrives late. */
	hear(2, 3, 0, 0);
	assert_int_equal(r.watermark, 8);
}

static void test_it_rises_with_enough_members_in_sync_only(void **state)
{
	set.v[1].in_sync = set.v[2].in_sync = false;
	apply();
	assert_int_equal(r.watermark, 0);
	set.min_insync = 1;
	apply();
	assert_int_equal(r.watermark, 10);
}

static void test_what_the_only_copy_has_is_committed(void **state)
{
	set.cnt = 1;
	apply();
	append(1);
	assert_int_equal(r.watermark, 11);
	assert_int_equal(r.synced, 10);
	replica_on_log(&r, 0, 11, 11);
	assert_int_equal(r.synced, 11);
}

/* Followers have an acknowledged record shortly before they learn that it is committed. */
static void test_a_follower_is_sure_when_it_knows_that_all_is_committed(void **state)
{
	set.leader = 2;
	set.epoch++;
	apply();
	assert_true(replica_is_unsure(&r));
	replica_on_watermark(&r, 9);
	assert_true(replica_is_unsure(&r));
	replica_on_watermark(&r, 10);
	assert_false(replica_is_unsure(&r));
	append(1);
	assert_true(replica_is_unsure(&r));
}

static void test_a_new_leader_is_sure_when_all_that_it_began_with_is_committed(void **state)
{
	assert_true(replica_is_unsure(&r));
	hear(2, 10, 10, 0);
	hear(3, 10, 10, 0);
	assert_false(replica_is_unsure(&r));
	/* This record has not been acknowledged. */
	append(1);
	assert_false(replica_is_unsure(&r));
	/* There is no barrier either while too few replicas remain to commit. */
	set.epoch++;
	set.v[1].is_live = set.v[2].is_live = false;
	apply();
	assert_false(replica_is_unsure(&r));
}

static void test_an_fsync_is_answered_when_every_member_has_it_stable(void **state)
{
	hear(2, 10, 10, 10);
	assert_int_equal(r.synced, 0);
	hear(3, 10, 6, 10);
	assert_int_equal(r.synced, 6);
}

/* ---- Elections ---- */

static void test_a_fetch_of_another_epoch_or_registration_is_void(void **state)
{
	struct replica_fetch f = fetch_of(2, 10, 10, 0);
	struct replica_answer a;

	f.epoch--;
	assert_false(replica_on_fetch(&r, now_ms, &f, EPOCH - 1, 0, 0, &a));
	f = fetch_of(2, 10, 10, 0);
	f.incarnation--;
	assert_false(replica_on_fetch(&r, now_ms, &f, EPOCH - 1, 0, 0, &a));
	/* A waiting fetch is woken, so that it is found to be obsolete. */
	assert_true(replica_has_news(&r, &f));
}

static void test_a_leader_forgets_followers_with_the_epoch(void **state)
{
	agree();
	append(1);
	hear(2, 11, 0, 0);
	set.epoch++;
	apply();
	hear(3, 11, 0, 0);
	assert_int_equal(r.watermark, 10);
	hear(2, 11, 0, 0);
	assert_int_equal(r.watermark, 11);
}

static void test_a_leader_forgets_who_registers_anew(void **state)
{
	hear(2, 10, 10, 0);
	set.v[1].incarnation++;
	apply();
	hear(3, 10, 10, 0);
	assert_int_equal(r.watermark, 0);
	hear(2, 10, 10, 0);
	assert_int_equal(r.watermark, 10);
}

static void test_a_start_leads_only_what_it_is_appointed_to_since(void **state)
{
	unsigned insync;

	replica_init(&r, SELF, 200, LAG_MS);
	replica_on_log(&r, 0, 10, 10);
	replica_on_set(&r, &set, peers, now_ms);
	assert_false(replica_leads(&r));
	assert_int_equal(replica_check(&r, &insync), -EHOSTUNREACH);
	set.v[0].incarnation = 200;
	set.epoch++;
	apply();
	assert_true(replica_leads(&r));
}

/* KIP-207. tests/sim/known.c tests the same with complete brokers. */
static void test_a_new_leader_tells_no_end_that_is_too_low(void **state)
{
	/* The previous leader may already have reported 10. */
	assert_int_equal(hear(2, 4, 0, 0), -1);
	assert_int_equal(hear(3, 10, 0, 0), -1);
	assert_int_equal(r.watermark, 4);
	assert_int_equal(hear(2, 10, 0, 0), 10);
}

static void test_it_tells_what_it_knows_where_nothing_can_be_committed(void **state)
{
	set.v[1].is_live = set.v[2].is_live = false;
	apply();
	set.v[2].is_live = true;
	set.v[2].in_sync = false;
	apply();
	assert_int_equal(hear(3, 4, 0, 0), 0);
}

static void test_a_leader_whose_log_is_not_open_knows_nothing(void **state)
{
	struct replica_fetch f = fetch_of(2, 0, 0, 0);
	struct replica_answer a;

	replica_init(&r, SELF, 100, LAG_MS);
	replica_on_set(&r, &set, peers, now_ms);
	assert_false(replica_on_fetch(&r, now_ms, &f, -1, 0, 0, &a));
	assert_proposes_nothing();
	replica_on_log(&r, 0, 10, 10);
	assert_int_equal(r.elected_end, 10);
	append(1);
	assert_int_equal(r.elected_end, 10);
}

/* ---- The ISR ---- */

static void test_a_copy_is_taken_back_when_it_has_everything(void **state)
{
	set.v[2].in_sync = false;
	apply();
	hear(2, 10, 10, 0);
	hear(2, 10, 10, 10);
	hear(3, 9, 9, 9);
	assert_proposes_nothing();
	/* The last record is not synced, so a power loss could still lose it. */
	hear(3, 10, 9, 10);
	assert_proposes_nothing();
	hear(3, 10, 10, 9);
	assert_proposes(REPLICA_JOIN, 3);
}

/* A new leader has all that its predecessor committed, but may not know how much that is. */
static void test_it_has_everything_up_to_the_end_at_the_election(void **state)
{
	set.v[1].is_live = set.v[2].in_sync = false;
	apply();
	assert_int_equal(hear(3, 5, 5, 0), 0);
	assert_proposes_nothing();
	hear(3, 10, 10, 0);
	assert_proposes(REPLICA_JOIN, 3);
}

static void test_who_was_proposed_is_counted_until_the_answer_is_known(void **state)
{
	set.v[2].in_sync = false;
	apply();
	hear(2, 10, 10, 0);
	hear(3, 10, 10, 10);
	assert_proposes(REPLICA_JOIN, 3);
	/* Broker 3 may already be in the ISR, and so could become the next leader. */
	append(1);
	assert_proposes_nothing();
	now_ms += LAG_MS;
	hear(2, 11, 11, 10);
	assert_int_equal(r.watermark, 10);
	assert_proposes(REPLICA_JOIN, 3);
	hear(2, 11, 11, 10);
	assert_int_equal(r.watermark, 10);
	/* Another change was applied first. */
	apply();
	assert_int_equal(r.watermark, 11);
}

static void test_a_proposal_is_told_again_until_it_is_known(void **state)
{
	agree();
	set.v[2].is_live = false;
	apply();
	assert_proposes(REPLICA_DROP, 3);
	assert_proposes_nothing();
	assert_int_equal(replica_deadline(&r), now_ms + REPEAT_MS);
	now_ms += REPEAT_MS;
	assert_proposes(REPLICA_DROP, 3);
	set.v[2].in_sync = false;
	apply();
	assert_proposes_nothing();
	assert_int_equal(replica_deadline(&r), INT64_MAX);
}

static void test_a_marked_member_is_dropped_or_catches_up(void **state)
{
	unsigned insync;

	set.v[1].is_marked = true;
	apply();
	assert_proposes(REPLICA_DROP, 2);
	/* Without broker 2 the ISR would be too small, so it stays and must catch up. */
	set.v[2].in_sync = false;
	apply();
	assert_proposes_nothing();
	assert_int_equal(replica_check(&r, &insync), -EROFS);
	assert_int_equal(insync, 1);
	hear(2, 10, 10, 0);
	hear(2, 10, 10, 10);
	assert_proposes(REPLICA_JOIN, 2);
}

static void test_a_member_is_dropped_that_lags_for_too_long(void **state)
{
	agree();
	/* An idle partition has no lagging followers. */
	now_ms += 5 * LAG_MS;
	assert_proposes_nothing();
	append(1);
	assert_proposes_nothing();
	assert_int_equal(replica_deadline(&r), now_ms + LAG_MS);
	hear(2, 11, 11, 10);
	now_ms += LAG_MS;
	assert_proposes(REPLICA_DROP, 3);
}

static void test_who_is_always_a_little_behind_does_not_lag(void **state)
{
	agree();
	for (unsigned i = 0; i < 5; i++) {
		append(10);
		assert_proposes_nothing();
		now_ms += LAG_MS - 1;
		append(10);
		for (uint32_t node = 2; node <= 3; node++)
			hear(node, r.end - 10, 0, r.watermark);
	}
	assert_proposes_nothing();
}

static void test_appends_are_refused_while_too_few_are_in_sync(void **state)
{
	unsigned insync;

	agree();
	set.v[1].is_live = false;
	apply();
	assert_int_equal(replica_check(&r, &insync), 0);
	set.v[2].is_live = false;
	apply();
	assert_int_equal(replica_check(&r, &insync), -EROFS);
	assert_int_equal(insync, 1);
	/* Both stay in the ISR, which bounds what a new leader is guaranteed to have. */
	assert_proposes_nothing();
}

static void test_who_lagged_and_has_everything_is_in_sync_again(void **state)
{
	unsigned insync;

	set.min_insync = 3;
	apply();
	agree();
	append(1);
	assert_proposes_nothing();
	now_ms += LAG_MS;
	assert_proposes_nothing();
	assert_int_equal(replica_check(&r, &insync), -EROFS);
	assert_int_equal(insync, 1);
	hear(2, 11, 11, 10);
	assert_int_equal(replica_check(&r, &insync), -EROFS);
	assert_int_equal(insync, 2);
	agree();
	assert_int_equal(replica_check(&r, &insync), 0);
}

/* Handles a fetch from a follower that has all records up to `end` and a full disk. */
static void hear_full(uint32_t node, int64_t end)
{
	struct replica_fetch f = fetch_of(node, end, end, end);
	struct replica_answer a;

	f.is_full = true;
	assert_true(replica_on_fetch(&r, now_ms, &f, f.last_epoch, 0, 0, &a));
}

static void test_a_full_disk_is_in_sync_only_where_it_has_to_be(void **state)
{
	struct replica_fetch f = fetch_of(3, 10, 10, 10);

	f.is_full = true;
	agree();
	hear_full(3, 10);
	assert_proposes(REPLICA_DROP, 3);
	/* The follower still receives records until the change is applied. */
	append(1);
	assert_true(replica_has_news(&r, &f));
	set.v[2].in_sync = false;
	apply();
	assert_false(replica_has_news(&r, &f));
	hear(2, 11, 11, 10);
	assert_true(replica_has_news(&r, &f));
	assert_true(replica_is_beside(&r, &f));
	hear_full(3, 11);
	assert_proposes_nothing();
	/* The high watermark does not wait for it, although it has kept up. */
	append(1);
	hear(2, 12, 12, 11);
	assert_int_equal(r.watermark, 12);
	hear_full(3, 12);
	/* Too few other replicas remain. */
	set.v[1].is_live = false;
	apply();
	assert_false(replica_is_beside(&r, &f));
	assert_proposes(REPLICA_JOIN, 3);
	set.v[2].in_sync = true;
	apply();
	assert_proposes(REPLICA_DROP, 2);
}

static void test_a_leader_whose_disk_is_full_has_another_one_lead(void **state)
{
	unsigned insync;

	replica_on_disk(&r, true);
	assert_int_equal(replica_check(&r, &insync), -EAGAIN);
	/* No follower has fetched yet. */
	assert_proposes_nothing();
	agree();
	assert_proposes(REPLICA_LEAD, 2);
	hear_full(2, 10);
	now_ms += REPEAT_MS;
	set.min_insync = 1;
	apply();
	assert_proposes(REPLICA_LEAD, 3);
	replica_on_disk(&r, false);
	now_ms += REPEAT_MS;
	assert_int_equal(replica_check(&r, &insync), 0);
}

static void test_appends_are_refused_where_too_many_disks_are_full(void **state)
{
	unsigned insync;

	agree();
	hear_full(2, 10);
	assert_int_equal(replica_check(&r, &insync), 0);
	hear_full(3, 10);
	assert_int_equal(replica_check(&r, &insync), -ENOSPC);
	hear(2, 10, 10, 10);
	replica_on_disk(&r, true);
	assert_int_equal(replica_check(&r, &insync), -ENOSPC);
	/* Free disk space would not help here. */
	set.v[1].is_live = set.v[2].is_live = false;
	apply();
	assert_int_equal(replica_check(&r, &insync), -EROFS);
}

/* Otherwise, a replica that returns under load would stay slightly behind forever. */
static void test_the_watermark_waits_for_a_copy_that_keeps_pace(void **state)
{
	set.v[2].in_sync = false;
	apply();
	append(1);
	hear(2, 11, 0, 0);
	assert_int_equal(r.watermark, 11);
	hear(3, 10, 10, 0);
	/* Unsynced records are not counted, because joining the ISR requires a sync. */
	append(1);
	hear(2, 12, 0, 11);
	hear(3, 12, 10, 11);
	assert_proposes_nothing();
	assert_int_equal(r.watermark, 11);
	/* The high watermark waits only for PACE_MS. */
	now_ms += PACE_MS;
	assert_proposes_nothing();
	assert_int_equal(r.watermark, 12);
}

static void test_it_does_not_wait_for_a_slow_one(void **state)
{
	set.v[2].in_sync = false;
	apply();
	append(1);
	now_ms += PACE_MS / 2;
	hear(3, 10, 10, 0);
	hear(2, 11, 0, 0);
	assert_int_equal(r.watermark, 11);
	append(1);
	now_ms += PACE_MS / 2 - 1;
	hear(3, 11, 11, 11);
	hear(2, 12, 0, 0);
	assert_int_equal(r.watermark, 11);
}

/* ---- Fetch responses ---- */

/* KIP-101, KAFKA-7164. tests/sim/known.c tests the same with complete brokers. */
static void test_logs_that_differ_are_compared_by_epochs(void **state)
{
	struct replica_fetch f = fetch_of(2, 8, 8, 3);
	struct replica_answer a;

	assert_true(replica_on_fetch(&r, now_ms, &f, EPOCH - 2, EPOCH - 3, 5, &a));
	assert_true(a.is_cut);
	assert_int_equal(a.cut_epoch, EPOCH - 3);
	assert_int_equal(a.cut_end, 5);
	assert_int_equal(a.watermark, -1);
	/* The divergent follower counts as having no records yet. */
	hear(3, 10, 10, 0);
	assert_int_equal(r.watermark, 0);
	/* Records that the leader has deleted were committed, so they matched. */
	replica_on_log(&r, 8, 10, 10);
	assert_true(replica_on_fetch(&r, now_ms, &f, -1, -1, 8, &a));
	assert_false(a.is_cut);
	assert_int_equal(a.start, 8);
}

static void test_a_fetch_waits_until_there_is_something_new(void **state)
{
	struct replica_fetch f;

	agree();
	f = fetch_of(2, 10, 5, 10);
	assert_false(replica_has_news(&r, &f));
	replica_want_stable(&r, 10);
	assert_true(replica_has_news(&r, &f));
	/* The follower already knows about the sync request. */
	f.want_stable = 10;
	assert_false(replica_has_news(&r, &f));
	/* A new high watermark is sent while the fetch keeps waiting. */
	f.watermark = 9;
	assert_true(replica_has_news(&r, &f));
	assert_true(replica_is_beside(&r, &f));
	/* New records complete the fetch. */
	f.watermark = 10;
	append(1);
	assert_true(replica_has_news(&r, &f));
	assert_false(replica_is_beside(&r, &f));
}

/* ---- A follower ---- */

static struct replica_answer follow(void)
{
	struct replica_fetch f;

	set.leader = 2;
	set.epoch++;
	apply();
	assert_true(replica_fetch(&r, 5, &f));
	assert_int_equal(f.end, 10);
	assert_int_equal(f.last_epoch, 5);
	return (struct replica_answer){ .epoch = f.epoch, .end = f.end, .last_epoch = 5 };
}

static void test_an_answer_counts_for_what_was_asked(void **state)
{
	struct replica_answer a = follow(), old = a;

	assert_int_equal(replica_on_answer(&r, &a, 5, 10), 10);
	old.epoch--;
	assert_int_equal(replica_on_answer(&r, &old, 5, 10), -1);
	assert_int_equal(replica_on_answer(&r, &a, 6, 10), -1);
	replica_on_log(&r, 0, 11, 10);
	assert_int_equal(replica_on_answer(&r, &a, 5, 10), -1);
}

/* KIP-279. tests/sim/known.c tests the same with complete brokers. */
static void test_a_log_is_cut_to_what_both_have_of_an_epoch(void **state)
{
	struct replica_answer a = follow();

	replica_on_watermark(&r, 9);
	a.is_cut = true;
	a.cut_epoch = 4;
	a.cut_end = 7;
	assert_int_equal(replica_on_answer(&r, &a, 5, 8), 7);
	assert_int_equal(replica_on_answer(&r, &a, 5, 6), 6);
	replica_on_log(&r, 0, 6, 6);
	assert_int_equal(r.watermark, 6);
}

static void test_who_ends_before_the_leader_begins_begins_anew(void **state)
{
	struct replica_answer a = follow();

	a.start = 20;
	assert_int_equal(replica_on_answer(&r, &a, 5, 10), 20);
	replica_on_log(&r, 20, 20, 20);
	assert_int_equal(r.watermark, 20);
	/* The follower also restarts if it has deleted the records at the truncation point. */
	replica_on_log(&r, 8, 10, 10);
	a.start = 3;
	a.is_cut = true;
	a.cut_end = 5;
	assert_int_equal(replica_on_answer(&r, &a, 5, 8), 3);
}

static void test_a_follower_knows_the_watermark_as_far_as_its_log_goes(void **state)
{
	follow();
	replica_on_watermark(&r, 12);
	assert_int_equal(r.watermark, 10);
	replica_on_watermark(&r, 4);
	replica_on_watermark(&r, -1);
	assert_int_equal(r.watermark, 10);
}

static void test_a_copy_syncs_when_asked_and_to_come_back(void **state)
{
	struct replica_answer a = follow();

	append(2);
	assert_false(replica_wants_sync(&r));
	a.end = 12;
	a.want_stable = 11;
	assert_int_equal(replica_on_answer(&r, &a, 5, 12), 12);
	assert_true(replica_wants_sync(&r));
	replica_on_log(&r, 0, 12, 11);
	assert_false(replica_wants_sync(&r));
	set.v[0].in_sync = false;
	apply();
	assert_true(replica_wants_sync(&r));
}

static void test_a_leader_that_discards_its_log_has_synced_nothing(void **state)
{
	hear(2, 10, 10, 0);
	hear(3, 10, 10, 0);
	assert_int_equal(r.synced, 10);
	replica_on_log(&r, 0, 0, 0);
	assert_int_equal(r.synced, 0);
}

#define T(name) cmocka_unit_test_setup(test_##name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(the_watermark_is_the_smallest_end_in_sync),
		T(it_rises_with_enough_members_in_sync_only),
		T(what_the_only_copy_has_is_committed),
		T(a_follower_is_sure_when_it_knows_that_all_is_committed),
		T(a_new_leader_is_sure_when_all_that_it_began_with_is_committed),
		T(an_fsync_is_answered_when_every_member_has_it_stable),
		T(a_fetch_of_another_epoch_or_registration_is_void),
		T(a_leader_forgets_followers_with_the_epoch),
		T(a_leader_forgets_who_registers_anew),
		T(a_start_leads_only_what_it_is_appointed_to_since),
		T(a_new_leader_tells_no_end_that_is_too_low),
		T(it_tells_what_it_knows_where_nothing_can_be_committed),
		T(a_leader_whose_log_is_not_open_knows_nothing),
		T(a_copy_is_taken_back_when_it_has_everything),
		T(it_has_everything_up_to_the_end_at_the_election),
		T(who_was_proposed_is_counted_until_the_answer_is_known),
		T(a_proposal_is_told_again_until_it_is_known),
		T(a_marked_member_is_dropped_or_catches_up),
		T(a_member_is_dropped_that_lags_for_too_long),
		T(who_is_always_a_little_behind_does_not_lag),
		T(appends_are_refused_while_too_few_are_in_sync),
		T(who_lagged_and_has_everything_is_in_sync_again),
		T(a_full_disk_is_in_sync_only_where_it_has_to_be),
		T(a_leader_whose_disk_is_full_has_another_one_lead),
		T(appends_are_refused_where_too_many_disks_are_full),
		T(the_watermark_waits_for_a_copy_that_keeps_pace),
		T(it_does_not_wait_for_a_slow_one),
		T(logs_that_differ_are_compared_by_epochs),
		T(a_fetch_waits_until_there_is_something_new),
		T(an_answer_counts_for_what_was_asked),
		T(a_log_is_cut_to_what_both_have_of_an_epoch),
		T(who_ends_before_the_leader_begins_begins_anew),
		T(a_follower_knows_the_watermark_as_far_as_its_log_goes),
		T(a_copy_syncs_when_asked_and_to_come_back),
		T(a_leader_that_discards_its_log_has_synced_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
