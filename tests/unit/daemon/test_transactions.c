/* Tests that transaction records round-trip, and that malformed records are rejected. */
#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_keys(void **state)
{
	struct txn_key k = { .type = TXN_KEY_ID, .name = "billing.1" }, got;
	uint8_t key[TXN_KEY_MAX];
	size_t len = txn_key_encode(&k, key);

	assert_int_equal(txn_key_decode(key, len, &got), 0);
	assert_int_equal(got.type, TXN_KEY_ID);
	assert_string_equal(got.name, "billing.1");
	assert_int_equal(txn_key_decode(key, 2, &got), -EBADMSG);
	key[4] = '/';
	assert_int_equal(txn_key_decode(key, len, &got), -EBADMSG);
	/* The key of a producer record. */
	key[1] = 1;
	assert_int_equal(txn_key_decode(key, len, &got), -ENOENT);
	key[0] = 2;
	assert_int_equal(txn_key_decode(key, len, &got), -EPROTONOSUPPORT);
	k = (struct txn_key){ .type = TXN_KEY_PART, .slot = 7, .idx = 300 };
	len = txn_key_encode(&k, key);
	assert_int_equal(txn_key_decode(key, len, &got), 0);
	assert_int_equal(got.slot, 7);
	assert_int_equal(got.idx, 300);
	assert_int_equal(txn_key_decode(key, len - 1, &got), -EBADMSG);
}

static void check_value(struct cursor *c, const char *want)
{
	struct record r;

	assert_int_equal(txn_record_get(c, &r), 0);
	assert_int_equal(r.value_len, strlen(want));
	assert_memory_equal(r.value ? (const char *)r.value : "", want, strlen(want));
	assert_int_equal(r.key_len, RECORD_NULL);
	assert_int_equal(r.timestamp_ms, RECORD_NO_TIMESTAMP);
}

static int decode_part(const void *data, size_t len, struct stage_record *ret, int64_t *ret_number,
		       struct cursor *ret_entries)
{
	const struct record rec = { .value = data, .value_len = (uint32_t)len };
	int r = intent_decode_part(&rec, 1, ret, ret_number);

	if (!r)
		cur_init(ret_entries, ret->entries, ret->len);
	return r;
}

static void test_lines_and_records(void **state)
{
	struct iovec iov[] = { { "be", 2 }, { "gin\n\nsecond\nlast\n", 17 } };
	struct record r = { .value_len = RECORD_NULL,
			    .key = (const uint8_t *)"key",
			    .key_len = 3,
			    .headers = (const uint8_t *)"hh",
			    .headers_len = 2,
			    .timestamp_ms = 12 };
	struct stage_record got;
	int64_t number;
	struct cursor c;
	struct buf b;

	/* They follow the head of an intent's part. */
	buf_init(&b);
	buf_put(&b, (uint8_t[]){ 1, TXN_RECORDS }, 2);
	buf_put_le64(&b, 99);
	buf_put(&b, "0123456789abcde", 16);
	buf_put_le32(&b, 3);
	buf_put_le64(&b, 1234567890123);
	buf_put_le32(&b, 5);
	txn_lines_put(&b, iov, 2);
	txn_record_put(&b, &r);
	assert_int_equal(decode_part(b.data, b.len, &got, &number, &c), 0);
	assert_int_equal(number, 99);
	assert_int_equal(got.offset, 1234567890123);
	assert_memory_equal(got.id, "0123456789abcde", 16);
	check_value(&c, "begin");
	check_value(&c, "");
	check_value(&c, "second");
	check_value(&c, "last");
	assert_int_equal(txn_record_get(&c, &r), 0);
	assert_int_equal(r.value_len, RECORD_NULL);
	assert_memory_equal(r.key, "key", 3);
	assert_memory_equal(r.headers, "hh", 2);
	assert_int_equal(r.timestamp_ms, 12);
	assert_int_equal(cur_left(&c), 0);
	assert_int_equal(txn_record_get(&c, &r), -EBADMSG);
	/* Truncation at any length is detected. */
	for (size_t len = 0; len < b.len; len++) {
		int err = decode_part(b.data, len, &got, &number, &c);

		for (uint32_t i = 0; !err && i < got.cnt; i++)
			err = txn_record_get(&c, &r);
		assert_int_equal(err, -EBADMSG);
	}
	buf_fini(&b);
}

/* Checks a batch, and adds it if it is next in sequence. */
static int offer(struct txn_sequences *all, struct txn_batch b, uint32_t start)
{
	struct txn_sequence *s;
	int r;

	assert_int_equal(txn_sequences_get(all, &b, start, &s), 0);
	r = txn_sequence_check(s, &b);
	if (!r)
		txn_sequence_put(s, &b);
	return r;
}

static void test_sequences_wrap(void **state)
{
	struct txn_batch last = { .topic = "t", .sequence = INT32_MAX - 1, .cnt = 3 };
	struct txn_batch next = { .topic = "t", .sequence = 1, .cnt = 1 };
	struct txn_batch overlapping = { .topic = "t", .sequence = 1, .cnt = 2 };
	struct txn_sequences all = { 0 };

	assert_int_equal(offer(&all, last, last.sequence), 0);
	assert_int_equal(offer(&all, next, 0), 0);
	assert_int_equal(offer(&all, last, 0), -EALREADY);
	assert_int_equal(offer(&all, overlapping, 0), -ERANGE);
	txn_sequences_on_end(&all);
	assert_int_equal(offer(&all, next, 0), -ERANGE);
	txn_sequences_fini(&all);
}

static void test_sequences_are_per_partition(void **state)
{
	struct txn_sequences all = { 0 };

	for (uint32_t sequence = 0; sequence < 3; sequence++)
		for (uint32_t i = 0; i < 100; i++) {
			struct txn_batch b = { .topic = i % 2 ? "a" : "b",
					       .partition = i / 2 * 7 % 50,
					       .sequence = sequence + 1,
					       .cnt = 1 };

			assert_int_equal(offer(&all, b, 0), -ERANGE);
			b.sequence = sequence;
			assert_int_equal(offer(&all, b, 0), 0);
		}
	txn_sequences_fini(&all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_keys),
		cmocka_unit_test(test_lines_and_records),
		cmocka_unit_test(test_sequences_wrap),
		cmocka_unit_test(test_sequences_are_per_partition),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
