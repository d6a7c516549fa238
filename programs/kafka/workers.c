#include "programs/kafka/workers.h"

#include "lib/quota/tally.h"
#include "programs/kafka/limits.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

struct workers {
	pthread_mutex_t lock; /* guards all fields */
	pthread_cond_t has_job, is_empty;
	struct list jobs;
	struct tally users;   /* the jobs that run or are in `jobs` */
	struct list deferred; /* jobs beyond their user's share */
	unsigned share, job_cnt, thread_cnt, idle_cnt;
	bool ends;
};

struct workers *workers_new(unsigned share)
{
	struct workers *w = calloc(1, sizeof(*w));

	if (!w)
		return NULL;
	pthread_mutex_init(&w->lock, NULL);
	pthread_cond_init(&w->has_job, NULL);
	pthread_cond_init(&w->is_empty, NULL);
	w->share = share;
	list_init(&w->jobs);
	list_init(&w->deferred);
	return w;
}

void workers_free(struct workers *w)
{
	if (!w)
		return;
	pthread_mutex_lock(&w->lock);
	w->ends = true;
	pthread_cond_broadcast(&w->has_job);
	while (w->thread_cnt)
		pthread_cond_wait(&w->is_empty, &w->lock);
	pthread_mutex_unlock(&w->lock);
	pthread_mutex_destroy(&w->lock);
	pthread_cond_destroy(&w->has_job);
	pthread_cond_destroy(&w->is_empty);
	tally_fini(&w->users);
	free(w);
}

/* Returns NULL if the thread should exit. The caller holds the lock. */
static struct job *next_job(struct workers *w)
{
	struct timespec until;
	struct job *job;
	int r = 0;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += KAFKA_WORKER_IDLE_S;
	while (!r && !w->job_cnt && !w->ends && w->idle_cnt < KAFKA_WORKERS_IDLE_MAX) {
		w->idle_cnt++;
		r = pthread_cond_clockwait(&w->has_job, &w->lock, CLOCK_MONOTONIC, &until);
		w->idle_cnt--;
	}
	if (!w->job_cnt)
		return NULL;
	job = LIST_ENTRY(w->jobs.next, struct job, link);
	list_remove(&job->link);
	w->job_cnt--;
	return job;
}

/* The caller of these three holds the lock. */
static bool has_room(const struct workers *w, const struct job *job)
{
	return tally_has_room(&w->users, job->uid, 1, w->share);
}

static void enqueue(struct workers *w, struct job *job)
{
	tally_add(&w->users, job->uid, 1);
	list_put(&w->jobs, &job->link);
	w->job_cnt++;
}

/* The calling thread takes the next job itself, so no other needs to be woken. */
static void end_job(struct workers *w, uint32_t uid)
{
	tally_subtract(&w->users, uid, 1);
	LIST_FOREACH(pos, &w->deferred) {
		struct job *job = LIST_ENTRY(pos, struct job, link);

		if (has_room(w, job)) {
			list_remove(pos);
			enqueue(w, job);
			return;
		}
	}
}

static void *work(void *arg)
{
	struct workers *w = arg;
	struct job *job;

	pthread_mutex_lock(&w->lock);
	while ((job = next_job(w))) {
		uint32_t uid = job->uid;

		pthread_mutex_unlock(&w->lock);
		job->run(job);
		pthread_mutex_lock(&w->lock);
		end_job(w, uid);
	}
	if (!--w->thread_cnt)
		pthread_cond_signal(&w->is_empty);
	pthread_mutex_unlock(&w->lock);
	return NULL;
}

static void add_thread(struct workers *w)
{
	pthread_attr_t attr;
	pthread_t thread;

	pthread_attr_init(&attr);
	pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&attr, KAFKA_STACK_BYTES);
	if (!pthread_create(&thread, &attr, work, w))
		w->thread_cnt++;
	pthread_attr_destroy(&attr);
}

bool workers_submit(struct workers *w, struct job *job)
{
	bool is_taken;

	pthread_mutex_lock(&w->lock);
	if (!has_room(w, job)) {
		list_put(&w->deferred, &job->link);
		pthread_mutex_unlock(&w->lock);
		return true;
	}
	if (w->job_cnt >= w->idle_cnt && w->thread_cnt < ALL_SHARES(w->share))
		add_thread(w);
	is_taken = w->thread_cnt;
	if (is_taken) {
		enqueue(w, job);
		pthread_cond_signal(&w->has_job);
	}
	pthread_mutex_unlock(&w->lock);
	return is_taken;
}
