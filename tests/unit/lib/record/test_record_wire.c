/* Tests Kafka record batches: the bytes that a Kafka client produces, and round trips. */
#include "lib/record/record_wire.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/*
 * Two records as a producer sends them, except for the length and CRC: ("k", "one", header h=1) and
 * (no key, tombstone).
 */
static const uint8_t sent[] = {
	0,    0,    0,	  0,	0,    0,    0,	  0,	0,    0,    0,	  0x4c, 0,    0,
	0,    0,    2,	  0,	0,    0,    0,	  0,	0,    0,    0,	  0,	1,    0,
	0,    1,    0x9c, 0x1c, 0x81, 0x5d, 0xd8, 0,	0,    1,    0x9c, 0x1c, 0x81, 0x5d,
	0xdd, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
	0xff, 0,    0,	  0,	2,    0x1c, 0,	  0,	0,    2,    'k',  6,	'o',  'n',
	'e',  2,    2,	  'h',	2,    '1',  0x0c, 0,	0x0a, 2,    1,	  1,	0,
};

static void test_decode(void **state)
{
	const char *why;
	struct wire_batch b;
	struct buf headers, whole;
	struct record r;
	struct cursor c;

	buf_init(&headers);
	buf_init(&whole);
	buf_put(&whole, sent, sizeof(sent));
	wire_seal(&whole, 0);
	assert_int_equal(wire_batch_len(whole.data, 11), 0);
	assert_int_equal(wire_batch_len(whole.data, 12), sizeof(sent));
	assert_int_equal(wire_get_batch(whole.data, whole.len, &b, &why), 0);
	assert_int_equal(b.cnt, 2);
	assert_int_equal(b.producer_id, -1);
	assert_int_equal(b.base_ts_ms, 1770004766168);
	assert_int_equal(b.max_ts_ms, 1770004766173);
	cur_init(&c, b.records, b.records_len);
	assert_int_equal(wire_get_record(&c, &b, &headers, &r), 0);
	assert_int_equal(r.timestamp_ms, 1770004766168);
	assert_int_equal(r.key_len, 1);
	assert_int_equal(r.value_len, 3);
	assert_memory_equal(r.value, "one", 3);
	assert_int_equal(r.headers_len, 10);
	assert_memory_equal(headers.data, "\1\0\0\0\1\0\0\0h1", 10);
	assert_int_equal(wire_get_record(&c, &b, &headers, &r), 0);
	assert_int_equal(r.timestamp_ms, 1770004766173);
	assert_int_equal(r.key_len, RECORD_NULL);
	assert_int_equal(r.value_len, RECORD_NULL);
	assert_int_equal(r.headers_len, 0);
	assert_int_equal(cur_left(&c), 0);
	whole.data[whole.len - 1] ^= 1;
	assert_int_equal(wire_get_batch(whole.data, whole.len, &b, &why), -EBADMSG);
	assert_string_equal(why, "its CRC-32C is wrong");
	buf_fini(&whole);
	buf_fini(&headers);
}

/* Covers lengths and timestamps of every varint size, and offsets with gaps. */
static void test_round_trip(void **state)
{
	static uint8_t bytes[70000];
	static const uint32_t lens[] = { 0, 1, 63, 64, 8191, 8192, 70000, RECORD_NULL };
	static const int64_t times[] = { 0, 5, 4, -1, INT64_MAX, INT64_MIN, 1770004766168, 0 };
	struct wire_writer w = { .leader_epoch = 7 };
	struct buf out, headers;
	struct wire_batch b;
	struct cursor c;
	const char *why;

	memset(bytes, 'x', sizeof(bytes));
	buf_init(&out);
	buf_init(&headers);
	w.out = &out;
	wire_end(&w);
	assert_int_equal(out.len, 0);
	record_header_put(&headers, "name", 4, NULL, RECORD_NULL);
	record_header_put(&headers, "", 0, bytes, 300);
	for (unsigned i = 0; i < ARRAY_CNT(lens); i++) {
		struct record r = { .value = bytes,
				    .value_len = lens[i],
				    .key = bytes,
				    .key_len = lens[ARRAY_CNT(lens) - 1 - i],
				    .headers = headers.data,
				    .headers_len = i % 2 ? (uint32_t)headers.len : 0,
				    .timestamp_ms = times[i],
				    .offset = 1000 + 3 * i };
		size_t before = out.len;

		wire_put_record(&w, &r);
		assert_true(out.len - before <= wire_record_max(&r) + RECORD_WIRE_HEAD_LEN);
	}
	wire_end(&w);
	assert_int_equal(wire_get_batch(out.data, out.len, &b, &why), 0);
	assert_int_equal(b.len, out.len);
	assert_int_equal(b.base_offset, 1000);
	assert_int_equal(b.last_delta, 21);
	assert_int_equal(b.leader_epoch, 7);
	cur_init(&c, b.records, b.records_len);
	for (unsigned i = 0; i < ARRAY_CNT(lens); i++) {
		struct buf again;
		struct record r;

		buf_init(&again);
		assert_int_equal(wire_get_record(&c, &b, &again, &r), 0);
		assert_int_equal(r.value_len, lens[i]);
		assert_int_equal(r.key_len, lens[ARRAY_CNT(lens) - 1 - i]);
		assert_int_equal(r.timestamp_ms, times[i]);
		assert_int_equal(again.len, i % 2 ? headers.len : 0);
		if (again.len)
			assert_memory_equal(again.data, headers.data, headers.len);
		buf_fini(&again);
	}
	assert_int_equal(cur_left(&c), 0);
	buf_fini(&headers);
	buf_fini(&out);
}

static bool is_canonical(const char *records, size_t len, int64_t base_ts_ms, int64_t max_ts_ms)
{
	return wire_is_canonical(&(struct wire_batch){ .records = (const uint8_t *)records,
						       .records_len = len,
						       .base_ts_ms = base_ts_ms,
						       .max_ts_ms = max_ts_ms,
						       .last_delta = 1,
						       .cnt = 2 });
}

/* A record with the value "v", and a second one with the header "h" and this start. */
#define RECORDS(start) "\16\0\0\0\1\2v\0" start "\1\1\2\2h\1"
#define IS_CANONICAL(start, base_ts_ms, max_ts_ms)                                                 \
	is_canonical(RECORDS(start), sizeof(RECORDS(start)) - 1, base_ts_ms, max_ts_ms)

static void test_canonical(void **state)
{
	assert_true(IS_CANONICAL("\22\0\4\2", 5, 7));
	assert_false(IS_CANONICAL("\22\0\4\2", 5, 8));	   /* the largest timestamp */
	assert_false(IS_CANONICAL("\22\0\4\2", -1, 1));	   /* no timestamp */
	assert_false(IS_CANONICAL("\22\1\4\2", 5, 7));	   /* attributes */
	assert_false(IS_CANONICAL("\22\0\4\4", 5, 7));	   /* a gap in the offsets */
	assert_false(IS_CANONICAL("\24\0\4\202\0", 5, 7)); /* a padded varint */
	assert_false(IS_CANONICAL("\22\0\4\2", INT64_MAX, INT64_MAX));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_decode),
		cmocka_unit_test(test_canonical),
		cmocka_unit_test(test_round_trip),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
