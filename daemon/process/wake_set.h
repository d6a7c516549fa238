/*
 * The descriptors that end a sleep of the event loop. They stay in one epoll set, because poll()
 * would add and remove each of them for every sleep.
 */
#ifndef TOPICFS_DAEMON_WAKE_SET_H
#define TOPICFS_DAEMON_WAKE_SET_H

#include "lib/base/assert.h"

enum wake_source {
	WAKE_MOUNT,
	WAKE_DISK,
	WAKE_SIGNAL,
	WAKE_SOCKET,
	WAKE_CLUSTER,
	WAKE_BUCKET,
	WAKE_MIRRORS,
	WAKE_SOURCE_CNT
};

struct wake_set {
	int epoll_fd;		  /* -1 before wake_set_open() */
	int fds[WAKE_SOURCE_CNT]; /* borrowed; -1: not in the set */
};

MUST_CHECK int wake_set_open(struct wake_set *w);
void wake_set_close(struct wake_set *w);
/* Replaces the source's descriptor, which may be -1. The disk's eventfd reports each write once, so
 * it need not be read. The others report input for as long as they have some. */
MUST_CHECK int wake_set_put(struct wake_set *w, enum wake_source source, int fd);
/* Returns a bit for each source that has input, or a negative errno. */
int wake_set_wait(struct wake_set *w, int timeout_ms);

#endif
