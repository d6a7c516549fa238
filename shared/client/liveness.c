/*
 * A call to a hung broker cannot be canceled, so a separate thread makes it. All probes share that
 * one call, and so they hold no connection of the gateway for longer than LIVENESS_WAIT_S.
 */
#include "shared/client/liveness.h"

#include <stdlib.h>

#include "lib/base/clock.h"

struct liveness {
	const struct mount *mount;
	pthread_mutex_t lock; /* guards the fields below */
	pthread_cond_t finished;
	uint64_t started_cnt, finished_cnt; /* they differ while a call is in flight */
	int64_t started_ms;		    /* of that call, on the monotonic clock */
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
		l->started_ms = clock_read_ms(CLOCK_MONOTONIC);
	}
}

int64_t liveness_unanswered_ms(struct liveness *l)
{
	int64_t age_ms;
	bool is_in_flight;

	pthread_mutex_lock(&l->lock);
	age_ms = clock_read_ms(CLOCK_MONOTONIC) - l->started_ms;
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
	deadline = timespec_of_ms(l->started_ms + LIVENESS_WAIT_S * 1000LL);
	while (l->finished_cnt < call &&
	       !pthread_cond_clockwait(&l->finished, &l->lock, CLOCK_MONOTONIC, &deadline))
		continue;
	is_hung = l->finished_cnt < call;
	pthread_mutex_unlock(&l->lock);
	return is_hung;
}
