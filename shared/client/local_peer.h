/*
 * Admission to a gateway without logins. Every client of such a gateway acts as the gateway's Unix
 * user, so only that user and root may connect. The kernel reports who owns a loopback connection.
 */
#ifndef TOPICFS_CLIENT_LOCAL_PEER_H
#define TOPICFS_CLIENT_LOCAL_PEER_H

#include "lib/base/assert.h"
#include "lib/base/sentence.h"

/* Turns the check on, and tests it on a listening socket. Call it before any thread accepts a
 * connection. Fails with a negative errno if the kernel cannot report owners. */
MUST_CHECK int local_peer_restrict(int listen_fd);
/* Whether the client of an accepted connection may be served. Any thread can call it. */
bool local_peer_is_admitted(int fd, char ret_why[SENTENCE_MAX]);

#endif
