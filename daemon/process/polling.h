/* Waits for the disk outside the sleep of the event loop. */
#ifndef TOPICFS_DAEMON_POLLING_H
#define TOPICFS_DAEMON_POLLING_H

#include "lib/io/disk.h"

/* Waits at most a millisecond for a request of the real disk. The caller must then reap. */
void poll_disk_briefly(struct disk *d);

#endif
