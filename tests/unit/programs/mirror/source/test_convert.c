/* The conversion of fetched batches: timestamps, positions inside a batch, and large batches. */
#include "lib/record/codec.h"
#include "programs/mirror/source/convert.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define VALUE_LEN 1000U

/* Appends a batch from offset 10, with timestamps that count up from first_ms. */
static void put_batch(struct buf *out, uint16_t attributes, uint32_t cnt, int64_t first_ms)
{
	static const uint8_t value[VALUE_LEN];
	struct codecs *codecs = codecs_new();
	struct buf plain = { 0 };
	struct wire_writer w = { .out = &plain, .attributes = attributes };
	struct word records;

	for (uint32_t i = 0; i < cnt; i++)
		wire_put_record(&w,
				&(struct record){ value, VALUE_LEN, .key_len = RECORD_NULL,
						  .timestamp_ms = first_ms + i, .offset = 10 + i });
	wire_end(&w);
	records = (struct word){ (char *)plain.data + RECORD_WIRE_HEAD_LEN,
				 plain.len - RECORD_WIRE_HEAD_LEN };
	buf_put(out, plain.data, RECORD_WIRE_HEAD_LEN);
	assert_true(codec_pack(codecs, attributes & WIRE_COMPRESSION, records, out));
	wire_seal(out, 0);
	buf_fini(&plain);
	codecs_free(codecs);
}

/* Converts a batch, and compares each message's type, range and first timestamp with `wanted`. */
static void check(uint16_t attributes, uint32_t cnt, int64_t first_ms, int64_t position,
		  const char *wanted)
{
	struct buf in = { 0 }, out = { 0 }, trace = { 0 };
	struct converter v = { 0 };
	char why[SENTENCE_MAX];
	struct mirror_message m;
	int r;

	put_batch(&in, attributes, cnt, first_ms);
	converter_begin(&v, &(struct fetched_batches){ .position = position,
						       .bytes = { (char *)in.data, in.len } });
	while ((r = converter_step(&v, &out, why)) > 0)
		continue;
	for (size_t pos = 0; pos < out.len;) {
		int64_t len = mirror_message_get(out.data + pos, out.len - pos, &m), offset, ms = 0;
		struct compressed c;
		struct cursor data;
		int32_t epoch;

		assert_true(len > 0);
		pos += (size_t)len;
		v.cost -= mirror_cost(&m);
		cur_init(&data, m.data.text, m.data.len);
		if (m.type == MIRROR_BATCH)
			wire_first(m.data.text, &offset, &ms, &epoch);
		if (m.type == MIRROR_COMPRESSED) {
			assert_int_equal(compressed_get(&data, &c), 0);
			assert_int_equal(compressed_records(&v.expansion, &c), 0);
			ms = v.expansion.recs->timestamp_ms;
		}
		if (m.type == MIRROR_COMPRESSED && m.number)
			buf_printf(&trace, "stamped %lld: ", (long long)m.stable_end);
		buf_printf(&trace, "%c %lld-%lld @%lld;", "SBC"[m.type - MIRROR_SKIP],
			   (long long)m.offset, (long long)m.end, (long long)ms);
	}
	buf_printf(&trace, "%s", r ? why : "");
	assert_string_equal(trace.data, wanted);
	assert_int_equal(v.cost, 0);
	converter_fini(&v);
	buf_fini(&in);
	buf_fini(&out);
	buf_fini(&trace);
}

static void test_positions(void **state)
{
	for (uint16_t codec = WIRE_GZIP; codec <= (uint16_t)WIRE_ZSTD; codec++) {
		check(codec, 20, 500, 7, "S 7-10 @0;C 10-30 @500;");
		check(codec, 20, 500, 15, "C 15-30 @505;");
		check(codec, 20, 500, 29, "B 29-30 @519;");
		check(codec, 20, 500, 30, "");
	}
}

static void test_timestamps(void **state)
{
	check(WIRE_LZ4 | WIRE_APPEND_TIME, 20, 500, 10, "stamped 519: C 10-30 @500;");
	check(WIRE_LZ4 | WIRE_APPEND_TIME, 20, 500, 11, "stamped 519: C 11-30 @519;");
	check(WIRE_LZ4, 20, -1, 10, "B 10-30 @-1;");
	check(WIRE_LZ4, 1, INT64_MAX, 10,
	      "the source's batch at offset 10 cannot be stored: its timestamps are out of range");
}

static void test_large_batches(void **state)
{
	check(WIRE_ZSTD, 1500, 0, 10, "B 10-1510 @0;");
	check(WIRE_ZSTD, 1500, 0, 11, "C 11-1048 @1;C 1048-1510 @1038;");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_positions),
		cmocka_unit_test(test_timestamps),
		cmocka_unit_test(test_large_batches),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
