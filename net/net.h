/*
 * The network, as a broker sees it: the one interface behind which every socket stands.
 * net/tcp.c does it for real; a simulated one loses, delays, doubles and reorders.
 *
 * Peers are brokers, known by their node ids, and mounts without a broker: these dial brokers, and
 * are answered on the same connection; nobody dials them. A message is some bytes that come whole
 * or not at all; it is lost where there is no connection, where the queue to the peer is full, or
 * when the connection breaks. Whoever needs an answer asks again. Nothing here waits.
 */
#ifndef TOPICFS_DAEMON_NET_NET_H
#define TOPICFS_DAEMON_NET_NET_H

#include "base/assert.h"
#include "base/limits.h"
#include "base/sentence.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* Numbers with this bit are those of mounts without a broker; brokers have none of them. */
#define NET_MOUNT_BIT (1U << 31)

static inline bool net_is_mount(uint32_t node)
{
	return node & NET_MOUNT_BIT;
}

/* One message: a batch with the largest record, and what is said beside its value. */
#define NET_MESSAGE_MAX (MESSAGE_MAX_LIMIT + 4U * 1024U * 1024U)
/* What waits for one peer: beyond that, messages to it are lost. */
#define NET_QUEUE_MAX (128U * 1024U * 1024U)

/* What a broker says of itself when it meets another one. */
struct net_self {
	/* The newest version of what brokers say to each other that it speaks, and how many before
	 * that. */
	uint16_t version, older;
	uint32_t node;
	uint8_t directory_id[16];
	uint8_t cluster_id[16]; /* zeros: it belongs to none yet */
	uint64_t incarnation;
};

/* The newest version that both speak; 0: there is none. */
static inline unsigned net_common_version(const struct net_self *a, const struct net_self *b)
{
	unsigned common = MIN(a->version, b->version);

	return common + a->older >= a->version && common + b->older >= b->version ? common : 0;
}

enum net_kind {
	NET_NONE,
	/* A peer can be sent messages from now on; what went before may be lost. It may be met
	 * anew, without parting, when it says something else of itself. */
	NET_MEETS,
	/* data. It can be answered, where the peer's address is known, even before NET_MEETS. */
	NET_MESSAGE,
	NET_PARTS,   /* the connection broke */
	NET_GONE,    /* ... and its address refuses a new one: no process is there */
	NET_REFUSED, /* the peer does not talk to us; sentence */
};

struct net_event {
	enum net_kind kind;
	uint32_t node;
	struct net_self peer; /* NET_MEETS, NET_MESSAGE: as the peer said */
	const uint8_t *data;  /* borrowed until the next net_next() */
	size_t len;
	char sentence[SENTENCE_MAX];
};

/* Whether a peer that introduces itself is talked to; else false, with a sentence that it is told.
 * Certificates and the frame were checked before. */
typedef bool net_admit_fn(void *ctx, const struct net_self *peer, char ret_sentence[SENTENCE_MAX]);

struct net;

struct net_ops {
	void (*introduce)(struct net *n, const struct net_self *self);
	int (*peer)(struct net *n, uint32_t node, const char *address);
	bool (*send)(struct net *n, uint32_t node, const struct iovec *iov, int cnt);
	void (*step)(struct net *n, int64_t mono_ms);
	bool (*next)(struct net *n, struct net_event *ret);
	int64_t (*deadline)(const struct net *n);
	int (*fd)(const struct net *n);
	uint64_t (*rejected)(const struct net *n, unsigned reason, const char **ret_name);
	bool (*certs_end)(const struct net *n, int64_t *ret_own, int64_t *ret_authority);
	void (*free)(struct net *n);
};

struct net {
	const struct net_ops *ops;
	net_admit_fn *admit;
	void *admit_ctx;
};

/* What this broker says of itself from now on: those that it has met already are met anew. */
static inline void net_introduce(struct net *n, const struct net_self *self)
{
	n->ops->introduce(n, self);
}

/* Where a peer is: "HOST:PORT"; "": it is none any more. node 0, of a mount: whatever broker is
 * there. -EINVAL: no address, or one that is not allowed. -ENOMEM. */
MUST_CHECK static inline int net_peer(struct net *n, uint32_t node, const char *address)
{
	return n->ops->peer(n, node, address);
}

/* Copies the message into the queue to that peer. False: it is lost. */
static inline bool net_send(struct net *n, uint32_t node, const struct iovec *iov, int cnt)
{
	return n->ops->send(n, node, iov, cnt);
}

/*
 * Sends what is queued, and takes what came. Once for each round of the loop; a round may leave it
 * out where net_fd() is not readable and net_deadline() is not reached.
 */
static inline void net_step(struct net *n, int64_t mono_ms)
{
	n->ops->step(n, mono_ms);
}

/* The next thing that happened; false: nothing more. What was queued since goes out then. */
static inline bool net_next(struct net *n, struct net_event *ret)
{
	return n->ops->next(n, ret);
}

/* When net_step() wants to be called though nothing comes, on the clock of mono_ms: at once where
 * messages are queued. */
static inline int64_t net_deadline(const struct net *n)
{
	return n->ops->deadline(n);
}

/* Readable when something came: for poll(2). */
static inline int net_fd(const struct net *n)
{
	return n->ops->fd(n);
}

/* How many connections were cut off for reason 0, 1, ...; *ret_name is NULL beyond the last. */
static inline uint64_t net_rejected(const struct net *n, unsigned reason, const char **ret_name)
{
	return n->ops->rejected(n, reason, ret_name);
}

/* When the certificates of this broker and of the authority end: seconds since 1970. False: there
 * are none. */
static inline bool net_certs_end(const struct net *n, int64_t *ret_own, int64_t *ret_authority)
{
	return n->ops->certs_end && n->ops->certs_end(n, ret_own, ret_authority);
}

/* Takes NULL. */
static inline void net_free(struct net *n)
{
	if (n)
		n->ops->free(n);
}

#endif
