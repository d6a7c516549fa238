/*
 * Identifies the kernel's current instance of a file system, which owns its page cache. See
 * docs/internals/decisions/page-cache.md.
 *
 * Most file systems create a directory in sysfs when they are first mounted, and remove it with
 * their last mount. sysfs does not reuse inode numbers, and all containers see the same ones.
 */
#include "lib/io/mount_id.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* STATX_MNT_ID_UNIQUE of Linux 6.8, which Debian 12's headers lack. */
#define UNIQUE_MOUNT_ID 0x4000U
/* These bits separate the other kinds of ID from inode numbers. */
#define FROM_STATX (1ULL << 63)
#define IN_MEMORY (1ULL << 62)

static uint64_t inode_of(const char *dir, const char *name)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "/sys/%s/%.255s", dir, name);
	return stat(path, &st) ? 0 : st.st_ino;
}

static uint64_t id_by_device(const char *dir, const char *device)
{
	char path[64], target[PATH_MAX] = "";
	const char *name;

	snprintf(path, sizeof(path), "/sys/dev/block/%s", device);
	if (readlink(path, target, sizeof(target) - 1) < 0)
		return 0;
	name = strrchr(target, '/');
	return name ? inode_of(dir, name + 1) : 0;
}

static uint64_t id_of_btrfs(int fd)
{
	struct btrfs_ioctl_fs_info_args info = { 0 };
	char uuid[40];
	size_t len = 0;

	if (ioctl(fd, BTRFS_IOC_FS_INFO, &info))
		return 0;
	for (unsigned i = 0; i < BTRFS_FSID_SIZE; i++)
		len += (size_t)snprintf(uuid + len, sizeof(uuid) - len, "%s%02x",
					i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", info.fsid[i]);
	return inode_of("fs/btrfs", uuid);
}

static uint64_t id_of_file_system(int fd)
{
	struct statfs fs;
	struct stat st;
	char device[24];

	if (fstatfs(fd, &fs) || fstat(fd, &st))
		return 0;
	snprintf(device, sizeof(device), "%u:%u", major(st.st_dev), minor(st.st_dev));
	switch ((uint32_t)fs.f_type) {
	case EXT4_SUPER_MAGIC:
		return id_by_device("fs/ext4", device);
	case XFS_SUPER_MAGIC:
		return id_by_device("fs/xfs", device);
	case BTRFS_SUPER_MAGIC:
		return id_of_btrfs(fd);
	case TMPFS_MAGIC:
		/* The files do not outlive the cache. */
		return IN_MEMORY;
	default:
		return 0;
	}
}

uint64_t mount_id_of(int fd)
{
	uint64_t id = id_of_file_system(fd);
	struct statx st;

	if (id)
		return id;
	/* This ID also changes with each bind mount, and so with each start of a container. */
	if (statx(fd, "", AT_EMPTY_PATH, UNIQUE_MOUNT_ID, &st) || !(st.stx_mask & UNIQUE_MOUNT_ID))
		return DISK_MOUNT_UNKNOWN;
	return st.stx_mnt_id | FROM_STATX;
}
