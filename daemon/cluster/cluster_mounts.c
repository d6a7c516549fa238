/*
 * Client-only mounts (`topicfs mount`): both the broker's side and the mount's side.
 *
 * Such a process runs the broker's code, but hosts no replica, has no vote and is not registered in
 * the metadata. It reads every partition remotely (part_remote_read.c). Like any broker's mount, it
 * sends numbered appends to the leaders and group requests to the coordinator. The crash of any
 * broker therefore causes only a pause.
 *
 * The mount follows the metadata log without being a Raft member. It reports its progress to one
 * broker, its *feeder*, in Raft messages. The feeder sends the next entries in the controller's
 * name. If the feeder stops responding, the mount switches to another broker.
 */
#include "daemon/cluster/cluster_impl.h"

#include "base/log.h"
#include "daemon/coordinator/coordinator.h"

#include <errno.h>
#include <stdio.h>

/* A broker stops sending to a mount that has not reported for this long. */
#define MOUNT_IDLE_MS 2000
/* A mount switches feeders after this long without a message. */
#define FEEDER_TIMEOUT_MS 700

/* ---- The broker's side ---- */

bool mounts_may_say(const struct peer *p, const struct wire_message *m)
{
	struct metadata_cmd cmd;

	switch (m->kind) {
	case WIRE_STATE:
	case WIRE_APPEND:
	case WIRE_LOOK:
	case WIRE_TRIM:
		return true;
	case WIRE_RAFT:
		return m->raft.kind == RAFT_APPENDED || m->raft.kind == RAFT_SNAPSHOT_ACK;
	case WIRE_REMOTE:
		return m->remote.kind == REMOTE_REQUEST || m->remote.kind == REMOTE_FIRST;
	case WIRE_FORWARDED:
		return m->forwarded.kind == FORWARDED_REQUEST;
	case WIRE_PROPOSE:
		/* Allow the changes that a user can request, but not a broker's own commands. */
		if (metadata_cmd_decode(m->data, m->len, &cmd) ||
		    memcmp(cmd.origin.directory_id, p->self.directory_id, 16) != 0)
			return false;
		return cmd.kind != METADATA_NOOP && cmd.kind != METADATA_BROKER &&
		       cmd.kind != METADATA_JOIN && cmd.kind != METADATA_DOWN &&
		       cmd.kind != METADATA_MEMBERS && cmd.kind != METADATA_INSYNC &&
		       cmd.kind != METADATA_LEAD;
	default:
		return false;
	}
}

void mounts_on_raft(struct cluster *c, struct peer *p, const struct raft_message *m)
{
	struct feeding *f = &p->feeding;
	bool is_snapshot = m->kind == RAFT_SNAPSHOT_ACK;
	bool has_more = is_snapshot ? m->offset != f->offset : m->index != f->index;

	f->asked_ms = c->mono_ms;
	f->offset = is_snapshot ? m->offset : 0;
	if (!is_snapshot)
		f->index = m->index;
	/* Without progress, the entries already sent are still in flight. */
	if (has_more)
		f->told = 0;
}

unsigned cluster_mounts_version(const struct cluster *c)
{
	unsigned version = c->self.version;

	for (unsigned i = 0; i < c->peer_cnt; i++)
		if (net_is_mount(c->peers[i].node) && c->peers[i].is_met)
			version = MIN(version, cluster_peer_version(c, c->peers[i].node));
	return version;
}

static void feed(struct cluster *c, struct peer *p)
{
	struct feeding *f = &p->feeding;
	uint64_t applied = metadata_applied_index(metalog_state(c->host->meta));
	bool is_due = c->mono_ms - f->sent_ms >= MAX(c->o->config.session_timeout_ms / 20, 10);

	if (!f->asked_ms || c->mono_ms - f->asked_ms >= MOUNT_IDLE_MS ||
	    (!is_due && f->told >= applied))
		return;
	f->sent_ms = c->mono_ms;
	f->told = applied;
	quorum_feed(c->host->meta, quorum_id(p->node, p->self.directory_id), f->index, f->offset);
}

static void serve(struct cluster *c)
{
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		struct peer *p = &c->peers[i];

		if (!net_is_mount(p->node))
			continue;
		if (p->is_met)
			feed(c, p);
		else if (c->mono_ms - p->parted_ms >= c->o->config.session_timeout_ms)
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
				sentence,
				"invalid address %.200s: expected HOST:PORT with a numeric IP "
				"address%s",
				address,
				c->o->certs ? "" : "; a non-loopback address requires --certs");
		if (r)
			return r;
		at += len + (at[len] == ',');
	}
	return 0;
}

/* The next connected broker, or NULL. */
static struct peer *next_feeder(struct cluster *c)
{
	unsigned from = 0;

	for (unsigned i = 0; i < c->peer_cnt; i++)
		if (c->peers[i].node == c->feeder)
			from = i + 1;
	for (unsigned i = 0; i < c->peer_cnt; i++) {
		struct peer *p = &c->peers[(from + i) % c->peer_cnt];

		if (p->is_met)
			return p;
	}
	return NULL;
}

static void request_metadata(struct cluster *c)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	struct peer *p = cluster_peer(c, c->feeder);
	struct raft_message m = { .kind = RAFT_APPENDED,
				  .ok = true,
				  .from = quorum_id(c->self.node, c->self.directory_id),
				  .term = raft_term(raft),
				  .index = raft_stable_index(raft) };

	if (p && p->is_met && c->mono_ms - c->fed_ms < FEEDER_TIMEOUT_MS)
		return;
	p = next_feeder(c);
	c->feeder = p ? p->node : 0;
	c->fed_ms = c->mono_ms;
	if (!p)
		return;
	m.to = quorum_id(p->node, p->self.directory_id);
	wire_put_raft(&c->out, &m);
	cluster_send(c, p->node);
}

void mounts_step(struct cluster *c)
{
	uint64_t applied = metadata_applied_index(metalog_state(c->host->meta));

	if (!is_mount(c)) {
		serve(c);
		return;
	}
	request_metadata(c);
	/* A mount does not register. It is ready once it has caught up with the metadata log. */
	if (c->host->ready || !c->committed || applied < c->committed)
		return;
	c->host->ready = true;
	cluster_on_placed(c, NULL);
}
