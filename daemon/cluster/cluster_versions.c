/*
 * Finalizes an upgrade: raises the cluster's wire version in the metadata, which enables the new
 * formats. See docs/internals/decisions/versions.md.
 *
 * The controller registers every client-only mount, and every broker that is newer than the
 * cluster. The metadata accepts a higher version only if the registrations support it. Release
 * 0.2.0 cannot read a registration, so the step from its version relies on the handshakes instead.
 */
#include "daemon/cluster/cluster_impl.h"

#include "base/log.h"

#include <errno.h>

#define REPORT_MS 1000
/* A mount tries to reconnect at least once per second. */
#define RECONNECT_MS 10000

unsigned cluster_peer_version(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return p && p->self.version ? MIN(c->self.version, p->self.version)
				    : metadata_version(metalog_state(c->host->meta));
}

unsigned cluster_common_version(const struct cluster *c)
{
	const struct metadata_broker *b;
	unsigned version = c->self.version;

	for (uint32_t i = 0; (b = metadata_broker_at(metalog_state(c->host->meta), i)); i++)
		if (b->node != c->self.node && b->duty != DUTY_REMOVED)
			version = MIN(version, cluster_peer_version(c, b->node));
	return version;
}

/* ---- The step from 0.2.0 ---- */

uint16_t versions_oldest_mount(const struct cluster *c)
{
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (net_is_mount(p->node) && p->is_met && p->self.version < c->self.version)
			return p->self.version;
	return 0;
}

/* A report can be lost, so a broker that has seen an old mount keeps repeating it. */
static void report_old_mounts(struct cluster *c)
{
	uint16_t oldest = versions_oldest_mount(c);

	if (oldest == c->sent_mounts &&
	    (!c->mounts_sent_ms || c->mono_ms - c->mounts_sent_ms < REPORT_MS))
		return;
	c->sent_mounts = oldest;
	c->mounts_sent_ms = c->mono_ms;
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->is_met && !net_is_mount(p->node))
			cluster_send_state(c, p->node);
}

static bool is_expected(const struct metadata *md, const struct peer *p)
{
	const struct metadata_broker *b = metadata_find_broker(md, p->node);

	return b ? b->duty == DUTY_KEEPS || b->duty == DUTY_DRAINS
		 : p->is_listed && !metadata_is_cluster(md);
}

static int check_handshakes(const struct cluster *c, bool is_automatic, char *ret_message)
{
	const struct metadata *md = metalog_state(c->host->meta);

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++) {
		const struct metadata_broker *b = metadata_find_broker(md, p->node);
		/* A route through another broker can outlast the peer. */
		bool is_up = cluster_is_reachable(c, p->node) && (p->is_met || !b || b->is_live);

		if (!is_up && !is_expected(md, p))
			continue;
		if (net_is_mount(p->node) ? p->self.version < c->self.version
					  : is_up && p->state.mounts_version)
			return sentence_refuse(ret_message, UPGRADE_MOUNT_TEXT);
		if (net_is_mount(p->node))
			continue;
		/* The state may still be that of the broker's previous process. */
		if (!is_up || p->self.version < c->self.version || !p->state.finalize ||
		    (is_automatic && p->state.finalize == WIRE_MANUAL))
			return sentence_refuse(ret_message, UPGRADE_BROKER_TEXT, p->node);
	}
	return 0;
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

int cluster_finalize(struct host *host, bool is_automatic, struct completion *token,
		     struct be_why *why)
{
	struct metadata_cmd cmd = { .kind = METADATA_VERSION,
				    .upgrade.version = (uint16_t)wire_newest() };
	const struct metadata *md = metalog_state(host->meta);
	struct be_why unused;

	why = why ?: &unused;
	if (metadata_version(md) >= wire_newest() ||
	    (is_automatic && (host->options->config.finalizes_manually || is_held_back(md))))
		return 0;
	if (host->cluster && metadata_version(md) < SINCE_METADATA_VERSION &&
	    check_handshakes(host->cluster, is_automatic, why->text))
		return -EBUSY;
	return host_propose(host, &cmd, token, why);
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
		ret->is_manual = p->state.finalize == WIRE_MANUAL;
	}
	return b->is_live && ret->version > metadata_version(metalog_state(c->host->meta));
}

static bool is_obsolete(const struct cluster *c, const struct node_version *v)
{
	const struct metadata *md = metalog_state(c->host->meta);
	const struct metadata_broker *b = metadata_find_broker(md, v->node);

	if (net_is_mount(v->node))
		return !cluster_peer(c, v->node) && c->mono_ms - c->opened_ms >= RECONNECT_MS;
	return !b || b->duty == DUTY_REMOVED || v->version <= metadata_version(md);
}

/* Finds a registration that is missing, outdated or obsolete. */
static bool next_registration(const struct cluster *c, struct node_version *ret)
{
	const struct metadata *md = metalog_state(c->host->meta);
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

void versions_step(struct cluster *c)
{
	bool has_registrations =
		metadata_version(metalog_state(c->host->meta)) >= SINCE_METADATA_VERSION;
	struct metadata_cmd cmd = { .kind = METADATA_VERSION };
	int r = 0;

	if (!has_registrations && !is_mount(c))
		report_old_mounts(c);
	if (!c->leads || !c->host->ready || c->is_versioning)
		return;
	c->versioned.done = on_proposed;
	/* If all brokers have restarted together, none can report an old mount yet. */
	if (has_registrations && next_registration(c, &cmd.upgrade))
		r = host_propose(c->host, &cmd, &c->versioned, NULL);
	else if (has_registrations || c->mono_ms - c->opened_ms >= RECONNECT_MS)
		r = cluster_finalize(c->host, true, &c->versioned, NULL);
	c->is_versioning = r == -EINPROGRESS;
}
