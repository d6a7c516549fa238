/*
 * The broker's Unix socket. It moves bytes between the connections and their streams
 * (lib/protocol/stream.h), and takes each peer's identity from the kernel.
 */
#ifndef TOPICFS_DAEMON_LISTENER_H
#define TOPICFS_DAEMON_LISTENER_H

#include "lib/io/sender.h"
#include "lib/protocol/stream.h"

struct listener;

/* Creates a listening socket, and replaces a socket that no process listens on. Returns the
 * descriptor or a negative errno. */
MUST_CHECK int listener_bind(const char *path, unsigned mode);
/* Takes ownership of fd, also on failure. */
MUST_CHECK int listener_new(int fd, struct streams *streams, struct listener **ret);
/* Closes all connections. Accepts NULL. */
void listener_free(struct listener *l);
/* Passes large responses to these threads, with about max_bytes of copies at a time. */
void listener_use_sender(struct listener *l, struct sender_pool *sender, size_t max_bytes);
/* The listening socket. */
int listener_socket(const struct listener *l);
/* A descriptor that is readable when listener_step() has work to do. */
int listener_fd(const struct listener *l);
unsigned listener_connection_cnt(const struct listener *l);
/* Accepts, reads and writes without waiting. Returns the number of events that it has handled. */
unsigned listener_step(struct listener *l);
/* Leaves new connections in the backlog, for the next broker process. */
void listener_stop_accepting(struct listener *l);

#endif
