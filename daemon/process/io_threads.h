/* Starts and stops the threads of io.send.threads (docs/internals/architecture.md#io-threads). */
#ifndef TOPICFS_DAEMON_IO_THREADS_H
#define TOPICFS_DAEMON_IO_THREADS_H

#include "daemon/core/host.h"
#include "daemon/process/listener.h"

/* Both are NULL unless the setting is on. */
struct io_threads {
	struct writer *writer;
	struct sender_pool *sender;
};

/* The listener may be NULL. */
MUST_CHECK int io_threads_start(struct io_threads *t, struct host *host, struct listener *l);
/* Call before each round, and before the loop sleeps. Returns true if another round is due. */
bool io_threads_step(struct io_threads *t);
/* Finishes their work. The loop does all I/O itself afterward. */
void io_threads_stop(struct io_threads *t, struct disk *d);
/* Call after the listener and the network are gone. */
void io_threads_fini(struct io_threads *t);

#endif
