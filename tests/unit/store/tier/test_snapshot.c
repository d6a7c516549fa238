#include "store/tier/snapshot.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define KEY                                                                                        \
	"snapshots/01020000000000000000000000000000/"                                              \
	"00000000000000000003-00000000000000000040-1798300000000-00000000000000ff.snapshot"

static const char golden[] = "TFBS\1\0\0\0\2\0\0\0\0\0\0\0md\7\0\0\0\1\2\0\0\0kvv"
			     "\x3e\x00\x90\x77\x4f\x5f\x52\xda";

static void test_keys_are_exact(void **state)
{
	const struct tier_snapshot_name name = { { 1, 2 }, 3, 40, 1798300000000, 255 };
	char key[BUCKET_KEY_MAX + 1];
	struct tier_snapshot_name parsed;

	tier_snapshot_key(&name, key);
	assert_string_equal(key, KEY);
	assert_int_equal(tier_snapshot_parse(key, &parsed), 0);
	assert_memory_equal(&parsed, &name, sizeof(name));
	assert_int_equal(tier_snapshot_parse(KEY ".bak", &parsed), -EINVAL);
	for (size_t len = strlen(key); len--;) {
		key[len] = '\0';
		assert_int_equal(tier_snapshot_parse(key, &parsed), -EINVAL);
	}
}

static void test_golden_bytes(void **state)
{
	struct tier_group_record r = { 7, (const uint8_t *)"k", (const uint8_t *)"vv", 1, 2 };
	struct tier_snapshot s;
	struct buf out = { 0 };

	tier_snapshot_begin(&out);
	buf_put_str(&out, "md");
	tier_snapshot_end_metadata(&out);
	tier_snapshot_put(&r, &out);
	assert_int_equal(tier_snapshot_end(&out), 0);
	assert_int_equal(out.len, sizeof(golden) - 1);
	assert_memory_equal(out.data, golden, out.len);
	assert_int_equal(tier_snapshot_decode(golden, out.len, &s), 0);
	assert_memory_equal(s.metadata, "md", s.metadata_len);
	assert_true(tier_snapshot_next(&s.records, &r));
	assert_memory_equal(r.value, "vv", r.value_len);
	assert_false(tier_snapshot_next(&s.records, &r));
	for (size_t i = 0; i < out.len; i++) {
		out.data[i] ^= 1;
		assert_int_equal(tier_snapshot_decode(out.data, out.len, &s), -EBADMSG);
		out.data[i] ^= 1;
		assert_int_equal(tier_snapshot_decode(out.data, i, &s), -EBADMSG);
	}
	buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_keys_are_exact),
		cmocka_unit_test(test_golden_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
