/*
 * A search by time never passes a corrupt record that it should find.
 *
 * The log has three segments with the base offsets 0, 40 and 80. A record's timestamp equals its
 * offset.
 */
#include "tests/unit/store/plog_fixture.h"

#define END 100

/* A search for one of the times in [lost, lost_end) must fail. One in [vague, vague_end) may
 * fail. */
struct expected {
	int64_t lost, lost_end, vague, vague_end;
};

static void check_result(const struct expected *e, int64_t ts_ms, int err, int64_t offset)
{
	if (ts_ms >= e->lost && ts_ms < e->lost_end) {
		assert_int_equal(err, -EIO);
	} else if (err != -EIO || ts_ms < e->vague || ts_ms >= e->vague_end) {
		assert_int_equal(err, 0);
		assert_int_equal(offset, ts_ms);
	}
}

/* The second round uses the indexes that the first one has saved. */
static void check_searches(struct bench *b, const struct plog_point *end, struct expected e)
{
	for (unsigned round = 0; round < 2; round++) {
		assert_int_equal(reopen(b, end), 0);
		for (int64_t ts_ms = 0; ts_ms <= END; ts_ms++) {
			const struct time_span span = { ts_ms, ts_ms + 1 };
			int64_t offset = -1;
			int r = plog_find_time(&b->log, &span, true, 0, END, UINT64_MAX, &offset);

			check_result(&e, ts_ms, r, offset);
		}
		for (int64_t ts_ms = 0; ts_ms <= END; ts_ms++) {
			int64_t offset = -1;
			int r = plog_time_to_offset(&b->log, ts_ms, &offset);

			check_result(&e, ts_ms, r, offset);
		}
		assert_int_equal(plog_flush_indexes(&b->log), 0);
	}
}

static struct plog_point fill_log(struct bench *b)
{
	struct plog_point end;

	fill(b, 40);
	assert_int_equal(plog_flush_indexes(&b->log), 0);
	assert_int_equal(plog_point(&b->log, &end), 0);
	return end;
}

static void corrupt_batch(struct bench *b, int64_t offset)
{
	simdisk_flip(b->sd, path_of(offset / 40 * 40, "meta"),
		     FORMAT_HEAD_LEN + (size_t)(offset % 40) * FORMAT_BATCH_LEN + 13, 4);
}

static void remove_file(struct bench *b, int64_t base, const char *suffix)
{
	assert_int_equal(disk_unlink(simdisk_disk(b->sd), path_of(base, suffix)), 0);
}

static void remove_indexes(struct bench *b, int64_t base)
{
	remove_file(b, base, "index");
	remove_file(b, base, "timeindex");
}

static void remove_segment(struct bench *b, int64_t base)
{
	remove_indexes(b, base);
	remove_file(b, base, "meta");
	remove_file(b, base, "data");
}

static void test_corrupt_values_do_not_affect_a_search(void **state)
{
	struct plog_point end = fill_log(*state);
	struct bench *b = *state;

	simdisk_flip(b->sd, path_of(40, "data"), 7 * 15 + 3, 1);
	check_searches(b, &end, (struct expected){ 0 });
}

/* The index was saved before the corruption, and has an entry for every third batch. */
static void test_corrupt_batch_with_an_index(void **state)
{
	struct plog_point end = fill_log(*state);

	corrupt_batch(*state, 47);
	check_searches(*state, &end, (struct expected){ 47, 48, 48, 49 });
}

static void test_corrupt_batch_without_an_index(void **state)
{
	struct plog_point end = fill_log(*state);

	corrupt_batch(*state, 47);
	remove_indexes(*state, 40);
	check_searches(*state, &end, (struct expected){ 47, 48, 48, 80 });
}

static void test_corrupt_first_batch(void **state)
{
	struct plog_point end = fill_log(*state);

	corrupt_batch(*state, 40);
	remove_indexes(*state, 40);
	check_searches(*state, &end, (struct expected){ 40, 41, 41, 80 });
}

static void test_corrupt_last_batch(void **state)
{
	struct plog_point end = fill_log(*state);

	corrupt_batch(*state, 79);
	check_searches(*state, &end, (struct expected){ 79, 80, 0, 0 });
	remove_indexes(*state, 40);
	check_searches(*state, &end, (struct expected){ 79, 80, 0, 0 });
}

static void test_corrupt_header(void **state)
{
	struct plog_point end = fill_log(*state);
	struct bench *b = *state;

	simdisk_flip(b->sd, path_of(40, "meta"), 48, 1);
	check_searches(b, &end, (struct expected){ 40, 80, 0, 0 });
}

static void test_truncated_metadata(void **state)
{
	struct plog_point end = fill_log(*state);
	struct bench *b = *state;
	struct disk *d = simdisk_disk(b->sd);
	int fd;

	assert_int_equal(disk_open(d, path_of(40, "meta"), 0, &fd), 0);
	assert_int_equal(disk_truncate(d, fd, FORMAT_HEAD_LEN + 7 * FORMAT_BATCH_LEN), 0);
	check_searches(b, &end, (struct expected){ 47, 80, 0, 0 });
}

static void test_missing_segment(void **state)
{
	struct plog_point end = fill_log(*state);

	remove_segment(*state, 40);
	check_searches(*state, &end, (struct expected){ 40, 80, 0, 0 });
}

static void test_missing_first_segment(void **state)
{
	struct plog_point end = fill_log(*state);

	remove_segment(*state, 0);
	check_searches(*state, &end, (struct expected){ 0, 40, 0, 0 });
}

/* A reader that starts after the corruption, or stops before it, does not need those records. */
static void test_corruption_outside_the_searched_offsets(void **state)
{
	const struct time_span span = { 47, 60 };
	struct plog_point end = fill_log(*state);
	struct bench *b = *state;
	int64_t offset;

	corrupt_batch(b, 47);
	for (unsigned round = 0; round < 2; round++) {
		assert_int_equal(reopen(b, &end), 0);
		assert_int_equal(plog_find_time(&b->log, &span, true, 48, END, UINT64_MAX, &offset),
				 0);
		assert_int_equal(offset, 48);
		assert_int_equal(plog_find_time(&b->log, &span, true, 0, 47, UINT64_MAX, &offset),
				 0);
		assert_int_equal(offset, 47);
		if (!round)
			remove_indexes(b, 40);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_corrupt_values_do_not_affect_a_search),
		CASE(test_corrupt_batch_with_an_index),
		CASE(test_corrupt_batch_without_an_index),
		CASE(test_corrupt_first_batch),
		CASE(test_corrupt_last_batch),
		CASE(test_corrupt_header),
		CASE(test_truncated_metadata),
		CASE(test_missing_segment),
		CASE(test_missing_first_segment),
		CASE(test_corruption_outside_the_searched_offsets),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
