/* The sizes and priorities of the helper pools. */
#include "lib/io/pool.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#define CORES 6

/* Returns only when as many threads run as the barrier expects. */
static void meet(void *barrier, struct disk_req *req)
{
	pthread_barrier_wait(barrier);
	req->res = getpriority(PRIO_PROCESS, 0);
}

/* Runs cnt requests at the same time, and returns the nice value of their threads. */
static int64_t run_together(unsigned cnt, bool is_bulk, bool is_urgent)
{
	struct disk_req reqs[CORES];
	pthread_barrier_t barrier;
	int fd = eventfd(0, EFD_CLOEXEC);
	struct pools p;

	assert_int_equal(pthread_barrier_init(&barrier, NULL, cnt), 0);
	assert_int_equal(pools_init(&p, 0, CORES, fd, meet, &barrier), 0);
	for (unsigned i = 0; i < cnt; i++) {
		reqs[i] = (struct disk_req){ .is_bulk = is_bulk, .is_urgent = is_urgent };
		list_init(&reqs[i].link);
		assert_int_equal(pools_submit(&p, &reqs[i]), 0);
	}
	pools_fini(&p);
	pthread_barrier_destroy(&barrier);
	close(fd);
	return reqs[0].res;
}

static void test_only_background_work_has_a_low_priority(void **state)
{
	int own = getpriority(PRIO_PROCESS, 0);

	assert_int_equal(run_together(CORES, false, false), own);
	assert_int_equal(run_together(CORES, false, true), own);
	assert_int_equal(run_together(CORES - 1, true, true), own);
	assert_in_range(run_together(CORES - 1, true, false) - own, own < 19, 10);
}

static void test_bulk_work_leaves_a_core(void **state)
{
	assert_int_equal(pools_bulk_threads(1), 1);
	assert_int_equal(pools_bulk_threads(2), 1);
	assert_int_equal(pools_bulk_threads(8), 7);
	assert_int_equal(pools_bulk_threads(1024), 16);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_background_work_has_a_low_priority),
		cmocka_unit_test(test_bulk_work_leaves_a_core),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
