/* Only framings that every client reads are portable. kafka_codecs_java compares with the clients.
 */
#include "lib/record/codec.h"
#include "lib/record/compressed.h"
#include "lib/record/framing.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define BYTES(literal) { literal, sizeof(literal) - 1 }
#define LZ4 "\x04\x22\x4d\x18\x60\x40\x82"
#define LZ4_AB                                                                                     \
	"\2\0\0\x80"                                                                               \
	"ab"                                                                                       \
	"\0\0\0\0"
#define ZSTD "\x28\xb5\x2f\xfd"

static const struct shape {
	const char *name;
	enum wire_compression kind;
	bool is_portable;
	struct word data;
} shapes[] = {
	/* clang-format off */
	{ "plain header", WIRE_GZIP, true,
	  BYTES("\x1f\x8b\x08\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\0\0") },
	{ "file name", WIRE_GZIP, false,
	  BYTES("\x1f\x8b\x08\x08\0\0\0\0\0\0n\0\3\0\0\0\0\0\0\0\0\0") },
	{ "zlib header", WIRE_GZIP, false, BYTES("\x78\x9c\3\0\0\0\0\1") },
	{ "raw block", WIRE_SNAPPY, true, BYTES("\1\0x") },
	{ "version 1", WIRE_SNAPPY, true, BYTES("\202SNAPPY\0\0\0\0\1\0\0\0\1\0\0\0\3\1\0x") },
	{ "version 0", WIRE_SNAPPY, false, BYTES("\202SNAPPY\0\0\0\0\0\0\0\0\1\0\0\0\3\1\0x") },
	{ "stored block", WIRE_LZ4, true, BYTES(LZ4 LZ4_AB) },
	{ "empty stored block", WIRE_LZ4, false, BYTES(LZ4 "\0\0\0\x80" LZ4_AB) },
	{ "empty compressed block", WIRE_LZ4, false, BYTES(LZ4 "\1\0\0\0\0" LZ4_AB) },
	{ "linked blocks", WIRE_LZ4, false, BYTES("\x04\x22\x4d\x18\x40\x40\xc0" LZ4_AB) },
	{ "second frame", WIRE_LZ4, false, BYTES(LZ4 LZ4_AB LZ4 LZ4_AB) },
	{ "raw block", WIRE_ZSTD, true, BYTES(ZSTD "\0\x88\x09\0\0x") },
	/* clang-format on */
};

/* A batch without the mark is checked when it is read, and a new one only before it is stored. */
static void test_shapes(void **state)
{
	struct codecs *codecs = codecs_new();
	struct buf out = { 0 };

	for (const struct shape *s = shapes; s < shapes + ARRAY_CNT(shapes); s++) {
		const struct wire_batch head = { .attributes = (uint16_t)s->kind,
						 .leader_epoch = -1 };

		if (framing_is_portable(s->kind, s->data) != s->is_portable)
			fail_msg("wrong result for: %s", s->name);
		if (s->is_portable)
			assert_int_equal(codec_unpack(codecs, s->kind, s->data, MIB, &out), 0);
		buf_reset(&out);
		assert_int_equal(compressed_put_original(&out, &head, s->data), s->is_portable);
		assert_int_equal(out.len != 0, s->is_portable);
		buf_reset(&out);
		wire_put_head(&out, &head);
		buf_put(&out, s->data.text, s->data.len);
		assert_int_equal(compressed_is_portable((struct word){ (char *)out.data, out.len }),
				 s->is_portable);
	}
	buf_fini(&out);
	codecs_free(codecs);
}

static void test_libraries_write_portable_bytes(void **state)
{
	struct buf text = { 0 }, out = { 0 };
	struct codecs *codecs = codecs_new();

	for (uint32_t i = 0; text.len < 300000; i++)
		buf_printf(&text, "{\"id\":%u,\"user\":\"u%x\"}%*s", i, i * i % 977,
			   (int)(i * 7 % 90 / 80 * i % 300), "");
	for (size_t len = 1; len <= text.len; len = 5 * len + 14) {
		for (enum wire_compression kind = WIRE_GZIP; kind <= WIRE_ZSTD; kind++) {
			buf_reset(&out);
			assert_true(codec_pack(codecs, kind,
					       (struct word){ (char *)text.data, len }, &out));
			assert_true(framing_is_portable(
				kind, (struct word){ (char *)out.data, out.len }));
		}
	}
	buf_fini(&text);
	buf_fini(&out);
	codecs_free(codecs);
}

/* The window of 1 GiB is more than libzstd allocates, so it can decode this frame only in one pass.
 * A verdict that depended on the buffer would let the broker store a batch that it cannot read. */
static void test_zstd_verdict_ignores_the_buffer(void **state)
{
	static const struct word frame = BYTES(ZSTD "\x80\xa0\0\0\2\0\3\0\x10x");
	struct codecs *codecs = codecs_new();

	for (size_t cap = 1; cap <= MIB; cap *= 4) {
		struct buf out = { 0 };

		assert_int_equal(buf_reserve(&out, cap), 0);
		assert_int_equal(codec_unpack(codecs, WIRE_ZSTD, frame, MIB, &out), 0);
		assert_int_equal(out.len, 128 * KIB);
		buf_fini(&out);
	}
	codecs_free(codecs);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_shapes),
		cmocka_unit_test(test_libraries_write_portable_bytes),
		cmocka_unit_test(test_zstd_verdict_ignores_the_buffer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
