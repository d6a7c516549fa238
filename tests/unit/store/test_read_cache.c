#include "store/log/read_cache.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#define PIECE_LEN 1000U
#define PIECE_BYTES ((size_t)200 * 1024)

static struct read_cache cache;
static unsigned load_cnt, free_cnt;

static void on_free(struct cache_entry *e)
{
	free_cnt++;
}

static int set_up(void **state)
{
	load_cnt = free_cnt = 0;
	read_cache_init(&cache, sizeof(struct cache_entry), on_free);
	cache.max_bytes = SIZE_MAX;
	return 0;
}

static int tear_down(void **state)
{
	read_cache_clear(&cache);
	return 0;
}

/* Each segment has ten pieces. */
static struct cache_key key_of(uint64_t log, uint64_t pos)
{
	const uint64_t base = pos / PIECE_LEN / 10;

	return (struct cache_key){ log, base, (int64_t)base };
}

static void read_at(uint64_t log, uint64_t pos)
{
	const struct cache_key segment = key_of(log, pos);
	const uint64_t start = pos / PIECE_LEN % 10 * PIECE_LEN;
	struct cache_entry *e = NULL;

	while ((e = read_cache_next(&cache, segment, e))) {
		if (e->pos == start) {
			read_cache_use(&cache, e);
			return;
		}
	}
	e = read_cache_take(&cache, segment, start);
	assert_non_null(e);
	read_cache_charge(&cache, e, PIECE_BYTES);
	read_cache_put(&cache, e, start + PIECE_LEN);
	load_cnt++;
}

/* Two readers merge 500 logs. Each pair of logs shares a hash. */
static void test_merges_rarely_load_a_piece_again(void **state)
{
	for (uint64_t pos = 0; pos < 10ULL * PIECE_LEN; pos += 100) {
		for (uint64_t i = 0; i < 500; i++) {
			read_at(i / 2 | (i % 2) << 32, pos);
			read_at(i / 2 | (i % 2) << 32, pos + 50ULL * PIECE_LEN);
		}
	}
	assert_in_range(load_cnt, 2 * 500 * 10, 3 * 500 * 10);
	assert_in_range(cache.cnt, 500, 2 * 500 + 33);
}

static void test_a_reader_that_skips_pieces_reuses_them(void **state)
{
	for (uint64_t log = 0; log < 10; log++)
		for (uint64_t i = 0; i < 30; i++)
			read_at(log, i * 2 * PIECE_LEN);
	assert_in_range(cache.cnt, 1, 10 + 33);
}

static void test_one_log_keeps_few_pieces(void **state)
{
	for (uint64_t i = 0; i < 1000; i++)
		read_at(1, i * PIECE_LEN);
	for (uint64_t i = 0; i < 1000; i++)
		read_at(1, i * 2 * PIECE_LEN);
	assert_in_range(cache.cnt, 1, 32);
	assert_int_equal(free_cnt, 0);
}

static void test_memory_is_bounded_and_returned(void **state)
{
	cache.max_bytes = 10 * PIECE_BYTES;
	for (uint64_t log = 0; log < 100; log++) {
		read_at(log, 0);
		assert_in_range(cache.cnt, 1, 10);
	}
	assert_int_equal(read_cache_age(&cache), 0);
	read_at(99, 0);
	assert_true(read_cache_age(&cache) >= 9 * PIECE_BYTES);
	assert_int_equal(cache.cnt, 1);
	read_at(99, 0);
	assert_int_equal(load_cnt, 100);
}

static void test_forgetting_affects_one_segment(void **state)
{
	read_at(1, 0);
	read_at(1, 5ULL * PIECE_LEN);
	read_at(2, 0);
	read_cache_forget(&cache, key_of(1, 0));
	assert_null(read_cache_next(&cache, key_of(1, 0), NULL));
	assert_non_null(read_cache_next(&cache, key_of(2, 0), NULL));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_merges_rarely_load_a_piece_again, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(test_a_reader_that_skips_pieces_reuses_them, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(test_one_log_keeps_few_pieces, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_memory_is_bounded_and_returned, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(test_forgetting_affects_one_segment, set_up,
						tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
