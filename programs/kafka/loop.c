#include "programs/kafka/loop.h"

#include "lib/base/clock.h"
#include "lib/quota/memory.h"
#include "programs/kafka/limits.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define EVENTS_MAX 64

static const int64_t delays_ms[TIMER_KIND_CNT] = {
	[TIMER_RETRY] = KAFKA_RETRY_MS,
	[TIMER_MEMORY] = MEMORY_CHECK_MS,
	[TIMER_IDLE] = KAFKA_IDLE_S * 1000LL,
};

struct loop {
	int epoll_fd;
	pthread_t thread;
	bool has_thread, is_ending, is_stopped, has_jobs;
	int64_t now_ms;
	struct list timers[TIMER_KIND_CNT];
	struct watch wakeup; /* an eventfd */
	struct job end, dismiss, stop;
	atomic_bool is_dismiss_posted, is_pinged;
	pthread_mutex_t lock; /* guards `jobs` */
	struct list jobs;
	struct codecs *codecs;
	uint8_t scratch[KAFKA_SCRATCH_BYTES];
};

struct codecs *loop_codecs(struct loop *l)
{
	return l->codecs;
}

struct iovec loop_scratch(struct loop *l)
{
	return (struct iovec){ l->scratch, sizeof(l->scratch) };
}

bool loop_is_ending(const struct loop *l)
{
	return l->is_ending;
}

int64_t loop_now_ms(const struct loop *l)
{
	return l->now_ms;
}

bool loop_watch(struct loop *l, struct watch *w, uint32_t events)
{
	struct epoll_event e = { .events = events, .data.ptr = w };
	/* A descriptor without events is removed, because epoll would still report its hang-up. */
	int op = !events ? EPOLL_CTL_DEL : w->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;

	if (events != w->events && epoll_ctl(l->epoll_fd, op, w->fd, &e) && events)
		return false;
	w->events = events;
	return true;
}

/* ---- Timers ---- */

void loop_set_timer(struct loop *l, struct loop_timer *t, enum timer_kind kind)
{
	t->due_ms = l->now_ms + delays_ms[kind];
	list_move(&l->timers[kind], &t->link);
}

static struct loop_timer *first_timer(const struct loop *l, int kind)
{
	const struct list *all = &l->timers[kind];

	return list_is_empty(all) ? NULL : LIST_ENTRY(all->next, struct loop_timer, link);
}

static void run_timers(struct loop *l, int kind, int64_t until_ms)
{
	for (struct loop_timer *t; (t = first_timer(l, kind)) && t->due_ms <= until_ms;) {
		list_remove(&t->link);
		t->on_due(t);
	}
}

static int timeout_ms(const struct loop *l)
{
	int64_t due_ms = INT64_MAX;

	for (int kind = 0; kind < TIMER_KIND_CNT; kind++)
		if (first_timer(l, kind))
			due_ms = MIN(due_ms, first_timer(l, kind)->due_ms);
	return due_ms == INT64_MAX ? -1 : (int)MAX(due_ms - l->now_ms, 0);
}

/* ---- Jobs ---- */

void loop_post(struct loop *l, struct job *job)
{
	bool is_first;

	pthread_mutex_lock(&l->lock);
	is_first = list_is_empty(&l->jobs);
	list_put(&l->jobs, &job->link);
	pthread_mutex_unlock(&l->lock);
	if (is_first)
		eventfd_write(l->wakeup.fd, 1);
}

static void on_wakeup(struct watch *w, uint32_t events)
{
	eventfd_t cnt;

	eventfd_read(w->fd, &cnt);
	CONTAINER_OF(w, struct loop, wakeup)->has_jobs = true;
}

/* Jobs that are posted meanwhile wait for the next round. */
static void run_jobs(struct loop *l)
{
	struct list jobs;

	l->has_jobs = false;
	l->is_pinged = false;
	pthread_mutex_lock(&l->lock);
	list_put(&l->jobs, &jobs);
	list_remove(&l->jobs);
	pthread_mutex_unlock(&l->lock);
	while (!list_is_empty(&jobs)) {
		struct job *job = LIST_ENTRY(jobs.next, struct job, link);

		list_remove(&job->link);
		job->run(job);
	}
}

/* ---- The thread ---- */

static void *run(void *arg)
{
	struct epoll_event events[EVENTS_MAX];
	struct loop *l = arg;

	while (!l->is_stopped) {
		int cnt = epoll_wait(l->epoll_fd, events, EVENTS_MAX, timeout_ms(l));

		l->now_ms = clock_read_ms(CLOCK_MONOTONIC);
		for (int i = 0; i < cnt; i++) {
			struct watch *w = events[i].data.ptr;

			if (w->events)
				w->on_event(w, events[i].events);
		}
		if (l->has_jobs)
			run_jobs(l);
		for (int kind = 0; kind < TIMER_KIND_CNT; kind++)
			run_timers(l, kind, l->now_ms);
	}
	return NULL;
}

static void on_end(struct job *job)
{
	struct loop *l = CONTAINER_OF(job, struct loop, end);

	l->is_ending = true;
	run_timers(l, TIMER_IDLE, INT64_MAX);
}

static void on_dismiss(struct job *job)
{
	struct loop *l = CONTAINER_OF(job, struct loop, dismiss);

	l->is_dismiss_posted = false;
	on_end(&l->end);
	l->is_ending = false;
}

static void on_stop(struct job *job)
{
	CONTAINER_OF(job, struct loop, stop)->is_stopped = true;
}

struct loop *loop_new(void)
{
	struct loop *l = calloc(1, sizeof(*l));

	if (!l)
		return NULL;
	pthread_mutex_init(&l->lock, NULL);
	list_init(&l->jobs);
	for (int kind = 0; kind < TIMER_KIND_CNT; kind++)
		list_init(&l->timers[kind]);
	l->end.run = on_end;
	l->dismiss.run = on_dismiss;
	l->stop.run = on_stop;
	l->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	l->wakeup = (struct watch){ eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), 0, on_wakeup };
	l->codecs = codecs_new();
	l->has_thread = l->codecs && loop_watch(l, &l->wakeup, EPOLLIN) &&
			!pthread_create(&l->thread, NULL, run, l);
	if (l->has_thread) {
		pthread_setname_np(l->thread, "kafka-loop");
		return l;
	}
	loop_free(l);
	return NULL;
}

void loop_end(struct loop *l)
{
	loop_post(l, &l->end);
}

void loop_dismiss(struct loop *l)
{
	if (!atomic_exchange(&l->is_dismiss_posted, true))
		loop_post(l, &l->dismiss);
}

bool loop_ping(struct loop *l)
{
	if (atomic_exchange(&l->is_pinged, true))
		return false;
	eventfd_write(l->wakeup.fd, 1);
	return true;
}

void loop_free(struct loop *l)
{
	if (!l)
		return;
	if (l->has_thread) {
		loop_post(l, &l->stop);
		pthread_join(l->thread, NULL);
	}
	if (l->epoll_fd >= 0)
		close(l->epoll_fd);
	if (l->wakeup.fd >= 0)
		close(l->wakeup.fd);
	codecs_free(l->codecs);
	pthread_mutex_destroy(&l->lock);
	free(l);
}
