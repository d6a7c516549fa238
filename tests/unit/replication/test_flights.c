#include "replication/core/flights.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FAR_US 40000

static void put(struct flights *s, int64_t from, uint32_t len, int64_t log_end)
{
	const struct flight f = { .end = from + 10, .last_epoch = 1, .len = len };

	assert_int_equal(flights_put(s, from, &f, log_end), 0);
}

static bool fetch(struct flights *s, int64_t end, int32_t epoch, int64_t now_us)
{
	return flights_on_fetch(s, &(struct replica_fetch){ .end = end, .last_epoch = epoch }, end,
				now_us);
}

/* Sends responses from offset 10 until there is no room. Returns their number. */
static unsigned fill(struct flights *s, int64_t round_trip_us, uint32_t len, int64_t backlog)
{
	unsigned cnt = 0;

	flights_clear(s);
	put(s, 0, 1, 1000);
	assert_false(flights_have_room(s));
	assert_true(fetch(s, 10, 1, round_trip_us));
	for (int64_t from = 10; flights_have_room(s); from += 10, cnt++)
		put(s, from, len, from + 10 + backlog);
	return cnt;
}

static void test_the_window_depends_on_the_round_trip(void **state)
{
	struct flights s = { 0 };

	assert_int_equal(fill(&s, FAR_US, 100, 0), FLIGHTS_MAX);
	assert_int_equal(fill(&s, FAR_US, MIB, 0), FLIGHTS_BYTES_MAX / MIB);
	assert_int_equal(fill(&s, 100, 100, 0), 1);
	assert_int_equal(fill(&s, 100, 512 * KIB, 1000), 2);
	flights_clear(&s);
}

static void test_only_a_late_repetition_is_a_loss(void **state)
{
	struct flights s = { 0 };

	fill(&s, FAR_US, MIB, 0);
	assert_true(fetch(&s, 40, 1, 900000));
	assert_false(fetch(&s, 40, 1, 1000000));
	assert_int_equal(s.len, FLIGHTS_BYTES_MAX - 3 * MIB);
	assert_false(fetch(&s, 40, 1, 1900000));
	assert_null(flights_last(&s));
}

static void test_another_log_acknowledges_nothing(void **state)
{
	struct flights s = { 0 };

	fill(&s, FAR_US, MIB, 0);
	assert_false(fetch(&s, 25, 1, FAR_US));
	assert_null(flights_last(&s));
	fill(&s, FAR_US, MIB, 0);
	assert_false(fetch(&s, 20, 0, FAR_US));
	assert_null(flights_last(&s));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_window_depends_on_the_round_trip),
		cmocka_unit_test(test_only_a_late_repetition_is_a_loss),
		cmocka_unit_test(test_another_log_acknowledges_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
