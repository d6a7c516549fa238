/*
 * The network for real: TCP sockets in one epoll set, on the thread that owns the mount.
 */
#ifndef TOPICFS_DAEMON_NET_TCP_H
#define TOPICFS_DAEMON_NET_TCP_H

#include "net/net.h"

/*
 * Listens at "HOST:PORT"; a mount (net_is_mount(self->node)) does not, and listen is NULL. certs: a
 * directory of certificates (tls.h), by which brokers know each other; a mount's bears its name,
 * that is NULL for brokers. Without (NULL) only a loopback address is taken, and a peer there
 * belongs to this process's user or to root. 0; -EINVAL, -EADDRINUSE and others with a sentence.
 */
MUST_CHECK int tcp_open(const char *listen, const char *certs, const char *name,
			const struct net_self *self, net_admit_fn *admit, void *admit_ctx,
			struct net **ret, char ret_sentence[SENTENCE_MAX]);

/* Where it listens, which the kernel chose for port 0. */
uint16_t tcp_port(const struct net *n);

#endif
