/*
 * Bootstraps a broker with an empty data directory. It joins its peers' cluster, or creates one
 * with the brokers in its --cluster list.
 */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"
#include "lib/net/net.h"
#include "store/replica/copy.h"

#include <errno.h>

/* The interval for requesting the peers' states. */
#define STATE_RETRY_MS 1000

/* A broker connects back to every peer and sends its state, even to one that was never added. */
static void warn_not_reached(struct cluster *c, const struct peer *p)
{
	if (!c->waits_ms)
		c->waits_ms = c->mono_ms;
	if (c->waits_ms < 0 || c->mono_ms - c->waits_ms < c->o->config.session_timeout_ms)
		return;
	c->waits_ms = -1;
	LOG_AT(LOG_WARN, "cluster", 0,
	       "waiting for broker %u to connect back: it must be able to resolve and reach %s, "
	       "and no other broker may be registered at that address",
	       p->node, c->o->listen);
}

/* Whether the peer belongs to a cluster. */
static bool has_cluster(const struct cluster *c, const struct peer *p)
{
	/* A mount gets no WIRE_STATE, but a broker repeats its handshake when it joins a
	 * cluster. */
	if (is_mount(c))
		return p->is_met && !metadata_is_zero(p->self.cluster_id);
	return p->has_state && p->is_met && !p->state.is_empty && !net_is_mount(p->node);
}

/* The state sent after the handshake may have been lost. */
static void request_states(struct cluster *c)
{
	if (is_mount(c) || c->mono_ms - c->asked_ms < STATE_RETRY_MS)
		return;
	c->asked_ms = c->mono_ms;
	for (unsigned i = 0; i < c->peer_cnt; i++)
		if (c->peers[i].is_met && !c->peers[i].has_state)
			cluster_send_state(c, c->peers[i].node);
}

int cluster_find(struct cluster *c, char *sentence)
{
	uint32_t lowest = c->self.node;
	const struct peer *missing = NULL;
	int r;

	for (unsigned i = 0; i < c->peer_cnt; i++) {
		const struct peer *p = &c->peers[i];

		if (has_cluster(c, p)) {
			r = store_adopt_cluster(c->store, p->self.cluster_id);
			if (r)
				return r;
			c->is_empty = false;
			c->waits_ms = 0;
			cluster_introduce(c);
			LOG_AT(LOG_INFO, "cluster", 0, "joining the cluster of broker %u", p->node);
			return 0;
		}
		if (p->is_met && !p->has_state && !net_is_mount(p->node) &&
		    !metadata_is_zero(p->self.cluster_id)) {
			request_states(c);
			warn_not_reached(c, p);
			return -EAGAIN;
		}
		if (!p->is_listed || is_mount(c))
			continue;
		lowest = MIN(lowest, p->node);
		if (!p->has_state || !p->is_met)
			missing = p;
		else if (p->state.list_hash != c->list_hash)
			return sentence_refuse(
				sentence, "broker %u was started with a different --cluster list",
				p->node);
	}
	if (missing && missing->node != c->awaited)
		LOG_AT(LOG_INFO, "cluster", 0, "waiting for broker %u at %s", missing->node,
		       missing->address);
	c->awaited = missing ? missing->node : 0;
	request_states(c);
	if (missing || lowest != c->self.node || is_mount(c))
		return -EAGAIN;
	c->founds = true;
	c->is_empty = false;
	cluster_introduce(c);
	LOG_AT(LOG_INFO, "cluster", 0, "creating a cluster of %u brokers", MAX(c->listed_cnt, 1U));
	return 0;
}
