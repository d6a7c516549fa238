/* Tests the lists of IDs in the certificate of a restricted mount. */
#include "lib/base/id_scope.h"

#include <errno.h>
#include <setjmp.h>

#include <cmocka.h>

static void test_ranges_include_both_ends(void **state)
{
	struct id_list list;

	assert_int_equal(id_list_parse(word_of("7,2000-2999,4294967293"), &list), 0);
	assert_true(id_list_has(&list, 7) && id_list_has(&list, 2000) && id_list_has(&list, 2999));
	assert_true(id_list_has(&list, ID_MAX));
	assert_false(id_list_has(&list, 0) || id_list_has(&list, 1999) || id_list_has(&list, 3000));
}

static void test_malformed_lists_are_rejected(void **state)
{
	static const char *const texts[] = { "",
					     ",",
					     "1,",
					     "-1",
					     "1-",
					     "2-1",
					     "1 ",
					     "+1",
					     "anna",
					     "4294967294",
					     "4294967296",
					     "1-2-3",
					     "18446744073709551616" };
	struct buf many = { 0 };
	struct id_list list;

	for (unsigned i = 0; i < ARRAY_CNT(texts); i++)
		assert_int_equal(id_list_parse(word_of(texts[i]), &list), -EINVAL);
	for (unsigned i = 0; i <= ID_RANGES_MAX; i++)
		buf_printf(&many, "%s%u", i ? "," : "", i);
	assert_int_equal(id_list_parse((struct word){ (char *)many.data, many.len }, &list),
			 -E2BIG);
	buf_fini(&many);
}

static void test_the_stored_text_stays_as_it_is(void **state)
{
	static const char text[] = "uids=1000,2000-2999 gids=50";
	struct buf out = { 0 };
	struct id_scope scope;

	assert_int_equal(id_scope_parse(word_of("uids=1000"), &scope), -EINVAL);
	assert_int_equal(id_scope_parse(word_of("uids=1 gids=1 topics=a"), &scope), -EINVAL);
	assert_int_equal(id_scope_parse(word_of(text), &scope), 0);
	assert_true(id_scope_admits(&scope, 2500, 50));
	assert_false(id_scope_admits(&scope, 2500, 2500) || id_scope_admits(&scope, 50, 50));
	id_scope_print(&scope, &out);
	assert_true(word_is((struct word){ (char *)out.data, out.len }, text));
	buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_ranges_include_both_ends),
		cmocka_unit_test(test_malformed_lists_are_rejected),
		cmocka_unit_test(test_the_stored_text_stays_as_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
