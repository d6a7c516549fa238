/*
 * Sends ranges of the logs to lent connections with sendfile() (struct stream_files).
 *
 * Each queued range has its own descriptor, so it outlives the deletion or the replacement of its
 * segment.
 */
#ifndef TOPICFS_DAEMON_SENT_FILES_H
#define TOPICFS_DAEMON_SENT_FILES_H

#include "lib/protocol/stream.h"

#include <sys/types.h>

struct disk;

struct sent_files {
	struct stream_files ops;
	struct disk *disk; /* borrowed; its descriptors must be the kernel's */
	unsigned cnt, max; /* descriptors */
};

void sent_files_init(struct sent_files *all, struct disk *d);
bool sent_files_is_cached(const struct stream_range *range);
/* Like send(). If the range has left the page cache while it waited, it is no longer verified, and
 * reading it would block. The connection is then shut down, so that the client asks again. */
ssize_t sent_files_send(int socket_fd, const struct stream_range *range, bool has_waited);

#endif
