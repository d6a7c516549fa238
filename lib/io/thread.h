/* Starts a helper thread that leaves all signals to the event loop. */
#ifndef TOPICFS_IO_THREAD_H
#define TOPICFS_IO_THREAD_H

#include <pthread.h>
#include <signal.h>

/* Returns 0 or a negative errno. */
static inline int thread_start(pthread_t *ret, void *(*run)(void *arg), void *arg)
{
	sigset_t all, old;
	int r;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	r = -pthread_create(ret, NULL, run, arg);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	return r;
}

#endif
