/* The sequence table: retries, gaps, epochs, expiry, and its encoding. */
#include "store/replica/sequences.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Producer IDs of older releases use all 63 bits. */
#define PRODUCER 0x5a5a123456789abcLL

static const uint8_t topic_id[16] = { 1 };
static struct sequences t;

static int teardown(void **state)
{
	sequences_fini(&t);
	return 0;
}

static void put_as(enum sequence_unit unit, int64_t id, uint32_t sequence, uint32_t cnt,
		   int64_t offset)
{
	struct batch_head h = { .cnt = cnt,
				.base_offset = offset,
				.plain_len = 10 * cnt,
				.producer_id = id,
				.base_sequence = (int32_t)sequence,
				.producer_epoch = (int16_t)unit };

	/* The offset doubles as the time. */
	assert_int_equal(sequences_put(&t, &h, offset), 0);
}

static void put(uint16_t epoch, uint32_t sequence, uint32_t cnt, int64_t offset)
{
	put_as(SEQUENCE_CLIENT, sequence_client_id(PRODUCER, epoch), sequence, cnt, offset);
}

static enum sequence_verdict check(uint16_t epoch, uint32_t sequence, uint32_t cnt)
{
	return sequences_check_client(&t, sequence_client_id(PRODUCER, epoch), epoch, sequence, cnt,
				      0);
}

static void test_a_client_may_not_skip_numbers(void **state)
{
	assert_int_equal(check(0, 1, 1), SEQUENCE_UNKNOWN);
	assert_int_equal(check(0, 0, 3), SEQUENCE_NEXT);
	put(0, 0, 3, 10);
	assert_int_equal(check(0, 3, 1), SEQUENCE_NEXT);
	assert_int_equal(check(0, 4, 1), SEQUENCE_GAP);
	assert_int_equal(check(0, 0, 3), SEQUENCE_DUPLICATE);
	assert_int_equal(check(0, 1, 1), SEQUENCE_DUPLICATE);
	assert_int_equal(check(0, 2, 2), SEQUENCE_OVERLAP);
}

static void test_a_new_epoch_starts_at_0_and_fences(void **state)
{
	put(0, 0, 3, 10);
	put_as(SEQUENCE_CLIENT, PRODUCER + 1, 0, 1, 13);
	assert_int_equal(check(5, 3, 1), SEQUENCE_GAP);
	assert_int_equal(check(5, 0, 1), SEQUENCE_NEXT);
	put(5, 0, 1, 14);
	for (uint16_t epoch = 0; epoch < 5; epoch++)
		assert_int_equal(check(epoch, 0, 1), SEQUENCE_FENCED);
	assert_int_equal(check(5, 1, 1), SEQUENCE_NEXT);
	assert_int_equal(sequences_check_client(&t, PRODUCER + 1, 0, 1, 1, 0), SEQUENCE_NEXT);
}

static void test_ranges_give_offsets(void **state)
{
	const struct sender *s;

	/* Adjacent batches share a range. */
	for (uint32_t i = 0; i < 20; i++)
		put(0, 2 * i, 2, 100 + 2 * (int64_t)i);
	for (uint32_t i = 0; i < SEQUENCE_RANGES - 1; i++)
		put(0, 40 + 2 * i, 2, 200 + 10 * (int64_t)i);
	s = sequences_find(&t, PRODUCER);
	assert_int_equal(sequences_offset_of(s, 1), 101);
	assert_int_equal(sequences_offset_of(s, 43), 211);
	assert_int_equal(sequences_offset_of(s, s->next), -1);
	put(0, s->next, 1, 300);
	assert_int_equal(sequences_offset_of(s, 1), -1);
	assert_int_equal(sequences_offset_of(s, 40), 200);
}

static void test_numbers_wrap_around(void **state)
{
	put(0, SEQUENCE_MASK - 1, 4, 10);
	assert_int_equal(check(0, 2, 1), SEQUENCE_NEXT);
	assert_int_equal(check(0, SEQUENCE_MASK, 3), SEQUENCE_DUPLICATE);
	assert_int_equal(check(0, 3, 1), SEQUENCE_GAP);
	assert_int_equal(sequences_offset_of(sequences_find(&t, PRODUCER), 0), 12);
}

static void test_resumable_producers_count_bytes(void **state)
{
	put_as(SEQUENCE_BYTES, 1, 100, 3, 0);
	put_as(SEQUENCE_LAST_BYTE, 2, 100, 3, 3);
	assert_int_equal(sequences_find(&t, 1)->next, 130);
	assert_int_equal(sequences_find(&t, 2)->next, 101);
}

static void test_a_hole_makes_a_gap_uncertain(void **state)
{
	put(0, 0, 3, 10);
	t.hole_end = 20;
	assert_int_equal(check(0, 7, 1), SEQUENCE_UNKNOWN);
	assert_int_equal(check(0, 3, 1), SEQUENCE_NEXT);
	put(0, 3, 1, 20);
	assert_int_equal(check(0, 7, 1), SEQUENCE_GAP);
}

static void test_expiry(void **state)
{
	put(0, 0, 1, 10);
	put_as(SEQUENCE_BROKER, 1, 0, 1, 11);
	put_as(SEQUENCE_BROKER, 2, 0, 1, 12);
	assert_int_equal(sequences_check_client(&t, PRODUCER, 0, 1, 1, 11), SEQUENCE_UNKNOWN);
	sequences_expire(&t, &(struct sequences_expiry){ 10, 100, 12 });
	assert_non_null(sequences_find(&t, PRODUCER));
	assert_null(sequences_find(&t, 1));
	assert_non_null(sequences_find(&t, 2));
	sequences_expire(&t, &(struct sequences_expiry){ 11, 12, 100 });
	assert_null(sequences_find(&t, PRODUCER));
	assert_non_null(sequences_find(&t, 2));
}

static void test_transactions_do_not_evict_a_client(void **state)
{
	put(0, 0, 1, 0);
	for (int64_t id = 1; id < 3 * (int64_t)SENDERS_MAX; id++) {
		put_as(SEQUENCE_BROKER, id, 0, 1, id);
		assert_in_range(t.cnt, 2, SENDERS_MAX);
		assert_non_null(sequences_find(&t, MAX(id - 1000, (int64_t)1)));
	}
	assert_null(sequences_find(&t, 1));
	assert_int_equal(check(0, 1, 1), SEQUENCE_NEXT);
}

/* A jump of the offsets puts nearly all senders before their middle. */
static void test_an_eviction_spares_the_newest_senders(void **state)
{
	for (int64_t id = 1; id < SENDERS_MAX; id++)
		put_as(SEQUENCE_BROKER, id, 0, 1, id);
	put_as(SEQUENCE_BROKER, SENDERS_MAX, 0, 1, 1 << 30);
	put_as(SEQUENCE_BROKER, SENDERS_MAX + 1, 0, 1, 1 << 30 | 1);
	assert_in_range(t.cnt, SENDERS_KEPT, SENDERS_MAX - 1);
	assert_false(sequences_allow_deletion(&t, 2, 1));
	/* A sender from before the horizon shows that all earlier commits are finished. */
	assert_true(sequences_allow_deletion(&t, 40000, 40000));
	assert_false(sequences_allow_deletion(&t, 40001, 40000));
	assert_true(sequences_allow_deletion(&t, 1 << 30, 60000));
}

/* Each transaction is a new sender, of which the last 1,000 have not expired. */
static void test_finished_transactions_do_not_accumulate(void **state)
{
	for (int64_t offset = 1; offset < 10000; offset++) {
		if (sequences_is_expiry_due(&t, offset + 1))
			sequences_expire(&t,
					 &(struct sequences_expiry){ 0, offset, offset - 1000 });
		t.offset = offset + 1;
		put_as(SEQUENCE_BROKER, offset, 0, 1, offset);
		assert_in_range(t.cnt, MIN(offset, (int64_t)1000), 1000 + 256);
	}
}

static void test_a_follower_gets_the_senders_of_removed_records(void **state)
{
	struct sequences leader = { 0 };
	struct buf b = { 0 };

	put_as(SEQUENCE_CLIENT, 1, 0, 1, 0);
	put(0, 0, 5, 10);
	put_as(SEQUENCE_CLIENT, 2, 0, 1, 20);
	sequences_select(&t, 5, 20);
	sequences_encode(&t, topic_id, &b);
	assert_int_equal(sequences_encoded_len(b.data, b.len), b.len);
	sequences_fini(&t);
	assert_int_equal(sequences_decode(b.data, b.len, topic_id, &leader), 0);
	assert_int_equal(sequences_merge(&t, &leader), 0);
	assert_int_equal(t.cnt, 1);
	/* Compaction has left the first record of that batch. */
	put(0, 0, 1, 10);
	assert_int_equal(check(0, 5, 1), SEQUENCE_NEXT);
	sequences_fini(&leader);
	for (size_t i = 0; i < b.len; i++) {
		b.data[i] ^= 1;
		assert_int_equal(sequences_decode(b.data, b.len, topic_id, &leader), -EBADMSG);
		b.data[i] ^= 1;
	}
	assert_int_equal(sequences_decode(b.data, b.len, (uint8_t[16]){ 2 }, &leader), -EBADMSG);
	buf_fini(&b);
}

#define CASE(test) cmocka_unit_test_teardown(test, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_a_client_may_not_skip_numbers),
		CASE(test_a_new_epoch_starts_at_0_and_fences),
		CASE(test_ranges_give_offsets),
		CASE(test_numbers_wrap_around),
		CASE(test_resumable_producers_count_bytes),
		CASE(test_a_hole_makes_a_gap_uncertain),
		CASE(test_expiry),
		CASE(test_transactions_do_not_evict_a_client),
		CASE(test_an_eviction_spares_the_newest_senders),
		CASE(test_finished_transactions_do_not_accumulate),
		CASE(test_a_follower_gets_the_senders_of_removed_records),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
