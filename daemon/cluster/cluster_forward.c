/*
 * Carries the requests that mounts forward to the group coordinator and to the owner of resumable
 * producers, and the responses (fusefs/forward/remote.h, daemon/kafka/forward.h).
 */
#include "daemon/cluster/cluster_impl.h"

#include "daemon/coordinators/groups/coordinator.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/coordinators/transactions/transactions_kafka.h"
#include "fusefs/forward/remote.h"
#include "replication/driver.h"

void cluster_on_remote(struct cluster *c, uint32_t node, const struct id_scope *scope,
		       const struct remote_head *head, const void *data, size_t len)
{
	struct fs *fs = c->host->fs;

	if (!fs || !fs->remote)
		return;
	if (head->kind == REMOTE_REQUEST || head->kind == REMOTE_FIRST)
		guest_on_request(fs, node, scope, head, data, len);
	else
		remote_on_answer(fs, node, head, data, len);
}

void cluster_remote(struct host *host, uint32_t node, const struct remote_head *head,
		    const void *data, size_t len)
{
	struct cluster *c = host->cluster;

	/* The coordinator's own mount may have files that were opened before it took that role. */
	if (node == c->self.node) {
		cluster_on_remote(c, node, NULL, head, data, len);
		return;
	}
	wire_put_remote(&c->out, head);
	cluster_send_with(c, node, data, len);
}

void cluster_forward(struct host *host, uint32_t node, const struct forwarded *head,
		     const void *data, size_t len)
{
#define KIND(kind, version) [kind] = (version),
	static const uint16_t since[] = { FORWARDED_VERSIONS(KIND) };
	struct cluster *c = host->cluster;

	if (cluster_peer_version(c, node) < since[head->kind])
		return;
	wire_put_forwarded(&c->out, head);
	cluster_send_with(c, node, data, len);
}

bool cluster_is_live(struct host *host, uint32_t node)
{
	const struct metadata_broker *m = metadata_find_broker(host_metadata(host), node);

	/* A disconnected mount is removed from the peers after the session timeout. */
	if (net_is_mount(node))
		return cluster_peer(host->cluster, node);

	return m && m->is_live;
}

uint64_t cluster_incarnation(const struct host *host, uint32_t node)
{
	const struct metadata_broker *m = metadata_find_broker(host_metadata(host), node);

	return m ? m->incarnation : 0;
}

bool cluster_is_lost(const struct host *host, uint32_t node)
{
	const struct cluster *c = host->cluster;
	const struct peer *p = c ? cluster_peer(c, node) : NULL;

	if (!p || cluster_is_reachable(c, node))
		return false;
	return host->parts->has_no_quorum ||
	       c->mono_ms - p->parted_ms >= c->o->config.request_timeout_ms;
}

void groups_step(struct cluster *c)
{
	struct fs *fs = c->host->fs;

	if (!fs || !fs->remote)
		return;
	producers_place(c->host->producers);
	parts_check_awaits(c->host->parts);
	if (c->host->groups)
		coordinator_step_holds(c->host->groups);
	transactions_look(c->host->transactions);
	remote_step(fs, c->mono_ms);
	guest_step(fs);
}
