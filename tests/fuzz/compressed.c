/*
 * Fuzzes the decoder of compressed batches. The input is tried as an encoded batch. It then serves
 * as the records of a batch with a valid codec and CRC, whose description it may falsify.
 */
#include "lib/record/compressed.h"

#include "lib/record/codec.h"
#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>

#define CNT_MAX 8

static struct expansion decoded, encoder;

/* An accepted batch expands to a valid plain one with the promised lengths. */
static int check(const void *data, size_t len)
{
	struct buf desc = { 0 }, values = { 0 };
	struct batch_head h = { 0 };
	struct compressed c;
	struct cursor in;
	int r;

	cur_init(&in, data, len);
	if (compressed_get(&in, &c))
		return -EBADMSG;
	compressed_fill_head(&c, &h);
	format_put_batch(&desc, &h, NULL, 0);
	CHECK(!format_get_batch(desc.data, desc.len, 0, &h));
	buf_reset(&desc);
	r = compressed_expand(&decoded, &h, c.bytes.text, &desc, &values);
	CHECK(!r || r == -EBADMSG);
	if (!r) {
		CHECK(!format_get_batch(desc.data, desc.len, 0, &h));
		CHECK(!format_check_batch(desc.data, &h, 0));
		CHECK(!format_check_values(desc.data, values.data, &h));
		CHECK(values.len == c.plain_len && desc.len == FORMAT_BATCH_LEN + c.sections_len);
		CHECK(h.base_ts_ms == c.min_ts_ms && h.max_ts_ms == c.max_ts_ms);
	}
	buf_fini(&desc);
	buf_fini(&values);
	return r;
}

static const uint8_t *get_field(struct fuzz_input *in, uint32_t *ret_len)
{
	size_t want = fuzz_u8(in) % 16, len;
	const uint8_t *bytes = fuzz_bytes(in, want, &len);

	*ret_len = want == 15 ? RECORD_NULL : (uint32_t)len;
	return bytes;
}

static void patch(struct fuzz_input *in, uint8_t *data, size_t len)
{
	for (unsigned cnt = fuzz_u8(in) % 8; cnt; cnt--) {
		size_t pos = fuzz_u8(in) % len;

		data[pos] = fuzz_u8(in);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct fuzz_input in = { data, len };
	enum wire_compression codec = fuzz_u8(&in) % (WIRE_ZSTD + 1);
	struct buf batch = { 0 }, encoded = { 0 }, headers = { 0 }, *plain = &encoder.unpacked;
	uint32_t cnt = 1 + fuzz_u8(&in) % CNT_MAX;
	struct record recs[CNT_MAX];
	struct compressed c;

	check(data, len);
	record_header_put(&headers, "name", 4, "value", 5);
	for (uint32_t i = 0; i < cnt; i++) {
		recs[i] = (struct record){ .timestamp_ms = fuzz_le16(&in),
					   .headers = headers.data,
					   .headers_len = i % 2 * (uint32_t)headers.len };
		recs[i].key = get_field(&in, &recs[i].key_len);
		recs[i].value = get_field(&in, &recs[i].value_len);
	}
	CHECK(compressed_build(&encoder, codec, recs, cnt, &batch, &c));
	compressed_put(&encoded, &c);
	CHECK(!check(encoded.data, encoded.len));

	/* Change the records, then the compressed bytes and their header, then the description. */
	buf_consume(plain, RECORD_WIRE_HEAD_LEN);
	patch(&in, plain->data, plain->len);
	batch.len = RECORD_WIRE_HEAD_LEN;
	if (!codec)
		buf_put(&batch, plain->data, plain->len);
	CHECK(!codec || codec_pack(encoder.codecs, codec,
				   (struct word){ (char *)plain->data, plain->len }, &batch));
	patch(&in, batch.data, batch.len);
	wire_seal(&batch, 0);
	c.bytes = (struct word){ (char *)batch.data, batch.len };
	buf_reset(&encoded);
	compressed_put(&encoded, &c);
	patch(&in, encoded.data, encoded.len - batch.len);
	check(encoded.data, encoded.len);
	buf_fini(&batch);
	buf_fini(&encoded);
	buf_fini(&headers);
	return 0;
}
