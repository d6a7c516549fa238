#include "raft/metadata/setting.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static int64_t parsed(const char *text)
{
	static const struct setting s = { "retention.bytes", AS_NUM(BYTES, 0, INT64_MAX, 0) };
	char message[SENTENCE_MAX];
	int64_t bytes;
	int r = setting_parse(&s, text, strlen(text), &bytes, message);

	return r ? r : bytes;
}

static void test_size_units_are_decimal_or_binary(void **state)
{
	assert_int_equal(parsed("0B"), 0);
	assert_int_equal(parsed("2kB"), 2000);
	assert_int_equal(parsed("2KB"), 2000);
	assert_int_equal(parsed("2K"), 2048);
	assert_int_equal(parsed("10GB"), 10000000000);
	assert_int_equal(parsed("1.5MiB"), 3 << 19);
	assert_int_equal(parsed("0.999999TiB"), 1099510528265);
	assert_int_equal(parsed("9223372036854775807B"), INT64_MAX);
}

static void test_other_texts_are_rejected(void **state)
{
	static const char *const bad[] = { "",	  "1e3", "GB",	"-1GB", "1 GB",	  "1.GB",
					   "1Gb", "1m",	 "1iB", "1GBs", "1GB1MB", "0.0000001TB" };

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		assert_int_equal(parsed(bad[i]), -EINVAL);
	assert_int_equal(parsed("8388608TiB"), -EINVAL);
	assert_int_equal(parsed("9223372.5TB"), -EINVAL);
	assert_int_equal(parsed("99999999999999999999999999B"), -EINVAL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_size_units_are_decimal_or_binary),
		cmocka_unit_test(test_other_texts_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
