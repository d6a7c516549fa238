/* The operations of the real disk that ask the kernel and need no data directory. */
#ifndef TOPICFS_IO_MACHINE_H
#define TOPICFS_IO_MACHINE_H

#include "lib/disk/disk.h"

MUST_CHECK int io_boot_id(struct disk *d, uint8_t ret[16]);
MUST_CHECK int io_random(struct disk *d, void *buf, size_t len);

#endif
