/*
 * Finalizes an upgrade: raises the cluster's wire version in the metadata, which enables the new
 * formats. See docs/internals/replication.md#wire-versions.
 *
 * The controller registers every client-only mount, and every broker that is newer than the
 * cluster. The metadata accepts a higher version only if the registrations support it.
 *
 * Nothing is served below WIRE_OLDEST. A quorum of new brokers raises older metadata to that
 * version before any of them registers, and a new broker stops if an older cluster is running.
 */
#include "daemon/cluster/cluster_impl.h"

#include <errno.h>

/* A mount tries to reconnect at least once per second. */
#define RECONNECT_MS 10000

unsigned cluster_peer_version(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return p && p->self.version ? MIN(c->self.version, p->self.version)
				    : metadata_version(host_metadata(c->host));
}

unsigned cluster_common_version(const struct cluster *c)
{
	const struct metadata_broker *b;
	unsigned version = c->self.version;

	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(c->host), i)); i++)
		if (b->node != c->self.node && b->duty != DUTY_REMOVED)
			version = MIN(version, cluster_peer_version(c, b->node));
	return version;
}

/* ---- Finalizing ---- */

static bool is_held_back(const struct metadata *md)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		const struct node_version *v = upgrade_find(metadata_upgrade(md), b->node);

		if (v && v->is_manual && v->incarnation == b->incarnation)
			return true;
	}
	return false;
}

/* A stopped broker keeps its registration, but may return with the previous release. */
static int check_live(const struct metadata *md, struct be_why *why)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; metadata_is_cluster(md) && (b = metadata_broker_at(md, i)); i++) {
		if (b->is_live || b->duty > DUTY_DRAINS)
			continue;
		if (why)
			sentence_refuse(why->text, UPGRADE_BROKER_TEXT, b->node);
		return -EBUSY;
	}
	return 0;
}

static int propose_version(struct host *host, unsigned version, struct completion *token,
			   struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_VERSION,
				    .upgrade.version = (uint16_t)version,
				    .upgrade.configured = config_given(&host->options->config) };

	return host_propose(host, &cmd, token, why);
}

int cluster_finalize(struct host *host, bool is_automatic, struct completion *token,
		     struct be_why *why)
{
	const struct metadata *md = host_metadata(host);

	if (metadata_version(md) >= wire_newest() ||
	    (is_automatic && (host->options->config.finalizes_manually || is_held_back(md))))
		return 0;
	return check_live(md, why) ?: propose_version(host, wire_newest(), token, why);
}

int cluster_raise_alone(struct host *host, bool may_finalize, struct be_why *why)
{
	bool finalizes = may_finalize && !host->options->config.finalizes_manually;

	return propose_version(host, finalizes ? wire_newest() : WIRE_OLDEST, NULL, why);
}

/* ---- Registrations ---- */

static void on_proposed(struct completion *token, int err, const struct be_why *why)
{
	CONTAINER_OF(token, struct cluster, versioned)->is_versioning = false;
}

static bool differs(const struct metadata *md, const struct node_version *v)
{
	const struct node_version *old = upgrade_find(metadata_upgrade(md), v->node);

	return !old || old->incarnation != v->incarnation || old->version != v->version ||
	       old->is_manual != v->is_manual;
}

/* Returns false if the version of the broker's current run is unknown, or needs no registration. */
static bool describe_broker(const struct cluster *c, const struct metadata_broker *b,
			    struct node_version *ret)
{
	const struct peer *p = cluster_peer(c, b->node);

	*ret = (struct node_version){ .node = b->node, .incarnation = b->incarnation };
	if (b->node == c->self.node && b->incarnation == c->host->incarnation) {
		ret->version = c->self.version;
		ret->is_manual = c->o->config.finalizes_manually;
	} else if (p && p->is_met && p->has_state && p->session_ms > p->met_ms &&
		   p->session.incarnation == b->incarnation) {
		ret->version = p->self.version;
		ret->is_manual = p->state.is_manual;
	}
	return b->is_live && ret->version > metadata_version(host_metadata(c->host));
}

static bool is_obsolete(const struct cluster *c, const struct node_version *v)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_broker *b = metadata_find_broker(md, v->node);

	if (net_is_mount(v->node))
		return !cluster_peer(c, v->node) && c->mono_ms - c->opened_ms >= RECONNECT_MS;
	return !b || b->duty == DUTY_REMOVED || v->version <= metadata_version(md);
}

/* Finds a registration that is missing, outdated or obsolete. */
static bool next_registration(const struct cluster *c, struct node_version *ret)
{
	const struct metadata *md = host_metadata(c->host);
	const struct upgrade_state *u = metadata_upgrade(md);
	const struct metadata_broker *b;

	for (uint32_t i = 0; i < u->node_cnt; i++) {
		*ret = (struct node_version){ .node = u->nodes[i].node };
		if (is_obsolete(c, &u->nodes[i]))
			return true;
	}
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++) {
		*ret = (struct node_version){ .node = p->node, .version = p->self.version };
		if (net_is_mount(p->node) && p->is_met && differs(md, ret))
			return true;
	}
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		if (describe_broker(c, b, ret) && differs(md, ret))
			return true;
	return false;
}

/* The newest version that this broker allows, and the listed ones that have not registered yet. */
static unsigned founding_version(const struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	unsigned version = c->o->config.finalizes_manually ? WIRE_OLDEST : c->self.version;

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->is_listed && p->has_state && !metadata_find_broker(md, p->node))
			version = MIN(version, p->state.is_manual ? WIRE_OLDEST : p->self.version);
	return version;
}

void versions_step(struct cluster *c)
{
	struct metadata_cmd cmd = { .kind = METADATA_VERSION };
	int r = 0;

	if (!c->leads || !c->host->ready || c->is_versioning)
		return;
	c->versioned.done = on_proposed;
	if (next_registration(c, &cmd.upgrade))
		r = host_propose(c->host, &cmd, &c->versioned, NULL);
	else if (founding_version(c) == c->self.version)
		r = cluster_finalize(c->host, true, &c->versioned, NULL);
	c->is_versioning = r == -EINPROGRESS;
}

/* ---- Raising older metadata ---- */

/* Such a release also serves older metadata, so it must take no part in raising that. */
static bool has_previous_release(const struct cluster *c)
{
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->is_met && !net_is_mount(p->node) && p->self.version <= WIRE_OLDEST)
			return true;
	return false;
}

static bool is_connected(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return node == c->self.node || (p && p->is_met);
}

bool cluster_has_caught_up(const struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);

	return quorum_leads(c->host->meta) ||
	       (c->committed && metadata_applied_index(md) >= c->committed &&
		metadata_applied_term(md) == raft_term(quorum_raft(c->host->meta)));
}

int cluster_check_age(const struct cluster *c, char *ret_message)
{
	const struct metadata *md = host_metadata(c->host);

	if (metadata_version(md) >= WIRE_OLDEST)
		return 0;
	if ((c->awaits_raise && c->has_met_too_old) ||
	    (metadata_is_cluster(md) && cluster_has_caught_up(c) && has_previous_release(c)))
		return sentence_refuse(ret_message, OLDER_CLUSTER_TEXT);
	return 0;
}

int cluster_begin(struct cluster *c)
{
	const struct metalog *meta = c->host->meta;

	/* An empty log says nothing about the cluster that this broker joins. */
	c->awaits_raise = quorum_loaded_version(meta) < WIRE_OLDEST &&
			  (c->founds || raft_last_index(quorum_raft(meta)));
	return cluster_register(c);
}

void cluster_await_raise(struct cluster *c)
{
	c->awaits_raise = true;
}

/*
 * The metadata accepts a version only if all registrations support it. The runs that they describe
 * have ended, and a broker or mount that returns with an older version is rejected. So the
 * controller replaces them, which the previous release replays alike.
 */
static struct node_version next_raise(const struct metadata *md)
{
	const struct upgrade_state *u = metadata_upgrade(md);
	const struct metadata_broker *b;

	for (uint32_t i = 0; i < u->node_cnt; i++)
		if (net_is_mount(u->nodes[i].node))
			return (struct node_version){ .node = u->nodes[i].node };
	for (uint32_t i = 0; u->version && (b = metadata_broker_at(md, i)); i++) {
		const struct node_version v = { .node = b->node,
						.incarnation = b->incarnation,
						.version = WIRE_OLDEST };

		if (b->duty <= DUTY_DRAINS && differs(md, &v))
			return v;
	}
	return (struct node_version){ .version = WIRE_OLDEST };
}

int versions_raise(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	struct metadata_cmd cmd;

	if (metadata_version(md) >= WIRE_OLDEST) {
		if (!c->awaits_raise)
			return 0;
		c->awaits_raise = false;
		return cluster_register(c);
	}
	if (!quorum_leads(c->host->meta) || quorum_unapplied_cnt(c->host->meta) ||
	    (c->awaits_raise && c->has_met_too_old))
		return 0;
	cmd = (struct metadata_cmd){ .kind = METADATA_VERSION };
	if (!metadata_is_cluster(md))
		cmd.upgrade.version = (uint16_t)founding_version(c);
	else if (!has_previous_release(c) && cluster_holds_for_majority(c, is_connected))
		cmd.upgrade = next_raise(md);
	else
		return 0;
	if (!cmd.upgrade.node)
		cmd.upgrade.configured = config_given(&c->o->config);
	return host_propose(c->host, &cmd, NULL, NULL) == -ENOMEM ? -ENOMEM : 0;
}
