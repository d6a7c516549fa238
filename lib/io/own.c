#include "lib/io/own.h"

#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#define BLOCK 4096U
/* Number of extents requested per FIEMAP call. */
#define EXTENTS 64U

enum own_fs own_fs(int dir_fd)
{
	struct statfs fs;

	if (fstatfs(dir_fd, &fs))
		return OWN_SHARES;
	if (fs.f_type == BTRFS_SUPER_MAGIC)
		return OWN_BTRFS;
	return fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == TMPFS_MAGIC ? OWN_ALWAYS : OWN_SHARES;
}

void own_new(enum own_fs fs, int fd)
{
	int flags;

	if (fs != OWN_BTRFS || ioctl(fd, FS_IOC_GETFLAGS, &flags) || (flags & FS_NOCOW_FL))
		return;
	flags |= FS_NOCOW_FL;
	if (ioctl(fd, FS_IOC_SETFLAGS, &flags))
		LOG_AT(LOG_WARN, "btrfs", -errno, "copy-on-write cannot be turned off for a file");
	/* btrfs would store a short file inline, and every write to it would then need free space.
	 * If this block cannot be allocated, the first write reports the full disk. */
	if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, BLOCK) && errno != ENOSPC && errno != EDQUOT)
		LOG_AT(LOG_WARN, "btrfs", -errno, "cannot allocate the first block of a file");
}

/* Whether any block at or after pos is shared with another file. */
static bool is_shared(int fd, uint64_t pos)
{
	union {
		struct fiemap map;
		char storage[sizeof(struct fiemap) + EXTENTS * sizeof(struct fiemap_extent)];
	} m;

	for (;;) {
		m.map = (struct fiemap){ .fm_start = pos,
					 .fm_length = FIEMAP_MAX_OFFSET - pos,
					 .fm_extent_count = EXTENTS };
		if (ioctl(fd, FS_IOC_FIEMAP, &m.map) || !m.map.fm_mapped_extents)
			return false;
		for (unsigned i = 0; i < m.map.fm_mapped_extents; i++) {
			const struct fiemap_extent *e = &m.map.fm_extents[i];

			if (e->fe_flags & FIEMAP_EXTENT_SHARED)
				return true;
			if (e->fe_flags & FIEMAP_EXTENT_LAST)
				return false;
			pos = e->fe_logical + e->fe_length;
		}
	}
}

bool own_blocks(enum own_fs fs, int fd, uint64_t pos)
{
	struct stat st;
	int flags, r;

	pos -= pos % BLOCK;
	if (fs == OWN_ALWAYS || fstat(fd, &st) || (uint64_t)st.st_size <= pos)
		return true;
	if (fs == OWN_BTRFS && (ioctl(fd, FS_IOC_GETFLAGS, &flags) || !(flags & FS_NOCOW_FL)))
		return false;
	if (!is_shared(fd, pos))
		return true;
	do
		r = fallocate(fd, FALLOC_FL_UNSHARE_RANGE, (off_t)pos, st.st_size - (off_t)pos);
	while (r && errno == EINTR);
	return !r;
}
