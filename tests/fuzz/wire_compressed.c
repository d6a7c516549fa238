/*
 * Fuzzes compressed messages between brokers. The output must stay within its declared length, and
 * any data must survive a round trip, even after the codecs have seen a corrupt frame.
 */
#include "daemon/cluster/wire_compressed.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

static void check_round_trip(struct codecs *codecs, const uint8_t *data, size_t len)
{
	static const char head[] = { WIRE_RECORDS };
	struct buf message = { 0 }, out = { 0 };
	size_t frame_pos;

	wire_put_compressed(&message, (struct word){ head, 1 }, (uint32_t)len);
	frame_pos = message.len;
	CHECK(codec_pack(codecs, WIRE_ZSTD, (struct word){ (const char *)data, len }, &message));
	CHECK(wire_plain_kind(message.data) == WIRE_RECORDS);
	if (message.len - frame_pos < len) {
		CHECK(!wire_expand(codecs, message.data + 1, message.len - 1, &out));
		CHECK(*out.data == WIRE_RECORDS &&
		      fuzz_equal(out.data + 1, out.len - 1, data, len));
		CHECK(wire_expand(codecs, message.data + 1, message.len - 2, &out) == -EBADMSG);
	}
	buf_fini(&message);
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct codecs *codecs = codecs_new();
	uint8_t *copy = fuzz_copy(data, len);
	struct wire_compressed m = { 0 };
	struct buf out = { 0 };
	int r;

	CHECK(codecs);
	r = wire_expand(codecs, copy, len, &out);
	CHECK(!r || r == -EBADMSG);
	CHECK(!wire_get_compressed(copy, len, &m) || r);
	CHECK(m.data_len <= WIRE_EXPANDED_MAX && out.len <= m.head.len + m.data_len + 1);
	CHECK(r || out.len == m.head.len + m.data_len);
	CHECK(r || *out.data == WIRE_RECORDS || *out.data == WIRE_APPEND);
	check_round_trip(codecs, copy, MIN(len, (size_t)WIRE_EXPANDED_MAX));
	buf_fini(&out);
	codecs_free(codecs);
	free(copy);
	return 0;
}
