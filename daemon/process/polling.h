/* The calls in which the event loop waits. */
#ifndef TOPICFS_DAEMON_POLLING_H
#define TOPICFS_DAEMON_POLLING_H

#include "lib/io/disk.h"

#include <poll.h>

/* poll() refuses more entries than the descriptor limit, which an operator can lower at any time.
 * In that case this function checks one entry at a time, and waits at most a millisecond. */
int poll_within_limit(struct pollfd *pfd, size_t cnt, int timeout_ms);
/* Waits at most a millisecond for a request of the real disk. The caller must then reap. */
void poll_disk_briefly(struct disk *d);

#endif
