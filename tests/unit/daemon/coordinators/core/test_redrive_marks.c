#include "daemon/coordinators/core/redrive_marks.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void assert_commit(const struct marks *m, int64_t offset, const char *metadata)
{
	struct buf text = {};

	marks_print(m, &text);
	buf_put_u8(&text, 0);
	assert_string_equal((const char *)text.data, metadata);
	assert_int_equal(marks_skip(m, 0), offset);
	buf_fini(&text);
}

static void test_the_console_of_0_4_0_is_understood(void **state)
{
	struct marks m = {};

	assert_int_equal(marks_parse(&m, 5, word_of("sent 2 7 9 10")), 0);
	assert_commit(&m, 5, "sent 7 9-10");
	assert_int_equal(marks_parse(&m, -1, word_of("7 9")), 0);
	assert_commit(&m, 0, "");
	assert_int_equal(marks_parse(&m, 1, word_of("sent x 9-3 -4 9223372036854775807 1")), 0);
	assert_commit(&m, 2, "");
	marks_fini(&m);
}

/* Tries every three ranges of six offsets against a bit mask. */
static void test_ranges_merge(void **state)
{
	for (unsigned n = 0; n < 7 * 7 * 7 * 7 * 7 * 7; n++) {
		struct marks m = {};
		unsigned bits = 0;

		for (unsigned i = 0, digits = n; i < 3; i++, digits /= 49) {
			const unsigned from = digits % 7, to = digits / 7 % 7;

			assert_int_equal(marks_add(&m, from, to), 0);
			bits |= from < to ? (1U << to) - (1U << from) : 0;
		}
		for (int offset = 0; offset < 7; offset++)
			assert_int_equal(marks_skip(&m, offset),
					 offset + __builtin_ctz(~(bits >> offset)));
		marks_fini(&m);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_console_of_0_4_0_is_understood),
		cmocka_unit_test(test_ranges_merge),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
