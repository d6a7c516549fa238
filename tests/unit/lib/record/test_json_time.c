/* Tests the timestamp formats that JSON input accepts, and how the unit of a number is guessed. */
#include "lib/record/json.h"
#include "lib/record/json_time.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define TIME 1770028200123LL

static void test_taken(void **state)
{
	static const struct {
		const char *text;
		int64_t ms;
		bool is_number;
	} cases[] = {
		{ "0", 0, true },
		{ "1770028200123", TIME, true },
		{ "2026-02-02T10:30:00.123Z", TIME, false },
		{ "2026-02-02 11:30:00,123456+01:00", TIME, false },
		{ "2026-02-02T11:30:00.123+0100", TIME, false },
		{ "2026-02-02T05:00:00.123-0530", TIME, false },
		{ "1970-01-20T00:00:00Z", 1641600000, false },
	};

	for (size_t i = 0; i < ARRAY_CNT(cases); i++) {
		char why[JSON_TIME_WHY_LEN] = "";
		bool is_number;
		int64_t ms;

		if (json_time_get(cases[i].text, strlen(cases[i].text), &ms, &is_number, why))
			fail_msg("%s %s", cases[i].text, why);
		assert_true(ms == cases[i].ms);
		assert_int_equal(is_number, cases[i].is_number);
	}
}

static void test_refused_with_the_cause(void **state)
{
	static const struct {
		const char *text, *why;
	} cases[] = {
		{ "", "neither" },
		{ "now", "neither" },
		{ "02.02.2026 10:30", "neither" },
		{ "2026-02-30T10:30:00Z", "neither" },
		{ "1770028200.123", "integer number of milliseconds" },
		{ "1.770028200123e12", "not an integer" },
		{ "-5", "not an integer" },
		{ "99999999999999999999", "too large" },
		{ "2026-02-02T10:30:00", "with seconds and a time zone" },
		{ "2026-02-02 10:30:00.123456", "with seconds and a time zone" },
		{ "2026-02-02 10:30", "with seconds and a time zone" },
		{ "2026-02-02", "with seconds and a time zone" },
		{ "1969-12-31T23:59:59Z", "before 1970" },
	};
	char longest[300], why[JSON_TIME_WHY_LEN];
	bool is_number;
	int64_t ms;

	for (size_t i = 0; i < ARRAY_CNT(cases); i++) {
		assert_int_equal(
			json_time_get(cases[i].text, strlen(cases[i].text), &ms, &is_number, why),
			-EINVAL);
		if (!strstr(why, cases[i].why))
			fail_msg("%s %s", cases[i].text, why);
	}
	/* Text after a NUL is not ignored. */
	assert_int_equal(json_time_get("2026-02-02T10:30:00Z\0x", 22, &ms, &is_number, why),
			 -EINVAL);
	memset(longest, 'x', sizeof(longest));
	assert_int_equal(json_time_get(longest, sizeof(longest), &ms, &is_number, why), -EINVAL);
}

static void assert_unit(int64_t number, const char *unit)
{
	const char *got = json_time_unit(number);

	if (unit ? !got || strcmp(got, unit) != 0 : got != NULL)
		fail_msg("%lld is %s", (long long)number, got ? got : "fine");
}

static void test_units(void **state)
{
	assert_unit(0, NULL);
	assert_unit(999999999, NULL);
	assert_unit(1000000000, "seconds");
	assert_unit(TIME / 1000, "seconds");
	assert_unit(9999999999, "seconds");
	assert_unit(10000000000, NULL);
	assert_unit(TIME, NULL);
	assert_unit(253402300799999, NULL); /* the end of the year 9999 */
	assert_unit(TIME * 1000, "microseconds");
	assert_unit(TIME * 1000000, "nanoseconds");
	assert_unit(INT64_MAX, "nanoseconds");
}

/* Only a user's numeric timestamp may have another unit. Lines from topicfs have an offset. */
static void test_loose(void **state)
{
	static const struct {
		const char *line;
		bool is_loose;
	} cases[] = {
		{ "{\"value\":1}", false },
		{ "{\"value\":1,\"timestamp\":1641600000}", true },
		{ "{\"value\":1,\"timestamp\":\"1641600000\"}", true },
		{ "{\"value\":1,\"timestamp\":\"1970-01-20T00:00:00Z\"}", false },
		{ "{\"offset\":7,\"timestamp\":1641600000,\"value\":1}", false },
		{ "{\"timestamp\":1641600000,\"value\":1,\"offset\":7}", false },
	};

	for (size_t i = 0; i < ARRAY_CNT(cases); i++) {
		struct json_record jr;
		struct buf arena;

		buf_init(&arena);
		assert_int_equal(
			json_get_record(cases[i].line, strlen(cases[i].line), &arena, &jr, NULL, 0),
			0);
		assert_int_equal(jr.is_loose_time, cases[i].is_loose);
		buf_fini(&arena);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_taken),
		cmocka_unit_test(test_refused_with_the_cause),
		cmocka_unit_test(test_units),
		cmocka_unit_test(test_loose),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
