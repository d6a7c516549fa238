#include "fusefs/groups/stream_name.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void test_options_and_format(void **state)
{
	char why[STREAM_NAME_WHY_LEN];
	struct stream_options o;
	enum view_format format;

	assert_int_equal(stream_name_parse("a.json@wait=1.5s,until=end", &o, &format, why), 0);
	assert_true(o.has_wait && o.until_end && !o.commit && !o.take);
	assert_int_equal(o.wait_ms, 1500);
	assert_int_equal(format, VIEW_LINES);

	assert_int_equal(stream_name_parse("a@commit=manual.msg", &o, &format, why), 0);
	assert_true(o.commit == BE_COMMIT_MANUAL && !stream_can_end(&o));
	assert_int_equal(format, VIEW_MSG);

	assert_int_equal(stream_name_parse("a@commit=next-read", &o, &format, why), 0);
	assert_int_equal(o.commit, BE_COMMIT_NEXT_READ);

	assert_int_equal(stream_name_parse("a@lease=2m,take=65536", &o, &format, why), 0);
	assert_int_equal(o.take, 65536);
	assert_int_equal(o.lease_ms, 120000);
	assert_int_equal(format, VIEW_JSON);
}

static void test_errors_name_the_cause(void **state)
{
	static const char *const cases[][2] = {
		{ "a@", "unknown option \"\"" },
		{ "a@100", "no position" },
		{ "a@until=end,", "unknown option" },
		{ "a@until=end@wait=1s", "expected end" },
		{ "a@until=end.csv", "expected end" },
		{ "a@wait=5", "with the unit" },
		{ "a@wait=1s,wait=2s", "twice" },
		{ "a@commit=always", "expected next-read" },
		{ "a@commit=", "expected next-read" },
		{ "a@take=1,commit=on-read", "never commits" },
		{ "a@take=", "from 1 to 65536" },
		{ "a@take=0", "from 1 to 65536" },
		{ "a@take=-1", "from 1 to 65536" },
		{ "a@take=65537", "from 1 to 65536" },
		{ "a@take=4294967297", "from 1 to 65536" },
		{ "a@take=1.lines", "lease token" },
		{ "a@take=1.msg", "lease token" },
		{ "a@until=end.batch", "formats" },
		{ "a@lease=1s", "needs take=" },
		{ "a@take=1,lease=0s", "from 1ms" },
		{ "a@take=1,lease=25d", "to 24d" },
	};
	char why[STREAM_NAME_WHY_LEN];
	struct stream_options o;
	enum view_format format;

	for (size_t i = 0; i < ARRAY_CNT(cases); i++)
		if (stream_name_parse(cases[i][0], &o, &format, why) != -EINVAL ||
		    !strstr(why, cases[i][1]))
			fail_msg("%s: %s", cases[i][0], why);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_options_and_format),
		cmocka_unit_test(test_errors_name_the_cause),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
