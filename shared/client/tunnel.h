/*
 * If the broker's socket cannot be reached, as from another container, a mount's cluster/socket is
 * opened for reading and writing. It is then a *tunnel* that carries the socket's protocol. The
 * broker takes the user who opens it for the peer.
 */
#ifndef TOPICFS_CLIENT_TUNNEL_H
#define TOPICFS_CLIENT_TUNNEL_H

/* These two take the mount point, and return a descriptor or a negative errno. */

/* Returns the non-blocking file itself. */
int tunnel_open(const char *dir);
/* Returns a blocking socket, whose bytes a thread copies to and from a tunnel. Unlike the file, it
 * supports shutdown() and POLLRDHUP, and does not delay a reload while its owner is not reading. */
int tunnel_connect(const char *dir);

#endif
