/*
 * The controller's duties. It ends the sessions of unresponsive brokers, replaces unfit leaders,
 * rebalances leaders, and broadcasts the index that all brokers have applied. The metadata derives
 * the effects on partitions (raft/metadata/metadata_replica.c).
 */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"
#include "lib/base/name.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

/* A proposal that has not taken effect after this long is repeated. */
#define RETRY_MS 500
/* The interval for checking whether a preferred replica can lead again. */
#define PREFER_CHECK_MS 1000

/* Whether the broker has announced its shutdown. */
static bool is_leaving(const struct metadata_broker *b, const struct peer *p)
{
	return p->session.is_leaving && p->session.incarnation == b->incarnation;
}

/* The reason to end this registration's session, or NULL if it is alive. */
static const char *session_end_reason(const struct cluster *c, const struct metadata_broker *b,
				      const struct peer *p)
{
	bool is_same = p->session.incarnation == b->incarnation;

	if (p->is_gone)
		return "its process has exited";
	if (is_leaving(b, p))
		return "it is shutting down";
	if (p->session.incarnation && !is_same)
		return "it has restarted";
	/* A new controller gives every broker a full session timeout. */
	return c->mono_ms - MAX(p->session_ms, c->leads_since_ms) >= c->o->config.session_timeout_ms
		       ? "its heartbeat timed out"
		       : NULL;
}

static void end_sessions(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		struct metadata_cmd cmd = { .kind = METADATA_DOWN,
					    .node = b->node,
					    .incarnation = b->incarnation };
		struct peer *p = cluster_peer(c, b->node);
		const char *why = p && b->is_live ? session_end_reason(c, b, p) : NULL;

		if (!why || c->mono_ms - p->ended_ms < RETRY_MS)
			continue;
		p->ended_ms = c->mono_ms;
		c->sessions_lost += p->ended != b->incarnation && !is_leaving(b, p);
		p->ended = b->incarnation;
		LOG_AT(LOG_WARN, b->address, 0, "ending the session of broker %u: %s", b->node,
		       why);
		if (host_propose(c->host, &cmd, NULL, NULL) != -EINPROGRESS)
			return;
	}
}

/* ---- Elections after all in-sync replicas may have lost records ---- */

struct claims {
	struct wire_claim v[REPLICA_MAX]; /* indexed like metadata_partition.replicas */
	uint32_t node[REPLICA_MAX];	  /* 0: no report yet */
	/* The first report in this leader epoch. */
	int32_t epoch;
	int64_t since_ms;
};

static bool is_longer(const struct wire_claim *a, const struct wire_claim *b)
{
	return a->last_epoch > b->last_epoch || (a->last_epoch == b->last_epoch && a->end > b->end);
}

/* Waits for a report from every in-sync replica, because any may have records that others lost. */
static bool choose_longest_log(const struct metadata_partition *mp, const struct claims *all,
			       uint32_t *ret_node)
{
	int best = -1;

	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		if (!(mp->in_sync >> i & 1))
			continue;
		if (all->node[i] != mp->replicas[i] || all->v[i].version != mp->version ||
		    !(mp->marked >> i & 1))
			return false;
		if (best < 0 || is_longer(&all->v[i], &all->v[best]))
			best = (int)i;
	}
	/* No replica has the data. Wait for the old directory, or for an unclean election. */
	if (best < 0 || all->v[best].end < 0)
		return false;
	*ret_node = mp->replicas[best];
	return true;
}

/* One of the survivors has all synced records, so the other ISR members need not report. */
static bool choose_survivor(const struct cluster *c, const struct metadata_topic *mt,
			    const struct metadata_partition *mp, const struct claims *all,
			    uint32_t *ret_node)
{
	int64_t delay_ms = c->host->config.internal_election_ms;
	struct metadata_partition survivors = *mp;

	if (mp->flush != METADATA_FLUSH_COMPLETE &&
	    (!mt->is_internal || delay_ms < 0 || c->mono_ms - all->since_ms < delay_ms))
		return false;
	survivors.in_sync = metadata_survivors(host_metadata(c->host), mp);
	return choose_longest_log(&survivors, all, ret_node);
}

static void note_internal_election(struct cluster *c, const char *topic, uint32_t number,
				   uint32_t node)
{
	char path[TOPIC_NAME_MAX + 32], text[SENTENCE_MAX];

	c->internal_elections++;
	snprintf(path, sizeof(path), "topics/%s/%u", topic, number);
	snprintf(text, sizeof(text),
		 "electing broker %u without a missing in-sync replica, because "
		 "internal.election.delay.ms has passed; consumers may repeat records",
		 node);
	c->host->ops->note(c->host, -ESTALE, 0, path, text);
}

/* Returns the node to elect, and logs the reason. Returns 0 if the partition must wait. */
static uint32_t choose_leader(struct cluster *c, const struct metadata_topic *mt, uint32_t number,
			      const struct claims *all)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	uint32_t node = 0;

	if (choose_longest_log(mp, all, &node)) {
		LOG_AT(LOG_WARN, mt->name, 0,
		       "all in-sync replicas of partition %u may have lost records: electing "
		       "broker %u, which has the longest log",
		       number, node);
	} else if (choose_survivor(c, mt, mp, all, &node)) {
		if (mp->flush != METADATA_FLUSH_COMPLETE)
			note_internal_election(c, mt->name, number, node);
		LOG_AT(LOG_WARN, mt->name, 0,
		       "an in-sync replica of partition %u is missing: electing broker %u, %s",
		       number, node,
		       mt->is_internal ? "because internal.election.delay.ms has passed; consumers "
					 "may repeat records"
				       : "which has synced every committed record");
	}
	return node;
}

void lead_on_claim(struct cluster *c, struct be_partition *p, uint32_t node,
		   const struct wire_claim *claim)
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(host_metadata(c->host), p->topic->id);
	const struct metadata_partition *mp =
		mt && mt->partitions ? &mt->partitions[p->number] : NULL;
	struct metadata_cmd cmd = { .kind = METADATA_LEAD, .partition = p->number };
	struct claims *all;

	if (!c->leads || !mp || mp->leader)
		return;
	all = part_claims(p, sizeof(*all));
	if (!all)
		return;
	if (all->epoch != mp->epoch || !all->since_ms)
		*all = (struct claims){ .epoch = mp->epoch, .since_ms = c->mono_ms };
	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		if (mp->replicas[i] != node)
			continue;
		all->v[i] = *claim;
		all->node[i] = node;
	}
	if (quorum_unapplied_cnt(c->host->meta) >= ELECTIONS_MAX)
		return;
	cmd.node = choose_leader(c, mt, p->number, all);
	if (!cmd.node)
		return;
	memcpy(cmd.topic_id, p->topic->id, 16);
	cmd.version = mp->version;
	part_drop_claims(p);
	/* If the proposal is lost, the replicas report again. */
	if (host_propose(c->host, &cmd, NULL, NULL) != -EINPROGRESS)
		return;
}

/* Whether the broker has been up for leader.rebalance.delay.ms, as this controller sees it. */
static bool is_steady(struct cluster *c, const struct metadata_broker *b)
{
	struct peer *p = cluster_peer(c, b->node);

	if (p && p->registered != b->incarnation) {
		p->registered = b->incarnation;
		p->registered_ms = c->mono_ms;
	}
	return c->mono_ms - MAX(c->leads_since_ms, p ? p->registered_ms : 0) >=
	       c->o->config.leader_delay_ms;
}

/* If the leader is leaving or unfit, its successor need not be steady. */
static bool can_lead(struct cluster *c, const struct metadata_topic *mt, uint32_t number,
		     uint32_t node)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), node);
	bool is_steady_now = is_steady(c, b);

	if (!b->is_live || !(metadata_replica(mp, node) & mp->in_sync & ~mp->marked))
		return false;
	if (cluster_unfit(c, mp->leader, mt->id, number))
		return true;
	if (metadata_replica(mp, node) & mp->leaving)
		return false;
	/* The result will change without a change of the metadata. */
	if (!is_steady_now)
		c->preferred_index = 0;
	return is_steady_now || metadata_replica(mp, mp->leader) & mp->leaving;
}

/* Preferred leader election. Leadership returns to the first replica when it has been back for a
 * while, so that a rolling restart leaves the load balanced. This also moves leadership away from a
 * leaving replica. Returns whether it has proposed an election. */
static bool prefer(struct cluster *c, const struct metadata_topic *mt, uint32_t number,
		   uint32_t node)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	struct metadata_cmd cmd;

	if (!node || !mp->leader || mp->leader == node)
		return false;
	if (cluster_unfit(c, mp->leader, mt->id, number))
		LOG_AT(LOG_INFO, mt->name, 0,
		       "broker %u is unfit to lead partition %u: electing broker %u", mp->leader,
		       number, node);
	cmd = (struct metadata_cmd){
		.kind = METADATA_LEAD, .partition = number, .version = mp->version, .node = node
	};
	memcpy(cmd.topic_id, mt->id, 16);
	c->preferred_index = 0;
	return host_propose(c->host, &cmd, NULL, NULL) == -EINPROGRESS;
}

/* Whether the broker is still catching up on a partition that has a leader. */
static bool is_catching_up(const struct metadata *md, uint32_t node)
{
	const struct metadata_topic *mt;

	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		for (uint32_t k = 0; mt->partitions && k < mt->partition_cnt; k++) {
			const struct metadata_partition *mp = &mt->partitions[k];

			if (mp->leader && metadata_replica(mp, node) & (~mp->in_sync | mp->marked))
				return true;
		}
	}
	return false;
}

/* How badly the node's replicas in [first, end) are suited to lead. A corrupt replica still serves
 * most requests. */
static unsigned unfitness(const struct cluster *c, const struct metadata_topic *mt, uint32_t first,
			  uint32_t end, uint32_t node)
{
	enum part_unfit worst = PART_FIT;

	for (uint32_t k = first; c->has_unfit && k < end; k++)
		worst = MAX(worst, cluster_unfit(c, node, mt->id, k));
	return MIN(worst, PART_UNOPENED);
}

/* Whether the node is an in-sync replica of all partitions, and can lead them now. The unfit leader
 * of one partition loses the others too. *ret_led is the number that the node leads already. */
static bool can_lead_all(struct cluster *c, const struct metadata_topic *mt, uint32_t node,
			 bool is_urgent, uint32_t *ret_led)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), node);

	*ret_led = 0;
	for (uint32_t k = 0; k < mt->partition_cnt; k++) {
		const struct metadata_partition *mp = &mt->partitions[k];

		if (is_urgent ? !b->is_live ||
					!(metadata_replica(mp, node) & mp->in_sync & ~mp->marked)
			      : !can_lead(c, mt, k, node))
			return false;
		*ret_led += mp->leader == node;
	}
	return true;
}

/*
 * For a topic that must have one leader, and so for the groups until they are spread: the first of
 * the fittest ones that can lead them all. A broker that is catching up would have to read for
 * every group through other brokers, so it takes over only if no other one can. 0: there is none.
 */
static uint32_t common_leader(struct cluster *c, const struct metadata_topic *mt)
{
	const struct metadata_partition *first = &mt->partitions[0];
	unsigned current = unfitness(c, mt, 0, mt->partition_cnt, first->leader);
	unsigned best_rank = UINT_MAX;
	uint32_t best = 0, led;
	/* A less fit broker takes over only from one that cannot lead them all. */
	bool may_stay = first->leader && can_lead_all(c, mt, first->leader, true, &led);

	for (unsigned i = 0; best_rank && i < first->replica_cnt; i++) {
		uint32_t node = first->replicas[i];
		unsigned own = unfitness(c, mt, 0, mt->partition_cnt, node), rank;

		if ((own > current && may_stay) || !can_lead_all(c, mt, node, own < current, &led))
			continue;
		rank = 2 * own + (led < mt->partition_cnt &&
				  (own || is_catching_up(host_metadata(c->host), node)));
		if (rank < best_rank) {
			best = node;
			best_rank = rank;
		}
	}
	return best;
}

/* For a partition of the transactions' data log: the coordinator that writes to it, if that broker
 * has an in-sync replica that stays. Otherwise 0. As the leader, it sends each batch once less. */
static uint32_t writing_coordinator(const struct metadata *md, const struct metadata_topic *mt,
				    uint32_t number)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	const struct metadata_topic *offsets;
	uint32_t node;

	if (!mt->is_internal || !metadata_is_spread(md) ||
	    strcmp(mt->name, metadata_role_topic(md, ROLE_TRANSACTION_DATA)) != 0)
		return 0;
	offsets = metadata_find_topic(md, OFFSETS_TOPIC);
	node = offsets && number < offsets->partition_cnt ? offsets->partitions[number].leader : 0;
	return metadata_replica(mp, node) & mp->in_sync & ~mp->leaving ? node : 0;
}

/* The node that should lead a partition; 0: any. An internal topic always returns to its preferred
 * leaders, because that spreads the coordinators. */
static uint32_t wanted_leader(const struct cluster *c, const struct metadata_topic *mt,
			      uint32_t number)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	bool is_automatic = c->o->config.auto_leader_rebalance || mt->is_internal ||
			    metadata_balance(host_metadata(c->host))->run;

	if (!is_automatic && (!mp->leaving || !(metadata_replica(mp, mp->leader) & mp->leaving)))
		return 0;
	return writing_coordinator(host_metadata(c->host), mt, number) ?: metadata_preferred(mp);
}

/* The node that a partition with its own leader should move to now; 0: none. */
static uint32_t next_leader(struct cluster *c, const struct metadata_topic *mt, uint32_t number)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	unsigned least = unfitness(c, mt, number, number + 1, mp->leader);
	uint32_t node = wanted_leader(c, mt, number);

	if (node && mp->leader && node != mp->leader && !cluster_unfit(c, node, mt->id, number) &&
	    can_lead(c, mt, number, node))
		return node;
	node = 0;
	for (unsigned i = 0; least && i < mp->replica_cnt; i++) {
		unsigned own = unfitness(c, mt, number, number + 1, mp->replicas[i]);

		if (own < least && can_lead(c, mt, number, mp->replicas[i])) {
			node = mp->replicas[i];
			least = own;
		}
	}
	return node;
}

/* Proposes at most ELECTIONS_MAX elections, and the next ones when those are applied. */
static void rebalance_leaders(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_topic *mt;
	unsigned cnt = 0;

	if (c->has_more_elections ? quorum_unapplied_cnt(c->host->meta)
				  : c->mono_ms - c->preferred_ms < PREFER_CHECK_MS)
		return;
	if (c->preferred_index == metadata_applied_index(md))
		return;
	c->preferred_ms = c->mono_ms;
	c->preferred_index = metadata_applied_index(md);
	for (uint32_t i = 0; cnt < ELECTIONS_MAX && (mt = metadata_topic_at(md, i)); i++) {
		bool is_common = mt->partitions && metadata_has_one_leader(md, mt);
		uint32_t common = is_common ? common_leader(c, mt) : 0;

		for (uint32_t k = 0; mt->partitions && k < mt->partition_cnt && cnt < ELECTIONS_MAX;
		     k++)
			cnt += prefer(c, mt, k, is_common ? common : next_leader(c, mt, k));
	}
	c->has_more_elections = cnt == ELECTIONS_MAX;
}

/* ---- The index applied by all brokers ---- */

static void broadcast_applied(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	struct wire_everywhere e = { .term = raft_term(quorum_raft(c->host->meta)),
				     .applied = metadata_applied_index(md) };
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		const struct peer *p = cluster_peer(c, b->node);

		if (b->is_live && p)
			e.applied = MIN(e.applied, p->session.incarnation == b->incarnation
							   ? p->session.applied
							   : 0);
	}
	/* Repeat an unchanged index periodically, because the message may be lost. */
	if (e.applied <= c->everywhere &&
	    c->mono_ms - c->everywhere_ms < c->o->config.session_timeout_ms / SESSION_SHARE)
		return;
	c->everywhere = e.applied = MAX(c->everywhere, e.applied);
	c->everywhere_ms = c->mono_ms;
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		if (!cluster_is_reachable(c, c->peers[i].node))
			continue;
		wire_put_everywhere(&c->out, &e);
		cluster_send(c, c->peers[i].node);
	}
	cluster_on_everywhere(c, e.applied);
}

void lead_step(struct cluster *c)
{
	bool leads = quorum_leads(c->host->meta);

	if (leads && !c->leads) {
		c->leads_since_ms = c->mono_ms;
		c->everywhere = 0;
		/* Since an earlier term, the brokers may have registered again. */
		for (unsigned i = 0; i < c->peer_cnt; i++)
			c->peers[i].session = (struct wire_session){ 0 };
		c->elections++;
		LOG_AT(LOG_INFO, "cluster", 0, "this broker is the controller, term %llu",
		       (unsigned long long)raft_term(quorum_raft(c->host->meta)));
	}
	c->leads = leads;
	if (!leads)
		return;
	end_sessions(c);
	members_step(c);
	broadcast_applied(c);
	rebalance_leaders(c);
}
