/*
 * Client-only mounts (`topicfs mount`): both the broker's side and the mount's side.
 *
 * Such a process runs the broker's code, but hosts no replica, has no vote and is not registered in
 * the metadata. It reads every partition remotely (part_remote_read.c). Like any broker's mount, it
 * sends numbered appends to the leaders and group requests to the coordinator. The crash of any
 * broker therefore causes only a pause.
 *
 * The mount follows the metadata log through a feeder (cluster_feed.c).
 */
#include "daemon/cluster/cluster_impl.h"

#include "fusefs/restart/relay.h"
#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>

/* ---- The broker's side ---- */

bool mounts_may_say(const struct peer *p, const struct wire_message *m)
{
	struct metadata_cmd cmd;

	switch (m->kind) {
	case WIRE_STATE:
	case WIRE_APPEND:
	case WIRE_QUERY:
	case WIRE_TRIM:
		return true;
	case WIRE_RAFT:
		return m->raft.kind == RAFT_APPENDED || m->raft.kind == RAFT_SNAPSHOT_ACK;
	case WIRE_REMOTE:
		return m->remote.kind == REMOTE_REQUEST || m->remote.kind == REMOTE_FIRST;
	case WIRE_FORWARDED:
		return m->forwarded.kind == FORWARDED_REQUEST ||
		       m->forwarded.kind == FORWARDED_SURVEY ||
		       m->forwarded.kind == FORWARDED_ASK_HEALTH;
	case WIRE_PROPOSE:
		/* Allow the changes that a user can request, but not a broker's own commands. */
		if (metadata_cmd_decode(m->data, m->len, &cmd) ||
		    memcmp(cmd.origin.directory_id, p->self.directory_id, 16) != 0)
			return false;
		if (cmd.kind == METADATA_AUDIT)
			return cmd.audit.action == AUDIT_START ||
			       cmd.audit.action == AUDIT_DELETE_RECORDS;
		if (cmd.kind == METADATA_ERASE)
			return cmd.erasure.action == ERASURE_BEGIN;
		if (cmd.kind == METADATA_LINK)
			return cmd.link.action != LINK_PIN && cmd.link.action < LINK_RELEASE;
		return !metadata_cmd_creates_mirror(&cmd) && cmd.kind != METADATA_NOOP &&
		       cmd.kind != METADATA_BROKER && cmd.kind != METADATA_JOIN &&
		       cmd.kind != METADATA_DOWN && cmd.kind != METADATA_MEMBERS &&
		       cmd.kind != METADATA_INSYNC && cmd.kind != METADATA_LEAD &&
		       cmd.kind != METADATA_TIER && cmd.kind != METADATA_VERSION &&
		       cmd.kind != METADATA_STATIC_SETTINGS;
	default:
		return false;
	}
}

const struct id_scope *cluster_scope(const struct cluster *c)
{
	return net_scope(c->net);
}

static void forget_parted(struct cluster *c)
{
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		struct peer *p = &c->peers[i];

		if (net_is_mount(p->node) && !p->is_met &&
		    c->mono_ms - p->parted_ms >= c->o->config.session_timeout_ms)
			*p = c->peers[--c->peer_cnt];
	}
}

/* ---- The mount's side ---- */

int mounts_dial(struct cluster *c, char *sentence)
{
	for (const char *at = c->o->bootstrap; *at;) {
		size_t len = strcspn(at, ",");
		char address[ADDRESS_LEN];
		int r;

		snprintf(address, sizeof(address), "%.*s", (int)MIN(len, ADDRESS_LEN), at);
		r = len < ADDRESS_LEN ? net_peer(c->net, 0, address) : -EINVAL;
		if (r == -EINVAL)
			return sentence_refuse(
				sentence, "invalid address %.150s: " NET_ADDRESS_RULE "%s", address,
				c->o->certs ? "" : "; a non-loopback address requires --certs");
		if (r)
			return r;
		at += len + (at[len] == ',');
	}
	return 0;
}

/* A mount receives only committed entries, so it can apply all that its previous process has left.
 * Returns true once they are applied. A feeder that lags therefore cannot hide a known topic. */
static bool apply_own_log(struct cluster *c)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	uint64_t stable = raft_stable_index(raft);
	const struct raft_entry *e = raft_entry_at(raft, stable);

	return (!e || quorum_restore(c->host->meta, stable, e->term)) &&
	       metadata_applied_index(host_metadata(c->host)) >= raft_last_index(raft);
}

static bool is_raised(const struct cluster *c)
{
	return metadata_version(host_metadata(c->host)) >= WIRE_OLDEST;
}

static void set_ready(struct cluster *c)
{
	c->host->ready = true;
	cluster_on_placed(c, NULL);
}

bool mounts_start_without_quorum(struct cluster *c)
{
	const struct relay *r = c->o->relay;

	if (!r || r->device < 0 || !raft_last_index(quorum_raft(c->host->meta)) ||
	    !apply_own_log(c) || !is_raised(c))
		return false;
	LOG_AT(LOG_WARN, "cluster", 0,
	       "no controller is reachable: continuing with the previous process's metadata");
	set_ready(c);
	return true;
}

void mounts_step(struct cluster *c)
{
	uint64_t applied = metadata_applied_index(host_metadata(c->host));

	if (!is_mount(c)) {
		forget_parted(c);
		return;
	}
	/* A mount does not register. It is ready once it has caught up with the metadata log. */
	if (!c->host->ready && apply_own_log(c) && c->committed && applied >= c->committed &&
	    is_raised(c))
		set_ready(c);
}
