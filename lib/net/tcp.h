/*
 * The real network: TCP sockets in one epoll set, on the thread that serves the mount.
 */
#ifndef TOPICFS_DAEMON_NET_TCP_H
#define TOPICFS_DAEMON_NET_TCP_H

#include "lib/net/net.h"

struct sender_pool;

/*
 * Listens on "HOST:PORT". A client-only mount (net_is_mount(self->node)) does not listen, and
 * passes NULL. If HOST is a name, listening starts later, and failures are logged and retried.
 *
 * certs is a directory of certificates (tls.h) for mutual authentication. name selects a mount's
 * certificate, and is NULL for a broker. If certs is NULL, only loopback addresses are allowed, and
 * a peer must belong to this process's user or to root.
 *
 * Fails with -EINVAL, -EADDRINUSE or another error, and fills in ret_sentence.
 */
MUST_CHECK int tcp_open(const char *listen, const char *certs, const char *name,
			const struct net_self *self, net_admit_fn *admit, void *admit_ctx,
			struct net **ret, char ret_sentence[SENTENCE_MAX]);

/* Sends through these threads from now on. They must outlive the network. */
void tcp_use_sender(struct net *n, struct sender_pool *sender);
/* net_fd() was not readable at this time, so a step that follows at once need not ask again. */
void tcp_on_no_input(struct net *n, int64_t mono_ms);
/* The listening port. The kernel chooses it if port 0 was requested. */
uint16_t tcp_port(const struct net *n);

#endif
