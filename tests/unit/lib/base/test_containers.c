#include "lib/base/array.h"
#include "lib/base/table.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define CNT 1000U

static void test_an_array_stays_sorted(void **state)
{
	uint32_t *v = NULL, cnt = 0, cap = 0;

	/* Each value occurs twice. */
	for (uint32_t n = 0; n < 2 * CNT; n++) {
		const uint32_t value = n * 7 % CNT, idx = ARRAY_SEARCH(i, 0, cnt, v[i] < value);

		ARRAY_RESERVE_FUNDED(v, cnt, cap, 1);
		ARRAY_OPEN_GAP(v, cnt, idx);
		v[idx] = value;
	}
	for (uint32_t n = 0; n <= CNT; n++)
		assert_int_equal(ARRAY_SEARCH(i, 0, cnt, v[i] < n), n + n);
	free(v);
}

static void test_a_capacity_does_not_wrap(void **state)
{
	uint32_t cap = 1U << 31, cnt = cap;
	char *v = NULL;

	assert_int_equal(ARRAY_RESERVE(v, cnt, cap, 1), -ENOMEM);
	assert_int_equal(cap, cnt);
}

static void test_a_table_has_exactly_its_items(void **state)
{
	struct table_link links[CNT];
	struct hash_table t = { 0 };

	for (uint32_t i = 0; i < CNT; i++)
		hash_table_add(&t, &links[i], i / 3);
	for (uint32_t i = 0; i < CNT; i += 2)
		hash_table_remove(&t, &links[i]);
	for (uint32_t i = 0; i < CNT; i++) {
		unsigned found = 0, visited = 0;

		TABLE_FOREACH(pos, &t, i / 3) {
			found += pos == &links[i];
			visited++;
		}
		assert_int_equal(found, i % 2);
		assert_in_range(visited, 0, 2);
	}
	hash_table_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_array_stays_sorted),
		cmocka_unit_test(test_a_capacity_does_not_wrap),
		cmocka_unit_test(test_a_table_has_exactly_its_items),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
