#include "fusefs/read/range_index.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static void add(struct range_index *x, uint64_t pos, int64_t max_ts_ms, int64_t a, int64_t b,
		bool is_end)
{
	struct range_mark *m = calloc(1, range_mark_len(x->part_cnt));

	assert_non_null(m);
	*m = (struct range_mark){ .pos = pos, .max_ts_ms = max_ts_ms };
	m->next[0] = a;
	m->next[1] = b;
	assert_int_equal(range_index_add(x, m, is_end), 0);
	free(m);
}

static void test_index_is_bounded(void **state)
{
	struct range_index x = { .part_cnt = 4000 };
	const uint64_t end = 3000 * 100 + 1;

	for (uint64_t i = 0; i <= 3000; i++)
		add(&x, i * 100, 0, (int64_t)i, 0, false);
	add(&x, end, 0, 3001, 0, true);
	assert_true(x.is_complete && x.marks.len <= RANGE_INDEX_BYTES);
	assert_int_equal(range_index_find(&x, end)->pos, end);
	for (uint64_t pos = 0; pos < end; pos += 997) {
		const struct range_mark *m = range_index_find(&x, pos);

		assert_in_range(pos - m->pos, 0, 8000);
		assert_int_equal(m->next[0], m->pos / 100);
	}
	buf_fini(&x.marks);
}

/* Partition 1 runs out at the third mark. */
static struct range_index five_marks(void)
{
	struct range_index x = { .part_cnt = 2 };

	add(&x, 0, INT64_MIN, 0, 0, false);
	add(&x, 100, 10, 5, 3, false);
	add(&x, 200, 20, 10, 4, false);
	add(&x, 300, 30, 15, 4, false);
	add(&x, 350, 35, 18, 4, true);
	return x;
}

static size_t marks_left(int64_t stop0, int64_t stop1, int64_t ts0, int64_t ts1)
{
	struct range_index x = five_marks();
	size_t cnt;

	range_index_move_end(&x, (int64_t[]){ 18, 4 }, (int64_t[]){ stop0, stop1 },
			     (int64_t[]){ ts0, ts1 });
	cnt = range_index_cnt(&x);
	assert_int_equal(x.is_complete, cnt == 5);
	buf_fini(&x.marks);
	return cnt;
}

static void test_new_end_keeps_valid_marks(void **state)
{
	assert_int_equal(marks_left(18, 4, INT64_MAX, INT64_MAX), 5);
	assert_int_equal(marks_left(19, 4, 1, INT64_MAX), 4);
	assert_int_equal(marks_left(18, 5, INT64_MAX, 31), 4);
	assert_int_equal(marks_left(18, 5, INT64_MAX, 30), 3);
	assert_int_equal(marks_left(18, 5, INT64_MAX, 1), 2);
	assert_int_equal(marks_left(9, 4, INT64_MAX, INT64_MAX), 2);
}

static bool has(struct range_cache *c, struct range_key key)
{
	struct range_index x = { .part_cnt = 2 };
	int64_t stop[2];
	bool is_found = range_cache_get(c, &key, &x, stop);

	assert_true(!is_found || (range_index_cnt(&x) == 5 && stop[0] == 18));
	buf_fini(&x.marks);
	return is_found;
}

static void test_cache(void **state)
{
	struct range_index x = five_marks();
	struct range_cache c = { 0 };

	list_init(&c.entries);
	for (uint64_t i = 0; i <= RANGE_CACHE_CNT; i++) {
		x.uses_schemas = i % 2;
		range_cache_put(&c, &(struct range_key){ i, 0, 0 }, &x, (int64_t[]){ 18, 4 });
		assert_true(has(&c, (struct range_key){ 0, 0, 0 }));
	}
	assert_false(has(&c, (struct range_key){ 1, 0, 0 }));
	assert_true(has(&c, (struct range_key){ 2, 0, 7 }));
	assert_false(has(&c, (struct range_key){ 3, 0, 7 }));
	assert_false(has(&c, (struct range_key){ 4, 7, 0 }));
	range_cache_fini(&c);
	assert_int_equal(c.len, 0);
	buf_fini(&x.marks);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_index_is_bounded),
		cmocka_unit_test(test_new_end_keeps_valid_marks),
		cmocka_unit_test(test_cache),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
