/*
 * Fuzzes the decoders of the socket's file service. An accepted request must be within the limits
 * that the broker relies on. An accepted frame must encode to the same bytes.
 */
#include "lib/protocol/thin.h"

#include "tests/lib/fixtures/fuzz.h"

static void check_frame(struct buf *frame, const uint8_t *data, size_t len)
{
	CHECK(!buf_err(frame) && socket_frame_len(frame->data) == (int32_t)len);
	CHECK(fuzz_equal(frame->data + 4, frame->len - 4, data, len));
	buf_fini(frame);
}

static void check_thin(const uint8_t *data, size_t len)
{
	struct thin_response a;
	struct thin_request q;
	struct buf frame = { 0 };

	if (!thin_get_request(data, len, &q) && q.is_extended) {
		CHECK(q.op < THIN_OP_CNT && q.caller.ancestor_cnt <= THIN_ANCESTORS_MAX);
		CHECK(strnlen(q.caller.command, FILES_NAME_LEN) < FILES_NAME_LEN);
		CHECK(q.op == THIN_REOPEN || q.extra.len < FILES_PATH_LEN);
		thin_put_request(&frame, &q);
		check_frame(&frame, data, len);
	}
	if (!thin_get_response(data, len, &a)) {
		CHECK(a.base.err <= 0 && a.recovery < THIN_RECOVERY_CNT);
		thin_put_response(&frame, &a);
		check_frame(&frame, data, len);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct files_response a;
	struct files_request q;
	struct buf frame = { 0 };

	if (!files_get_request(data, len, &q)) {
		CHECK(q.op < FILES_OP_CNT && strnlen(q.name, sizeof(q.name)) < sizeof(q.name));
		CHECK(q.size <= FILES_DATA_MAX && q.data.len <= FILES_DATA_MAX);
		CHECK(q.path.len < FILES_PATH_LEN);
		CHECK(!q.path.len || strnlen(q.path.text, q.path.len) == q.path.len);
		CHECK(q.pos == FILES_POS_CURRENT || q.pos + FILES_DATA_MAX <= INT64_MAX);
		files_put_request(&frame, &q);
		check_frame(&frame, data, len);
	}
	if (!files_get_response(data, len, &a)) {
		CHECK(a.err <= 0);
		files_put_response(&frame, &a);
		check_frame(&frame, data, len);
	}
	check_thin(data, len);
	return 0;
}
