/*
 * A broker without a quorum: detecting that, starting without one, and rejoining.
 *
 * A broker normally mounts once its registration is in the metadata log. If it finds no controller,
 * it applies its own log up to the index that it last knew to be committed, and mounts with that.
 * It is then *rejoining*: its partitions have no leader, so appends, groups, producers and
 * transactions wait, and only reads below the saved high watermarks are served. Retention,
 * compaction and the removal of unknown partitions are suspended, because the metadata may be old.
 */
#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"

/* How long startup waits for a majority of the voters to connect. */
#define CONNECT_MS 2000

/* Whether this broker's own metadata log, which may not be applied yet, lists it as a member. */
static bool was_member(const struct cluster *c)
{
	return quorum_has_node(raft_members(quorum_raft(c->host->meta)), c->self.node) ||
	       metadata_find_broker(host_metadata(c->host), c->self.node);
}

/* Logs once why startup is waiting. */
static void warn_waiting(struct cluster *c)
{
	if (c->host->ready || c->waits_ms < 0)
		return;
	if (!c->waits_ms || quorum_controller(c->host->meta))
		c->waits_ms = c->mono_ms;
	if (c->mono_ms - c->waits_ms < c->o->config.session_timeout_ms)
		return;
	c->waits_ms = -1;
	if (*c->refused) {
		LOG_AT(LOG_WARN, "cluster", 0, "waiting to join: %s", c->refused);
		return;
	}
	LOG_AT(LOG_WARN, "cluster", 0,
	       "waiting for a controller: a majority of the voters must be running with their "
	       "existing data directories%s%s",
	       is_mount(c) ? "" : ", and be able to resolve and reach ", c->o->listen);
	if (!is_mount(c) && !was_member(c))
		LOG_AT(LOG_WARN, "cluster", 0,
		       "if this broker is new, write 'add %u@%s' to cluster/control on another "
		       "broker's mount",
		       c->self.node, c->o->listen);
}

static void check_quorum(struct cluster *c)
{
	if (quorum_leads(c->host->meta) || !c->controller_ms)
		c->controller_ms = c->mono_ms;
	/* Hearing a controller again does not make the local placements current. The broker must
	 * first apply what a controller has reported as committed after the silence. */
	if (c->mono_ms - c->controller_ms >= c->o->config.session_timeout_ms) {
		c->is_catching_up = true;
		c->committed = 0;
	} else if (c->is_catching_up && cluster_has_caught_up(c)) {
		c->is_catching_up = false;
	}
	c->host->parts->has_no_quorum = c->is_catching_up || (c->host->parts->is_rejoining &&
							      !quorum_controller(c->host->meta));
}

uint32_t cluster_controller(const struct cluster *c)
{
	/* Raft on a broker without a vote remembers its last leader forever. */
	return c->host->parts->has_no_quorum ? 0 : quorum_controller(c->host->meta);
}

/* A connection stays open if the peer hangs. A client-only mount gets no heartbeats. */
static bool is_heard(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return cluster_is_reachable(c, node) &&
	       (!p || p->via || is_mount(c) ||
		c->mono_ms - p->heard_ms < c->o->config.session_timeout_ms);
}

bool cluster_holds_for_majority(const struct cluster *c,
				bool (*holds)(const struct cluster *c, uint32_t node))
{
	const struct raft_members *m = raft_members(quorum_raft(c->host->meta));
	unsigned voters = 0, reached = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		voters += m->v[i].votes;
		reached += m->v[i].votes && holds(c, quorum_node(m->v[i].id));
	}
	return reached * 2 > voters;
}

bool cluster_is_isolated(const struct host *host)
{
	return host->cluster && host->parts->has_no_quorum &&
	       !cluster_holds_for_majority(host->cluster, is_heard);
}

/* Whether the node is known not to have led a partition on metadata that this broker lacks. */
static bool is_in_step(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	if (!is_heard(c, node))
		return false;
	if (!p || is_mount(c))
		return true;
	return c->mono_ms - p->readings_ms < c->o->config.session_timeout_ms &&
	       c->applied_elsewhere <= metadata_applied_index(host_metadata(c->host));
}

bool cluster_is_cut_off(const struct host *host, const struct be_partition *p)
{
	const struct metadata_partition *mp;
	const struct metadata_topic *t;

	if (!cluster_is_isolated(host))
		return false;
	t = metadata_find_topic_id(host_metadata(host), p->topic->id);
	if (!t || !t->partitions || p->number >= t->partition_cnt)
		return false;
	mp = &t->partitions[p->number];
	for (unsigned i = 0; i < mp->replica_cnt; i++)
		if (mp->in_sync >> i & 1 && !is_in_step(host->cluster, mp->replicas[i]))
			return true;
	return !mp->leader;
}

bool cluster_lacks_coordinator(struct host *host)
{
	const struct be_topic *t = host_topic_find(host, OFFSETS_TOPIC);

	for (uint32_t i = 0; t && i < t->part_cnt; i++)
		if (cluster_is_cut_off(host, t->parts[i]))
			return true;
	return !t && cluster_is_isolated(host);
}

/* A connected majority gets the time that an election can take. */
static bool has_waited(const struct cluster *c)
{
	if (cluster_controller(c))
		return false;
	return c->host->parts->has_no_quorum ||
	       (!cluster_holds_for_majority(c, cluster_is_reachable) &&
		c->mono_ms - c->controller_ms >= CONNECT_MS);
}

bool cluster_start_without_quorum(struct cluster *c)
{
	struct host *host = c->host;
	const struct metadata_broker *self;
	uint64_t index, term;

	if (host->ready || *c->refused || !has_waited(c))
		return false;
	if (is_mount(c))
		return mounts_start_without_quorum(c);
	if (!part_kept_metadata(host->parts, &index, &term) ||
	    !quorum_restore(host->meta, index, term))
		return false;
	/* The entries are applied in the next step. */
	self = metadata_find_broker(host_metadata(host), c->self.node);
	if (metadata_applied_index(host_metadata(host)) < index || !self ||
	    self->duty == DUTY_REMOVED || metadata_version(host_metadata(host)) < WIRE_OLDEST)
		return false;
	LOG_AT(LOG_WARN, "cluster", 0,
	       "no quorum: serving reads below the saved high watermarks until this broker "
	       "rejoins");
	host->parts->is_rejoining = true;
	host->ops->refresh_topics(host);
	cluster_on_placed(c, NULL);
	return true;
}

static void finish_rejoin(struct host *host)
{
	int r;

	host->parts->is_rejoining = false;
	host->ops->refresh_topics(host);
	r = host->ops->sweep(host);
	if (r)
		LOG_AT(LOG_WARN, "cluster", r,
		       "cannot delete obsolete partitions; they remain until the next startup");
	LOG_AT(LOG_INFO, "cluster", 0, "this broker has rejoined the quorum");
}

void rejoin_step(struct cluster *c)
{
	struct host *host = c->host;
	const struct metadata *md = host_metadata(host);

	check_quorum(c);
	warn_waiting(c);
	if (host->parts->is_rejoining && host->ready)
		finish_rejoin(host);
	if (host->parts->is_rejoining && *c->wrong && !host->is_removed) {
		LOG_AT(LOG_ERROR, "cluster", 0, "%s", c->wrong);
		host->is_removed = true;
	}
	if (host->ready && !is_mount(c) &&
	    metadata_applied_index(md) <= raft_stable_index(quorum_raft(host->meta)))
		part_kept_set_metadata(host->parts, metadata_applied_index(md),
				       metadata_applied_term(md));
}
