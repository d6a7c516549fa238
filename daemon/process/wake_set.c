#include "daemon/process/wake_set.h"

#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

int wake_set_open(struct wake_set *w)
{
	for (unsigned i = 0; i < WAKE_SOURCE_CNT; i++)
		w->fds[i] = -1;
	w->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	return w->epoll_fd < 0 ? -errno : 0;
}

void wake_set_close(struct wake_set *w)
{
	if (w->epoll_fd >= 0)
		close(w->epoll_fd);
	w->epoll_fd = -1;
}

int wake_set_put(struct wake_set *w, enum wake_source source, int fd)
{
	struct epoll_event ev = { .events = EPOLLIN | (source == WAKE_DISK ? EPOLLET : 0),
				  .data.u32 = 1U << source };

	if (fd == w->fds[source])
		return 0;
	if (w->fds[source] >= 0 && epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, w->fds[source], NULL))
		return -errno;
	w->fds[source] = -1;
	if (fd >= 0 && epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, fd, &ev))
		return -errno;
	w->fds[source] = fd;
	return 0;
}

int wake_set_wait(struct wake_set *w, int timeout_ms)
{
	struct epoll_event events[WAKE_SOURCE_CNT];
	int cnt, ready = 0;

	/* io_uring interrupts the sleep to post a completion, and only then writes the eventfd. */
	while ((cnt = epoll_wait(w->epoll_fd, events, WAKE_SOURCE_CNT, timeout_ms)) < 0) {
		if (errno != EINTR)
			return -errno;
		timeout_ms = 0;
	}
	for (int i = 0; i < cnt; i++)
		ready |= (int)events[i].data.u32;
	return ready;
}
