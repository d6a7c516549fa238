/* The stored forms of a queue, and the size of its state. model_queue tests its behavior. */
#include "daemon/coordinators/core/group_record.h"
#include "daemon/coordinators/core/queue_record.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct queue_settings settings = { .max_leases = 10 };
static struct queue q;
static struct queue_holder holder;
static struct buf out;

static int set_up(void **state)
{
	queue_holder_init(&holder);
	queue_init(&q, &settings);
	queue_begin(&q, 0, -1);
	return 0;
}

static int tear_down(void **state)
{
	queue_fini(&q);
	buf_fini(&out);
	return 0;
}

static struct queue_entry *lease_new(int64_t off)
{
	queue_scan(&q, &(struct queue_item){ .off = off }, 0, 7, 1000);
	return queue_lease(&q, &holder, &(struct queue_lease){ .token = 1 }, 0);
}

/* Leaves the changed values in `out`, and returns the number of changes. */
static unsigned store(void)
{
	struct queue_changes it = { 0 };
	unsigned cnt = 0;
	int64_t base;

	buf_reset(&out);
	while (queue_next_change(&q, &it, &out, &base))
		cnt++;
	queue_on_stored(&q);
	return cnt;
}

static void test_a_chunk_keeps_reasons(void **state)
{
	static const char *const reasons[] = { "full", "full", "busy" };
	struct queue_entry *e[ARRAY_CNT(reasons)];
	struct buf fitted = { 0 };

	for (unsigned i = 0; i < ARRAY_CNT(e); i++) {
		e[i] = lease_new(i);
		queue_explain(e[i], reasons[i], 4);
		queue_release(e[i], 1, 1000);
	}
	assert_int_equal(store(), 1);
	assert_int_equal(out.len, 85 + 3 * (15 + 2) + 2 * 4);
	assert_int_equal(queue_fit_chunk(0, out.data, out.len, 3, &fitted), 0);
	assert_int_equal(fitted.len, out.len);
	assert_memory_equal(fitted.data + 85, out.data + 85, out.len - 85);
	assert_int_equal(queue_fit_chunk(0, out.data, out.len - 1, 3, &fitted), -EBADMSG);
	buf_fini(&fitted);
}

static void test_a_chunk_has_its_bytes(void **state)
{
	static const uint8_t head[] = "\1\3\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\0\0\0\0\2";
	static const uint8_t entries[] = "\0\0\0\1\0\0\0\xe9\3\0\0\0\0\0\0\2\0\2\1\0\0\0";
	struct buf fitted = { 0 };

	queue_release(lease_new(0), 1, 1000);
	queue_accept(lease_new(1));
	queue_reject(lease_new(2), "", 0);
	assert_int_equal(store(), 1);
	assert_int_equal(out.len, 85 + 22);
	assert_memory_equal(out.data, head, 22);
	assert_memory_equal(out.data + 85, entries, 22);
	/* A restore that ends after the first record keeps only that record's entry. */
	assert_int_equal(queue_fit_chunk(0, out.data, out.len, 1, &fitted), 0);
	assert_int_equal(fitted.len, 85 + 15);
	assert_int_equal(fitted.data[1], 1);
	assert_int_equal(fitted.data[21], 0);
	buf_reset(&fitted);
	assert_int_equal(queue_fit_chunk(0, out.data, out.len, 0, &fitted), 0);
	assert_int_equal(fitted.len, 0);
	assert_int_equal(queue_fit_chunk(0, out.data, out.len - 1, 1, &fitted), -EBADMSG);
	buf_fini(&fitted);
}

static void test_the_other_records_have_their_bytes(void **state)
{
	struct group_key k = { .type = GROUP_KEY_CHUNK, .partition = 5, .base = 512 };
	uint8_t key[GROUP_KEY_LEN_MAX];

	assert_int_equal(group_key_encode(&k, key), 46);
	assert_memory_equal(key, "\3\6", 2);
	assert_memory_equal(key + 34, "\5\0\0\0\0\2\0\0\0\0\0\0", 12);
	queue_head_encode(&(struct queue_head){ 9, 1, (const uint8_t *)"\3\0\0\0" }, &out);
	queue_letters_encode(4, &(struct marks){}, &out);
	assert_int_equal(out.len, 22);
	assert_memory_equal(out.data, "\1\11\0\0\0\0\0\0\0\3\0\0\0\1\4\0\0\0\0\0\0\0", 22);
	buf_reset(&out);
	queue_claim_encode(1, &(struct queue_claim){ { 2, 3, 4 }, 5, 6, { 7, 8, 9, 0, 0 } }, &out);
	assert_int_equal(out.len, 56);
	assert_memory_equal(out.data,
			    "\1\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\5\0\0\0"
			    "\6\0\0\0\7\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0\11\0\0\0",
			    56);
}

static void test_rule_4_a_stuck_record_keeps_the_state_small(void **state)
{
	lease_new(0);
	for (int64_t off = 1; off <= 1000000; off++)
		queue_accept(lease_new(off));
	assert_int_equal(store(), 2);
	assert_true(out.len < 256);
	queue_accept(lease_new(1000001));
	assert_int_equal(store(), 1);
	queue_accept(queue_find(&q, 0));
	assert_int_equal(store(), 2);
	assert_int_equal(out.len, 0);
	assert_int_equal(q.start, 1000002);
}

static void test_rule_5_delayed_records_are_not_stored_and_hold_up_no_other(void **state)
{
	int64_t off = 0;

	for (; off < QUEUE_LOOKAHEAD_MAX - 1; off++)
		queue_scan(&q, &(struct queue_item){ .off = off }, 5000, 7, 1000);
	assert_int_equal(lease_new(off)->off, off);
	assert_false(queue_is_full(&q));
	queue_scan(&q, &(struct queue_item){ .off = off + 1 }, 1001, 7, 1000);
	assert_true(queue_is_full(&q));
	assert_int_equal(store(), 0);
	assert_int_equal(queue_deadline(&q, (struct queue_time){ 1000, 50 }), 51);
	queue_tick(&q, (struct queue_time){ 1001, 51 });
	assert_int_equal(queue_leasable(&q), 1);
}

static void test_without_memory_ready_records_are_still_leased(void **state)
{
	queue_set_room(&q, 0);
	queue_scan(&q, &(struct queue_item){ .off = 0 }, 2000, 7, 1000);
	queue_scan(&q, &(struct queue_item){ .off = 1 }, 1000000, 7, 1000);
	for (int64_t off = 2; off < 2 + QUEUE_ROOM_MIN; off++)
		queue_release(lease_new(off), 2000, 1000);
	queue_tick(&q, (struct queue_time){ 2000, 1 });
	assert_int_equal(queue_leasable(&q), 0);
	queue_tick(&q, (struct queue_time){ 3000, 2 });
	assert_int_equal(queue_leasable(&q), settings.max_leases);
}

static bool reclaim(uint64_t token, bool may_restore)
{
	const struct queue_claim claim = { .deliveries = 1, .lease.token = token };

	return queue_reclaim(&q, &holder, &claim, may_restore, 0);
}

static void test_the_higher_token_wins_between_two_claims(void **state)
{
	assert_true(reclaim(5, true));
	assert_true(reclaim(7, true));
	assert_false(reclaim(6, true));
	assert_int_equal(queue_find(&q, 0)->lease.token, 7);
}

static void test_a_claim_after_the_roll_call_is_refused(void **state)
{
	assert_false(reclaim(5, false));
	assert_int_equal(holder.cnt, 0);
}

static void test_a_rejection_is_stored(void **state)
{
	struct queue_entry *e = lease_new(0);

	assert_int_equal(store(), 0);
	queue_reject(e, "bad", 3);
	assert_int_equal(store(), 1);
	queue_fini(&q);
	queue_init(&q, &settings);
	assert_int_equal(queue_load(&q, 0, out.data, out.len), 0);
	queue_begin(&q, 0, -1);
	assert_true(queue_is_dead(&q, 0));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_chunk_has_its_bytes),
		TEST(test_a_chunk_keeps_reasons),
		TEST(test_the_other_records_have_their_bytes),
		TEST(test_rule_4_a_stuck_record_keeps_the_state_small),
		TEST(test_rule_5_delayed_records_are_not_stored_and_hold_up_no_other),
		TEST(test_the_higher_token_wins_between_two_claims),
		TEST(test_a_claim_after_the_roll_call_is_refused),
		TEST(test_a_rejection_is_stored),
		TEST(test_without_memory_ready_records_are_still_leased),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
