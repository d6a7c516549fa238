/*
 * Serves connections that repeat one publish request on a single thread.
 *
 * With a thread per connection, each append costs two sleeps and two wakeups, which is more than
 * the rest of its work. A producer, however, sends the same request line and headers every time,
 * except for Content-Length. When a connection has done so several times, its thread lends the
 * socket to a lane for its topic and user, and sleeps. The lane's thread works in rounds: it reads
 * the requests of all its sockets, appends them together, and writes the responses.
 *
 * A lane has no HTTP parser. It peeks at a request, and takes it only if its head equals, byte for
 * byte, the one that libmicrohttpd has parsed and the guards have accepted. Anything else stays in
 * the socket, which goes back to its own thread. So does a request that the lane would have to
 * reject. The login and the quotas are checked again for each request.
 */
#ifndef TOPICFS_HTTP_LANE_H
#define TOPICFS_HTTP_LANE_H

#include "lib/base/list.h"
#include "programs/http/request.h"

#include <pthread.h>

/* The head of a request, without the value of its Content-Length. */
struct lane_head {
	struct buf text;
	size_t length_at; /* where that value belongs */
};

struct admission;

struct lanes {
	struct admission *admission;
	pthread_mutex_t lock;
	pthread_cond_t ended; /* a lane has ended */
	struct list all;
};

void lanes_init(struct lanes *all, struct admission *admission);
/* Waits for the lanes' threads. Call it after all connections have ended. */
void lanes_fini(struct lanes *all);
/* Takes the idle connections out of each lane that is stalled, because their next requests may be
 * for something that works. Call it periodically. */
void lanes_tick(struct lanes *all);
/*
 * Serves repetitions of the successful request q, and returns when the client does something else.
 * The connection must be plaintext and persistent, and libmicrohttpd must not have read past q.
 * Returns the number of bytes that it has read.
 */
uint64_t lane_serve(struct lanes *all, struct request *q, const struct lane_head *head);

#endif
