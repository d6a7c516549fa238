#include "programs/bucket/client/transfer.h"

#include <errno.h>
#include <sys/socket.h>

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
		ssize_t r = recv(fd, (char *)data + pos, len - pos, 0);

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
