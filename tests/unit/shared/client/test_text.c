/* Tests the conversion of status files to JSON. */
#include "shared/client/text.h"

#include "lib/protocol/lag.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void assert_text(struct buf *b, const char *expected)
{
	buf_put_u8(b, 0);
	assert_string_equal((const char *)b->data, expected);
	buf_fini(b);
}

static void test_a_line_of_another_shape_appends_nothing(void **state)
{
	static const char shape[] = "{type} {#id} {[nodes} of {#total} partitions";
	struct buf out = { 0 };

	buf_put_u8(&out, '[');
	assert_true(text_put_shaped(word_of("drain 3 1,2 of 9 partitions left"), shape, &out));
	assert_false(text_put_shaped(word_of("drain x 1,2 of 9 partitions"), shape, &out));
	assert_false(text_put_shaped(word_of("spread"), shape, &out));
	assert_true(text_put_shaped(word_of("a/b: c: \"d\""), "{path}: {detail}", &out));
	assert_true(text_put_shaped(word_of("cut..."), "{path}{detail}", &out));
	assert_text(&out, "[{\"type\":\"drain\",\"id\":3,\"nodes\":[1,2],\"total\":9},"
			  "{\"path\":\"a/b\",\"detail\":\"c: \\\"d\\\"\"},"
			  "{\"path\":\"\",\"detail\":\"cut...\"}");
}

static void test_lag_keeps_its_values_in_both_forms(void **state)
{
	struct lag_row v[] = { lag_empty_row(), lag_empty_row() };
	struct buf rows = { .data = (uint8_t *)v, .len = sizeof(v) }, text = { 0 }, json = { 0 };
	struct lag_sum sum;

	v[0].topic = v[0].owner = word_of("7");
	v[0].partition = v[0].age_ms = v[1].partition = 0;
	v[0].committed = 5;
	v[0].end = 3;
	v[0].lag = -2;
	v[1].topic = word_of("t");
	v[1].state = word_of("offline");
	lag_put_text(&rows, false, &text);
	lag_put_json(&text, &json);
	assert_true(lag_sum_up(&text, "t", &sum) && sum.cnt == 1 && sum.unknown_cnt == 1);
	assert_text(&text, "TOPIC PARTITION COMMITTED END LAG OWNER AGE_MS\n"
			   "7 0 5 3 -2 7 0\n"
			   "t 0 - - - - - offline\n");
	assert_text(&json, "[{\"topic\":\"7\",\"partition\":0,\"committed\":5,\"end\":3,\"lag\":-2,"
			   "\"owner\":\"7\",\"age_ms\":0},"
			   "{\"topic\":\"t\",\"partition\":0,\"committed\":null,\"end\":null,"
			   "\"lag\":null,\"owner\":null,\"age_ms\":null,\"state\":\"offline\"}]");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_line_of_another_shape_appends_nothing),
		cmocka_unit_test(test_lag_keeps_its_values_in_both_forms),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
