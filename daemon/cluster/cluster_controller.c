/*
 * What a broker does while it is the controller: it ends the sessions of brokers that are silent,
 * has those vote that belong to the cluster, and tells all what everybody has applied. What follows
 * from that for partitions the metadata say themselves (metadata/metadata_replica.c).
 */
#include "daemon/cluster/cluster_impl.h"

#include "base/log.h"
#include "base/name.h"

#include <errno.h>
#include <stdlib.h>

/* A proposal that was not carried out by then is made again. */
#define AGAIN_MS 500
/* auto.leader.rebalance: the first replica leads again after it has been back for so long. */
#define PREFER_MS 5000
/* How often that is looked for. */
#define LOOK_MS 1000
/* Who has all but so many entries may vote: it has the rest in a moment. */
#define LAG_MAX 16U

/* It has said so itself. */
static bool is_leaving(const struct metadata_broker *b, const struct peer *p)
{
	return p->session.is_leaving && p->session.incarnation == b->incarnation;
}

/* Why the session of that registration is over; NULL: it is not. */
static const char *why_over(const struct cluster *c, const struct metadata_broker *b,
			    const struct peer *p)
{
	bool is_same = p->session.incarnation == b->incarnation;

	if (p->is_gone)
		return "its process has exited";
	if (is_leaving(b, p))
		return "it is shutting down";
	if (p->session.incarnation && !is_same)
		return "it has restarted";
	/* Who was heard by another controller counts as alive for the full time, too. */
	return c->mono_ms - MAX(p->session_ms, c->leads_since_ms) >= c->o->config.session_timeout_ms
		       ? "its heartbeat timed out"
		       : NULL;
}

static void end_sessions(struct cluster *c)
{
	struct metadata *md = metalog_state(c->host->meta);
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		struct metadata_cmd cmd = { .kind = METADATA_DOWN,
					    .node = b->node,
					    .incarnation = b->incarnation };
		struct peer *p = cluster_peer(c, b->node);
		const char *why = p && b->is_live ? why_over(c, b, p) : NULL;

		if (!why || c->mono_ms - p->ended_ms < AGAIN_MS)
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

/* ---- Who votes ---- */

static unsigned voters(const struct raft_members *m)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < m->cnt; i++)
		cnt += m->v[i].votes;
	return cnt;
}

/* Whether the number belongs to another broker, which may be down: that one has another data
 * directory, at another address. At the same address it would be the same one on a new disk. */
static bool is_second(struct cluster *c, const struct peer *p)
{
	const struct metadata_broker *b =
		metadata_find_broker(metalog_state(c->host->meta), p->node);

	if (!b || !*b->address || !strcmp(b->address, p->address) ||
	    cluster_is_none(b->directory_id) || !memcmp(b->directory_id, p->self.directory_id, 16))
		return false;
	wire_put_peer(&c->out, p->node);
	cluster_send_with(c, p->node, b->address, strlen(b->address));
	return true;
}

/* Whether that broker is to take part. */
static bool belongs(const struct cluster *c, const struct peer *p)
{
	const struct metadata_broker *b =
		metadata_find_broker(metalog_state(c->host->meta), p->node);

	return b ? b->duty != DUTY_REMOVED : p->is_listed;
}

bool cluster_can_spare(const struct metadata *md, uint32_t node)
{
	const struct raft_members *m = metadata_members(md);
	unsigned voters = 0, live = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		const struct metadata_broker *b = metadata_find_broker(md, quorum_node(m->v[i].id));

		if (!m->v[i].votes || quorum_node(m->v[i].id) == node)
			continue;
		voters++;
		live += b && b->is_live;
	}
	return live * 2 > voters;
}

/* Whether that broker has been heard of lately by this controller. */
static bool is_heard(struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);
	int64_t since_ms = p ? MAX(p->session_ms, c->leads_since_ms) : c->leads_since_ms;

	return node == c->self.node ||
	       (!(p && p->is_gone) && c->mono_ms - since_ms < c->o->config.session_timeout_ms);
}

/* Who was removed loses its vote; when it has heard of that it ends, and takes part no more. */
static bool dismiss(struct cluster *c, struct raft_members *m)
{
	const struct metadata *md = metalog_state(c->host->meta);

	for (unsigned i = 0; i < m->cnt; i++) {
		uint32_t node = quorum_node(m->v[i].id);
		const struct metadata_broker *b = metadata_find_broker(md, node);

		if (!b || b->duty != DUTY_REMOVED ||
		    (m->v[i].votes ? !cluster_can_spare(md, node) : is_heard(c, node)))
			continue;
		if (m->v[i].votes)
			m->v[i].votes = false;
		else
			m->v[i] = m->v[--m->cnt];
		return true;
	}
	return false;
}

/* Takes the peer in, one step at a time: a directory that it had before goes, then it learns, then
 * it votes. False: nothing is to be done. */
static bool next_members(const struct cluster *c, const struct peer *p, struct raft_members *m)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	uint64_t id = quorum_id(p->node, p->self.directory_id);

	for (unsigned i = 0; i < m->cnt; i++) {
		if (quorum_node(m->v[i].id) != p->node)
			continue;
		if (m->v[i].id != id) {
			m->v[i] = m->v[--m->cnt];
			return true;
		}
		if (m->v[i].votes || voters(m) >= CLUSTER_VOTERS ||
		    raft_match(raft, id) + LAG_MAX < raft_last_index(raft))
			return false;
		m->v[i].votes = true;
		return true;
	}
	if (m->cnt == RAFT_MEMBER_MAX)
		return false;
	m->v[m->cnt].id = id;
	m->v[m->cnt++].votes = false;
	return true;
}

/* Who was elected as a voter, and then found that the change which made it one was lost, votes
 * again.
 */
static bool takes_vote(const struct cluster *c, struct raft_members *m)
{
	const struct metadata_broker *b =
		metadata_find_broker(metalog_state(c->host->meta), c->self.node);

	if (!b || b->duty == DUTY_REMOVED)
		return false;
	for (unsigned i = 0; i < m->cnt; i++) {
		if (m->v[i].id != quorum_id(c->self.node, c->self.directory_id) || m->v[i].votes)
			continue;
		m->v[i].votes = voters(m) < CLUSTER_VOTERS;
		return m->v[i].votes;
	}
	return false;
}

static void tend_members(struct cluster *c)
{
	struct raft_members m = *raft_members(quorum_raft(c->host->meta));
	bool changes = dismiss(c, &m) || takes_vote(c, &m);

	for (unsigned i = 0; i < c->peer_cnt && !changes; i++) {
		const struct peer *p = &c->peers[i];

		changes = p->is_met && belongs(c, p) &&
			  !memcmp(p->self.cluster_id, store_cluster_id(c->store), 16) &&
			  !is_second(c, p) && next_members(c, p, &m);
	}
	if (changes && !quorum_set_members(c->host->meta, &m))
		LOG_AT(LOG_INFO, "cluster", 0, "%u of %u quorum members are voters", voters(&m),
		       m.cnt);
}

/* ---- Partitions that all may have lost something of ---- */

struct claims {
	struct wire_claim v[REPLICA_MAX]; /* as metadata_partition.replicas */
	uint32_t node[REPLICA_MAX];	  /* 0: it has not told */
};

static bool is_longer(const struct wire_claim *a, const struct wire_claim *b)
{
	return a->last_epoch > b->last_epoch || (a->last_epoch == b->last_epoch && a->end > b->end);
}

/* Whoever was in sync is waited for: any of them may have what the others have lost. */
static bool choose(const struct metadata_partition *mp, const struct claims *all,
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
	/* Nobody has anything of what was in sync: it may come back, or people give it up. */
	if (best < 0 || all->v[best].end < 0)
		return false;
	*ret_node = mp->replicas[best];
	return true;
}

void lead_on_claim(struct cluster *c, struct be_partition *p, uint32_t node,
		   const struct wire_claim *claim)
{
	const struct metadata_topic *mt =
		metadata_find_topic_id(metalog_state(c->host->meta), p->topic->id);
	const struct metadata_partition *mp =
		mt && mt->partitions ? &mt->partitions[p->number] : NULL;
	struct metadata_cmd cmd = { .kind = METADATA_LEAD, .partition = p->number };

	if (!c->leads || !mp || mp->leader)
		return;
	if (!p->claims)
		p->claims = calloc(1, sizeof(*p->claims));
	for (unsigned i = 0; p->claims && i < mp->replica_cnt; i++) {
		if (mp->replicas[i] != node)
			continue;
		p->claims->v[i] = *claim;
		p->claims->node[i] = node;
	}
	if (!p->claims || !choose(mp, p->claims, &cmd.node))
		return;
	memcpy(cmd.topic_id, p->topic->id, 16);
	cmd.version = mp->version;
	LOG_AT(LOG_WARN, p->topic->name, 0,
	       "all in-sync replicas of partition %u may have lost records: electing broker %u, "
	       "which has the longest log",
	       p->number, cmd.node);
	free(p->claims);
	p->claims = NULL;
	/* What is lost is claimed again. */
	if (host_propose(c->host, &cmd, NULL, NULL) != -EINPROGRESS)
		return;
}

/* Whether it has been there for a while, as far as this controller knows. */
static bool is_steady(struct cluster *c, const struct metadata_broker *b)
{
	struct peer *p = cluster_peer(c, b->node);

	if (p && p->registered != b->incarnation) {
		p->registered = b->incarnation;
		p->registered_ms = c->mono_ms;
	}
	return c->mono_ms - MAX(c->leads_since_ms, p ? p->registered_ms : 0) >= PREFER_MS;
}

/* The bit of that node; 0: it is no replica. */
static unsigned bit_of(const struct metadata_partition *mp, uint32_t node)
{
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if (mp->replicas[i] == node)
			return 1U << i;
	return 0;
}

/* A leader that is to go elsewhere does not wait for somebody steady. */
static bool can_lead(struct cluster *c, const struct metadata_partition *mp, uint32_t node)
{
	const struct metadata_broker *b = metadata_find_broker(metalog_state(c->host->meta), node);
	bool is_steady_now = is_steady(c, b);

	return b->is_live && bit_of(mp, node) & mp->in_sync & ~(mp->marked | mp->leaving) &&
	       (is_steady_now || bit_of(mp, mp->leader) & mp->leaving);
}

/*
 * Leadership returns to the first replica of the list when it has been in sync for a while: so a
 * restart of one broker after the other leaves the load spread as it was. It goes there, too, from
 * a replica that is leaving.
 */
static void prefer(struct cluster *c, const struct metadata_topic *mt, uint32_t number,
		   uint32_t node)
{
	const struct metadata_partition *mp = &mt->partitions[number];
	struct metadata_cmd cmd = {
		.kind = METADATA_LEAD, .partition = number, .version = mp->version, .node = node
	};

	if (!node || !mp->leader || mp->leader == node || !can_lead(c, mp, node))
		return;
	memcpy(cmd.topic_id, mt->id, 16);
	if (host_propose(c->host, &cmd, NULL, NULL) != -EINPROGRESS)
		return;
}

/* Whether the broker is still catching up on a partition that has a leader. */
static bool is_catching_up(const struct metadata *md, uint32_t node)
{
	const struct metadata_topic *mt;

	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++) {
		for (uint32_t k = 0; mt->partitions && k < mt->partition_cnt; k++) {
			const struct metadata_partition *mp = &mt->partitions[k];

			if (mp->leader && bit_of(mp, node) & (~mp->in_sync | mp->marked))
				return true;
		}
	}
	return false;
}

/*
 * One broker leads all partitions of an internal topic, and so coordinates the groups: the first
 * one that can lead them all. A broker that is catching up would have to read for every group
 * through other brokers, so it takes over only if no other one can. 0: there is none.
 */
static uint32_t common_leader(struct cluster *c, const struct metadata_topic *mt)
{
	const struct metadata_partition *first = &mt->partitions[0];
	uint32_t fallback = 0;

	for (unsigned i = 0; i < first->replica_cnt; i++) {
		uint32_t node = first->replicas[i], k = 0, led = 0;

		while (k < mt->partition_cnt && can_lead(c, &mt->partitions[k], node))
			led += mt->partitions[k++].leader == node;
		if (k < mt->partition_cnt)
			continue;
		if (led == k || !is_catching_up(metalog_state(c->host->meta), node))
			return node;
		fallback = fallback ? fallback : node;
	}
	return fallback;
}

static void prefer_some(struct cluster *c)
{
	const struct metadata_topic *mt;

	if (c->mono_ms - c->preferred_ms < LOOK_MS)
		return;
	c->preferred_ms = c->mono_ms;
	for (uint32_t i = 0; (mt = metadata_topic_at(metalog_state(c->host->meta), i)); i++) {
		bool is_own = mt->partitions && topic_name_is_internal(mt->name);
		uint32_t common = is_own ? common_leader(c, mt) : 0;

		for (uint32_t k = 0; mt->partitions && k < mt->partition_cnt; k++)
			prefer(c, mt, k, is_own ? common : metadata_preferred(&mt->partitions[k]));
	}
}

/* ---- What everybody has applied ---- */

static void tell_everywhere(struct cluster *c)
{
	struct metadata *md = metalog_state(c->host->meta);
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
	/* Who waits for it hears it again, since it may be lost. */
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
		c->elections++;
		LOG_AT(LOG_INFO, "cluster", 0, "this broker is the controller, term %llu",
		       (unsigned long long)raft_term(quorum_raft(c->host->meta)));
	}
	c->leads = leads;
	if (!leads)
		return;
	end_sessions(c);
	tend_members(c);
	tell_everywhere(c);
	prefer_some(c);
}
