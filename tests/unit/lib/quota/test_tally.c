#include "lib/quota/tally.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define USER_CNT 20U
#define SHARED_MAX 1000U

static uint32_t next(uint32_t *seed, uint32_t bound)
{
	*seed = *seed * 1103515245U + 12345U;
	return (*seed >> 8) % bound;
}

static void test_one_user_gets_the_limit_and_no_more(void **state)
{
	struct tally t = { 0 };

	assert_true(tally_has_room(&t, 7, SHARED_MAX, SHARED_MAX));
	assert_false(tally_has_room(&t, 7, SHARED_MAX + 1, SHARED_MAX));
	tally_add(&t, 7, SHARED_MAX);
	assert_false(tally_has_room(&t, 7, 1, SHARED_MAX));
	assert_true(tally_has_room(&t, 8, SHARED_MAX, SHARED_MAX));
	tally_add(&t, 8, SHARED_MAX);
	assert_false(tally_has_room(&t, 9, 1, SHARED_MAX));
	tally_fini(&t);
}

/* A request that would fit if any one other user were absent must succeed. */
static void test_no_single_user_causes_a_rejection(void **state)
{
	uint64_t held[USER_CNT] = { 0 }, total = 0;
	unsigned rejected_cnt = 0;
	struct tally t = { 0 };
	uint32_t seed = 1;

	for (unsigned i = 0; i < 20000; i++) {
		uint32_t uid = next(&seed, USER_CNT), more = next(&seed, SHARED_MAX / 2);

		if (next(&seed, 2)) {
			tally_subtract(&t, uid, held[uid]);
			total -= held[uid];
			held[uid] = 0;
		} else if (tally_has_room(&t, uid, more, SHARED_MAX)) {
			tally_add(&t, uid, more);
			held[uid] += more;
			total += more;
		} else {
			rejected_cnt++;
			for (uint32_t other = 0; other < USER_CNT; other++)
				assert_true(other == uid ||
					    total + more - held[other] > SHARED_MAX);
		}
		assert_int_equal(tally_get(&t, uid), held[uid]);
		assert_int_equal(t.total, total);
		assert_true(total <= 2ULL * SHARED_MAX);
	}
	assert_true(rejected_cnt > 100);
	for (uint32_t uid = 0; uid < USER_CNT; uid++)
		tally_subtract(&t, uid, held[uid]);
	assert_int_equal(t.cnt, 0);
	tally_fini(&t);
}

static uint64_t take_all(struct tally *t, uint32_t uid, uint64_t max)
{
	while (t->total < max && tally_spares_reserve(t, uid, max - t->total - 1, max))
		tally_add(t, uid, 1);
	return tally_get(t, uid);
}

static void test_one_user_never_takes_the_last_places(void **state)
{
	struct tally t = { 0 };

	assert_int_equal(take_all(&t, 7, 1600), 1500);
	assert_int_equal(take_all(&t, 8, 1600), 50);
	assert_int_equal(take_all(&t, 9, 1600), 25);
	assert_int_equal(take_all(&t, 7, 1600), 1500);
	assert_int_equal(take_all(&t, 0, 1600), 25);
	tally_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_user_gets_the_limit_and_no_more),
		cmocka_unit_test(test_no_single_user_causes_a_rejection),
		cmocka_unit_test(test_one_user_never_takes_the_last_places),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
