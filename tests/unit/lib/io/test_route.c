/* The journal's writes take a thread only while that is faster than io_uring. */
#include "lib/io/route.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define WRITE_CNT 100000U

/* Returns the share of the writes that have taken a thread, in percent and rounded up. */
static unsigned thread_percent(struct route *r, int64_t ring_us, int64_t thread_us)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < WRITE_CNT; i++) {
		cnt += r->uses_thread;
		route_on_write(r, r->uses_thread ? thread_us : ring_us);
	}
	return (100 * cnt + WRITE_CNT - 1) / WRITE_CNT;
}

static void test_a_fast_disk_needs_no_thread(void **state)
{
	assert_int_equal(thread_percent(&(struct route){ 0 }, 200, 100), 0);
}

static void test_a_slow_disk_gets_few_trials(void **state)
{
	assert_in_range(thread_percent(&(struct route){ 0 }, 2000, 2020), 1, 2);
}

static void test_the_route_follows_the_load(void **state)
{
	struct route r = { 0 };

	assert_in_range(thread_percent(&r, 4000, 500), 99, 100);
	assert_in_range(thread_percent(&r, 200, 220), 0, 3);
	assert_false(r.uses_thread);
	thread_percent(&r, 2000, 2020);
	assert_in_range(thread_percent(&r, 5000, 2300), 99, 100);
}

static void test_one_slow_write_does_not_end_a_stay(void **state)
{
	struct route r = { 0 };

	while (!r.uses_thread)
		route_on_write(&r, 4000);
	for (unsigned i = 0; i < 1000; i++) {
		route_on_write(&r, i == 500 ? 100000 : 500);
		assert_true(r.uses_thread);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_fast_disk_needs_no_thread),
		cmocka_unit_test(test_a_slow_disk_gets_few_trials),
		cmocka_unit_test(test_the_route_follows_the_load),
		cmocka_unit_test(test_one_slow_write_does_not_end_a_stay),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
