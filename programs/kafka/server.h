/* Accepts connections and spreads them over the event loops. */
#ifndef TOPICFS_KAFKA_SERVER_H
#define TOPICFS_KAFKA_SERVER_H

#include "programs/kafka/call.h"
#include "shared/client/program.h"

struct server;

/* Takes ownership of the sockets of k->listeners. Returns NULL on failure, with an error message in
 * ret_why. */
struct server *server_start(struct kafka *k, const struct program_options *o, char *ret_why,
			    size_t why_len);
/* Accepts connections until k->quit_fd is readable. */
void server_accept(struct server *s);
/* Returns false if an event loop has not run since the previous call. */
bool server_ping(struct server *s);
/* Closes all connections, waits for their workers and frees s. */
void server_stop(struct server *s);

#endif
