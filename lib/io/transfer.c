#include "lib/io/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/clock.h"

static int last_error(void)
{
	return errno == ECONNRESET ? -EPIPE : -errno;
}

int transfer_send(int fd, const void *data, size_t len)
{
	for (size_t pos = 0; pos < len;) {
		ssize_t r = send(fd, (const char *)data + pos, len - pos, MSG_NOSIGNAL);

		if (r < 0 && errno != EINTR)
			return last_error();
		pos += (size_t)MAX(r, 0);
	}
	return 0;
}

int transfer_receive(int fd, void *data, size_t len)
{
	for (size_t pos = 0; pos < len;) {
		ssize_t r = recv(fd, (char *)data + pos, len - pos, MSG_WAITALL);

		if (!r)
			return -EPIPE;
		if (r < 0 && errno != EINTR)
			return last_error();
		pos += (size_t)MAX(r, 0);
	}
	return 0;
}

int transfer_receive_buf(int fd, struct buf *b, size_t len)
{
	int r;

	buf_reset(b);
	r = buf_reserve(b, len);
	if (!r)
		r = transfer_receive(fd, b->data, len);
	if (!r)
		b->len = len;
	return r;
}

struct fd_message {
	struct msghdr header;
	struct iovec iov;
	char byte;
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void fd_message_init(struct fd_message *m)
{
	memset(m, 0, sizeof(*m));
	m->iov = (struct iovec){ .iov_base = &m->byte, .iov_len = 1 };
	m->header = (struct msghdr){ .msg_iov = &m->iov,
				     .msg_iovlen = 1,
				     .msg_control = m->control,
				     .msg_controllen = sizeof(m->control) };
}

int transfer_send_fd(int control, int fd)
{
	struct fd_message m;
	struct cmsghdr *c = (struct cmsghdr *)m.control;

	fd_message_init(&m);
	c->cmsg_level = SOL_SOCKET;
	c->cmsg_type = SCM_RIGHTS;
	c->cmsg_len = CMSG_LEN(sizeof(fd));
	memcpy(CMSG_DATA(c), &fd, sizeof(fd));
	return sendmsg(control, &m.header, MSG_NOSIGNAL | MSG_DONTWAIT) < 0 ? last_error() : 0;
}

int transfer_receive_fd(int control)
{
	struct fd_message m;
	struct cmsghdr *c;
	ssize_t r;
	int fd;

	fd_message_init(&m);
	do
		r = recvmsg(control, &m.header, MSG_CMSG_CLOEXEC);
	while (r < 0 && errno == EINTR);
	if (r <= 0)
		return r ? last_error() : -EPIPE;
	c = CMSG_FIRSTHDR(&m.header);
	if (!c || c->cmsg_type != SCM_RIGHTS || c->cmsg_len != CMSG_LEN(sizeof(fd)))
		return -EMFILE;
	memcpy(&fd, CMSG_DATA(c), sizeof(fd));
	return fd;
}

int transfer_read_all(int fd, size_t max, int64_t deadline_ms, struct buf *out)
{
	while (out->len <= max) {
		int64_t left_ms = deadline_ms - clock_read_ms(CLOCK_MONOTONIC);
		ssize_t len;

		if (deadline_ms != TRANSFER_NO_DEADLINE &&
		    (left_ms <= 0 || !poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, (int)left_ms)))
			return -ETIMEDOUT;
		if (buf_reserve(out, 4096))
			return -ENOMEM;
		len = TEMP_FAILURE_RETRY(read(fd, out->data + out->len, out->cap - out->len));
		if (len <= 0)
			return len ? -errno : 0;
		out->len += (size_t)len;
	}
	return -EFBIG;
}

static int spawn(char **argv, bool shows_errors, int out, pid_t *ret)
{
	posix_spawn_file_actions_t actions;
	int r = posix_spawn_file_actions_init(&actions);

	if (r)
		return -r;
	r = posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
	if (!r)
		r = posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDWR, 0);
	if (!r && !shows_errors)
		r = posix_spawn_file_actions_adddup2(&actions, 0, STDERR_FILENO);
	if (!r)
		r = posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
	if (!r)
		r = posix_spawnp(ret, argv[0], &actions, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	return -r;
}

int transfer_run(char **argv, bool shows_errors, size_t max, int64_t deadline_ms, struct buf *out,
		 int *ret_status)
{
	pid_t pid = 0, ended = 0;
	int fds[2], r;

	if (pipe2(fds, O_CLOEXEC))
		return -errno;
	r = spawn(argv, shows_errors, fds[1], &pid);
	close(fds[1]);
	if (r) {
		close(fds[0]);
		return r;
	}
	r = transfer_read_all(fds[0], max, deadline_ms, out);
	close(fds[0]);
	while (!r && !(ended = waitpid(pid, ret_status, WNOHANG)))
		r = poll(NULL, 0, 2) || clock_read_ms(CLOCK_MONOTONIC) < deadline_ms ? 0
										     : -ETIMEDOUT;
	if (r) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	return ended < 0 ? -errno : r;
}
