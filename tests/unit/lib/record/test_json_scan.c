/* Tests the in-place JSON scanner: valid and invalid input, and string decoding. */
#include "lib/record/json_scan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static bool is_sound(const char *text, size_t len)
{
	struct scan_value v;
	struct scan s;

	scan_init(&s, text, len);
	return scan_value(&s, &v) && scan_end(&s);
}

static void test_sound(void **state)
{
	static const char *const texts[] = { "0",
					     "-0.0e-1",
					     "1E400",
					     "12345678901234567890.10",
					     "\"\"",
					     "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e9\"",
					     "\"\\ud83d\\ude00\"",
					     "\"\xc3\xa9\"",
					     " [ ] ",
					     "{}",
					     "[1,[2,{\"a\":[]}],{}]",
					     "{\"a\":{\"b\":null},\"a\":true}\r\n",
					     "\xef\xbb\xbf[false]" };

	for (size_t i = 0; i < ARRAY_CNT(texts); i++)
		if (!is_sound(texts[i], strlen(texts[i])))
			fail_msg("%s is refused", texts[i]);
}

static void test_not_sound(void **state)
{
	static const char *const texts[] = { "",	   " ",		  "01",
					     "1.",	   "-",		  "+1",
					     ".5",	   "1e",	  "0x1",
					     "NaN",	   "tru",	  "nulll",
					     "'a'",	   "\"a",	  "\"\\x\"",
					     "\"\\u12",	   "\"\t\"",	  "\"\xff\"",
					     "\"\xc3",	   "[1,]",	  "[,1]",
					     "[1 2]",	   "[1",	  "]",
					     "{a:1}",	   "{\"a\"}",	  "{\"a\":}",
					     "{\"a\":1,}", "{\"a\":1]",	  "{1:2}",
					     "1 2",	   "[]]",	  "{}x",
					     "/**/1",	   "\"\\ud83d\"", "\"\\ude00\"",
					     "[}",	   "\"\\u 123\"", "\"\\ud83d\\u0041\"" };

	for (size_t i = 0; i < ARRAY_CNT(texts); i++)
		if (is_sound(texts[i], strlen(texts[i])))
			fail_msg("%s is taken", texts[i]);
	assert_false(is_sound("1\0", 2));
}

static void test_depth(void **state)
{
	char text[2 * SCAN_DEPTH_MAX + 2];

	memset(text, '[', SCAN_DEPTH_MAX + 1);
	memset(text + SCAN_DEPTH_MAX + 1, ']', SCAN_DEPTH_MAX + 1);
	assert_false(is_sound(text, sizeof(text)));
	assert_true(is_sound(text + 1, sizeof(text) - 2));
}

static void test_members(void **state)
{
	const char *text = "{\"k\\u0065y\":\"\\u00e9\\ud83d\\ude00\\n\", \"list\":[1,{\"x\":2},3],"
			   "\"n\":18446744073709551615}";
	struct scan_value name, v;
	struct buf meant;
	uint64_t number;
	struct scan s;
	unsigned cnt = 0;

	buf_init(&meant);
	scan_init(&s, text, strlen(text));
	assert_true(scan_open(&s, '{'));
	assert_true(scan_member(&s, &name) && scan_is(&name, "key") && !scan_is(&name, "ke"));
	assert_true(scan_value(&s, &v));
	scan_decode(&v, &meant);
	assert_int_equal(meant.len, 7);
	assert_memory_equal(meant.data, "\xc3\xa9\xf0\x9f\x98\x80\n", 7);
	assert_true(scan_member(&s, &name) && scan_open(&s, '['));
	while (scan_element(&s) && scan_value(&s, &v))
		cnt++;
	assert_int_equal(cnt, 3);
	assert_true(scan_member(&s, &name) && scan_value(&s, &v));
	assert_true(scan_uint(&v, UINT64_MAX, &number) && number == UINT64_MAX);
	assert_false(scan_uint(&v, UINT64_MAX - 1, &number));
	assert_false(scan_member(&s, &name));
	assert_true(scan_end(&s));
	buf_fini(&meant);
}

/* The scanner returns a value's source text, and whether it has a newline between tokens. */
static void test_text(void **state)
{
	const char *text = " {\"a\" : [ 1.10,\n2 ] } ";
	struct scan_value v;
	struct scan s;

	scan_init(&s, text, strlen(text));
	assert_true(scan_value(&s, &v) && scan_end(&s));
	assert_int_equal(v.len, strlen(text) - 2);
	assert_ptr_equal(v.text, text + 1);
	assert_true(v.has_newline && !v.has_escape);
	scan_init(&s, "\n[\"\\n\"]\n", 8);
	assert_true(scan_value(&s, &v) && !v.has_newline);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sound), cmocka_unit_test(test_not_sound),
		cmocka_unit_test(test_depth), cmocka_unit_test(test_members),
		cmocka_unit_test(test_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
