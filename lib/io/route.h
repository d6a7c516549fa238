/*
 * Chooses whether io_uring or a thread carries the journal's next write.
 *
 * io_uring is cheaper, but the kernel finishes a synced direct write in a worker that is bound to
 * one core, and that wakes twice in quick succession. If another process keeps that core busy, the
 * second wakeup waits for the scheduler's next tick, so each sync takes milliseconds on any disk. A
 * thread that blocks in the write needs no such worker.
 *
 * Only a trial can tell a busy machine from a slow disk. After a slow series of writes through
 * io_uring, the writes move to a thread, and stay there for as long as they are clearly faster.
 * They return periodically, because the machine may have become idle. Both routes are equally
 * durable, so the choice affects only speed.
 */
#ifndef TOPICFS_IO_ROUTE_H
#define TOPICFS_IO_ROUTE_H

#include <stdint.h>

/* A zeroed struct starts with io_uring. */
struct route {
	bool uses_thread;
	uint32_t write_cnt; /* of the current series through io_uring, or of the stay on a thread */
	int64_t total_us;   /* of those writes */
	int64_t ring_us;    /* the mean of the last series through io_uring */
	int64_t thread_us;  /* the mean of the last stay that was not faster */
	uint32_t rest_cnt;  /* series until the next trial, unless io_uring gets much slower */
};

/* Counts a finished write that took the current route, and may change uses_thread. */
void route_on_write(struct route *r, int64_t took_us);

#endif
