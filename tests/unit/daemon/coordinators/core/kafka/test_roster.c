/* The roster, driven as the coordinator drives it. Members have one-letter IDs. */
#include "daemon/coordinators/core/group_record.h"
#include "daemon/coordinators/core/kafka/roster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define SESSION_MS 1000
#define REBALANCE_MS 5000
#define ALL 0xfU
#define UNREPORTED (-1)

static const uint8_t topic_id[16] = "the ID of t";
static const struct identity root;
static struct roster r;
static int64_t now_ms, delay_ms;
static const char *instance;
static struct buf core_record, roster_record;

static uint32_t find_topic(void *ctx, const char *name, uint8_t ret_id[16])
{
	memcpy(ret_id, topic_id, 16);
	return strcmp(name, "t") ? 0 : 4;
}

static void open_group(void)
{
	static const struct group_settings set = { .strategy = ASSIGN_COOPERATIVE_STICKY,
						   .session_timeout_ms = SESSION_MS };

	roster_init(&r, group_new("g", topic_id, &set), find_topic, NULL);
}

static int setup(void **state)
{
	now_ms = delay_ms = 0;
	instance = NULL;
	open_group();
	return 0;
}

static int teardown(void **state)
{
	roster_fini(&r);
	group_free(r.core);
	buf_fini(&core_record);
	buf_fini(&roster_record);
	return 0;
}

static int settle(int error)
{
	do {
		assert_int_equal(group_on_topic(r.core, "t", topic_id, 4), 0);
		r.is_stale |= group_is_unsettled(r.core);
		assert_int_equal(group_settle(r.core, now_ms), 0);
		buf_reset(&core_record);
		group_state_encode(r.core, 1, 1, &core_record);
		group_on_written(r.core);
		assert_int_equal(roster_update(&r, now_ms), 0);
	} while (group_is_unsettled(r.core));
	if (r.is_unwritten) {
		buf_reset(&roster_record);
		roster_encode(&r, &roster_record);
	}
	r.is_unwritten = false;
	return error;
}

/* An older release does not keep the members. */
static void fail_over(bool keeps_members)
{
	roster_fini(&r);
	group_free(r.core);
	open_group();
	if (keeps_members)
		group_keep_members(r.core);
	assert_int_equal(group_state_load(r.core, core_record.data, core_record.len, now_ms), 0);
	assert_int_equal(settle(roster_load(&r, word_of_buf(&roster_record), now_ms)), 0);
}

static void pass(int64_t ms)
{
	now_ms += ms;
	roster_tick(&r, now_ms);
	settle(0);
}

static struct roster_request request(const char *id, int32_t epoch)
{
	return (struct roster_request){ .now_ms = now_ms,
					.who = &root,
					.text = { word_of(id), word_of(instance) },
					.epoch = epoch,
					.session_ms = SESSION_MS,
					.rebalance_ms = REBALANCE_MS,
					.strategy = -1,
					.type = word_of(CONSUMER_PROTOCOL),
					.place = word_of("gateway:9092"),
					.delay_ms = delay_ms };
}

static struct roster_member *find(const char *id)
{
	struct roster_member *m = NULL;

	roster_find(&r, &(struct roster_request){ .text = { word_of(id) } }, &m);
	return m;
}

static struct roster_member *member(const char *id)
{
	struct roster_member *m = find(id);

	ASSERT(m);
	return m;
}

static unsigned assigned(const char *id, int32_t epoch)
{
	unsigned set = 0;

	SHARES_FOREACH(s, &member(id)->shares)
		set |= (unsigned)share_is_assigned(s, epoch) << s->partition;
	return set;
}

static int commit(const char *id, int32_t epoch, unsigned set)
{
	struct roster_request q = request(id, epoch);
	struct roster_member *m = NULL;

	return roster_check_commit(&r, &q, true, &m)
		       ?: roster_check_offset(m, epoch, "t", topic_id,
					      (uint32_t)__builtin_ctz(set));
}

/* ---- Classic ---- */

static void out_partitions(struct call *q, unsigned set)
{
	out_cnt(q, 1);
	out_str(q, "t");
	out_cnt(q, __builtin_popcount(set));
	for (; set; set &= set - 1)
		out_i32(q, __builtin_ctz(set));
}

/* Each letter of `protocols` is one. */
static int join_with(const char *id, const char *protocols, unsigned owned)
{
	struct roster_request q = request(id, 0);
	struct buf metadata = { 0 }, list = { 0 };
	int error;

	buf_put(&metadata, "\0\1\0\0\0\1\0\1t\0\0\0\0", 13);
	out_partitions(&(struct call){ .out = &metadata }, owned);
	for (; *protocols; protocols++)
		pair_put(&list, (struct word){ protocols, 1 }, word_of_buf(&metadata));
	q.text[MEMBER_PROTOCOLS] = word_of_buf(&list);
	q.is_new = !find(id);
	error = settle(roster_join(&r, &q));
	buf_fini(&metadata);
	buf_fini(&list);
	return error;
}

static void join(const char *id)
{
	assert_int_equal(join_with(id, "p", 0), 0);
}

/* A leader assigns everything to itself. */
static void sync_with(const char *id, const char *user_data)
{
	struct roster_request q = request(id, member(id)->epoch);
	struct buf own = { 0 }, list = { 0 };
	struct call out = { .out = &own };

	out_i16(&out, 0);
	out_partitions(&out, ALL);
	out_bytes(&out, user_data, strlen(user_data));
	pair_put(&list, word_of(id), word_of_buf(&own));
	assert_int_equal(settle(roster_sync(&r, &q, word_of_buf(&list))), 0);
	if (r.state == GROUP_STABLE)
		assert_int_equal(roster_get_synced(&r, &q, &own), 0);
	buf_fini(&own);
	buf_fini(&list);
}

static int heartbeat(const char *id, int32_t generation)
{
	struct roster_request q = request(id, generation);

	return settle(roster_heartbeat(&r, &q));
}

static void start_two(void)
{
	join("a");
	join("b");
	assert_int_equal(member("b")->waits, MEMBER_JOINS);
	assert_int_equal(heartbeat("a", 1), ERROR_REBALANCE_IN_PROGRESS);
	join("a");
	sync_with("b", "");
	assert_int_equal(member("b")->waits, MEMBER_SYNCS);
}

static void test_a_silent_member_expires_also_after_a_failover(void **state)
{
	start_two();
	sync_with("a", "");
	assert_int_equal(member("b")->waits, MEMBER_FREE);
	pass(SESSION_MS - 100);
	fail_over(true);
	pass(SESSION_MS - 100);
	assert_int_equal(heartbeat("b", 2), 0);
	assert_int_equal(heartbeat("b", 1), ERROR_ILLEGAL_GENERATION);
	pass(100);
	fail_over(true);
	assert_int_equal(commit("a", 2, ALL), ERROR_UNKNOWN_MEMBER_ID);
	assert_int_equal(heartbeat("b", 2), ERROR_REBALANCE_IN_PROGRESS);
	join("b");
	assert_ptr_equal(r.leader, member("b"));
	pass(SESSION_MS);
	assert_int_equal(group_state(r.core), GROUP_EMPTY);
}

static void test_a_member_that_does_not_rejoin_is_removed(void **state)
{
	join("a");
	join("b");
	for (; now_ms < REBALANCE_MS; pass(SESSION_MS / 2))
		assert_int_equal(heartbeat("a", 1), ERROR_REBALANCE_IN_PROGRESS);
	assert_null(find("a"));
	assert_int_equal(member("b")->waits, MEMBER_FREE);
}

static void test_a_leader_that_does_not_sync_is_removed(void **state)
{
	start_two();
	for (; now_ms < REBALANCE_MS; pass(SESSION_MS / 2))
		assert_int_equal(heartbeat("a", 2), 0);
	assert_null(find("a"));
	assert_int_equal(member("b")->waits, MEMBER_FREE);
	assert_int_equal(r.state, GROUP_PREPARING);
}

static void test_the_protocol_is_one_that_all_support(void **state)
{
	assert_int_equal(join_with("a", "sp", 0), 0);
	assert_string_equal(r.protocol.text, "s");
	assert_int_equal(join_with("b", "x", 0), ERROR_INCONSISTENT_GROUP_PROTOCOL);
	join("b");
	assert_int_equal(join_with("a", "sp", 0), 0);
	assert_string_equal(r.protocol.text, "p");
}

static void test_a_static_member_restarts_without_a_rebalance(void **state)
{
	instance = "i";
	assert_int_equal(join_with("a", "p", ALL), 0);
	sync_with("a", "");
	join("b");
	fail_over(true);
	assert_int_equal(heartbeat("b", 1), 0);
	assert_int_equal(assigned("b", 1), ALL);
	assert_int_equal(commit("a", 1, ALL), ERROR_FENCED_INSTANCE_ID);
}

static void test_each_new_member_extends_the_initial_delay(void **state)
{
	delay_ms = 300;
	join("a");
	pass(200);
	join("b");
	pass(299);
	assert_int_equal(member("a")->waits, MEMBER_JOINS);
	pass(1);
	assert_int_equal(heartbeat("b", 1), 0);
	join("c");
	join("a");
	join("b");
	assert_int_equal(heartbeat("c", 2), 0);
}

static void test_an_older_coordinator_ends_the_memberships(void **state)
{
	join("a");
	sync_with("a", "");
	fail_over(false);
	assert_int_equal(commit("a", 1, ALL), ERROR_UNKNOWN_MEMBER_ID);
}

static void test_a_repeated_join_causes_no_rebalance(void **state)
{
	struct roster_request current = request("b", 2), old = request("b", 1);
	struct roster_request stranger = request("c", 2);

	join("a");
	sync_with("a", "");
	join("b");
	join("a");
	sync_with("a", "");
	join("b");
	assert_int_equal(r.state, GROUP_STABLE);
	assert_int_equal(assigned("a", 2), ALL);
	assert_int_equal(roster_heartbeat(&r, &current), 0);
	assert_int_equal(roster_heartbeat(&r, &old), ERROR_ILLEGAL_GENERATION);
	assert_int_equal(roster_heartbeat(&r, &stranger), ERROR_UNKNOWN_MEMBER_ID);
}

/* ---- Consumer ---- */

/* Returns the epoch of the response, or the negated error. */
static int32_t beat(const char *id, int32_t epoch, int64_t set)
{
	struct roster_request q = request(id, epoch);
	struct roster_share s = { 0 };
	struct buf owned = { 0 };
	int error;

	memcpy(s.topic_id, topic_id, 16);
	for (; s.partition < 4; s.partition++)
		if (set >> s.partition & 1)
			buf_put(&owned, &s, sizeof(s));
	q.text[MEMBER_TOPICS] = (struct word){ "t", 2 };
	q.owned = set == UNREPORTED ? NULL : &owned;
	error = settle(roster_beat(&r, ROSTER_CONSUMER, &q));
	buf_fini(&owned);
	return error || epoch < 0 ? -error : roster_get_epoch(&r, member(id), epoch);
}

static void test_a_revocation_outlasts_a_failover(void **state)
{
	int32_t first = beat("a", 0, 0), b = beat("b", 0, 0), a = beat("a", first, ALL);
	unsigned kept = assigned("a", a);

	assert_int_equal(__builtin_popcount(kept), 2);
	fail_over(true);
	assert_int_equal(assigned("b", beat("b", b, 0)), 0);
	assert_int_equal(beat("a", a, ALL), a);
	assert_int_equal(commit("a", a, ~kept), 0);
	assert_true(beat("a", a, kept) > a);
	assert_int_equal(assigned("b", beat("b", b, 0)), ALL & ~kept);
	fail_over(true);
	assert_int_equal(commit("a", a, ~kept), ERROR_STALE_MEMBER_EPOCH);
	assert_int_equal(commit("a", first, kept), 0);
}

static void test_outdated_reports_count_each_partition_once(void **state)
{
	int32_t first = beat("a", 0, 0), a = 0;

	beat("b", 0, 0);
	for (int i = 0; i < 100; i++)
		a = beat("a", first, i % 2 ? 0x3 : 0xd);
	assert_int_equal(member("a")->shares.len, 4 * sizeof(struct roster_share));
	beat("a", a, assigned("a", a));
	assert_int_equal(member("a")->shares.len, 2 * sizeof(struct roster_share));
}

static void test_a_member_that_does_not_release_is_removed(void **state)
{
	int32_t a = beat("a", 0, 0), b = beat("b", 0, 0);

	/* A report from before the revocation releases nothing. */
	a = beat("a", a, 0);
	pass(REBALANCE_MS - 1);
	assert_int_equal(assigned("b", beat("b", b, 0)), 0);
	pass(1);
	assert_int_equal(beat("a", a, ALL), -ERROR_UNKNOWN_MEMBER_ID);
	assert_int_equal(assigned("b", beat("b", b, 0)), ALL);
	pass(GROUP_SESSION_MS);
	assert_int_equal(group_state(r.core), GROUP_EMPTY);
}

static void test_a_missed_assignment_is_repeated_before_its_revocation(void **state)
{
	int32_t a = beat("a", 0, 0), b = beat("b", 0, 0);

	assert_true(a > 0 && !beat("a", EPOCH_LEAVES, 0));
	assert_int_equal(assigned("b", beat("b", b, UNREPORTED)), ALL);
	beat("c", 0, 0);
	b = beat("b", b, UNREPORTED);
	assert_int_equal(assigned("b", b), ALL);
	assert_int_equal(__builtin_popcount(assigned("b", beat("b", b, ALL))), 2);
}

static void test_a_static_consumer_keeps_its_partitions_unless_it_leaves_for_good(void **state)
{
	instance = "i";
	beat("a", 0, 0);
	assert_int_equal(beat("b", 0, 0), -ERROR_UNRELEASED_INSTANCE_ID);
	beat("a", EPOCH_STATIC_LEAVES, 0);
	fail_over(true);
	assert_int_equal(group_member_cnt(r.core), 1);
	assert_int_equal(assigned("b", beat("b", 0, 0)), ALL);
	beat("b", EPOCH_LEAVES, 0);
	assert_int_equal(group_member_cnt(r.core), 0);
}

static void test_a_subscription_names_each_valid_topic_once(void **state)
{
	struct call q = { .is_flexible = true };
	struct buf names = { 0 };

	cur_init(&q.in, "\2u\2t\2/\2u", 8);
	in_topic_names(&q, 4, &names);
	assert_int_equal(names.len, 4);
	assert_memory_equal(names.data, "t\0u", 4);
	buf_fini(&names);
}

/* ---- Migration ---- */

static void test_a_cooperative_group_migrates_and_returns(void **state)
{
	unsigned kept;
	int32_t b;

	join("a");
	sync_with("a", "");
	b = beat("b", 0, 0);
	assert_int_equal(assigned("b", b), 0);
	fail_over(true);
	assert_int_equal(commit("a", 1, ALL), 0);
	assert_int_equal(heartbeat("a", 1), ERROR_REBALANCE_IN_PROGRESS);
	assert_int_equal(join_with("a", "p", ALL), 0);
	sync_with("a", "");
	kept = assigned("a", member("a")->epoch);
	assert_int_equal(__builtin_popcount(kept), 2);
	assert_int_equal(assigned("b", beat("b", b, 0)), 0);
	assert_int_equal(join_with("a", "p", kept), 0);
	sync_with("a", "");
	assert_int_equal(heartbeat("a", member("a")->epoch), 0);
	assert_int_equal(assigned("b", beat("b", b, 0)), ALL & ~kept);
	beat("b", EPOCH_LEAVES, 0);
	fail_over(true);
	assert_int_equal(r.kind, ROSTER_CLASSIC);
	assert_int_equal(heartbeat("a", member("a")->epoch), ERROR_REBALANCE_IN_PROGRESS);
	assert_int_equal(commit("a", member("a")->epoch, kept), 0);
	join("a");
	assert_ptr_equal(r.leader, member("a"));
}

static void test_the_last_static_consumer_returns_as_a_classic_one(void **state)
{
	instance = "i";
	beat("a", 0, 0);
	beat("a", EPOCH_STATIC_LEAVES, 0);
	join("b");
	sync_with("b", "");
	assert_int_equal(r.kind, ROSTER_CLASSIC);
	assert_int_equal(assigned("b", r.epoch), ALL);
}

static void test_a_group_with_a_custom_assignor_does_not_migrate(void **state)
{
	join("a");
	sync_with("a", "standby tasks");
	assert_int_equal(beat("b", 0, 0), -ERROR_GROUP_ID_NOT_FOUND);
	assert_int_equal(heartbeat("a", 1), 0);
}

#define EACH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		EACH(test_a_silent_member_expires_also_after_a_failover),
		EACH(test_a_member_that_does_not_rejoin_is_removed),
		EACH(test_a_leader_that_does_not_sync_is_removed),
		EACH(test_the_protocol_is_one_that_all_support),
		EACH(test_a_static_member_restarts_without_a_rebalance),
		EACH(test_each_new_member_extends_the_initial_delay),
		EACH(test_an_older_coordinator_ends_the_memberships),
		EACH(test_a_repeated_join_causes_no_rebalance),
		EACH(test_a_revocation_outlasts_a_failover),
		EACH(test_outdated_reports_count_each_partition_once),
		EACH(test_a_member_that_does_not_release_is_removed),
		EACH(test_a_missed_assignment_is_repeated_before_its_revocation),
		EACH(test_a_static_consumer_keeps_its_partitions_unless_it_leaves_for_good),
		EACH(test_a_subscription_names_each_valid_topic_once),
		EACH(test_a_cooperative_group_migrates_and_returns),
		EACH(test_the_last_static_consumer_returns_as_a_classic_one),
		EACH(test_a_group_with_a_custom_assignor_does_not_migrate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
