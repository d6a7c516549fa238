/*
 * A call to a hung broker cannot be canceled, so a separate thread makes it. All probes share that
 * one call, and so they hold no connection of the gateway for longer than LIVENESS_WAIT_S.
 */
#include "programs/client/liveness.h"

#include <stdlib.h>
#include <time.h>

struct liveness {
	const struct mount *mount;
	pthread_mutex_t lock; /* guards the fields below */
	pthread_cond_t finished;
	uint64_t started_cnt, finished_cnt; /* they differ while a call is in flight */
	struct timespec deadline;	    /* of that call, on the monotonic clock */
};

struct liveness *liveness_new(const struct mount *m)
{
	struct liveness *l = malloc(sizeof(*l));

	if (l)
		*l = (struct liveness){ .mount = m,
					.lock = PTHREAD_MUTEX_INITIALIZER,
					.finished = PTHREAD_COND_INITIALIZER };
	return l;
}

static void *call_broker(void *arg)
{
	struct liveness *l = arg;
	struct refusal ignored = { 0 };

	mount_answers(l->mount, &ignored);
	pthread_mutex_lock(&l->lock);
	l->finished_cnt++;
	pthread_cond_broadcast(&l->finished);
	pthread_mutex_unlock(&l->lock);
	return NULL;
}

/* The lock is held. */
static void start_call(struct liveness *l)
{
	pthread_t thread;

	/* A lack of threads says nothing about the broker. */
	if (l->started_cnt == l->finished_cnt && !pthread_create(&thread, NULL, call_broker, l)) {
		pthread_detach(thread);
		l->started_cnt++;
		clock_gettime(CLOCK_MONOTONIC, &l->deadline);
		l->deadline.tv_sec += LIVENESS_WAIT_S;
	}
}

int64_t liveness_unanswered_ms(struct liveness *l)
{
	struct timespec now;
	int64_t age_ms;
	bool is_in_flight;

	pthread_mutex_lock(&l->lock);
	clock_gettime(CLOCK_MONOTONIC, &now);
	age_ms = (int64_t)(now.tv_sec - l->deadline.tv_sec + LIVENESS_WAIT_S) * 1000 +
		 (now.tv_nsec - l->deadline.tv_nsec) / 1000000;
	is_in_flight = l->started_cnt != l->finished_cnt;
	if (age_ms >= 1000)
		start_call(l);
	pthread_mutex_unlock(&l->lock);
	return is_in_flight ? age_ms : 0;
}

bool liveness_is_hung(struct liveness *l)
{
	struct timespec deadline;
	uint64_t call;
	bool is_hung;

	pthread_mutex_lock(&l->lock);
	start_call(l);
	call = l->started_cnt;
	deadline = l->deadline;
	while (l->finished_cnt < call &&
	       !pthread_cond_clockwait(&l->finished, &l->lock, CLOCK_MONOTONIC, &deadline))
		continue;
	is_hung = l->finished_cnt < call;
	pthread_mutex_unlock(&l->lock);
	return is_hung;
}
