/* Tests that one user's blocked jobs leave workers for another user. */
#include "programs/kafka/workers.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <time.h>

#include <cmocka.h>

#define SHARE 2
#define BLOCKED_CNT (3 * SHARE)

static sem_t started, released;

static void block(struct job *job)
{
	sem_post(&started);
	sem_wait(&released);
}

static void pass(struct job *job)
{
	sem_post(&started);
}

static void await_start(void)
{
	struct timespec until = { .tv_sec = time(NULL) + 30 };

	assert_int_equal(sem_timedwait(&started, &until), 0);
}

static void test_blocked_jobs_delay_only_their_user(void **state)
{
	struct job blocked[BLOCKED_CNT], other = { .run = pass, .uid = 2 };
	struct workers *w = workers_new(SHARE);

	sem_init(&started, 0, 0);
	sem_init(&released, 0, 0);
	for (int i = 0; i < BLOCKED_CNT; i++) {
		blocked[i] = (struct job){ .run = block, .uid = 1 };
		assert_true(workers_submit(w, &blocked[i]));
	}
	for (int i = 0; i < SHARE; i++)
		await_start();
	assert_true(workers_submit(w, &other));
	await_start();
	assert_int_equal(sem_trywait(&started), -1);
	for (int i = 0; i < BLOCKED_CNT; i++)
		sem_post(&released);
	for (int i = SHARE; i < BLOCKED_CNT; i++)
		await_start();
	workers_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_blocked_jobs_delay_only_their_user),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
