#include "daemon/cluster/sync_window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define FAST_US 1000

struct drive {
	struct sync_window window;
	struct histogram done;
	int64_t now_ms;
};

/* Syncs back to back. With a duration of 0, the drive is idle. */
static void run(struct drive *d, unsigned seconds, int64_t us)
{
	for (unsigned s = 0; s < seconds; s++) {
		for (int64_t spent = 0; us && spent < 1000000; spent += us)
			histogram_put(&d->done, us);
		d->now_ms += 1000;
		sync_window_step(&d->window, d->now_ms, &d->done, 0);
	}
}

static void stall(struct drive *d, unsigned seconds)
{
	for (int64_t s = 1; s <= seconds; s++) {
		d->now_ms += 1000;
		sync_window_step(&d->window, d->now_ms, &d->done, s * 1000000);
	}
	histogram_put(&d->done, seconds * 1000000LL);
}

static bool is_slow(const struct drive *d)
{
	return sync_window_is_slow(&d->window, FAST_US);
}

static void test_a_slow_drive_shows_after_four_seconds(void **state)
{
	struct drive d = { 0 };

	run(&d, 60, FAST_US);
	assert_int_equal(FAST_US, sync_window_time_us(&d.window));
	run(&d, 3, 50000);
	assert_false(is_slow(&d));
	run(&d, 1, 50000);
	assert_true(is_slow(&d));
	assert_int_equal(50000, sync_window_time_us(&d.window));
	run(&d, SYNC_WINDOW_S, FAST_US);
	assert_false(is_slow(&d));
}

static void test_only_repeated_stalls_count(void **state)
{
	struct drive d = { 0 };

	run(&d, 60, FAST_US);
	for (unsigned i = 0; i < 5; i++) {
		stall(&d, 2);
		for (unsigned s = 0; s < 7; s++) {
			assert_int_equal(i > 0, is_slow(&d));
			run(&d, 1, FAST_US);
		}
	}
}

static void test_the_difference_must_be_large(void **state)
{
	struct drive d = { 0 };

	run(&d, 60, 20000);
	assert_false(sync_window_is_slow(&d.window, 50));
	run(&d, 60, 300000);
	assert_false(sync_window_is_slow(&d.window, 40000));
	assert_false(sync_window_is_slow(&d.window, 0));
}

static void test_old_and_sparse_syncs_give_no_result(void **state)
{
	struct drive d = { 0 };

	run(&d, 3, FAST_US);
	assert_int_equal(0, sync_window_time_us(&d.window));
	run(&d, 60, 50000);
	run(&d, SYNC_WINDOW_S, 0);
	assert_int_equal(0, sync_window_time_us(&d.window));
	run(&d, 60, 50000);
	d.now_ms += 3600000;
	run(&d, 1, FAST_US);
	assert_false(is_slow(&d));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_slow_drive_shows_after_four_seconds),
		cmocka_unit_test(test_only_repeated_stalls_count),
		cmocka_unit_test(test_the_difference_must_be_large),
		cmocka_unit_test(test_old_and_sparse_syncs_give_no_result),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
