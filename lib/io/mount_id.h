/* Detects that a file system has been mounted again. */
#ifndef TOPICFS_IO_MOUNT_ID_H
#define TOPICFS_IO_MOUNT_ID_H

#include "lib/disk/disk.h"

/* The result of disk_mount_id() for the file system of an open directory. */
uint64_t mount_id_of(int fd);

#endif
