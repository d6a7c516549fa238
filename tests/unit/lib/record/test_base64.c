/* Only the canonical encoding of some bytes is decoded, although libcrypto accepts more. */
#include "lib/record/base64.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_known_texts(void **state)
{
	static const char *const texts[] = { "", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==" };

	for (size_t len = 0; len < ARRAY_CNT(texts); len++) {
		struct buf text = { 0 }, bytes = { 0 };

		base64_put(&text, "foob", len);
		buf_put_u8(&text, 0);
		assert_string_equal((char *)text.data, texts[len]);
		assert_true(base64_get(&bytes, text.data, text.len - 1));
		assert_int_equal(bytes.len, len);
		assert_memory_equal(bytes.data, "foob", len);
		buf_fini(&text);
		buf_fini(&bytes);
	}
}

static void test_only_canonical_texts(void **state)
{
	static const char chars[] = "AB= -\xff";
	struct buf bytes = { 0 }, again = { 0 };
	unsigned accepted_cnt = 0;

	/* All texts of eight of these six characters. */
	for (unsigned n = 0; n < 1679616; n++) {
		char text[8];

		for (unsigned i = 0, rest = n; i < sizeof(text); i++, rest /= 6)
			text[i] = chars[rest % 6];
		buf_reset(&bytes);
		buf_reset(&again);
		if (!base64_get(&bytes, text, sizeof(text)))
			continue;
		base64_put(&again, bytes.data, bytes.len);
		assert_int_equal(again.len, sizeof(text));
		assert_memory_equal(again.data, text, sizeof(text));
		accepted_cnt++;
	}
	/* The digit before the padding must be A. */
	assert_int_equal(accepted_cnt, 256 + 64 + 32);
	buf_fini(&bytes);
	buf_fini(&again);
}

static void test_ids(void **state)
{
	static const uint8_t id[16] = { 0xfb, 0xff, [15] = 1 };
	char text[BASE64_ID_LEN + 1];
	uint8_t back[16];

	base64_put_id(id, text);
	assert_string_equal(text, "-_8AAAAAAAAAAAAAAAAAAQ");
	assert_true(base64_get_id(text, BASE64_ID_LEN, back));
	assert_memory_equal(back, id, sizeof(id));
	assert_false(base64_get_id("+/8AAAAAAAAAAAAAAAAAAQ", BASE64_ID_LEN, back));
	assert_false(base64_get_id("-_8AAAAAAAAAAAAAAAAAAR", BASE64_ID_LEN, back));
	assert_false(base64_get_id("-_8AAAAAAA=AAAAAAAAAAQ", BASE64_ID_LEN, back));
	assert_false(base64_get_id(text, BASE64_ID_LEN - 1, back));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_known_texts),
		cmocka_unit_test(test_only_canonical_texts),
		cmocka_unit_test(test_ids),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
