/* Tests the cache of compressed batches. */
#include "daemon/kafka/originals.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define RING_BYTES (8U * MIB)
#define BATCH_MAX (300U * KIB)

static char pattern[BATCH_MAX + 256];

static struct word batch_of(uint32_t number)
{
	return (struct word){ pattern + number % 251, 1 + number * 2654435761U % BATCH_MAX };
}

static void put(struct originals *c, uint32_t number)
{
	originals_put(c, &(struct original_key){ .offset = number }, batch_of(number));
}

/* Also checks the bytes. */
static bool has(const struct originals *c, uint32_t number)
{
	struct word got = originals_get(c, &(struct original_key){ .offset = number });

	if (got.len) {
		assert_int_equal(got.len, batch_of(number).len);
		assert_memory_equal(got.text, batch_of(number).text, got.len);
	}
	return got.len;
}

static void test_every_field_is_part_of_the_key(void **state)
{
	const struct original_key others[] = { { .topic = 1 },
					       { .offset = 1 },
					       { .rewrite_cnt = 1 },
					       { .partition = 1 },
					       { .leader_epoch = 1 } };
	struct originals c = { .max_bytes = RING_BYTES };

	assert_false(has(&c, 0));
	put(&c, 0);
	assert_true(has(&c, 0));
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		assert_int_equal(originals_get(&c, &others[i]).len, 0);
	originals_clear(&c);
}

static void test_newest_entries_survive_wrapping_and_aging(void **state)
{
	struct originals c = { .max_bytes = RING_BYTES };

	for (uint32_t n = 0; n < 600; n++) {
		put(&c, n);
		originals_tick(&c, n * ORIGINALS_AGE_MS / 37);
		assert_true(has(&c, n < 20 ? 0 : n - 20));
		assert_true(n < 100 || !has(&c, n - 100));
	}
	originals_clear(&c);
}

static void test_full_cache_evicts_the_oldest(void **state)
{
	struct originals c = { .max_bytes = RING_BYTES };
	size_t bytes = 0;
	uint32_t n;

	for (n = 0; n < 300; n++)
		put(&c, n);
	while (has(&c, --n))
		bytes += batch_of(n).len;
	assert_in_range(bytes, RING_BYTES - 3 * BATCH_MAX, RING_BYTES);
	while (n--)
		assert_false(has(&c, n));
	assert_int_equal(originals_tick(&c, 5), 5 + ORIGINALS_AGE_MS);
	assert_int_equal(originals_tick(&c, 6), 5 + ORIGINALS_AGE_MS);
	assert_true(has(&c, 299));
	assert_int_equal(originals_tick(&c, 5 + ORIGINALS_AGE_MS), INT64_MAX);
	assert_false(has(&c, 299));
	assert_null(c.ring);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_every_field_is_part_of_the_key),
		cmocka_unit_test(test_newest_entries_survive_wrapping_and_aging),
		cmocka_unit_test(test_full_cache_evicts_the_oldest),
	};

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (char)(1 + i % 253);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
