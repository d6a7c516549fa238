/* Tests the cache of compressed batches. */
#include "gateway/kafka/relay/cache.h"

#include "base/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define RING_BYTES (8U * MIB)
#define PACKED_MAX (300U * KIB)

static char pattern[PACKED_MAX + 256];

static struct word plain_of(const uint32_t *number)
{
	return (struct word){ (const char *)number, sizeof(*number) };
}

static struct word packed_of(uint32_t number)
{
	return (struct word){ pattern + number % 251, 1 + number * 2654435761U % PACKED_MAX };
}

static void put(struct cache_user *u, uint32_t number)
{
	cache_put(u, 1, plain_of(&number), packed_of(number));
}

/* Also checks the bytes. */
static bool has(struct cache_user *u, uint8_t codec, uint32_t number)
{
	struct buf out = { 0 };
	bool ret = cache_get(u, codec, plain_of(&number), &out);

	assert_int_equal(out.len, ret ? packed_of(number).len : 0);
	assert_true(!ret || !memcmp(out.data, packed_of(number).text, out.len));
	buf_fini(&out);
	return ret;
}

static void test_key_is_records_and_codec(void **state)
{
	struct cache *c = cache_new(RING_BYTES);
	struct cache_user *producer = cache_user_new(c), *consumer = cache_user_new(c);

	put(producer, 1);
	assert_true(has(consumer, 1, 1));
	assert_false(has(consumer, 2, 1));
	assert_false(has(consumer, 1, 2));
	cache_user_free(producer);
	cache_user_free(consumer);
	cache_free(c);
}

static void test_newest_entries_survive_wrapping_and_aging(void **state)
{
	struct cache *c = cache_new(RING_BYTES);
	struct cache_user *u = cache_user_new(c);

	for (uint32_t n = 0; n < 600; n++) {
		put(u, n);
		if (n % 37 == 0)
			cache_age(c);
		assert_true(has(u, 1, n - MIN(n, 20U)));
		assert_true(n < 100 || !has(u, 1, n - 100));
	}
	cache_user_free(u);
	cache_free(c);
}

static void test_full_cache_evicts_the_oldest(void **state)
{
	struct cache *c = cache_new(RING_BYTES);
	struct cache_user *u = cache_user_new(c);
	size_t bytes = 0;
	uint32_t n;

	for (n = 0; n < 300; n++)
		put(u, n);
	while (has(u, 1, --n))
		bytes += packed_of(n).len;
	assert_in_range(bytes, RING_BYTES - 3 * PACKED_MAX, RING_BYTES);
	while (n--)
		assert_false(has(u, 1, n));
	cache_age(c);
	assert_true(has(u, 1, 299));
	cache_age(c);
	assert_false(has(u, 1, 299));
	cache_user_free(u);
	cache_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_key_is_records_and_codec),
		cmocka_unit_test(test_newest_entries_survive_wrapping_and_aging),
		cmocka_unit_test(test_full_cache_evicts_the_oldest),
	};

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (char)(1 + i % 253);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
