/*
 * The network interface, through which a broker makes all use of sockets. lib/net/tcp.c is the real
 * implementation. The simulated one loses, delays, duplicates and reorders messages.
 *
 * A peer is a broker, identified by its node ID, or a client-only mount. A mount connects to
 * brokers and gets its responses on the same connection. Brokers never connect to a mount.
 *
 * A message is delivered whole or not at all. It is lost if there is no connection, if the peer's
 * queue is full or if the connection breaks, so a sender that needs a response must retry. No call
 * blocks.
 */
#ifndef TOPICFS_DAEMON_NET_NET_H
#define TOPICFS_DAEMON_NET_NET_H

#include "lib/base/assert.h"
#include "lib/base/limits.h"
#include "lib/base/sentence.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

struct cert_list;

struct id_scope;

/* Set in the node IDs of client-only mounts, and never in those of brokers. */
#define NET_MOUNT_BIT (1U << 31)

static inline bool net_is_mount(uint32_t node)
{
	return node & NET_MOUNT_BIT;
}

/* Completes an error message about an address. */
#define NET_ADDRESS_RULE                                                                           \
	"expected HOST:PORT of at most 255 characters, with a host name or an IP address"

/* The advice for a peer or a cluster from which no rolling upgrade works. */
#define NET_UPGRADE_ADVICE                                                                         \
	"a rolling upgrade works only from the previous release: upgrade to it and finalize "      \
	"first, or stop all brokers and mounts and start them with the new release"

/* The largest message: a batch with the largest record, including its key and headers. */
#define NET_MESSAGE_MAX (MESSAGE_MAX_LIMIT + 4U * 1024U * 1024U)
/* The limit of the send queue per peer. Further messages are dropped. */
#define NET_QUEUE_MAX (128U * 1024U * 1024U)

/* The identity that a node presents in the handshake. */
struct net_self {
	/* The newest protocol version that it supports, and how many earlier ones it supports. */
	uint16_t version, older;
	uint16_t required; /* not sent: a peer with an older version is rejected */
	uint32_t node;
	uint8_t directory_id[16];
	uint8_t cluster_id[16]; /* zeros: it has not joined a cluster yet */
	uint64_t incarnation;
};

/* The newest version that both support, or 0. */
static inline unsigned net_common_version(const struct net_self *a, const struct net_self *b)
{
	unsigned common = MIN(a->version, b->version);

	return common + a->older >= a->version && common + b->older >= b->version ? common : 0;
}

enum net_kind {
	NET_NONE,
	/* The peer is connected; earlier messages may have been lost. The event repeats, without
	 * NET_PARTS, if the peer's identity changes. */
	NET_MEETS,
	/* A message, in data. If the peer's address is known, a response can be sent even before
	 * NET_MEETS. */
	NET_MESSAGE,
	NET_PARTS, /* the connection broke */
	/* Its last IP address refuses connections, so the process has exited. If its messages were
	 * still unread, the event repeats after them. */
	NET_GONE,
	NET_REFUSED, /* the peer rejected the handshake; see sentence */
	NET_TOO_OLD, /* the broker at this address has a version below net_self.required */
};

struct net_event {
	enum net_kind kind;
	uint32_t node;
	struct net_self peer; /* NET_MEETS, NET_MESSAGE: from the peer's handshake */
	const uint8_t *data;  /* borrowed until the next net_next() */
	size_t len;
	/* NET_MESSAGE: the restriction in the sender's certificate, or NULL. Borrowed like data. */
	const struct id_scope *scope;
	char sentence[SENTENCE_MAX];
};

/* Decides whether to accept a peer's handshake. To reject it, return false with an error message,
 * which is sent to the peer. The certificate and the frame have already been checked. */
typedef bool net_admit_fn(void *ctx, const struct net_self *peer, char ret_sentence[SENTENCE_MAX]);

struct net;

struct net_ops {
	void (*introduce)(struct net *n, const struct net_self *self);
	int (*peer)(struct net *n, uint32_t node, const char *address);
	bool (*send)(struct net *n, uint32_t node, const struct iovec *iov, int cnt);
	size_t (*queued)(const struct net *n, uint32_t node);
	void (*pause)(struct net *n, uint32_t node, bool is_paused);
	void (*step)(struct net *n, int64_t mono_ms);
	void (*flush)(struct net *n);
	bool (*next)(struct net *n, struct net_event *ret);
	int64_t (*deadline)(const struct net *n);
	int (*fd)(const struct net *n);
	uint64_t (*rejected)(const struct net *n, unsigned reason, const char **ret_name);
	const struct cert_list *(*certs)(const struct net *n);
	const char *(*distrust)(const struct net *n, uint32_t node);
	const struct id_scope *(*scope)(const struct net *n);
	void (*hang_up)(struct net *n);
	void (*free)(struct net *n);
};

struct net {
	const struct net_ops *ops;
	net_admit_fn *admit;
	void *admit_ctx;
};

/* Changes this node's identity, and repeats the handshake with connected peers. */
static inline void net_introduce(struct net *n, const struct net_self *self)
{
	n->ops->introduce(n, self);
}

/* Sets a peer's address, "HOST:PORT", or removes the peer if the address is "". A client-only mount
 * may pass node 0 for whichever broker is at the address. Fails with -EINVAL if the address is
 * invalid or not allowed, or with -ENOMEM. A host name is resolved later, at every reconnect. */
MUST_CHECK static inline int net_peer(struct net *n, uint32_t node, const char *address)
{
	return n->ops->peer(n, node, address);
}

/* Copies the message into the peer's send queue. Returns false if it was dropped. */
static inline bool net_send(struct net *n, uint32_t node, const struct iovec *iov, int cnt)
{
	return n->ops->send(n, node, iov, cnt);
}

/* The bytes in the peer's send queue. net_fd() becomes readable when more of them can be sent. */
static inline size_t net_queued(const struct net *n, uint32_t node)
{
	return n->ops->queued(n, node);
}

/* Stops or resumes reading from a broker's current connection, so that its send queue fills.
 * Messages that were already read are still delivered. */
static inline void net_pause(struct net *n, uint32_t node, bool is_paused)
{
	if (n->ops->pause)
		n->ops->pause(n, node, is_paused);
}

/* Sends queued messages and polls for input. Call it once per round of the event loop. A round may
 * skip it if net_fd() is not readable and net_deadline() has not been reached. */
static inline void net_step(struct net *n, int64_t mono_ms)
{
	n->ops->step(n, mono_ms);
}

/* Sends queued messages, without polling for input. */
static inline void net_flush(struct net *n)
{
	if (n->ops->flush)
		n->ops->flush(n);
}

/* Stops listening and drops all peers, which then see NET_GONE. Do not call net_step() again. */
static inline void net_hang_up(struct net *n)
{
	if (n->ops->hang_up)
		n->ops->hang_up(n);
}

/* Gets the next event. If there is none, flushes the send queues and returns false. */
static inline bool net_next(struct net *n, struct net_event *ret)
{
	return n->ops->next(n, ret);
}

/* When to call net_step() even without input, on the clock of mono_ms. This is now if messages are
 * queued. */
static inline int64_t net_deadline(const struct net *n)
{
	return n->ops->deadline(n);
}

/* A descriptor for poll(2), which is readable when there is input. */
static inline int net_fd(const struct net *n)
{
	return n->ops->fd(n);
}

/* The number of connections dropped for reason 0, 1, ... *ret_name is NULL past the last one. */
static inline uint64_t net_rejected(const struct net *n, unsigned reason, const char **ret_name)
{
	return n->ops->rejected(n, reason, ret_name);
}

/* The certificates in use, or NULL if there are none. Borrowed until the next net_step(). */
static inline const struct cert_list *net_certs(const struct net *n)
{
	return n->ops->certs ? n->ops->certs(n) : NULL;
}

/* Why the last attempt to connect to the peer failed in the TLS handshake, or "". Borrowed until
 * the next net_step(). */
static inline const char *net_distrust(const struct net *n, uint32_t node)
{
	return n->ops->distrust ? n->ops->distrust(n, node) : "";
}

/* The restriction in this mount's certificate, or NULL. Borrowed until the next net_step(). */
static inline const struct id_scope *net_scope(const struct net *n)
{
	return n->ops->scope ? n->ops->scope(n) : NULL;
}

/* Accepts NULL. */
static inline void net_free(struct net *n)
{
	if (n)
		n->ops->free(n);
}

#endif
