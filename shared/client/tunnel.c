#include "shared/client/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define COPY_BYTES (64 * 1024)
#define STACK_BYTES ((size_t)256 * 1024)

/* The bytes that were read from one descriptor, and not yet written to the other. */
struct transit {
	size_t pos, len;
	char data[COPY_BYTES];
};

struct pump {
	int socket, tunnel; /* owned */
	struct transit requests, responses;
};

int tunnel_open(const char *dir)
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/cluster/socket", dir);
	fd = open(path, O_RDWR | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

static bool is_empty(const struct transit *t)
{
	return t->pos == t->len;
}

/* Returns false at the end of the input. */
static bool fill(struct transit *t, int fd)
{
	ssize_t len = read(fd, t->data, sizeof(t->data));

	t->pos = 0;
	t->len = len > 0 ? (size_t)len : 0;
	return len > 0 || (len < 0 && errno == EAGAIN);
}

/* Drops the bytes if the reader has left, because its last bytes must still be copied. */
static void drain(struct transit *t, int fd)
{
	ssize_t len = is_empty(t) ? 0 : write(fd, t->data + t->pos, t->len - t->pos);

	if (len >= 0)
		t->pos += (size_t)len;
	else if (errno != EAGAIN)
		t->pos = t->len;
}

static short events_of(const struct transit *in, const struct transit *out)
{
	return (short)((is_empty(in) ? POLLIN : 0) | (is_empty(out) ? 0 : POLLOUT));
}

/* Returns false when the connection has ended. */
static bool step(struct pump *p)
{
	short tunnel_events = events_of(&p->responses, &p->requests);
	/* A dead mount reports POLLERR even if no event is requested. */
	struct pollfd fds[] = { { p->socket, events_of(&p->requests, &p->responses), 0 },
				{ tunnel_events ? p->tunnel : -1, tunnel_events, 0 } };

	if (poll(fds, 2, -1) < 0)
		return errno == EINTR;
	if (fds[0].revents & (POLLHUP | POLLERR))
		return false;
	if (fds[0].revents & POLLIN && !fill(&p->requests, p->socket))
		return false;
	drain(&p->requests, p->tunnel);
	if (fds[1].revents & ~POLLOUT && is_empty(&p->responses) && !fill(&p->responses, p->tunnel))
		return false;
	drain(&p->responses, p->socket);
	return true;
}

static void *run(void *pump)
{
	struct pump *p = pump;

	while (step(p))
		continue;
	close(p->socket);
	close(p->tunnel);
	free(p);
	return NULL;
}

/* The thread takes the descriptors on success. It blocks all signals, including SIGPIPE. */
static int start_pump(int socket, int tunnel)
{
	struct pump *p = malloc(sizeof(*p));
	pthread_attr_t attr;
	pthread_t thread;
	sigset_t every;
	bool has_started;

	if (!p)
		return -ENOMEM;
	p->socket = socket;
	p->tunnel = tunnel;
	p->requests.pos = p->requests.len = p->responses.pos = p->responses.len = 0;
	sigfillset(&every);
	pthread_attr_init(&attr);
	has_started = !fcntl(socket, F_SETFL, O_NONBLOCK) &&
		      !pthread_attr_setstacksize(&attr, STACK_BYTES) &&
		      !pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED) &&
		      !pthread_attr_setsigmask_np(&attr, &every) &&
		      !pthread_create(&thread, &attr, run, p);
	pthread_attr_destroy(&attr);
	if (has_started)
		return 0;
	free(p);
	return -ENOMEM;
}

int tunnel_connect(const char *dir)
{
	int tunnel = tunnel_open(dir), pair[2], r;

	if (tunnel < 0)
		return tunnel;
	r = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) ? -errno : 0;
	if (!r) {
		r = start_pump(pair[0], tunnel);
		if (!r)
			return pair[1];
		close(pair[0]);
		close(pair[1]);
	}
	close(tunnel);
	return r;
}
