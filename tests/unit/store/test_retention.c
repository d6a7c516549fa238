/* Tests retention by time with an unreliable wall clock, and advancing the log start offset. */
#include "store/log/segment.h"
#include "tests/lib/fixtures/store_fixture.h"

#define MINUTE 60000LL
#define DAY (24 * 60 * MINUTE)

/* One week of retention, with segments small enough for the test to fill one. */
static const struct plog_config WEEK = { .segment_bytes = 4000,
					 .segment_ms = -1,
					 .retention_ms = 7 * DAY,
					 .retention_bytes = -1,
					 .index_interval_bytes = 4096 };

/* Advances both clocks by ms. The wall clock is skew_ms ahead of the true time. */
static void pass(struct fixture *f, int64_t ms, int64_t skew_ms)
{
	f->mono_ms += ms;
	simdisk_set_now(f->sim, NOW + f->mono_ms + skew_ms);
	store_tick(f->s, NOW + f->mono_ms + skew_ms, f->mono_ms);
	for (unsigned i = 0; i < 10; i++)
		pump(f);
}

static void start(struct fixture *f, int64_t skew_ms)
{
	struct store_open_report rep;

	simdisk_set_now(f->sim, NOW + f->mono_ms + skew_ms);
	assert_int_equal(store_open(f->d, &f->config, NOW + f->mono_ms + skew_ms, &f->s, &rep), 0);
	pass(f, 10, skew_ms);
}

static struct plog *fill(struct fixture *f)
{
	struct plog *p = plog_ok(f, 0, &WEEK);

	for (unsigned i = 0; i < 100; i++)
		assert_int_equal(append(f, p, "a line that is kept for a week\n"), 0);
	return p;
}

static void test_what_is_old_goes(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	for (unsigned i = 0; i < 6; i++)
		pass(f, DAY, 0);
	assert_int_equal(p->start_offset, 0);
	pass(f, DAY, 0);
	pass(f, DAY, 0);
	assert_int_equal(p->start_offset, 100);
	close_ok(f);
}

static void test_a_failed_deletion_is_repeated(void **state)
{
	struct fixture *f = *state;
	char path[SEGMENT_PATH_MAX];
	struct disk_stat st;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	assert_int_equal(plog_roll(p, NOW), 0);
	segment_path(p->segs[0], SEGMENT_DATA, path);
	simdisk_fail(f->sim, 1, UINT32_MAX, -EIO);
	assert_int_equal(plog_raise_start(p, p->next_offset, p->end_pos), -EIO);
	simdisk_fail(f->sim, 0, 0, 0);
	assert_int_equal(disk_stat(f->d, path, &st), 0);
	pass(f, MINUTE, 0);
	assert_int_equal(disk_stat(f->d, path, &st), -ENOENT);
	close_ok(f);
}

static void test_a_clock_that_is_ahead_for_a_moment_deletes_nothing(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	pass(f, 2000, 8 * DAY);
	pass(f, 2000, 8 * DAY);
	pass(f, 2000, 0);
	assert_int_equal(f->clock, 2);
	assert_int_equal(p->start_offset, 0);
	/* Retention continues as usual, and deletes the records days later. */
	for (unsigned i = 0; i < 8; i++)
		pass(f, DAY, 0);
	assert_int_equal(p->start_offset, 100);
	close_ok(f);
}

static void test_a_clock_that_jumped_counts_after_an_hour(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	for (unsigned i = 0; i < 59; i++)
		pass(f, MINUTE, 8 * DAY);
	/* The clock jumps again, which restarts the one-hour wait. */
	for (unsigned i = 0; i < 60; i++)
		pass(f, MINUTE, 9 * DAY);
	assert_int_equal(p->start_offset, 0);
	pass(f, MINUTE, 9 * DAY);
	assert_int_equal(p->start_offset, 100);
	close_ok(f);
}

static void test_size_counts_whatever_the_clock_says(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	pass(f, 2000, 8 * DAY);
	p->config.retention_bytes = 0;
	pass(f, 2000, 8 * DAY);
	assert_int_equal(p->start_offset, 100);
	close_ok(f);
}

static void test_a_start_with_a_clock_that_is_ahead_waits(void **state)
{
	struct fixture *f = *state;

	start(f, 0);
	fill(f);
	close_ok(f);
	/* Repeated restarts do not make the clock trusted. */
	for (unsigned i = 0; i < 5; i++) {
		start(f, 8 * DAY);
		assert_int_equal(fill(f)->start_offset, 0);
		for (unsigned k = 0; k < 30; k++)
			pass(f, MINUTE, 8 * DAY);
		assert_int_equal(plog_ok(f, 0, &WEEK)->start_offset, 0);
		if (i % 2)
			close_ok(f);
		else
			bury(f);
		simdisk_kill(f->sim);
	}
	start(f, 8 * DAY);
	assert_int_equal(fill(f)->start_offset, 0);
	for (unsigned k = 0; k < 62; k++)
		pass(f, MINUTE, 8 * DAY);
	assert_int_equal(plog_ok(f, 0, &WEEK)->start_offset, 700);
	close_ok(f);
}

/* Simulates a machine that runs for a few minutes a day. */
static void test_short_lives_far_apart_agree_on_the_time(void **state)
{
	struct fixture *f = *state;

	start(f, 0);
	fill(f);
	close_ok(f);
	start(f, 8 * DAY);
	plog_ok(f, 0, &WEEK);
	pass(f, MINUTE, 8 * DAY);
	assert_int_equal(plog_ok(f, 0, &WEEK)->start_offset, 0);
	close_ok(f);
	start(f, 9 * DAY);
	plog_ok(f, 0, &WEEK);
	pass(f, MINUTE, 9 * DAY);
	assert_int_equal(plog_ok(f, 0, &WEEK)->start_offset, 100);
	close_ok(f);
}

static int ask(struct fixture *f, struct plog *p, int64_t offset, uint64_t token)
{
	struct store_start start = { .log = p, .offset = offset };

	assert_int_equal(plog_offset_to_pos(p, offset, &start.pos), 0);
	return store_raise_starts(f->s, &start, 1, token);
}

static void test_starts_that_are_asked_for_at_once_are_raised_in_turn(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	pump(f);
	f->synced = 0;
	/* The first request is not on disk yet, and the second already covers the third. */
	assert_int_equal(ask(f, p, 10, 4), -EINPROGRESS);
	assert_int_equal(ask(f, p, 50, 8), -EINPROGRESS);
	assert_int_equal(ask(f, p, 20, 12), -EINPROGRESS);
	assert_int_equal(p->start_offset, 0);
	for (unsigned i = 0; i < 10; i++)
		pump(f);
	assert_int_equal(f->synced, 3);
	assert_int_equal(p->start_offset, 50);
	/* An acknowledged start offset survives a power loss. */
	bury(f);
	simdisk_crash(f->sim, 7);
	start(f, 0);
	assert_int_equal(plog_ok(f, 0, &WEEK)->start_offset, 50);
	close_ok(f);
}

static void test_who_asks_for_the_start_of_a_deleted_log_is_answered(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	assert_int_equal(ask(f, p, 10, 4), -EINPROGRESS);
	assert_int_equal(ask(f, p, 100, 8), -EINPROGRESS);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	for (unsigned i = 0; i < 10; i++)
		pump(f);
	assert_int_equal(f->synced, 2);
	assert_int_equal(f->failed, 0);
	close_ok(f);
}

/* The time of a new record if the wall clock is skew_ms ahead, relative to the true time. */
static int64_t stamp_error(struct fixture *f, int64_t skew_ms)
{
	return store_stamp_ms(f->s, NOW + f->mono_ms + skew_ms, f->mono_ms) - NOW - f->mono_ms;
}

static void test_timestamps_do_not_follow_a_clock_that_went_back(void **state)
{
	struct fixture *f = *state;

	start(f, 0);
	assert_int_equal(stamp_error(f, -30 * DAY), 0);
	for (unsigned i = 0; i < 3; i++) {
		pass(f, DAY, -30 * DAY);
		assert_int_equal(stamp_error(f, -30 * DAY), 0);
	}
	assert_int_equal(store_clock_error_ms(f->s), -30 * DAY);
	close_ok(f);
	start(f, -30 * DAY);
	assert_in_range(stamp_error(f, -30 * DAY) + 10, 0, MINUTE);
	pass(f, MINUTE, 0);
	pass(f, 61 * MINUTE, 0);
	assert_int_equal(store_clock_error_ms(f->s), 0);
	/* A clock that was ahead for a moment does not raise the floor. */
	pass(f, MINUTE, 8 * DAY);
	pass(f, MINUTE, 0);
	assert_int_equal(stamp_error(f, 0), 0);
	/* A small correction is accepted after an hour. */
	pass(f, 61 * MINUTE, 0);
	pass(f, MINUTE, -MINUTE);
	assert_int_equal(stamp_error(f, -MINUTE), 0);
	pass(f, 61 * MINUTE, -MINUTE);
	assert_int_equal(stamp_error(f, -MINUTE), -MINUTE);
	close_ok(f);
}

static void test_other_clocks_outvote_one_that_stays_ahead(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	start(f, 0);
	p = fill(f);
	store_set_clocks(f->s, &(struct store_clocks){ .state = CLOCKS_AWAITED });
	for (unsigned i = 0; i < 3; i++)
		pass(f, 61 * MINUTE, 30 * DAY);
	store_set_clocks(f->s, &(struct store_clocks){ CLOCKS_KNOWN, NOW, NOW });
	pass(f, 6 * DAY, 30 * DAY);
	assert_int_equal(p->start_offset, 0);
	pass(f, 2 * DAY, 30 * DAY);
	assert_int_equal(p->start_offset, 100);
	pass(f, MINUTE, 0);
	assert_int_equal(stamp_error(f, 0), 0);
	close_ok(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_what_is_old_goes),
		CASE(test_a_failed_deletion_is_repeated),
		CASE(test_a_clock_that_is_ahead_for_a_moment_deletes_nothing),
		CASE(test_a_clock_that_jumped_counts_after_an_hour),
		CASE(test_size_counts_whatever_the_clock_says),
		CASE(test_a_start_with_a_clock_that_is_ahead_waits),
		CASE(test_short_lives_far_apart_agree_on_the_time),
		CASE(test_timestamps_do_not_follow_a_clock_that_went_back),
		CASE(test_other_clocks_outvote_one_that_stays_ahead),
		CASE(test_starts_that_are_asked_for_at_once_are_raised_in_turn),
		CASE(test_who_asks_for_the_start_of_a_deleted_log_is_answered),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
