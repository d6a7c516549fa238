/* Defers the last close of deleted files; see reclaim.h. */
#include "lib/io/reclaim.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* 256 KiB, in units of 512 bytes. */
#define LARGE_BLOCKS 512
#define AMPLE_BYTES (1ULL << 30)

static void close_file(void *ctx, struct disk_req *req)
{
	req->res = close(req->fd);
}

int reclaim_start(struct reclaimer *r, int event_fd)
{
	/* It holds locks of the file system that syncs need, so its priority is not lowered. */
	return pool_new(1, PRIORITY_NORMAL, event_fd, close_file, NULL, &r->pool);
}

void reclaim_reap(struct reclaimer *r)
{
	struct disk_req *req;

	while (r->pool && (req = pool_reap(r->pool)))
		free(req);
}

void reclaim_stop(struct reclaimer *r)
{
	if (r->pool)
		pool_join(r->pool);
	reclaim_reap(r);
	pool_free(r->pool);
	r->pool = NULL;
}

/* Even a small file can wait for a discard. But on a full disk, the caller may need its block for
 * the next file. */
static bool is_space_short(int fd)
{
	struct statvfs st;

	return fstatvfs(fd, &st) || (uint64_t)st.f_bavail * st.f_frsize < AMPLE_BYTES;
}

static bool defer(struct reclaimer *r, int fd)
{
	struct disk_req *req;
	struct stat st;

	if (!r->pool || (uint64_t)fd >= r->fd_max || fstat(fd, &st) || st.st_nlink ||
	    !st.st_blocks || (st.st_blocks < LARGE_BLOCKS && is_space_short(fd)))
		return false;
	req = calloc(1, sizeof(*req));
	if (!req)
		return false;
	req->fd = fd;
	list_init(&req->link);
	if (!pool_submit(r->pool, req))
		return true;
	free(req);
	return false;
}

int reclaim_close(struct reclaimer *r, int fd)
{
	/* Linux releases the descriptor even after EINTR. */
	return defer(r, fd) || !close(fd) || errno == EINTR ? 0 : -errno;
}

/* Removes the file at `path`, by renaming `from` over it unless that is NULL. */
static int remove_name(struct reclaimer *r, const char *from, const char *path)
{
	int dir = r->dir_fd, fd = r->pool ? openat(dir, path, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
	int err = (from ? renameat(dir, from, dir, path) : unlinkat(dir, path, 0)) ? -errno : 0;

	if (fd >= 0 && !defer(r, fd))
		close(fd);
	return err;
}

int reclaim_unlink(struct reclaimer *r, const char *path)
{
	return remove_name(r, NULL, path);
}

int reclaim_rename(struct reclaimer *r, const char *from, const char *to)
{
	return remove_name(r, from, to);
}
