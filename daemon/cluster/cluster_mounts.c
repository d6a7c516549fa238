/*
 * Mounts without a broker (`topicfs mount`), from both sides.
 *
 * Such a process runs the code of a broker, and is none: it keeps no partition, has no vote and is
 * not registered in the metadata. All partitions are read elsewhere (part_remote_read.c), its
 * appends go to the leaders with sequences, and requests about groups to their coordinator, as
 * those of any broker's mount. So the death of any broker is a pause to it.
 *
 * It follows the metadata log without being a member: it tells one broker, its *feeder*, how far it
 * is, in Raft's words, and is sent what follows, in the name of the controller. A feeder that says
 * nothing is left for another one.
 */
#include "daemon/cluster/cluster_impl.h"

#include "base/log.h"
#include "daemon/coordinator/coordinator.h"

#include <errno.h>
#include <stdio.h>

/* A mount that has told nothing for so long is sent nothing. */
#define ASKS_MS 2000
/* So long a feeder may be silent. */
#define SILENT_MS 700

/* ---- At a broker ---- */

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
	case WIRE_PROPOSE:
		/* What a user may want to change, and nothing that brokers say of themselves. */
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
	/* Who is where he was has not taken in yet what is on its way. */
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

	if (!f->asked_ms || c->mono_ms - f->asked_ms >= ASKS_MS || (!is_due && f->told >= applied))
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

/* ---- At a mount ---- */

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

/* The next broker that is there. */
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

static void ask(struct cluster *c)
{
	const struct raft *raft = quorum_raft(c->host->meta);
	struct peer *p = cluster_peer(c, c->feeder);
	struct raft_message m = { .kind = RAFT_APPENDED,
				  .ok = true,
				  .from = quorum_id(c->self.node, c->self.directory_id),
				  .term = raft_term(raft),
				  .index = raft_stable_index(raft) };

	if (p && p->is_met && c->mono_ms - c->fed_ms < SILENT_MS)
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
	ask(c);
	/* It is not registered: it begins when it knows what the others do. */
	if (c->host->ready || !c->committed || applied < c->committed)
		return;
	c->host->ready = true;
	cluster_on_placed(c, NULL);
}
