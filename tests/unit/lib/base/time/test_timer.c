#include "lib/base/time/timer.h"

#include "lib/base/time/backoff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define CNT 200U

static struct timers all;
static struct timer timers[CNT];
/* The model. A time of INT64_MAX means that the timer is not armed. */
static int64_t due_ms[CNT];
static unsigned serials[CNT], last_serial;

static unsigned first(void)
{
	unsigned best = 0;

	for (unsigned i = 1; i < CNT; i++)
		if (due_ms[i] == due_ms[best] ? serials[i] < serials[best]
					      : due_ms[i] < due_ms[best])
			best = i;
	return best;
}

static void change_one(void)
{
	unsigned i = (unsigned)rand() % CNT;
	int64_t asked_ms = rand() % 4 ? all.now_ms - 5 + rand() % 50 : INT64_MAX;
	int64_t ms = asked_ms < all.now_ms ? all.now_ms : asked_ms;
	bool only_earlier = rand() % 2;

	(only_earlier ? timer_arm_by : timer_arm)(&all, &timers[i], asked_ms);
	if (!only_earlier || ms < due_ms[i]) {
		due_ms[i] = ms;
		serials[i] = ++last_serial;
	}
	assert_int_equal(timer_due_ms(&timers[i]), due_ms[i]);
}

static void check_and_change(struct timer *t)
{
	assert_ptr_equal(t, &timers[first()]);
	assert_true(due_ms[first()] <= all.now_ms);
	due_ms[first()] = INT64_MAX;
	change_one();
}

static void test_against_an_array(void **state)
{
	srand(7);
	all = (struct timers){ 0 };
	for (unsigned i = 0; i < CNT; i++) {
		timers[i] = (struct timer){ .fire = check_and_change };
		due_ms[i] = INT64_MAX;
	}
	for (unsigned round = 0; round < 5000; round++) {
		unsigned before;

		all.wake_ms = INT64_MAX;
		for (int n = rand() % 30; n; n--)
			change_one();
		assert_int_equal(timers_deadline(&all), due_ms[first()]);
		all.now_ms += rand() % 4;
		before = last_serial;
		timers_run(&all);
		for (unsigned i = 0; i < CNT; i++)
			assert_true(due_ms[i] > all.now_ms || serials[i] > before);
	}
}

static void ignore(struct timer *t)
{
}

static void test_a_round_follows_due_work(void **state)
{
	struct timer t = { .fire = ignore };

	all = (struct timers){ .now_ms = 10, .wake_ms = INT64_MAX };
	timer_arm(&all, &t, 20);
	assert_false(timers_is_due(&all, 15));
	timers_run(&all);
	assert_int_equal(timers_deadline(&all), 15);
	assert_true(timers_is_due(&all, 10));
	assert_int_equal(timers_deadline(&all), 10);
	all.now_ms = 20;
	all.wake_ms = INT64_MAX;
	timers_run(&all);
	assert_true(timers_deadline(&all) <= 20);
}

static void test_backoff_doubles_up_to_its_limit(void **state)
{
	assert_int_equal(backoff_nth_ms(0, 100, 5000), 100);
	assert_int_equal(backoff_nth_ms(5, 100, 5000), 3200);
	assert_int_equal(backoff_nth_ms(6, 100, 5000), 5000);
	assert_int_equal(backoff_nth_ms(UINT32_MAX, 1, INT64_MAX), INT64_MAX);
	assert_int_equal(backoff_nth_ms(UINT32_MAX, 0, 5000), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_against_an_array),
		cmocka_unit_test(test_a_round_follows_due_work),
		cmocka_unit_test(test_backoff_doubles_up_to_its_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
