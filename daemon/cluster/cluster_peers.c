/*
 * Lookups in the table of peers.
 */
#include "daemon/cluster/cluster_impl.h"

struct peer *cluster_peer(const struct cluster *c, uint32_t node)
{
	unsigned hint = c->peer_hints[node % ARRAY_CNT(c->peer_hints)];

	if (hint < c->peer_cnt && c->peers[hint].node == node)
		return (struct peer *)(uintptr_t)&c->peers[hint];
	for (unsigned i = 0; i < c->peer_cnt; i++)
		if (c->peers[i].node == node)
			return (struct peer *)(uintptr_t)&c->peers[i];
	return NULL;
}

bool cluster_is_reachable(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return node == c->self.node || (p && (p->is_met || p->via));
}
