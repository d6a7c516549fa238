/* Tests decimal numbers in their textual form. */
#include "lib/schema/decimal.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct decimal of(const char *text)
{
	struct decimal d;

	decimal_get(text, strlen(text), &d);
	return d;
}

static int compare(const char *a, const char *b)
{
	const struct decimal x = of(a), y = of(b);
	int r = decimal_compare(&x, &y);

	return (r > 0) - (r < 0);
}

static bool is_multiple(const char *a, const char *b)
{
	const struct decimal x = of(a), y = of(b);

	assert_true(decimal_is_divisor(&y));
	return decimal_is_multiple(&x, &y);
}

static void test_numbers_are_compared_by_value(void **state)
{
	static const char *const ordered[] = { "-1e400", "-10",	  "-9.99",
					       "-1",	 "-0.05", "0",
					       "1e-9",	 "0.05",  "0.5",
					       "1",	 "9.5",	  "10",
					       "10.01",	 "1e2",	  "1234567890123456789012345678901",
					       "1e400" };

	for (unsigned i = 0; i < ARRAY_CNT(ordered); i++)
		for (unsigned k = 0; k < ARRAY_CNT(ordered); k++)
			assert_int_equal(compare(ordered[i], ordered[k]), (i > k) - (i < k));
}

static void test_one_value_has_many_spellings(void **state)
{
	static const char *const pairs[][2] = { { "1", "1.0" },	      { "100", "1e2" },
						{ "0.5", "5E-1" },    { "-0", "0.00" },
						{ "1200", "1.2e+3" }, { "0.010", "1e-2" } };

	for (unsigned i = 0; i < ARRAY_CNT(pairs); i++) {
		const struct decimal a = of(pairs[i][0]), b = of(pairs[i][1]);

		assert_int_equal(compare(pairs[i][0], pairs[i][1]), 0);
		assert_true(decimal_hash(&a) == decimal_hash(&b));
	}
}

static void test_multiples_are_exact(void **state)
{
	assert_true(is_multiple("0.0075", "0.0001"));
	assert_false(is_multiple("0.00751", "0.0001"));
	assert_true(is_multiple("4.5", "1.5"));
	assert_false(is_multiple("35", "1.5"));
	assert_true(is_multiple("0", "7"));
	assert_true(is_multiple("-21", "7"));
	assert_true(is_multiple("1e308", "0.5"));
	assert_false(is_multiple("1e308", "0.123456789"));
	assert_true(is_multiple("12345678901234567890123", "1"));
	assert_false(is_multiple("12345678901234567890123", "2"));
}

static void test_whole_numbers(void **state)
{
	const struct decimal whole = of("1.50e1"), part = of("1.55e1"),
			     least = of("-9223372036854775808"), large = of("9223372036854775808");
	int64_t v;

	assert_true(decimal_is_integer(&whole));
	assert_false(decimal_is_integer(&part));
	assert_int_equal(decimal_to_i64(&whole, &v), 0);
	assert_int_equal(v, 15);
	assert_int_equal(decimal_to_i64(&least, &v), 0);
	assert_true(v == INT64_MIN);
	assert_int_equal(decimal_to_i64(&large, &v), -ERANGE);
	assert_int_equal(decimal_to_i64(&part, &v), -ERANGE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_numbers_are_compared_by_value),
		cmocka_unit_test(test_one_value_has_many_spellings),
		cmocka_unit_test(test_multiples_are_exact),
		cmocka_unit_test(test_whole_numbers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
