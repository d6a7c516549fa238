#include "tests/lib/fixtures/mixed_batches.h"
#include "tests/unit/store/plog_fixture.h"

#define CNT 3000U

static int64_t times[CNT];
static uint64_t rng_state;

static uint32_t rng(uint32_t below)
{
	rng_state = rng_state * 6364136223846793005ULL + 1442695040888963407ULL;
	return (uint32_t)(rng_state >> 33) % below;
}

/*
 * Appends batches of one to four records, with about 100 records per segment. `jitter` is the
 * spread of the timestamps.
 */
static void fill_times(struct bench *b, uint32_t jitter)
{
	rng_state = jitter + 1;
	for (uint32_t i = 0; i < CNT;) {
		struct record recs[4];
		uint32_t cnt = MIN(1 + rng(4), CNT - i);
		struct plog_appended a;

		if (i && i % 100 < cnt)
			assert_int_equal(plog_roll(&b->log, i), 0);
		for (uint32_t k = 0; k < cnt; k++) {
			times[i + k] = (int64_t)(i + k) * 10 + 1000;
			if (jitter)
				times[i + k] += (int64_t)rng(jitter) - jitter / 2;
			if (jitter && !rng(500))
				times[i + k] = rng(2) ? 1LL << 60 : -5;
			recs[k] = (struct record){ .timestamp_ms = times[i + k],
						   .value = (const uint8_t *)"value",
						   .value_len = 5,
						   .key_len = RECORD_NULL };
		}
		assert_int_equal(append_mixed(NULL, &b->log, 5, recs, cnt, i, &a), 0);
		i += cnt;
	}
}

static int64_t wanted(const struct time_span *t, bool inside, int64_t off, int64_t stop)
{
	for (; off < stop; off++)
		if ((times[off] >= t->from_ms && times[off] < t->to_ms) == inside)
			return off;
	return stop;
}

static int64_t found(struct bench *b, const struct time_span *t, bool inside, int64_t off,
		     int64_t stop, uint64_t turn)
{
	int r;

	do {
		int64_t before = off;

		r = plog_find_time(&b->log, t, inside, off, stop, plog_work(&b->log) + turn, &off);
		assert_true(!r || (r == -EINPROGRESS && off > before));
	} while (r);
	return off;
}

static void check_windows(struct bench *b)
{
	for (unsigned i = 0; i < 3000; i++) {
		struct time_span t = { .from_ms = rng(CNT * 10 + 2000) };
		int64_t off = rng(CNT), stop = off + rng(CNT + 1 - (uint32_t)off);
		bool inside = rng(2);

		t.to_ms = t.from_ms + rng(rng(2) ? 50 : CNT * 10);
		if (!rng(20))
			t.from_ms = INT64_MIN;
		assert_int_equal(found(b, &t, inside, off, stop, rng(2) ? 1 : 1000000),
				 wanted(&t, inside, off, stop));
	}
}

/* Closes the segments as an idle period does, so that the indexes are only on disk. */
static void close_all(struct bench *b)
{
	plog_close_idle(&b->log);
	plog_close_idle(&b->log);
}

static void check_life(struct bench *b)
{
	check_windows(b);
	close_all(b);
	check_windows(b);
	assert_int_equal(reopen(b, NULL), 0);
	check_windows(b);
}

static void test_in_order(void **state)
{
	fill_times(*state, 0);
	check_life(*state);
}

static void test_out_of_order(void **state)
{
	fill_times(*state, 300);
	check_life(*state);
}

static void test_in_no_order(void **state)
{
	fill_times(*state, CNT * 10);
	check_life(*state);
}

static void test_missing_indexes(void **state)
{
	struct bench *b = *state;
	char path[64];

	fill_times(b, 300);
	close_all(b);
	for (uint32_t i = 0; i < b->log.seg_cnt; i += 2) {
		snprintf(path, sizeof(path), "%s",
			 path_of(b->log.segs[i]->base_offset, "timeindex"));
		assert_int_equal(disk_unlink(simdisk_disk(b->sd), path), 0);
	}
	check_windows(b);
}

/* Time bounds exclude the segments after the window, so their batch metadata is not read. */
static void test_bounds_exclude_segments(void **state)
{
	struct time_span t = { .from_ms = 1000, .to_ms = 1500 };
	struct bench *b = *state;
	uint64_t calls;

	fill_times(b, 0);
	close_all(b);
	assert_int_equal(found(b, &t, true, 100, CNT, 1000000), CNT);
	close_all(b);
	calls = simdisk_call_cnt(b->sd);
	assert_int_equal(found(b, &t, true, 100, CNT, 1000000), CNT);
	/* Four calls per segment: open, size, read, close. */
	assert_true(simdisk_call_cnt(b->sd) - calls <= 4 * b->log.seg_cnt + 20);
	for (uint32_t i = 2; i + 1 < b->log.seg_cnt; i++)
		assert_false(b->log.segs[i]->index.loaded);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_in_order, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_out_of_order, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_in_no_order, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_missing_indexes, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_bounds_exclude_segments, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
