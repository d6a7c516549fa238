#include "lib/base/duration.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static int64_t parsed(const char *text)
{
	int64_t ms;
	int r = duration_parse(text, &ms);

	return r ? r : ms;
}

static void test_units_add_up(void **state)
{
	assert_int_equal(parsed("0s"), 0);
	assert_int_equal(parsed("250ms"), 250);
	assert_int_equal(parsed("1h30m"), 5400000);
	assert_int_equal(parsed("1.5h"), 5400000);
	assert_int_equal(parsed("1w2d3s"), 9 * 86400000 + 3000);
	assert_int_equal(parsed("0.0001s"), 1);
	assert_int_equal(parsed("36500d"), DURATION_MAX_MS);
}

static void test_other_texts_are_rejected(void **state)
{
	static const char *const bad[] = {
		"",    "10",   "m",    "-1s",  "1 s", "1.s",	      ".5s",
		"1s ", "1sec", "1h30", "1e3s", "1M",  "0.0000000001s"
	};

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		assert_int_equal(parsed(bad[i]), -EINVAL);
	assert_int_equal(parsed("36500d1ms"), -ERANGE);
	assert_int_equal(parsed("99999999999999999999999999w"), -ERANGE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_units_add_up),
		cmocka_unit_test(test_other_texts_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
