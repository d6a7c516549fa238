/*
 * Keeps file blocks overwritable in place, so that overwriting them works on a full disk.
 *
 * btrfs copies a block on every overwrite, unless copy-on-write was disabled while the file was
 * empty. Both btrfs and XFS also copy a block once if it is shared with a snapshot or a reflink
 * copy. On a full disk that copy cannot be allocated: a write fails, and a store to a mapped page
 * kills the process.
 */
#ifndef TOPICFS_IO_OWN_H
#define TOPICFS_IO_OWN_H

#include <stdint.h>

enum own_fs {
	OWN_ALWAYS, /* files never share blocks */
	OWN_SHARES, /* XFS, and any unknown file system */
	OWN_BTRFS,
};

/* Returns the copy-on-write behavior of the file system that contains the directory. */
enum own_fs own_fs(int dir_fd);
/* Disables copy-on-write for a newly created file. This also disables btrfs checksums, which is
 * safe because the file formats have their own. */
void own_new(enum own_fs fs, int fd);
/* Implements disk_own(). */
bool own_blocks(enum own_fs fs, int fd, uint64_t pos);

#endif
