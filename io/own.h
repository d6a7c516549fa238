/*
 * Blocks that can be overwritten where they stand, also on a full disk.
 *
 * btrfs writes each block anew that is overwritten, unless its file was told otherwise while it was
 * empty; btrfs and XFS do so once with each block that a snapshot or another copy has, too. A full
 * disk has no room for that: a write fails, and a store into a mapped page ends the process.
 */
#ifndef TOPICFS_IO_OWN_H
#define TOPICFS_IO_OWN_H

#include <stdbool.h>
#include <stdint.h>

enum own_fs {
	OWN_ALWAYS, /* no two files share a block */
	OWN_SHARES, /* XFS, and what is not known */
	OWN_BTRFS,
};

/* What the file system of this directory does. */
enum own_fs own_fs(int dir_fd);
/* For a file that was opened to be made. What btrfs leaves out then, checksums, is done by the
 * formats themselves. */
void own_new(enum own_fs fs, int fd);
/* As disk_own(). */
bool own_blocks(enum own_fs fs, int fd, uint64_t pos);

#endif
