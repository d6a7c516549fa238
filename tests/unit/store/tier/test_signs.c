#include "store/tier/signs.h"
#include "store/tier/snapshot.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ID "01020000000000000000000000000000"

static const uint8_t id[16] = { 1, 2 }, other[16] = { 3 };

static void test_keys_are_exact(void **state)
{
	char key[BUCKET_KEY_MAX + 1];
	struct tier_snapshot_name name;

	tier_marker_key(id, key);
	assert_string_equal(key, ID "/marker");
	tier_claim_key(id, key);
	assert_int_equal(tier_snapshot_parse(key, &name), 0);
	assert_int_equal(name.number, TIER_CLAIM_NUMBER);
	tier_floor_key(id, 12, key);
	assert_string_equal(key, ID "/floor/00000000000000000012");
	assert_int_equal(tier_floor_parse(id, key), 12);
	assert_int_equal(tier_floor_parse(other, key), 0);
	assert_int_equal(tier_floor_parse(id, ID "/floor/00000000000000000012.bak"), 0);
	for (size_t len = strlen(key); len--;) {
		key[len] = '\0';
		assert_int_equal(tier_floor_parse(id, key), 0);
	}
}

/* Returns the key at which the probes from a snapshot find the floor, or 0. */
static uint64_t find(uint64_t number, uint64_t floor)
{
	for (uint64_t at = 0; (at = tier_floor_probe(number, at));)
		for (uint64_t key = floor; key; key = tier_floor_parent(key))
			if (key == at)
				return key;
	return 0;
}

static void test_probes_find_exactly_the_higher_floors(void **state)
{
	for (uint64_t number = 0; number < 140; number++) {
		for (uint64_t floor = 0; floor < 140; floor++) {
			assert_int_equal(find(number, floor) != 0, number < floor);
			/* A floor that rises during the probes stays ahead of them. */
			assert_true(find(number, floor + 1) >= find(number, floor));
		}
		assert_true(find(number, (1ULL << 40) - 1));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_keys_are_exact),
		cmocka_unit_test(test_probes_find_exactly_the_higher_floors),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
