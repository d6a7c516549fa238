/* Passes the replies of a libfuse session to a function instead of the kernel. */
#ifndef TOPICFS_FUSEFS_SOCKET_CUSTOM_IO_H
#define TOPICFS_FUSEFS_SOCKET_CUSTOM_IO_H

#include "base/assert.h"

#include <sys/uio.h>

struct fuse_session;

typedef ssize_t custom_io_writev(int fd, struct iovec *iov, int cnt, void *userdata);

/* `fd` is open on /dev/null, and the session takes it on success. `userdata` is the session's. */
MUST_CHECK int custom_io_set(struct fuse_session *se, int fd, custom_io_writev *on_writev,
			     void *userdata);

#endif
