/*
 * Connections: each has a thread, which answers one request after the other, as Kafka does, and
 * may wait in the mount.
 */
#ifndef TOPICFS_KAFKA_SERVER_H
#define TOPICFS_KAFKA_SERVER_H

#include "gateway/client/program.h"
#include "gateway/kafka/call.h"

struct server;

/* Takes fd, on which it listens. NULL with a sentence. */
struct server *server_start(struct kafka *k, const struct program_options *o, int fd, char *ret_why,
			    size_t why_len);
/* Takes connections until k->quit_fd is readable. */
void server_accept(struct server *s);
/* Returns when the last of them has ended. Frees s. */
void server_stop(struct server *s);

#endif
