/* Starts a helper thread that leaves all signals to the event loop. */
#ifndef TOPICFS_IO_THREAD_H
#define TOPICFS_IO_THREAD_H

#include <pthread.h>
#include <signal.h>

/* A stack_len of 0 is the default. Returns 0 or a negative errno. */
static inline int thread_start_sized(pthread_t *ret, size_t stack_len, void *(*run)(void *arg),
				     void *arg)
{
	pthread_attr_t attr;
	sigset_t all, old;
	int r = -pthread_attr_init(&attr);

	if (r)
		return r;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	r = stack_len ? -pthread_attr_setstacksize(&attr, stack_len) : 0;
	r = r ?: -pthread_create(ret, &attr, run, arg);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	pthread_attr_destroy(&attr);
	return r;
}

static inline int thread_start(pthread_t *ret, void *(*run)(void *arg), void *arg)
{
	return thread_start_sized(ret, 0, run, arg);
}

#endif
