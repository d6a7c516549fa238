/* Sends the message in cluster.out to a peer, directly or through a relay (cluster_links.c). */
#include "daemon/cluster/cluster_impl.h"

void cluster_send_direct(struct cluster *c, uint32_t node, const void *data, size_t len)
{
	struct iovec iov[] = { { .iov_base = c->out.data, .iov_len = c->out.len },
			       { .iov_base = (void *)(uintptr_t)data, .iov_len = len } };

	/* A lost message is retried by its protocol. */
	if (!buf_err(&c->out))
		net_send(c->net, node, iov, len ? 2 : 1);
	buf_reset(&c->out);
}

static void send_relayed(struct cluster *c, const struct peer *p, const void *data, size_t len)
{
	struct buf head;

	buf_init(&head);
	wire_put_relay(&head, &(struct wire_relay){ .from = c->self.node, .to = p->node });
	if (!buf_err(&head) && !buf_err(&c->out)) {
		struct iovec iov[] = { { .iov_base = head.data, .iov_len = head.len },
				       { .iov_base = c->out.data, .iov_len = c->out.len },
				       { .iov_base = (void *)(uintptr_t)data, .iov_len = len } };

		net_send(c->net, p->via, iov, len ? 3 : 2);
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
