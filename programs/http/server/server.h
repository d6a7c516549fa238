/*
 * The HTTP server, built on libmicrohttpd: connections, limits, authentication, request bodies and
 * responses.
 *
 * Each connection has a thread that parses the request, blocks in the mount and responds. Handlers
 * are therefore straight-line code, and a slow client or call delays only its own connection. With
 * the library's thread pool, each handler would have to be split wherever it blocks. Small appends
 * (lane.h) and event streams (broadcast.h) are too frequent for a wakeup each, so their threads
 * lend the socket to one that serves many.
 *
 * server_tick() closes idle connections. The library's own timeout is disabled because it
 * busy-waits during the last second.
 */
#ifndef TOPICFS_HTTP_SERVER_H
#define TOPICFS_HTTP_SERVER_H

#include "programs/http/request.h"
#include "shared/client/program.h"

struct server;

/* Starts accepting connections on fd, and takes ownership of fd on success. Returns NULL on
 * failure, with an error message in ret_why. */
struct server *server_start(struct http *http, const struct program_options *o,
			    uint32_t idle_timeout_ms, int fd, char *ret_why, size_t why_len);
/* Runs periodic tasks. Call it about once per second. */
void server_tick(struct server *s);
/* Closes all connections and waits for their threads. */
void server_stop(struct server *s);

#endif
