#include "daemon/process/notify.h"

#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* The name of the descriptors in the service manager's store. */
#define FDSTORE_NAME "topicfs"
/* The first descriptor that a service manager passes. */
#define LISTEN_FDS_START 3

static void send_state(const char *state, const int fds[2])
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un addr = { .sun_family = AF_UNIX };
	size_t len = path ? strlen(path) : 0;
	char control[CMSG_SPACE(2 * sizeof(int))] = { 0 };
	struct iovec iov = { (void *)(uintptr_t)state, strlen(state) };
	struct msghdr msg = { .msg_name = &addr, .msg_iov = &iov, .msg_iovlen = 1 };
	struct cmsghdr *c;
	int fd;

	if (!len || len >= sizeof(addr.sun_path))
		return;
	memcpy(addr.sun_path, path, len);
	if (*path == '@')
		addr.sun_path[0] = 0;
	msg.msg_namelen = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
	if (fds) {
		msg.msg_control = control;
		msg.msg_controllen = sizeof(control);
		c = CMSG_FIRSTHDR(&msg);
		*c = (struct cmsghdr){ .cmsg_level = SOL_SOCKET,
				       .cmsg_type = SCM_RIGHTS,
				       .cmsg_len = CMSG_LEN(2 * sizeof(int)) };
		memcpy(CMSG_DATA(c), fds, 2 * sizeof(int));
	}
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	if (sendmsg(fd, &msg, MSG_NOSIGNAL) < 0)
		LOG_AT(LOG_WARN, "service", -errno, "cannot notify the service manager");
	close(fd);
}

void notify_manager(const char *state)
{
	send_state(state, NULL);
}

void notify_keep(const char *state, const int fds[2])
{
	char text[100];

	snprintf(text, sizeof(text), "%s\nFDSTORE=1\nFDNAME=" FDSTORE_NAME, state);
	send_state(text, fds);
}

void notify_forget(const char *state)
{
	char text[100];

	snprintf(text, sizeof(text), "%s\nFDSTOREREMOVE=1\nFDNAME=" FDSTORE_NAME, state);
	send_state(text, NULL);
}

static long number_of(const char *name)
{
	const char *text = getenv(name);

	return text ? strtol(text, NULL, 10) : 0;
}

static long passed_cnt(void)
{
	return number_of("LISTEN_PID") == getpid() ? number_of("LISTEN_FDS") : 0;
}

bool notify_has_kept(void)
{
	return passed_cnt() > 0;
}

bool notify_kept(int ret[2])
{
	long cnt = passed_cnt();
	struct stat st;

	ret[0] = ret[1] = -1;
	for (int fd = LISTEN_FDS_START; fd < LISTEN_FDS_START + cnt; fd++) {
		if (fstat(fd, &st) || fcntl(fd, F_SETFD, FD_CLOEXEC))
			continue;
		if (S_ISREG(st.st_mode))
			ret[0] = fd;
		else if (S_ISCHR(st.st_mode))
			ret[1] = fd;
	}
	if (unsetenv("LISTEN_PID") || unsetenv("LISTEN_FDS") || unsetenv("LISTEN_FDNAMES"))
		return false;
	return ret[0] >= 0 && ret[1] >= 0;
}
