#include "fusefs/session_describe.h"

#include "fusefs/session.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static void test_an_open_of_a_transaction_lists_ancestors(void **state)
{
	struct thin_request q = { .base.op = FILES_OPEN };
	int fds[2];
	pid_t child;
	char byte;

	assert_int_equal(pipe(fds), 0);
	child = fork();
	assert_true(child >= 0);
	close(fds[child ? 0 : 1]);
	if (!child)
		_exit((int)read(fds[0], &byte, 1));
	assert_int_equal(session_describe(child, "transactions/x/topics/t/0", 0, 0, &q), 0);
	assert_int_equal(q.base.process, child);
	assert_true(q.caller.ancestor_cnt >= 2);
	assert_int_equal(q.caller.ancestors[0], getpid());
	assert_int_equal(q.caller.ancestors[1], getppid());
	assert_int_equal(session_describe(child, "topics/t/0", 0, 0, &q), 0);
	assert_int_equal(q.caller.ancestor_cnt, 0);
	close(fds[1]);
	assert_int_equal(waitpid(child, NULL, 0), child);
}

static void test_a_page_cache_read_has_no_call(void **state)
{
	struct thin_request q = { .base.op = FILES_READ };

	assert_int_equal(session_describe(getpid(), "topics/t/0", 0, 0, &q), 0);
	assert_int_equal(q.caller.call, SESSION_CALL_UNKNOWN);
	q.caller.lock_owner = 7;
	assert_int_equal(session_describe(getpid(), "topics/t/0", 0, 0, &q), 0);
	assert_int_equal(q.caller.call, SESSION_CALL_OTHER);
	assert_int_equal(q.caller.lock_owner, 7);
}

static void test_a_hidden_caller_has_no_label(void **state)
{
	struct thin_request q = { .base = { .op = FILES_FSYNC, .process = 9 }, .op = THIN_FLUSH };

	assert_int_equal(session_describe(0, "cluster/control", 1, 0, &q), 0);
	assert_int_equal(q.base.process, 0);
	assert_int_equal(q.caller.close, SESSION_CLOSE_HIDDEN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_open_of_a_transaction_lists_ancestors),
		cmocka_unit_test(test_a_page_cache_read_has_no_call),
		cmocka_unit_test(test_a_hidden_caller_has_no_label),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
