#include "fusefs/socket/custom_io.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#if FUSE_VERSION >= FUSE_MAKE_VERSION(3, 14)

static ssize_t no_read(int fd, void *buf, size_t len, void *ctx)
{
	errno = EAGAIN;
	return -1;
}

int custom_io_set(struct fuse_session *se, int fd, custom_io_writev *on_writev, void *userdata)
{
	const struct fuse_custom_io io = { .writev = on_writev, .read = no_read };

	return fuse_session_custom_io(se, &io, fd);
}

#else

/*
 * An older libfuse, such as 3.10 in Ubuntu 22.04, always replies with writev(), so this program
 * replaces that function. The session gets a read-only descriptor, and only a call that fails with
 * EBADF is passed on. An entry that outlives its session therefore cannot capture another file's
 * data. The table is global because writev() has no argument for it.
 */
static _Thread_local struct {
	struct redirect {
		custom_io_writev *on_writev;
		void *userdata;
	} * by_fd; /* owned until the process exits */
	int cnt;
} redirects;

ssize_t writev(int fd, const struct iovec *iov, int cnt)
{
	ssize_t n = syscall(SYS_writev, fd, iov, cnt);
	const struct redirect *r = fd >= 0 && fd < redirects.cnt ? &redirects.by_fd[fd] : NULL;

	if (n >= 0 || errno != EBADF || !r || !r->on_writev)
		return n;
	return r->on_writev(fd, (struct iovec *)iov, cnt, r->userdata);
}

int custom_io_set(struct fuse_session *se, int fd, custom_io_writev *on_writev, void *userdata)
{
	struct redirect *all =
		reallocarray(redirects.by_fd, (size_t)MAX(redirects.cnt, fd + 1), sizeof(*all));
	char path[32];
	int read_only, r;

	if (!all)
		return -ENOMEM;
	redirects.by_fd = all;
	while (redirects.cnt <= fd)
		all[redirects.cnt++] = (struct redirect){ 0 };
	all[fd] = (struct redirect){ on_writev, userdata };
	read_only = open("/dev/null", O_RDONLY | O_CLOEXEC);
	if (read_only < 0)
		return -errno;
	r = dup3(read_only, fd, O_CLOEXEC) < 0 ? -errno : 0;
	close(read_only);
	/* With this name, libfuse takes the descriptor and mounts nothing. */
	snprintf(path, sizeof(path), "/dev/fd/%d", fd);
	return r ?: fuse_session_mount(se, path) ? -EIO : 0;
}

#endif
