/*
 * The controller manages the Raft membership. Up to CLUSTER_VOTERS brokers vote, on as many racks
 * and hosts as possible. A broker is a learner only on its way to or from a vote, or if its version
 * cannot follow the metadata log otherwise (cluster_feed.c).
 */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"

/* A learner may become a voter when it lags by at most this many entries. */
#define LAG_MAX 16U
/* If no broker would be a better voter, the controller looks again after this long. */
#define SEARCH_MS 500

static unsigned voters(const struct raft_members *m)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < m->cnt; i++)
		cnt += m->v[i].votes;
	return cnt;
}

bool members_is_duplicate(struct cluster *c, const struct peer *p)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), p->node);
	/* The address that the peer has announced replaces p->address only in places_step(). */
	bool has_announced = b && p->other_for && p->other_for == b->incarnation;

	if (!b || !*b->address || !strcmp(b->address, has_announced ? p->other : p->address) ||
	    metadata_is_zero(b->directory_id) || !memcmp(b->directory_id, p->self.directory_id, 16))
		return false;
	if (p->is_met) {
		wire_put_peer(&c->out, p->node);
		cluster_send_with(c, p->node, b->address, strlen(b->address));
	}
	return true;
}

/* Whether the peer should be a Raft member. */
static bool belongs(const struct cluster *c, const struct peer *p)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), p->node);

	return b ? b->duty != DUTY_REMOVED : p->is_listed;
}

bool members_has_founder(const struct cluster *c)
{
	/* A restarted controller knows its quorum before it has applied the metadata. */
	return metadata_is_cluster(host_metadata(c->host)) ||
	       raft_members(quorum_raft(c->host->meta))->cnt > 1;
}

bool members_admit(struct cluster *c, const struct peer *p)
{
	return members_has_founder(c) && !net_is_mount(p->node) && belongs(c, p) &&
	       !memcmp(p->self.cluster_id, store_cluster_id(c->store), 16) &&
	       !members_is_duplicate(c, p);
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

/* Whether the broker's session heartbeat has not timed out. */
static bool is_heard(struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);
	int64_t since_ms = p ? MAX(p->session_ms, c->leads_since_ms) : c->leads_since_ms;

	return node == c->self.node ||
	       (!(p && p->is_gone) && c->mono_ms - since_ms < c->o->config.session_timeout_ms);
}

/* Removes a removed broker from Raft in two steps. It first loses its vote. It exits when it learns
 * of that, and is then dropped. Returns whether m has changed. */
static bool dismiss(struct cluster *c, struct raft_members *m)
{
	const struct metadata *md = host_metadata(c->host);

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

/* ---- Choosing the voters ---- */

static const struct metadata_broker *broker_of(const struct cluster *c, uint32_t node)
{
	return metadata_find_broker(host_metadata(c->host), node);
}

/* How much two brokers have in common. A rack holds whole hosts, so it outweighs all of them. */
static unsigned overlap(const struct metadata_broker *a, const struct metadata_broker *b)
{
	if (!a || !b || a == b)
		return 0;
	return (*a->rack && !strcmp(a->rack, b->rack) ? CLUSTER_VOTERS + 1 : 0) +
	       metadata_same_host(a, b);
}

static const struct metadata_broker *voter_at(const struct cluster *c, const struct raft_members *m,
					      unsigned i)
{
	return m->v[i].votes ? broker_of(c, quorum_node(m->v[i].id)) : NULL;
}

/* The broker's overlap with all other voters. */
static unsigned crowding(const struct cluster *c, const struct raft_members *m,
			 const struct metadata_broker *b)
{
	unsigned sum = 0;

	for (unsigned i = 0; i < m->cnt; i++)
		sum += overlap(b, voter_at(c, m, i));
	return sum;
}

/* The most crowded voter other than the controller. Returns m->cnt if the voters must not be
 * exchanged now, because one of them is down. */
static unsigned most_crowded(const struct cluster *c, const struct raft_members *m)
{
	unsigned best = m->cnt, most = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		const struct metadata_broker *b = voter_at(c, m, i);
		unsigned score = b ? 1 + crowding(c, m, b) : 0;

		if (m->v[i].votes && (!b || !b->is_live))
			return m->cnt;
		if (score > most && b->node != c->self.node) {
			most = score;
			best = i;
		}
	}
	return best;
}

/* By how much the total overlap of the voters falls if this broker replaces one of them. */
static unsigned gain_of(const struct cluster *c, const struct raft_members *m,
			const struct metadata_broker *b)
{
	unsigned own = crowding(c, m, b), gain = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		const struct metadata_broker *voter = voter_at(c, m, i);
		unsigned saved;

		if (!voter || voter->node == c->self.node)
			continue;
		saved = crowding(c, m, voter) + overlap(voter, b);
		if (saved > own)
			gain = MAX(gain, saved - own);
	}
	return gain;
}

/* The broker that should replace a crowded voter, or 0. */
static uint32_t find_replacement(struct cluster *c, const struct raft_members *m)
{
	const struct metadata_broker *b;
	uint32_t best = 0;
	unsigned most = 0;

	if (voters(m) != CLUSTER_VOTERS || c->mono_ms < c->voter_search_ms ||
	    most_crowded(c, m) == m->cnt)
		return 0;
	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(c->host), i)); i++) {
		const struct peer *p = cluster_peer(c, b->node);
		unsigned gain;

		if (!b->is_live || b->duty != DUTY_KEEPS || !p || !p->is_met ||
		    cluster_votes(c, &p->self))
			continue;
		gain = gain_of(c, m, b);
		if (gain > most)
			best = b->node;
		most = MAX(most, gain);
	}
	if (best)
		return best;
	c->voter_search_ms = c->mono_ms + SEARCH_MS;
	return 0;
}

/* The voters, and the learners that can become voters. */
static unsigned prospective_voters(const struct cluster *c, const struct raft_members *m)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		const struct peer *p = cluster_peer(c, quorum_node(m->v[i].id));

		cnt += m->v[i].votes || (p && p->is_met && belongs(c, p));
	}
	return cnt;
}

/* Takes one step for the peer: drop its previous data directory, add it as a learner, promote it to
 * a voter, or drop it as a learner. Returns false if there is nothing to do. */
static bool next_members(const struct cluster *c, const struct peer *p, bool is_replacement,
			 struct raft_members *m)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	uint64_t id = quorum_id(p->node, p->self.directory_id);

	for (unsigned i = 0; i < m->cnt; i++) {
		bool is_wanted = is_replacement || voters(m) < CLUSTER_VOTERS;

		if (quorum_node(m->v[i].id) != p->node)
			continue;
		/* A former voter must have learned that it has no vote. */
		if (m->v[i].id != id || (!m->v[i].votes && !is_wanted &&
					 raft_match(raft, id) == raft_last_index(raft))) {
			m->v[i] = m->v[--m->cnt];
			return true;
		}
		if (m->v[i].votes || !is_wanted ||
		    raft_match(raft, id) + LAG_MAX < raft_last_index(raft))
			return false;
		m->v[i].votes = true;
		return true;
	}
	if (m->cnt == RAFT_MEMBER_MAX ||
	    !(is_replacement || prospective_voters(c, m) < CLUSTER_VOTERS))
		return false;
	m->v[m->cnt].id = id;
	m->v[m->cnt++].votes = false;
	return true;
}

/* A replacement gets its vote first, so the number of voters never falls below CLUSTER_VOTERS. */
static bool demote_surplus(const struct cluster *c, struct raft_members *m)
{
	unsigned i = voters(m) > CLUSTER_VOTERS ? most_crowded(c, m) : m->cnt;

	if (i < m->cnt)
		m->v[i].votes = false;
	return i < m->cnt;
}

/* A controller can be elected as a voter, and then find that its promotion was lost. This proposes
 * the promotion again. */
static bool restore_own_vote(const struct cluster *c, struct raft_members *m)
{
	const struct metadata_broker *b =
		metadata_find_broker(host_metadata(c->host), c->self.node);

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

void members_step(struct cluster *c)
{
	struct raft_members m = *raft_members(quorum_raft(c->host->meta));
	bool changes = dismiss(c, &m) || restore_own_vote(c, &m) || demote_surplus(c, &m);
	uint32_t replacement = changes ? 0 : find_replacement(c, &m);

	for (unsigned i = 0; i < c->peer_cnt && !changes; i++) {
		const struct peer *p = &c->peers[i];

		changes = p->is_met && members_admit(c, p) &&
			  next_members(c, p, p->node == replacement, &m);
	}
	if (changes && !quorum_set_members(c->host->meta, &m))
		LOG_AT(LOG_INFO, "cluster", 0, "%u of %u quorum members are voters", voters(&m),
		       m.cnt);
}
