/*
 * HTTP itself, by libmicrohttpd: connections, their limits, who may ask, bodies in and answers out.
 *
 * Each connection has a thread. It parses, waits in the mount, and answers, so a handler is a
 * function that reads from top to bottom, and nobody waits for a slow client or a slow call but he
 * himself. The library's own pool of threads would need each call to be cut where it waits.
 *
 * The library closes no idle connections here: in the last second it would ask the clock in a loop.
 * server_tick() does it.
 */
#ifndef TOPICFS_HTTP_SERVER_H
#define TOPICFS_HTTP_SERVER_H

#include "gateway/client/program.h"
#include "gateway/http/request.h"

struct server;

/* Takes connections from fd, and that itself on success. NULL with a sentence in ret_why. */
struct server *server_start(struct http *http, const struct program_options *o,
			    uint32_t idle_timeout_ms, int fd, char *ret_why, size_t why_len);
/* What is due: to be called about once a second. */
void server_tick(struct server *s);
/* Ends all connections and waits for their threads. */
void server_stop(struct server *s);

#endif
