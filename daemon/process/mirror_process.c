#include "daemon/process/mirror_process.h"

#include "lib/io/beside.h"
#include "shared/mirror/mirror_message.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Lets the process continue while the broker appends. The kernel may allow less. */
#define SOCKET_BUFFER_LEN (2 << 20)

struct process {
	pid_t pid;
	int fd;
};

void mirror_processes_collect(struct mirror_processes *all)
{
	while (all->dying.len &&
	       waitpid((pid_t)le32_load(all->dying.data + all->dying.len - 4), NULL, WNOHANG))
		all->dying.len -= 4;
}

static int start(struct mirror_processes *all, const char *path, const char *link,
		 struct process *p)
{
	char *argv[] = { "topicfs-mirror", MIRROR_PROTOCOL, (char *)link, NULL };
	int fds[2], len = SOCKET_BUFFER_LEN, r = 0;

	if (all->epoll_fd < 0)
		all->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (all->epoll_fd < 0 ||
	    socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds))
		return -errno;
	if (setsockopt(fds[1], SOL_SOCKET, SO_SNDBUF, &len, sizeof(len)) ||
	    epoll_ctl(all->epoll_fd, EPOLL_CTL_ADD, fds[0],
		      &(struct epoll_event){ .events = EPOLLIN }))
		r = -errno;
	r = r ?: beside_spawn(path, argv, fds[1], MIRROR_SOCKET_FD, &p->pid);
	close(fds[1]);
	if (r)
		close(fds[0]);
	p->fd = fds[0];
	return r;
}

static int open_process(void *ctx, const char *link, void **ret, char ret_message[SENTENCE_MAX])
{
	struct process *p = malloc(sizeof(*p));
	char path[PATH_MAX];
	int r;

	beside_find("mirror", path);
	r = p ? start(ctx, path, link, p) : -ENOMEM;
	if (r) {
		sentence_refuse(ret_message, "cannot run %s: %s", path, strerror(-r));
		free(p);
		return r;
	}
	*ret = p;
	return 0;
}

/* The exit of a large process takes milliseconds, so it is collected later. */
static void close_process(void *ctx, void *process)
{
	struct mirror_processes *all = ctx;
	struct process *p = process;

	epoll_ctl(all->epoll_fd, EPOLL_CTL_DEL, p->fd, NULL);
	kill(p->pid, SIGKILL);
	close(p->fd);
	buf_put_le32(&all->dying, (uint32_t)p->pid);
	all->dying.err = 0;
	free(p);
}

static int64_t result_of(ssize_t len)
{
	if (len > 0)
		return len;
	return len && (errno == EAGAIN || errno == EINTR) ? -EAGAIN : -EPIPE;
}

static int64_t send_bytes(void *process, const void *data, size_t len)
{
	return result_of(send(((struct process *)process)->fd, data, len, MSG_NOSIGNAL));
}

static int64_t receive_bytes(void *process, void *data, size_t len)
{
	return result_of(recv(((struct process *)process)->fd, data, len, 0));
}

void mirror_processes_init(struct mirror_processes *all)
{
	*all = (struct mirror_processes){ .transport = { all, open_process, close_process,
							 send_bytes, receive_bytes },
					  .epoll_fd = -1 };
}

void mirror_processes_fini(struct mirror_processes *all)
{
	for (size_t pos = 0; pos < all->dying.len; pos += 4)
		waitpid((pid_t)le32_load(all->dying.data + pos), NULL, 0);
	buf_fini(&all->dying);
	if (all->epoll_fd >= 0)
		close(all->epoll_fd);
}
