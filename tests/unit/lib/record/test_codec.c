/* Tests the checksums of lz4 frames. */
#include "lib/record/codec.h"

#include <errno.h>
#include <lz4frame.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TEXT "bytes that do not shrink"

/* One context serves all frames, and the output follows earlier bytes. */
static void test_either_lz4_checksum_detects_a_changed_byte(void **state)
{
	struct codecs *c = codecs_new();
	struct buf out = { 0 };
	char frame[100];

	for (unsigned kinds = 1; kinds < 4; kinds++) {
		const LZ4F_preferences_t prefs = { .frameInfo = { .contentChecksumFlag = kinds & 1,
								  .blockChecksumFlag =
									  kinds >> 1 } };
		size_t len = LZ4F_compressFrame(frame, sizeof(frame), TEXT, sizeof(TEXT), &prefs);
		char *text = memmem(frame, len, TEXT, sizeof(TEXT));
		const struct word data = { frame, len };

		*text ^= 1;
		assert_int_equal(codec_unpack(c, WIRE_LZ4, data, sizeof(TEXT), &out), -EBADMSG);
		*text ^= 1;
		assert_int_equal(codec_unpack(c, WIRE_LZ4, data, sizeof(TEXT), &out), 0);
		assert_string_equal(out.data + out.len - sizeof(TEXT), TEXT);
	}
	buf_fini(&out);
	codecs_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_either_lz4_checksum_detects_a_changed_byte),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
