/*
 * Fuzzes the codecs. The first byte selects the codec; the rest is the data. It is decompressed as
 * it is, and must then survive a round trip through the same contexts.
 */
#include "lib/record/codec.h"
#include "lib/record/framing.h"

#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

#define UNPACKED_MAX (1U * MIB)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct buf out = { 0 }, packed = { 0 };
	enum wire_compression kind;
	struct codecs *codecs;
	struct word input;
	uint8_t *copy;
	int r;

	if (!len)
		return 0;
	kind = *data & WIRE_COMPRESSION;
	copy = fuzz_copy(data + 1, len - 1);
	input = (struct word){ (const char *)copy, len - 1 };
	codecs = codecs_new();
	CHECK(codecs);
	framing_is_portable(kind, input);
	r = codec_unpack(codecs, kind, input, UNPACKED_MAX, &out);
	CHECK(!r || r == -EBADMSG || r == -EMSGSIZE || r == -EOPNOTSUPP);
	CHECK(out.len <= UNPACKED_MAX + (r ? 1 : 0));
	if (r != -EOPNOTSUPP && input.len) {
		buf_reset(&out);
		CHECK(codec_pack(codecs, kind, input, &packed));
		CHECK(framing_is_portable(kind,
					  (struct word){ (const char *)packed.data, packed.len }));
		r = codec_unpack(codecs, kind,
				 (struct word){ (const char *)packed.data, packed.len }, input.len,
				 &out);
		CHECK(!r && out.len == input.len && !memcmp(out.data, copy, out.len));
	}
	codecs_free(codecs);
	buf_fini(&out);
	buf_fini(&packed);
	free(copy);
	return 0;
}
