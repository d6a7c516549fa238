#include "store/log/staged.h"

#include "store/log/segment.h"

#include <errno.h>
#include <stdio.h>

static void path_of(const struct plog *p, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/staged.new", p->dir);
}

int staged_write(struct plog *p, uint64_t tag, const struct buf *b)
{
	char path[SEGMENT_PATH_MAX];
	int fd, r;

	PRE(!staged_needs_sync(p));
	path_of(p, path);
	p->staged.tag = 0;
	r = buf_err(b) ?: disk_open(p->disk, path, DISK_CREATE, &fd);
	if (r)
		return r;
	p->staged.fd = fd;
	r = disk_truncate(p->disk, fd, 0) ?: disk_write(p->disk, fd, b->data, b->len, 0);
	if (r)
		staged_close(p);
	else
		p->staged.tag = tag;
	return r ?: -EINPROGRESS;
}

int staged_commit(struct plog *p, const char *path, int *ret_fd)
{
	char from[SEGMENT_PATH_MAX];
	int r;

	PRE(staged_is_ready(p, p->staged.tag));
	path_of(p, from);
	p->staged.tag = 0;
	r = ret_fd ? disk_open(p->disk, from, 0, ret_fd) : 0;
	if (r)
		return r;
	r = disk_rename(p->disk, from, path);
	if (r && ret_fd)
		(void)!disk_close(p->disk, *ret_fd);
	return r;
}

int staged_sync_name(struct plog *p, const char *path)
{
	int fd;

	PRE(!staged_needs_sync(p));
	if (disk_open(p->disk, path, DISK_RDONLY, &fd))
		return disk_sync_dir(p->disk, p->dir);
	p->staged.fd = fd;
	return 0;
}

void staged_close(struct plog *p)
{
	/* The file has been synced or is not needed, so the result does not matter. */
	if (staged_needs_sync(p))
		(void)!disk_close(p->disk, p->staged.fd);
	p->staged.fd = -1;
}
