/*
 * Finds the command that a multi-call program such as busybox runs.
 *
 * The command line is in the caller's memory, which can be a mapping of this very mount. Another
 * thread therefore reads it, and the event loop waits only briefly for that thread.
 */
#include "fusefs/session.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define WAIT_NS 1000000
#define SECOND_NS 1000000000

/* Only one lookup runs at a time. */
static struct {
	pthread_t thread;
	bool is_running;
	int32_t tid;
	char path[64], line[PATH_MAX];
} lookup;

static void *read_line(void *arg)
{
	int fd = open(lookup.path, O_RDONLY | O_CLOEXEC);
	ssize_t len = fd < 0 ? 0 : read(fd, lookup.line, sizeof(lookup.line) - 2);

	memset(lookup.line + MAX(len, (ssize_t)0), 0, 2);
	if (fd >= 0)
		close(fd);
	return NULL;
}

static void start(int32_t tid)
{
	sigset_t all, old;

	lookup.tid = tid;
	session_proc_path(tid, "cmdline", lookup.path);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	lookup.is_running = !pthread_create(&lookup.thread, NULL, read_line, NULL);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
}

int session_command(int32_t tid, char *ret, size_t len)
{
	const char *name = lookup.line;
	struct timespec until;

	if (!lookup.is_running)
		start(tid);
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += (until.tv_nsec + WAIT_NS) / SECOND_NS;
	until.tv_nsec = (until.tv_nsec + WAIT_NS) % SECOND_NS;
	if (!lookup.is_running ||
	    pthread_clockjoin_np(lookup.thread, NULL, CLOCK_MONOTONIC, &until))
		return -EAGAIN;
	lookup.is_running = false;
	if (lookup.tid != tid)
		return -EAGAIN;
	if (!strcmp(basename(name), "busybox") || !strcmp(basename(name), "coreutils"))
		name += strlen(name) + 1;
	snprintf(ret, len, "%s", basename(name));
	return 0;
}
