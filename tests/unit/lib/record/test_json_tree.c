/* Tests JSON texts that arrive in pieces. test_json_schema.c covers the contents of the trees. */
#include "lib/record/json_tree.h"

#include "lib/base/buf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* With one byte at a time, the end is still detected, and the total parsing work is linear. */
static void test_pieces_are_tried_when_it_pays(void **state)
{
	static const char begin[] = "{\"a\":\"}]\\\\\\\"}\",\"b\":[", more[] = "{\"c\":[1,2]},",
			  end[] = "3]}";
	struct json_pieces p = { 0 };
	uint64_t looked_at = 0;
	struct buf text;

	buf_init(&text);
	buf_put_str(&text, begin);
	for (int i = 0; i < 10000; i++)
		buf_put_str(&text, more);
	buf_put_str(&text, end);
	assert_int_equal(buf_err(&text), 0);
	for (size_t i = 0; i < text.len - 1; i++)
		looked_at += json_pieces_add(&p, (char *)text.data + i, 1) ? i + 1 : 0;
	assert_true(looked_at > text.len / 2 && looked_at < 17 * text.len);
	p.untried = 0;
	assert_true(json_pieces_add(&p, (char *)text.data + text.len - 1, 1));
	buf_fini(&text);
	/* Braces inside a string do not end the text. */
	p = (struct json_pieces){ .len = 1000 };
	assert_false(json_pieces_add(&p, "{\"}\\\"}\\\\", 8));
	assert_false(json_pieces_add(&p, "}\"", 2));
	assert_true(json_pieces_add(&p, "}", 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_pieces_are_tried_when_it_pays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
