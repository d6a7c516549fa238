/* Tests resumable producers: positioned writes, recovery from the log, and the state record. */
#include "daemon/coordinators/producers/producer.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_names(void **state)
{
	uint32_t partition = 7;

	assert_int_equal(producer_name("host7.example.com", &partition), 0);
	assert_int_equal(partition, UINT32_MAX);
	assert_int_equal(producer_name("a@b@12", &partition), 0);
	assert_int_equal(partition, 12);
	assert_int_equal(producer_name("a@0", &partition), 0);
	assert_int_equal(partition, 0);
	assert_int_equal(producer_name("a@12.json", &partition), 0);
	assert_int_equal(partition, 12);
	assert_true(producer_is_json("a@12.json"));
	assert_int_equal(producer_name("a.json", &partition), 0);
	assert_int_equal(partition, UINT32_MAX);
	assert_false(producer_is_json("a@0"));
	for (const char *const *name =
		     (const char *const[]){ "", ".", ".a", "@1", "a@", "a@01", "a@-1", "a@65536",
					    "a@99999999999", ".json", "a@.json", "a.lines", "a.msg",
					    "a.batch", "a\n", NULL };
	     *name; name++)
		assert_int_equal(producer_name(*name, &partition), -ENOENT);
	assert_int_equal(partition, UINT32_MAX);
}

static void test_what_is_there_is_not_taken_again(void **state)
{
	size_t known;

	assert_int_equal(producer_take(10, 10, 5, &known), 0);
	assert_int_equal(known, 0);
	assert_int_equal(producer_take(10, 2, 5, &known), 0);
	assert_int_equal(known, 5);
	assert_int_equal(producer_take(10, 8, 5, &known), 0);
	assert_int_equal(known, 2);
	assert_int_equal(producer_take(10, 11, 5, &known), -EINVAL);
}

/* The log stores only 31 bits of a position. */
static void test_the_log_tells_positions_of_any_size(void **state)
{
	struct producer_state s = { .at = { .pos = (1ULL << 31) - 10, .end = 3 } };

	for (uint64_t pos = s.at.pos; pos < 10ULL << 31; pos += 1 << 30) {
		producer_on_batch(&s, producer_sequence(pos), 1 << 30, 9);
		assert_int_equal(s.at.pos, pos + (1 << 30));
		assert_int_equal(s.at.end, 9);
		assert_int_equal(producer_begin(s.at.pos, producer_sequence(pos)), pos);
	}
	/* A batch in between could not be read. */
	s.at.pos = 100;
	producer_on_batch(&s, producer_sequence(150), 7, 10);
	assert_int_equal(s.at.pos, 157);
}

static void test_a_log_that_lost_its_end_tells_what_there_is(void **state)
{
	const struct producer_state known = { .at = { 500, 20 }, .safe = { 300, 12 } };
	struct producer_state s = known;

	assert_false(producer_on_log(&s, 0, 20));
	assert_int_equal(s.at.pos, 500);
	assert_true(producer_on_log(&s, 0, 15));
	assert_int_equal(s.at.pos, 300);
	assert_int_equal(s.at.end, 12);
	/* The safe point is lost too. Three of the five 20-byte records before it remain. */
	s = known;
	assert_true(producer_on_log(&s, 0, 3));
	assert_int_equal(s.at.end, 0);
	for (int64_t end = 1; end <= 3; end++)
		producer_on_batch(&s, producer_sequence((uint64_t)end * 20 - 20), 20, end);
	assert_int_equal(s.at.pos, 60);
	/* Retention has deleted the first records, so only the state record has the position. */
	s = known;
	assert_true(producer_on_log(&s, 2, 3));
	assert_int_equal(s.at.pos, 300);
	assert_int_equal(s.at.end, 3);
	assert_int_equal(s.safe.end, 3);
}

/* Release 29e0ce5 wrote such records after a log had lost its tail. */
static void test_a_safe_place_past_the_current_one_is_readable(void **state)
{
	struct producer_state s = { .part_cnt = 1, .at = { 300, 3 }, .safe = { 310, 12 } };
	const void *tail;
	size_t tail_len;
	struct buf b;

	buf_init(&b);
	producer_state_encode(&s, NULL, 0, &b);
	assert_int_equal(producer_state_decode(b.data, b.len, &s, &tail, &tail_len), 0);
	producer_limit(&s.safe, &s.at);
	assert_int_equal(s.safe.pos, 300);
	assert_int_equal(s.safe.end, 3);
	buf_fini(&b);
}

static void test_a_record_gives_back_what_was_put_into_it(void **state)
{
	struct producer_state s = {
		.number = 77, .part_cnt = 3, .at = { 5000000000, 12 }, .safe = { 4000000000, 9 }
	};
	uint8_t id[16] = "topic", got_id[16], key[PRODUCER_KEY_MAX];
	char name[NODE_NAME_MAX + 1];
	struct producer_state got = { 0 };
	const void *tail;
	size_t len = producer_key_encode(id, "host7", key), tail_len;
	struct buf b;

	assert_int_equal(producer_key_decode(key, len, got_id, name), 0);
	assert_memory_equal(got_id, id, 16);
	assert_string_equal(name, "host7");
	assert_int_equal(producer_key_decode(key, 18, got_id, name), -EBADMSG);
	key[1] = 2;
	assert_int_equal(producer_key_decode(key, len, got_id, name), -ENOENT);
	key[0] = 2;
	assert_int_equal(producer_key_decode(key, len, got_id, name), -EPROTONOSUPPORT);
	buf_init(&b);
	producer_state_encode(&s, "begin", 5, &b);
	assert_int_equal(producer_state_decode(b.data, b.len, &got, &tail, &tail_len), 0);
	assert_int_equal(got.number, 77);
	assert_int_equal(got.part_cnt, 3);
	assert_int_equal(got.at.pos, s.at.pos);
	assert_int_equal(got.at.end, 12);
	assert_int_equal(got.safe.pos, s.safe.pos);
	assert_int_equal(got.safe.end, 9);
	assert_int_equal(tail_len, 5);
	assert_memory_equal(tail, "begin", 5);
	for (size_t cut = 0; cut < b.len - 5; cut++)
		assert_int_equal(producer_state_decode(b.data, cut, &got, &tail, &tail_len),
				 -EBADMSG);
	b.data[0] = 3;
	assert_int_equal(producer_state_decode(b.data, b.len, &got, &tail, &tail_len),
			 -EPROTONOSUPPORT);
	/* In a cluster, the record also has a session. */
	s.session = 1ULL << 40;
	buf_reset(&b);
	producer_state_encode(&s, "begin", 5, &b);
	assert_int_equal(producer_state_decode(b.data, b.len, &got, &tail, &tail_len), 0);
	assert_int_equal(got.session, s.session);
	assert_int_equal(got.safe.end, 9);
	assert_int_equal(tail_len, 5);
	assert_memory_equal(tail, "begin", 5);
	buf_fini(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_names),
		cmocka_unit_test(test_what_is_there_is_not_taken_again),
		cmocka_unit_test(test_the_log_tells_positions_of_any_size),
		cmocka_unit_test(test_a_log_that_lost_its_end_tells_what_there_is),
		cmocka_unit_test(test_a_safe_place_past_the_current_one_is_readable),
		cmocka_unit_test(test_a_record_gives_back_what_was_put_into_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
