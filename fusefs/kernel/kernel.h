/*
 * The transport for the kernel's requests (fusefs/request.h). It makes no system calls: session.c
 * connects it to /dev/fuse, and the simulation to its own clients.
 */
#ifndef TOPICFS_FUSEFS_KERNEL_KERNEL_H
#define TOPICFS_FUSEFS_KERNEL_KERNEL_H

#include "fusefs/request.h"

#include <sys/uio.h>

struct kernel;

/* Writes one message, whose header is the first element. Returns 0 or a negative errno. */
typedef int kernel_send_fn(struct kernel *k, const struct iovec *iov, int cnt);

struct kernel {
	struct fs_transport transport;
	kernel_send_fn *send;
	struct list requests; /* those that are not answered yet */
};

void kernel_init(struct kernel *k, struct fs *fs, kernel_send_fn *send);
/* Handles any message except FUSE_INIT. It borrows the message only for this call. */
void kernel_receive(struct kernel *k, const void *message, size_t len);

#endif
