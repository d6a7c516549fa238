/*
 * Following the metadata log without a vote: both the sender's side and the follower's side.
 *
 * A client-only mount, or a broker that is not a Raft member, reports its progress to one broker,
 * its *feeder*, in Raft messages. The feeder sends the committed entries in the controller's name.
 * If the feeder stops responding, the follower switches to another broker. Brokers prefer the
 * voters, which thus share the work that the controller would otherwise do alone.
 */
#include "daemon/cluster/cluster_impl.h"

/* A follower switches feeders after this long without a message. */
static int64_t feeder_timeout_ms(const struct cluster *c)
{
	return MAX(c->o->config.session_timeout_ms / 5, (int64_t)700);
}

/* A feeder stops sending to a follower that has not reported for this long. */
static int64_t follower_idle_ms(const struct cluster *c)
{
	return 3 * feeder_timeout_ms(c);
}

static uint64_t id_of(const struct net_self *self)
{
	return quorum_id(self->node, self->directory_id);
}

bool cluster_votes(const struct cluster *c, const struct net_self *self)
{
	return raft_members_has_voter(raft_members(quorum_raft(c->host->meta)), id_of(self));
}

/* ---- The feeder's side ---- */

static bool is_own_member(const struct cluster *c, const struct peer *p)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	const struct raft_members *m = raft_members(raft);

	for (unsigned i = 0; raft_role(raft) == RAFT_LEADER && i < m->cnt; i++)
		if (m->v[i].id == id_of(&p->self))
			return true;
	return false;
}

void feed_on_report(struct cluster *c, struct peer *p, const struct raft_message *m)
{
	struct feeding *f = &p->feeding;
	bool is_snapshot = m->kind == RAFT_SNAPSHOT_ACK;
	bool has_more = is_snapshot ? m->offset != f->offset : m->index != f->index;

	if (!net_is_mount(p->node) &&
	    (cluster_votes(c, &p->self) || is_own_member(c, p) || !members_admit(c, p))) {
		f->asked_ms = 0;
		return;
	}
	f->asked_ms = c->mono_ms;
	f->offset = is_snapshot ? m->offset : 0;
	if (!is_snapshot)
		f->index = m->index;
	/* Without progress, the entries already sent are still in flight. */
	if (has_more)
		f->told = 0;
	c->feeds_until_ms = c->mono_ms + follower_idle_ms(c);
}

static void feed(struct cluster *c, struct peer *p, bool is_voter)
{
	struct feeding *f = &p->feeding;
	uint64_t applied = metadata_applied_index(host_metadata(c->host));
	bool is_due = c->mono_ms - f->sent_ms >= MAX(c->o->config.session_timeout_ms / 20, 10);

	if (c->mono_ms - f->asked_ms >= follower_idle_ms(c) || (!is_due && f->told >= applied))
		return;
	/* An empty message says that the controller is alive. Only a voter can know that. */
	if (!is_voter && !net_is_mount(p->node) && f->index >= applied)
		return;
	f->sent_ms = c->mono_ms;
	f->told = applied;
	quorum_feed(c->host->meta, id_of(&p->self), f->index, f->offset);
}

static void serve(struct cluster *c)
{
	bool is_voter = cluster_votes(c, &c->self);

	for (unsigned i = 0; i < c->peer_cnt; i++)
		if (c->peers[i].feeding.asked_ms && cluster_is_reachable(c, c->peers[i].node))
			feed(c, &c->peers[i], is_voter);
}

/* ---- The follower's side ---- */

bool feed_accepts(struct cluster *c, const struct peer *from, const struct raft_message *m)
{
	/* The controller sends to a learner by itself, and needs its acknowledgements. */
	if (from->node == quorum_node(m->from) &&
	    m->term >= raft_term(quorum_raft(c->host->meta)) && !is_mount(c))
		c->feeder = from->node;
	else if (!is_mount(c) && from->node != quorum_node(m->from) && from->node != c->feeder)
		return false;
	c->fed_ms = c->mono_ms;
	return true;
}

uint32_t feed_route(const struct cluster *c, const struct raft_message *m)
{
	bool is_report = m->kind == RAFT_APPENDED || m->kind == RAFT_SNAPSHOT_ACK;

	if (is_mount(c) || (is_report && c->feeder && !cluster_votes(c, &c->self) &&
			    m->to == raft_leader(quorum_raft(c->host->meta))))
		return c->feeder;
	return quorum_node(m->to);
}

static bool can_feed(const struct cluster *c, const struct peer *p)
{
	if (is_mount(c))
		return p->is_met;
	return !net_is_mount(p->node) && cluster_is_reachable(c, p->node);
}

/* Takes the candidates in turn. The local list of voters may be outdated, so every second attempt
 * considers all brokers. Returns NULL if there is no candidate. */
static struct peer *next_feeder(struct cluster *c)
{
	unsigned turn = c->feeder_turn++, pick = turn / 2 + c->self.node;
	struct peer *all[CLUSTER_MAX];
	unsigned cnt = 0;

	for (unsigned i = 0; turn % 2 == 0 && i < c->peer_cnt; i++)
		if (can_feed(c, &c->peers[i]) && cluster_votes(c, &c->peers[i].self))
			all[cnt++] = &c->peers[i];
	for (unsigned i = cnt ? c->peer_cnt : 0; i < c->peer_cnt; i++)
		if (can_feed(c, &c->peers[i]))
			all[cnt++] = &c->peers[i];
	if (!cnt)
		return NULL;
	return all[pick % cnt]->node == c->feeder ? all[(pick + 1) % cnt] : all[pick % cnt];
}

static void request_metadata(struct cluster *c)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	struct peer *p = cluster_peer(c, c->feeder);
	struct raft_message m = { .kind = RAFT_APPENDED,
				  .from = id_of(&c->self),
				  .term = raft_term(raft),
				  .index = raft_stable_index(raft) };

	if (p && c->mono_ms - c->fed_ms < feeder_timeout_ms(c) &&
	    (is_mount(c) ? p->is_met : cluster_is_reachable(c, p->node)))
		return;
	/* After a feeder that worked, start with the voters. */
	if (c->fed_ms != c->feeder_ms)
		c->feeder_turn += c->feeder_turn % 2;
	p = next_feeder(c);
	c->feeder = p ? p->node : 0;
	c->fed_ms = c->feeder_ms = c->mono_ms;
	if (!p)
		return;
	/* A controller must not take a broker's request as the acknowledgement of a learner. */
	m.ok = is_mount(c);
	m.to = is_mount(c) ? id_of(&p->self) : id_of(&c->self);
	wire_put_raft(&c->out, &m);
	cluster_send(c, p->node);
}

void feed_step(struct cluster *c)
{
	if (c->mono_ms < c->feeds_until_ms)
		serve(c);
	if (is_mount(c) || !cluster_votes(c, &c->self))
		request_metadata(c);
}
