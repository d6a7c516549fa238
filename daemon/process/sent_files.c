#include "daemon/process/sent_files.h"

#include "lib/base/log.h"
#include "lib/io/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

/* Queued ranges may take this share of the process's descriptors. */
#define DESCRIPTOR_SHARE 32U
#define DESCRIPTORS_MAX 4096U

static struct sent_files *all_of(struct stream_files *ops)
{
	return CONTAINER_OF(ops, struct sent_files, ops);
}

static int hold(struct stream_files *ops, int fd)
{
	struct sent_files *all = all_of(ops);
	int own = all->cnt < all->max ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;

	all->cnt += own >= 0;
	return own;
}

static void release(struct stream_files *ops, int fd)
{
	all_of(ops)->cnt--;
	/* The last close of a deleted file takes long, and the disk defers it. */
	(void)!disk_close(all_of(ops)->disk, fd);
}

bool sent_files_is_cached(const struct stream_range *range)
{
	return disk_is_warm(all_of(range->files)->disk, range->fd, range->pos, range->len);
}

static void copy(const struct stream_range *range, struct buf *out)
{
	if (buf_reserve(out, range->len))
		return;
	if (sent_files_is_cached(range) && pread(range->fd, out->data + out->len, range->len,
						 (off_t)range->pos) == (ssize_t)range->len)
		out->len += range->len;
	else
		out->err = -EIO;
}

void sent_files_init(struct sent_files *all, struct disk *d)
{
	struct rlimit limit = { 0 };

	getrlimit(RLIMIT_NOFILE, &limit);
	*all = (struct sent_files){ .ops = { .hold = hold, .release = release, .copy = copy },
				    .disk = d,
				    .max = (unsigned)MIN(limit.rlim_cur / DESCRIPTOR_SHARE,
							 DESCRIPTORS_MAX) };
}

ssize_t sent_files_send(int socket_fd, const struct stream_range *range, bool has_waited)
{
	off_t pos = (off_t)range->pos;
	ssize_t sent = !has_waited || sent_files_is_cached(range)
			       ? sendfile(socket_fd, range->fd, &pos, range->len)
			       : 0;

	if (sent > 0 || (sent < 0 && (errno == EAGAIN || errno == EINTR)))
		return sent;
	if (!sent)
		LOG_AT(LOG_INFO, "kafka", 0,
		       "closing a connection, because its unread response has left the page cache");
	shutdown(socket_fd, SHUT_RDWR);
	errno = EPIPE;
	return -1;
}
