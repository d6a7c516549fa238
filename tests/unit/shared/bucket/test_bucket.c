/* Tests the model store's faults. */
#include "tests/sim/tier/simbucket.h"

#include <errno.h>
#include <setjmp.h>
#include <stdio.h>

#include <cmocka.h>

static void on_done(struct bucket_req *req)
{
}

static int call(struct bucket *b, struct bucket_req *req, enum bucket_op op, const char *key)
{
	req->op = op;
	req->done = on_done;
	snprintf(req->key, sizeof(req->key), "%s", key);
	bucket_submit(b, req);
	simbucket_run(b);
	return req->err;
}

static void test_model_faults(void **state)
{
	struct simbucket *s = simbucket_new(1, NULL);
	struct simbucket_faults *faults = simbucket_faults(s);
	struct bucket *b = simbucket_connect(s);
	struct bucket_req req = { 0 };

	faults->lost_one_in = 1;
	assert_int_equal(call(b, &req, BUCKET_PUT, "lost"), -EHOSTUNREACH);
	assert_non_null(simbucket_find(s, "lost"));
	*faults = (struct simbucket_faults){ .late_one_in = 1, .late_us = 1000000000 };
	assert_int_equal(call(b, &req, BUCKET_PUT, "late"), -EHOSTUNREACH);
	assert_null(simbucket_find(s, "late"));
	simbucket_heal(s);
	faults->page_cnt = 1;
	faults->stale_us = 1000000000;
	assert_int_equal(call(b, &req, BUCKET_DELETE, "late"), 0);
	assert_int_equal(call(b, &req, BUCKET_LIST, "l"), 0);
	assert_string_equal((char *)req.data.data, "late");
	assert_true(req.has_more);
	simbucket_hold(s, BUCKET_PUT, "held");
	call(b, &req, BUCKET_PUT, "held");
	simbucket_disconnect(b);
	assert_int_equal(simbucket_object_cnt(s, "held"), 0);
	simbucket_heal(s);
	assert_int_equal(simbucket_object_cnt(s, "held"), 1);
	buf_fini(&req.data);
	simbucket_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_model_faults),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
