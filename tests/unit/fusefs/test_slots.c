#include "fusefs/slots.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define CNT 1000U

static int objects[CNT];

static void test_a_key_finds_its_object(void **state)
{
	struct slots s = { 0 };
	uint64_t keys[CNT];

	(void)state;
	assert_null(slots_find(&s, 0));
	for (unsigned i = 0; i < CNT; i++)
		assert_int_equal(slots_add(&s, &objects[i], &keys[i]), 0);
	for (unsigned i = 0; i < CNT; i++)
		assert_ptr_equal(slots_find(&s, keys[i]), &objects[i]);
	assert_null(slots_find(&s, 0));
	assert_null(slots_find(&s, UINT64_MAX));
	slots_fini(&s);
}

static void test_a_stale_key_finds_nothing(void **state)
{
	struct slots s = { 0 };
	uint64_t old, now;

	(void)state;
	assert_int_equal(slots_add(&s, &objects[0], &old), 0);
	slots_remove(&s, old);
	assert_null(slots_find(&s, old));
	assert_int_equal(slots_add(&s, &objects[1], &now), 0);
	assert_int_equal((uint32_t)now, (uint32_t)old); /* the same slot */
	assert_null(slots_find(&s, old));
	assert_ptr_equal(slots_find(&s, now), &objects[1]);
	slots_fini(&s);
}

/* The generation wraps around to 1, so that the key is never 0. */
static void test_generations_go_round(void **state)
{
	struct slots s = { 0 };
	uint64_t key;

	(void)state;
	assert_int_equal(slots_add(&s, &objects[0], &key), 0);
	s.v[(uint32_t)key].gen = UINT32_MAX;
	key |= (uint64_t)UINT32_MAX << 32;
	assert_ptr_equal(slots_find(&s, key), &objects[0]);
	slots_remove(&s, key);
	assert_null(slots_find(&s, (uint32_t)key));
	assert_int_equal(slots_add(&s, &objects[1], &key), 0);
	assert_int_equal(key >> 32, 1);
	assert_ptr_equal(slots_find(&s, key), &objects[1]);
	slots_fini(&s);
}

/* Simulates files that are opened and closed indefinitely. */
static void test_what_is_gone_takes_no_memory(void **state)
{
	struct slots s = { 0 };
	uint64_t keys[10] = { 0 };

	(void)state;
	for (unsigned i = 0; i < 100000; i++) {
		if (keys[i % 10])
			slots_remove(&s, keys[i % 10]);
		assert_int_equal(slots_add(&s, &objects[i % 10], &keys[i % 10]), 0);
	}
	assert_in_range(s.cnt, 10, 64);
	slots_fini(&s);
}

/* Iteration visits each entry once, even if entries are removed along the way. */
static void test_walking(void **state)
{
	struct slots s = { 0 };
	uint64_t keys[CNT];
	unsigned cnt = 0;
	int *one;

	(void)state;
	for (unsigned i = 0; i < CNT; i++)
		assert_int_equal(slots_add(&s, &objects[i], &keys[i]), 0);
	for (unsigned i = 0; i < CNT; i += 3)
		slots_remove(&s, keys[i]);
	for (uint32_t i = 0; (one = slots_from(&s, &i)); i++) {
		assert_int_not_equal((one - objects) % 3, 0);
		slots_remove(&s, keys[one - objects]);
		cnt++;
	}
	assert_int_equal(cnt, CNT - (CNT + 2) / 3);
	slots_fini(&s);
}

static void test_keys_of_the_process_before(void **state)
{
	struct slots s = { 0 }, next = { .gen_min = 5 };
	uint64_t keys[CNT], key;

	(void)state;
	for (unsigned i = 0; i < CNT; i++)
		assert_int_equal(slots_add(&s, &objects[i], &keys[i]), 0);
	for (unsigned i = 0; i < CNT; i += 7)
		assert_int_equal(slots_restore(&next, &objects[i], keys[i]), 0);
	assert_int_equal(slots_restore(&next, &objects[0], keys[0]), -EEXIST);
	slots_relink(&next);
	for (unsigned i = 0; i < CNT; i++) {
		assert_int_equal(slots_add(&next, &objects[1], &key), 0);
		assert_ptr_equal(slots_find(&next, key), &objects[1]);
		assert_true(key >> 32 >= 5);
	}
	for (unsigned i = 0; i < CNT; i++)
		assert_ptr_equal(slots_find(&next, keys[i]), i % 7 ? NULL : &objects[i]);
	slots_fini(&s);
	slots_fini(&next);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_key_finds_its_object),
		cmocka_unit_test(test_a_stale_key_finds_nothing),
		cmocka_unit_test(test_generations_go_round),
		cmocka_unit_test(test_what_is_gone_takes_no_memory),
		cmocka_unit_test(test_walking),
		cmocka_unit_test(test_keys_of_the_process_before),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
