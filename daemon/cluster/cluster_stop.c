/*
 * A planned stop is safe if the remaining brokers keep the quorum, and keep min.insync.replicas for
 * each partition. The broker does not wait for more than a healthy cluster could offer, so a topic
 * with one replica never delays it.
 *
 *	NONE -> ASKING <-> NEEDS_QUORUM <-> NEEDS_REPLICAS <-> DELAYED -> SAFE
 *	(any state -> NONE: cancel)
 *
 * Two brokers must not both stop on the assumption that the other one stays. A broker therefore
 * relies on a peer only after the peer has replied to its announcement. From then on each knows of
 * the other, and the higher node ID goes first. A peer that has already decided says so in its
 * reply. No timeout is involved: a silent peer is not relied on.
 *
 * The stop is also safe if there is nothing to protect. That is so if this broker is isolated, or
 * if all live brokers are stopping, as when the whole cluster is shut down.
 */
#include "daemon/cluster/cluster_stop.h"

#include "daemon/cluster/cluster_impl.h"
#include "lib/base/log.h"

#include <stdio.h>

static void send_intent(struct cluster *c, uint32_t node, bool is_reply, uint32_t round)
{
	struct wire_stop m = { .intent = c->stop == STOP_NONE	? WIRE_STAYS
					 : c->stop == STOP_SAFE ? WIRE_GOES
								: WIRE_WAITS,
			       .is_reply = is_reply,
			       .round = round };

	wire_put_stop(&c->out, &m);
	cluster_send(c, node);
}

static void announce(struct cluster *c)
{
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (!net_is_mount(p->node) && cluster_is_reachable(c, p->node))
			send_intent(c, p->node, false, c->stop_round);
}

void cluster_announce_reload(struct cluster *c)
{
	for (const struct peer *p = c->peers; !is_mount(c) && p < c->peers + c->peer_cnt; p++) {
		if (net_is_mount(p->node) || !p->is_met)
			continue;
		wire_put_stop(&c->out, &(struct wire_stop){ .intent = WIRE_RELOADS });
		cluster_send(c, p->node);
	}
}

void stop_on_message(struct cluster *c, struct peer *p, const struct wire_stop *m)
{
	const struct metadata_broker *b =
		c->host ? metadata_find_broker(host_metadata(c->host), p->node) : NULL;

	if (b && (m->intent == WIRE_GOES || m->intent == WIRE_RELOADS)) {
		p->is_reloading = m->intent == WIRE_RELOADS;
		p->stopping = b->incarnation;
		p->stopping_ms = c->mono_ms;
	} else if (!m->is_reply) {
		p->stopping = 0;
	}
	/* A broker that reloads must not count as one that stops with the whole cluster. */
	if (m->intent == WIRE_RELOADS)
		return;
	p->stop_intent = m->intent;
	if (m->is_reply)
		p->stop_round = m->round;
	else
		send_intent(c, p->node, true, m->round);
}

/* Whether another broker will keep running. */
static bool stays(const struct cluster *c, uint32_t node, bool needs_reply)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), node);
	const struct peer *p = cluster_peer(c, node);

	if (node == c->self.node || !b || !b->is_live || !p || !cluster_is_reachable(c, node))
		return false;
	if (needs_reply && p->stop_round != c->stop_round)
		return false;
	return p->stop_intent == WIRE_STAYS ||
	       (p->stop_intent == WIRE_WAITS && node < c->self.node);
}

/* If these two return false, *ret_node is a broker that is missing. */
static bool keeps_quorum(const struct cluster *c, bool needs_reply, uint32_t *ret_node)
{
	const struct raft_members *m = metadata_members(host_metadata(c->host));
	unsigned voters = 0, staying = 0;
	bool votes = false;

	for (unsigned i = 0; i < m->cnt; i++) {
		if (!m->v[i].votes)
			continue;
		voters++;
		if (quorum_node(m->v[i].id) == c->self.node)
			votes = true;
		else if (stays(c, quorum_node(m->v[i].id), needs_reply))
			staying++;
		else
			*ret_node = quorum_node(m->v[i].id);
	}
	return !votes || staying >= MIN(voters / 2 + 1, voters - 1);
}

static bool keeps_partition(const struct cluster *c, const struct metadata_topic *t,
			    uint32_t number, bool needs_reply, uint32_t *ret_node)
{
	const struct metadata_partition *mp = &t->partitions[number];
	unsigned factor = MIN(metadata_factor(host_metadata(c->host), t), mp->replica_cnt);
	unsigned sound = mp->in_sync & ~mp->marked, staying = 0;
	bool is_in_sync = false;

	for (unsigned i = 0; i < mp->replica_cnt; i++)
		is_in_sync |= sound >> i & 1 && mp->replicas[i] == c->self.node;
	if (!is_in_sync || !mp->leader)
		return true;
	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		if (sound >> i & 1 && stays(c, mp->replicas[i], needs_reply))
			staying++;
		else if (mp->replicas[i] != c->self.node)
			*ret_node = mp->replicas[i];
	}
	return staying >= MIN((unsigned)metadata_min_insync(t, number), factor - 1);
}

static enum stop_state find_obstacle(const struct cluster *c, bool needs_reply, uint32_t *ret_node,
				     char ret_message[SENTENCE_MAX])
{
	const struct metadata_topic *t;

	*ret_node = 0;
	if (!keeps_quorum(c, needs_reply, ret_node)) {
		snprintf(ret_message, SENTENCE_MAX,
			 "waiting to stop: the quorum needs this broker until broker %u is back",
			 *ret_node);
		return STOP_NEEDS_QUORUM;
	}
	for (uint32_t i = 0; (t = metadata_live_topic_at(host_metadata(c->host), i)); i++) {
		for (uint32_t k = 0; t->partitions && k < t->partition_cnt; k++) {
			if (keeps_partition(c, t, k, needs_reply, ret_node))
				continue;
			snprintf(ret_message, SENTENCE_MAX,
				 "waiting to stop: too few other replicas of %.200s %u are in sync "
				 "until broker %u is back",
				 t->name, k, *ret_node);
			return STOP_NEEDS_REPLICAS;
		}
	}
	return STOP_SAFE;
}

static bool are_all_stopping(const struct cluster *c)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(c->host), i)); i++) {
		const struct peer *p = cluster_peer(c, b->node);

		if (b->is_live && b->node != c->self.node && (!p || p->stop_intent == WIRE_STAYS))
			return false;
	}
	return true;
}

/* A failover would move partitions to a broker whose new address clients may not know yet. A peer
 * that keeps reconnecting cannot extend the wait beyond one delay. */
static bool has_recent_peer(const struct cluster *c)
{
	struct config_value delay;

	if (!config_find(&c->o->config, "leader.rebalance.delay.ms", &delay) || !delay.is_set)
		return false;
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (stays(c, p->node, true) &&
		    c->mono_ms - MIN(p->met_ms, c->delayed_ms) < delay.num)
			return true;
	return false;
}

static enum stop_state decide(const struct cluster *c, char ret_message[SENTENCE_MAX])
{
	enum stop_state state;
	uint32_t node;

	if (cluster_is_isolated(c->host) || are_all_stopping(c))
		return STOP_SAFE;
	state = find_obstacle(c, false, &node, ret_message);
	if (state != STOP_SAFE)
		return state;
	if (has_recent_peer(c))
		return STOP_DELAYED;
	return find_obstacle(c, true, &node, ret_message) == STOP_SAFE ? STOP_SAFE : STOP_ASKING;
}

bool cluster_prepare_stop(struct cluster *c, enum stop_request request,
			  char ret_message[SENTENCE_MAX])
{
	enum stop_state old = c->stop;

	PRE(!is_mount(c));
	c->stop_round += old == STOP_NONE;
	if (old == STOP_NONE)
		c->delayed_ms = INT64_MAX;
	if (request == STOP_CANCEL)
		c->stop = STOP_NONE;
	else if (request == STOP_FORCE)
		c->stop = STOP_SAFE;
	else if (old != STOP_SAFE)
		c->stop = decide(c, ret_message);
	if (c->stop == STOP_DELAYED)
		c->delayed_ms = MIN(c->delayed_ms, c->mono_ms);
	announce(c);
	if (c->stop == old || c->stop == STOP_ASKING)
		return false;
	if (c->stop == STOP_DELAYED) {
		LOG_AT(LOG_INFO, "cluster", 0,
		       "waiting to stop: another broker connected less than "
		       "leader.rebalance.delay.ms ago");
		return false;
	}
	if (c->stop == STOP_NONE || c->stop == STOP_SAFE) {
		LOG_AT(LOG_INFO, "cluster", 0, "the planned stop is %s",
		       request == STOP_CANCEL  ? "canceled"
		       : request == STOP_FORCE ? "forced"
					       : "safe");
		return false;
	}
	LOG_AT(LOG_WARN, "cluster", 0, "%s", ret_message);
	return true;
}

uint32_t cluster_stop_blocker(const struct cluster *c)
{
	char message[SENTENCE_MAX];
	uint32_t node;

	if (c->stop != STOP_NEEDS_QUORUM && c->stop != STOP_NEEDS_REPLICAS)
		return 0;
	return find_obstacle(c, false, &node, message) == STOP_SAFE ? 0 : node;
}

void cluster_put_stop(const struct cluster *c, struct buf *out)
{
	static const char *const names[] = { [STOP_ASKING] = "asking",
					     [STOP_NEEDS_QUORUM] = "needs-quorum",
					     [STOP_NEEDS_REPLICAS] = "needs-replicas",
					     [STOP_DELAYED] = "delayed",
					     [STOP_SAFE] = "safe" };

	if (c->stop != STOP_NONE)
		buf_printf(out, " stop=%s", names[c->stop]);
}
