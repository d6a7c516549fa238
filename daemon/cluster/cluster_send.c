/* Sends the message in cluster.out to a peer, directly or through a relay (cluster_links.c). */
#include "daemon/cluster/cluster_impl.h"
#include "daemon/cluster/wire_compressed.h"

#include "lib/net/frame.h"

#include <errno.h>

/* A response up to this size has no batches. */
#define SMALL_LEN 128U
/* No more records are fetched into a send queue that has this many bytes of them. Other messages do
 * not count, because remote reads could otherwise starve the followers. */
#define RECORDS_QUEUED_MAX (128U * KIB)
/* I/O threads empty the queue only once per round. If it takes a round's records, all followers
 * share one read of the log. */
#define THREADED_QUEUED_MAX (1U * MIB)
/* The same limit for records that are being compressed. It allows two full responses. */
#define COMPRESSING_MAX (768U * KIB)

static size_t records_queued(const struct cluster *c, const struct peer *p)
{
	size_t len = p->records_len ? net_queued(c->net, p->node) : 0;

	return MIN(p->records_len, len - MIN(len, p->later_len));
}

bool cluster_has_room(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	if (p && p->compressing_len >= COMPRESSING_MAX)
		return false;
	if (p && p->via)
		p = cluster_peer(c, p->via);
	return !p || records_queued(c, p) <
			     (c->host->disk->behind ? THREADED_QUEUED_MAX : RECORDS_QUEUED_MAX);
}

/* A lost message is retried by its protocol. */
static void transmit(struct cluster *c, uint32_t node, const struct iovec *iov, int cnt)
{
	struct peer *p = cluster_peer(c, node);
	size_t len = FRAME_HEAD_LEN;

	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	/* Every sender bounds its messages. If one does not, only its own work should fail. */
	if (len > FRAME_HEAD_LEN + SCALED(NET_MESSAGE_MAX)) {
		host_tell(c->host, -EMSGSIZE, 0, "cluster",
			  "a message of kind %u for node %u is dropped: %zu bytes are too many",
			  wire_plain_kind(c->out.data), node, len);
		return;
	}
	if (p && wire_plain_kind(c->out.data) == WIRE_RECORDS && len > SMALL_LEN) {
		p->records_len = records_queued(c, p) + len;
		p->later_len = 0;
	} else if (p) {
		p->later_len += len;
	}
	net_send(c->net, node, iov, cnt);
}

void cluster_send_direct(struct cluster *c, uint32_t node, const void *data, size_t len)
{
	struct iovec iov[] = { { .iov_base = c->out.data, .iov_len = c->out.len },
			       { .iov_base = (void *)(uintptr_t)data, .iov_len = len } };

	if (!buf_err(&c->out))
		transmit(c, node, iov, len ? 2 : 1);
	buf_reset(&c->out);
}

static void send_relayed(struct cluster *c, const struct peer *p, const void *data, size_t len)
{
	struct buf head = { 0 };

	wire_put_relay(&head, &(struct wire_relay){ .from = c->self.node, .to = p->node });
	if (!buf_err(&head) && !buf_err(&c->out)) {
		struct iovec iov[] = { { .iov_base = head.data, .iov_len = head.len },
				       { .iov_base = c->out.data, .iov_len = c->out.len },
				       { .iov_base = (void *)(uintptr_t)data, .iov_len = len } };

		transmit(c, p->via, iov, len ? 3 : 2);
	}
	buf_fini(&head);
	buf_reset(&c->out);
}

void cluster_send_with(struct cluster *c, uint32_t node, const void *data, size_t len)
{
	const struct peer *p = cluster_peer(c, node);

	if (p && p->via)
		send_relayed(c, p, data, len);
	else
		cluster_send_direct(c, node, data, len);
}

void cluster_send(struct cluster *c, uint32_t node)
{
	cluster_send_with(c, node, NULL, 0);
}
