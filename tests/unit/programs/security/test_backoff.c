/* Tests the limit on failed logins, in virtual time. */
#include "programs/security/backoff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct backoff b;

/* Returns how many attempts got a result. */
static unsigned fail_until_rejected(const char *address, int64_t now_ms)
{
	unsigned cnt = 0;

	for (; backoff_delay_ms(&b, address, now_ms) >= 0; cnt++)
		backoff_add(&b, address, now_ms);
	return cnt;
}

static void test_parallel_attempts_get_five_results_per_second(void **unused)
{
	memset(&b, 0, sizeof(b));
	assert_int_equal(fail_until_rejected("10.0.0.1", 1000), 36);
	assert_int_equal(backoff_delay_ms(&b, "10.0.0.2", 1000), 0);
	for (int64_t second = 2; second < 100; second++)
		assert_int_equal(fail_until_rejected("10.0.0.1", second * 1000), 5);
	assert_int_equal(backoff_delay_ms(&b, "10.0.0.1", 101200), 0);
}

static unsigned fill_overflow(const char *address, int64_t now_ms)
{
	unsigned cnt = 0;

	for (; backoff_overflow_delay_ms(&b, address, now_ms) == BACKOFF_DELAY_MAX_MS; cnt++)
		backoff_add_overflow(&b, address, now_ms);
	assert_int_equal(backoff_overflow_delay_ms(&b, address, now_ms), -1);
	return cnt;
}

static void test_an_open_overflow_gets_100_results_per_second(void **unused)
{
	memset(&b, 0, sizeof(b));
	backoff_open_overflow(&b, "known", 1000);
	assert_int_equal(fill_overflow("unknown", 1000), 0);
	assert_int_equal(fill_overflow("known", 1000), 200);
	for (int64_t second = 2; second < 100; second++) {
		/* A successful login does not repay the debt. */
		backoff_open_overflow(&b, "known", second * 1000);
		assert_int_equal(fill_overflow("known", second * 1000), 100);
	}
}

static void test_one_client_does_not_lock_out_its_address(void **unused)
{
	int64_t now_ms = 1000;

	memset(&b, 0, sizeof(b));
	for (int i = 0; i < 1000; i++) {
		int delay_ms = backoff_delay_ms(&b, "::1", now_ms);

		backoff_add(&b, "::1", now_ms);
		assert_in_range(backoff_delay_ms(&b, "::1", now_ms), 0, 2 * BACKOFF_FAILURE_MS);
		now_ms += delay_ms;
	}
	assert_true(now_ms > 970 * (int64_t)BACKOFF_FAILURE_MS);
}

static void test_other_addresses_neither_share_nor_clear_a_debt(void **unused)
{
	char address[32];

	memset(&b, 0, sizeof(b));
	fail_until_rejected("10.0.0.1", 1000);
	for (unsigned i = 0; i < 4 * BACKOFF_SETS * BACKOFF_WAYS; i++) {
		snprintf(address, sizeof(address), "fd00::%x", i);
		backoff_add(&b, address, 1000);
		assert_int_equal(backoff_delay_ms(&b, address, 1000), 0);
	}
	assert_int_equal(backoff_delay_ms(&b, "10.0.0.1", 1000), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_parallel_attempts_get_five_results_per_second),
		cmocka_unit_test(test_an_open_overflow_gets_100_results_per_second),
		cmocka_unit_test(test_one_client_does_not_lock_out_its_address),
		cmocka_unit_test(test_other_addresses_neither_share_nor_clear_a_debt),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
