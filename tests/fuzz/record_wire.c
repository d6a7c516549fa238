/*
 * Fuzzes Kafka record batches, both unmodified and with a recomputed CRC. The records of an
 * accepted batch must be unchanged after they are encoded again.
 */
#include "lib/record/record_wire.h"

#include "tests/lib/fixtures/fuzz.h"

#include <errno.h>
#include <stdlib.h>

static bool same_bytes(const uint8_t *a, uint32_t a_len, const uint8_t *b, uint32_t b_len)
{
	return a_len == b_len && (a_len == RECORD_NULL || fuzz_equal(a, a_len, b, b_len));
}

static void check_again(const struct record *r, const struct buf *headers)
{
	struct buf out, again;
	struct wire_writer w = { .out = &out };
	struct record given = *r, got;
	struct wire_batch b;
	struct cursor c;
	const char *why;

	buf_init(&out);
	buf_init(&again);
	given.headers = headers->data;
	given.offset = 5;
	wire_put_record(&w, &given);
	CHECK(out.len <= wire_record_max(&given) + RECORD_WIRE_HEAD_LEN);
	wire_end(&w);
	CHECK(!wire_get_batch(out.data, out.len, &b, &why));
	CHECK(b.cnt == 1 && b.base_offset == 5 && b.len == out.len);
	cur_init(&c, b.records, b.records_len);
	CHECK(!wire_get_record(&c, &b, &again, &got) && !cur_left(&c));
	CHECK(same_bytes(r->key, r->key_len, got.key, got.key_len));
	CHECK(same_bytes(r->value, r->value_len, got.value, got.value_len));
	CHECK(fuzz_equal(headers->data, headers->len, again.data, again.len));
	CHECK(r->timestamp_ms == got.timestamp_ms);
	buf_fini(&out);
	buf_fini(&again);
}

static void take(const uint8_t *data, size_t len)
{
	int64_t whole = wire_batch_len(data, len);
	struct wire_batch b;
	struct cursor c;
	const char *why;
	int r = wire_get_batch(data, len, &b, &why);

	CHECK(r ? r == -EBADMSG && why : (int64_t)b.len == whole);
	if (r || b.attributes & WIRE_COMPRESSION)
		return;
	cur_init(&c, b.records, b.records_len);
	for (uint32_t i = 0; i < b.cnt; i++) {
		struct record rec;
		struct buf headers;

		buf_init(&headers);
		r = wire_get_record(&c, &b, &headers, &rec);
		if (!r)
			check_again(&rec, &headers);
		buf_fini(&headers);
		if (r)
			break;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *copy = fuzz_copy(data, len);
	struct buf forged;

	take(copy, len);
	free(copy);
	if (len < RECORD_WIRE_HEAD_LEN)
		return 0;
	buf_init(&forged);
	buf_put(&forged, data, len);
	wire_seal(&forged, 0);
	copy = fuzz_copy(forged.data, len);
	take(copy, len);
	free(copy);
	buf_fini(&forged);
	return 0;
}
