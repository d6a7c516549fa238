#include "lib/quota/memory.h"

#include "lib/base/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define LIMIT (256U * MIB)

static void test_state_loads_past_the_limit_but_cannot_grow(void **state)
{
	struct memory m = { .limit = LIMIT };

	memory_charge(&m, MEMORY_STATE, 7, 2 * LIMIT);
	assert_false(memory_may_grow(&m, 7, 1));
	assert_true(memory_may_grow(&m, 7, 0));
	memory_release(&m, MEMORY_STATE, 7, 2 * LIMIT);
	assert_true(memory_may_grow(&m, 7, LIMIT / 2));
	assert_false(memory_may_grow(&m, 7, UINT64_MAX));
	memory_fini(&m);
}

static void test_one_user_leaves_room_for_the_state_of_another(void **state)
{
	struct memory m = { .limit = LIMIT };

	while (memory_may_grow(&m, 0, MIB))
		memory_charge(&m, MEMORY_STATE, 0, MIB);
	assert_int_equal(m.held[MEMORY_STATE].total, LIMIT - LIMIT / 16);
	assert_true(memory_may_grow(&m, 8, MIB));
	memory_fini(&m);
}

static void test_buffers_never_cause_the_rejection_of_state(void **state)
{
	struct memory m = { .limit = LIMIT };

	memory_charge(&m, MEMORY_RESPONSES, 7, 2 * LIMIT);
	assert_true(memory_may_grow(&m, 7, LIMIT / 2));
	memory_fini(&m);
}

/* ---- Claims ---- */

#define POOL (LIMIT / 2)
#define CLAIM_CNT 64U

struct fixture {
	struct memory m;
	struct memory_claim v[CLAIM_CNT];
	int64_t now_ms;
};

static void ignore(struct memory_claim *c)
{
}

static int set_up(void **state)
{
	struct fixture *f = calloc(1, sizeof(*f));

	assert_non_null(f);
	memory_init(&f->m, LIMIT);
	for (unsigned i = 0; i < CLAIM_CNT; i++)
		memory_claim_init(&f->v[i], MEMORY_RESPONSES, 7, ignore);
	f->now_ms = 1;
	*state = f;
	return 0;
}

static int tear_down(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < CLAIM_CNT; i++)
		memory_claim_fini(&f->m, &f->v[i]);
	assert_int_equal(f->m.held[MEMORY_RESPONSES].total, 0);
	assert_int_equal(memory_step(&f->m, f->now_ms), INT64_MAX);
	memory_fini(&f->m);
	free(f);
	return 0;
}

static void pass(struct fixture *f, int64_t ms)
{
	for (; ms > 0; ms -= MEMORY_CHECK_MS)
		memory_step(&f->m, f->now_ms += MEMORY_CHECK_MS);
}

static void test_fetches_shrink_for_the_heavy_user_first(void **state)
{
	struct fixture *f = *state;
	uint64_t first = memory_fetch_bytes(&f->m, 7, 50 * MIB);

	for (unsigned i = 0; i < CLAIM_CNT; i++)
		memory_hold(&f->m, &f->v[i], memory_fetch_bytes(&f->m, 7, 50 * MIB), 0, true);
	assert_true(f->m.held[MEMORY_RESPONSES].total < POOL / 4 * 3);
	assert_in_range(memory_fetch_bytes(&f->m, 7, 50 * MIB), MEMORY_SMALL_BYTES, first / 32);
	assert_true(memory_fetch_bytes(&f->m, 8, 50 * MIB) > first / 4);
	assert_int_equal(memory_fetch_bytes(&f->m, 7, 100), 100);
	assert_true(f->m.events[MEMORY_REDUCED]);
}

static void test_the_heavy_user_waits_first(void **state)
{
	struct fixture *f = *state;

	memory_hold(&f->m, &f->v[0], POOL / 8 * 7, 0, false);
	assert_true(memory_reserve(&f->m, &f->v[1], MIB)); /* the overdraft */
	assert_false(memory_reserve(&f->m, &f->v[2], MIB));
	f->v[3].uid = 8;
	assert_true(memory_reserve(&f->m, &f->v[3], MIB));
}

static void test_frames_larger_than_the_pool_pass_in_order(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(memory_reserve(&f->m, &f->v[i], 2 * LIMIT), !i);
	assert_true(memory_reserve(&f->m, &f->v[3], MIB));
	for (unsigned i = 0; i < 2; i++) {
		memory_unreserve(&f->m, &f->v[i]);
		assert_false(memory_reserve(&f->m, &f->v[i], 2 * LIMIT));
		memory_step(&f->m, f->now_ms);
		assert_true(f->v[i + 1].reserved);
	}
}

static void test_only_a_stalled_claim_is_evicted_and_only_for_a_waiter(void **state)
{
	struct fixture *f = *state;
	struct memory_claim *slow = &f->v[0], *busy = &f->v[1], *stalled = &f->v[2];

	memory_hold(&f->m, slow, POOL / 3, 0, true);
	memory_hold(&f->m, busy, POOL / 3, 0, false);
	memory_hold(&f->m, stalled, POOL / 3, 0, true);
	assert_true(memory_reserve(&f->m, &f->v[3], MIB));
	pass(f, 10LL * MEMORY_STALL_MS);
	assert_false(f->m.events[MEMORY_EVICTED]);
	memory_hold(&f->m, slow, POOL / 3, MEMORY_SMALL_BYTES, true);
	memory_hold(&f->m, stalled, POOL / 3, 1, true);
	assert_false(memory_reserve(&f->m, &f->v[4], MIB));
	pass(f, MEMORY_CHECK_MS);
	assert_true(stalled->is_evicted && f->v[4].reserved);
	assert_int_equal(f->m.events[MEMORY_EVICTED], 1);
}

static void test_a_heavy_user_does_not_displace_a_light_one(void **state)
{
	struct fixture *f = *state;

	f->v[0].uid = 8;
	memory_hold(&f->m, &f->v[0], MIB, 0, true);
	memory_hold(&f->m, &f->v[1], POOL, 0, false);
	assert_true(memory_reserve(&f->m, &f->v[2], MIB));
	assert_false(memory_reserve(&f->m, &f->v[3], MIB));
	pass(f, 10LL * MEMORY_STALL_MS);
	assert_false(f->m.events[MEMORY_EVICTED]);
}

static void test_unreserved_responses_are_bounded_without_a_stall(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < CLAIM_CNT; i++) {
		memory_hold(&f->m, &f->v[i], POOL / 8, 0, true);
		memory_step(&f->m, f->now_ms);
		assert_true(f->m.held[MEMORY_RESPONSES].total <= POOL / 2 * 3);
	}
	assert_true(f->v[0].is_evicted && !f->v[CLAIM_CNT - 1].is_evicted);
}

/* The odd claims stall as soon as they have their memory. */
static void test_healthy_claims_progress_among_stalled_ones(void **state)
{
	unsigned done_cnt[CLAIM_CNT] = { 0 };
	struct fixture *f = *state;
	uint32_t seed = 1;

	for (unsigned round = 0; round < 2000; round++, pass(f, MEMORY_CHECK_MS)) {
		for (unsigned i = 0; i < CLAIM_CNT; i++) {
			struct memory_claim *c = &f->v[i];

			seed = seed * 1103515245U + 12345U;
			if (c->reserved && i % 2 == 0) {
				memory_unreserve(&f->m, c);
				done_cnt[i]++;
			}
			memory_reserve(&f->m, c, (128 * KIB) << (seed >> 8) % 12);
			memory_hold(&f->m, c, 0, 0, c->reserved);
			assert_true(f->m.held[MEMORY_RESPONSES].total <= POOL + 256 * MIB);
		}
	}
	for (unsigned i = 0; i < CLAIM_CNT; i += 2)
		assert_true(done_cnt[i] > 20 && !f->v[i].is_evicted);
}

#define CLAIM_TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_state_loads_past_the_limit_but_cannot_grow),
		cmocka_unit_test(test_one_user_leaves_room_for_the_state_of_another),
		cmocka_unit_test(test_buffers_never_cause_the_rejection_of_state),
		CLAIM_TEST(test_fetches_shrink_for_the_heavy_user_first),
		CLAIM_TEST(test_the_heavy_user_waits_first),
		CLAIM_TEST(test_frames_larger_than_the_pool_pass_in_order),
		CLAIM_TEST(test_only_a_stalled_claim_is_evicted_and_only_for_a_waiter),
		CLAIM_TEST(test_a_heavy_user_does_not_displace_a_light_one),
		CLAIM_TEST(test_unreserved_responses_are_bounded_without_a_stall),
		CLAIM_TEST(test_healthy_claims_progress_among_stalled_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
