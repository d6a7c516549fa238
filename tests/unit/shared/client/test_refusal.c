/* Tests that the errors which the gateways derive from an errno never claim more than is known. */
#include "shared/client/refusal.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_unlisted_errnos_are_unknown(void **state)
{
	static const int errs[] = { EIO,      EINTR, ETIMEDOUT, EHOSTUNREACH, ECONNABORTED,
				    ENOTCONN, EPIPE, EHWPOISON, 4095 };

	for (size_t i = 0; i < ARRAY_CNT(errs); i++)
		assert_int_equal(refusal_outcome(-errs[i]), OUTCOME_UNKNOWN);
}

static void test_the_status_shows_an_unknown_outcome(void **state)
{
	for (int err = 1; err <= EHWPOISON; err++) {
		struct refusal r = { 0 };
		bool is_unknown = refusal_outcome(err) == OUTCOME_UNKNOWN;

		refuse(&r, err, "test");
		assert_int_equal(r.outcome, refusal_outcome(err));
		assert_true(!is_unknown || r.status == 500 || r.status == 504);
	}
}

static void test_clients_do_not_resend_after_an_effect(void **state)
{
	struct refusal r = { 0 };

	refuse(&r, EROFS, "test");
	refusal_set_partial(&r);
	assert_int_equal(r.outcome, OUTCOME_PARTIAL);
	assert_int_equal(refusal_retry_s(&r), 0);
	refuse(&r, EHOSTUNREACH, "test");
	refusal_set_partial(&r);
	assert_int_equal(r.outcome, OUTCOME_UNKNOWN);
	refuse(&r, EACCES, "test");
	refusal_set_done(&r);
	assert_int_equal(r.status, 504);
}

static void test_the_callers_mistakes_are_not_server_errors(void **state)
{
	struct refusal r = { 0 };

	refuse(&r, EOPNOTSUPP, "test");
	assert_int_equal(r.status, 400);
	refuse(&r, ENOBUFS, "test");
	assert_int_equal(r.status, 413);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_unlisted_errnos_are_unknown),
		cmocka_unit_test(test_the_status_shows_an_unknown_outcome),
		cmocka_unit_test(test_clients_do_not_resend_after_an_effect),
		cmocka_unit_test(test_the_callers_mistakes_are_not_server_errors),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
