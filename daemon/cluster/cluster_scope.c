/*
 * Holds a restricted client-only mount to the users in its certificate, whatever software it runs.
 *
 * | Message          | Rule                                                               |
 * |------------------|--------------------------------------------------------------------|
 * | append, trim     | Some listed user may do it, and the topic is not internal.         |
 * | remote read      | Some listed user may read the topic or, for offsets, describe it.  |
 * | metadata command | daemon/access/mount_commands.h                                     |
 * | Kafka request    | It runs as its user if that is listed, and else as ID_NO_USER.     |
 * | health           | Some listed user may describe each object in the response.         |
 * | FUSE request     | fusefs/forward/guest_scope.h                                       |
 *
 * A denied message takes the usual path with a mark. Its retry is then still recognized as one, so
 * a request that was carried out before a permission changed is not reported as rejected.
 */
#include "daemon/cluster/cluster_impl.h"

#include "daemon/access/mount_commands.h"
#include "daemon/coordinators/producers/producers.h"
#include "lib/base/hash.h"
#include "lib/base/name.h"
#include "raft/metadata/access/scope.h"

#include <unistd.h>

/* ---- Partitions ---- */

static bool may_use_topic(struct cluster *c, const struct id_scope *scope, const struct be_topic *t,
			  enum acl_op op, unsigned want)
{
	struct scope_verdict key = {
		.scope_hash = hash_xxh3(scope, sizeof(*scope)),
		.serial = t->serial,
		.generation = metadata_generation(host_metadata(c->host)),
		.op = (uint8_t)op,
	};
	struct scope_verdict *v = &c->verdicts[(key.scope_hash + key.serial * ACL_OP_END + op) %
					       ARRAY_CNT(c->verdicts)];
	struct acl_object on =
		acl_effective(*ACL_OBJECT(ACL_TOPIC, t), host_ignores_others(c->host));

	if (v->scope_hash != key.scope_hash || v->serial != key.serial ||
	    v->generation != key.generation || v->op != key.op) {
		*v = key;
		on.frozen = metadata_frozen(host_metadata(c->host), ACL_TOPIC, t->id);
		v->is_allowed = scope_allows(host_access(c->host), scope, NULL, &on, op, want);
	}
	return v->is_allowed;
}

static bool may_query(struct cluster *c, const struct id_scope *scope, const struct be_topic *t,
		      enum query_kind what)
{
	/* Every user can find the ends of all partitions in `metrics`. */
	if (what == QUERY_VIEW || may_use_topic(c, scope, t, ACL_READ, MAY_READ))
		return true;
	return what != QUERY_BYTES && what != QUERY_BATCHES && !query_is_by_key(what) &&
	       may_use_topic(c, scope, t, ACL_DESCRIBE, MAY_SEARCH);
}

static bool restrict_partition(struct cluster *c, const struct id_scope *scope,
			       struct wire_message *m)
{
	const struct be_topic *t = host_stored_topic(c->host, m->part.topic_id);

	if (!t)
		return false;
	if (m->kind == WIRE_TRIM)
		return !t->internal && may_use_topic(c, scope, t, ACL_DELETE, MAY_OWN);
	if (m->kind == WIRE_QUERY) {
		m->query.is_denied = !may_query(c, scope, t, m->query.what);
		return true;
	}
	m->append.is_restricted = true;
	m->append.is_denied = !may_use_topic(c, scope, t, ACL_WRITE, MAY_WRITE);
	return !t->internal;
}

/* ---- Metadata commands ---- */

/* Any user's first group or producer needs an internal topic. The mount decides only when. */
static bool take_over_creation(struct cluster *c, struct metadata_cmd *cmd)
{
	const struct be_topic *offsets = host_topic_find(c->host, OFFSETS_TOPIC);
	const struct metadata *md = host_metadata(c->host);
	enum topic_role role = metadata_role_of_command(cmd);
	struct metadata_cmd own;
	uint32_t cnt = 0;

	if (!strcmp(cmd->name, OFFSETS_TOPIC))
		cnt = (uint32_t)c->o->config.offsets_partitions;
	else if (!strcmp(cmd->name, PRODUCERS_TOPIC))
		cnt = 1;
	else if (role == ROLE_PRODUCER_SHARDS && offsets && metadata_is_spread(md))
		cnt = offsets->part_cnt;
	if (!cnt)
		return false;
	host_state_topic(c->host, cmd->name, cnt, &own);
	memcpy(own.topic_id, cmd->topic_id, 16);
	if (role != ROLE_NONE)
		metadata_choose_name(md, role, &own);
	own.origin = cmd->origin;
	own.uses_shares = true;
	*cmd = own;
	return true;
}

/* With a broker's origin, a command would make that broker's own ones look like retries. */
static bool is_brokers(const struct metadata *md, const struct metadata_origin *origin)
{
	const struct metadata_broker *b;

	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++)
		if (!memcmp(b->directory_id, origin->directory_id, 16))
			return true;
	return false;
}

/* The metadata log is the only way to respond to a proposal, so a denial is a command too. */
static bool restrict_proposal(struct cluster *c, const struct id_scope *scope,
			      struct wire_message *m)
{
	const struct metadata *md = host_metadata(c->host);
	struct metadata_cmd cmd;

	if (!quorum_leads(c->host->meta) || metadata_cmd_decode(m->data, m->len, &cmd) ||
	    is_brokers(md, &cmd.origin))
		return false;
	if (cmd.kind == METADATA_CREATE_INTERNAL
		    ? !take_over_creation(c, &cmd)
		    : !mount_may_propose(md, geteuid(), host_ignores_others(c->host), scope,
					 &cmd)) {
		cmd = (struct metadata_cmd){ .kind = METADATA_AUDIT,
					     .origin = cmd.origin,
					     .audit.action = AUDIT_DENY };
	}
	/* The time goes into the audit record. */
	cmd.time_ms = c->host->now_ms;
	metadata_cmd_encode(&cmd, &c->rewritten);
	m->data = c->rewritten.data;
	m->len = c->rewritten.len;
	return !buf_err(&c->rewritten);
}

/* A client-only mount does not know the brokers' settings, so the controller checks again. */
void scope_take_proposal(struct cluster *c, const struct wire_message *m)
{
	struct buf denial = { 0 };
	struct metadata_cmd cmd;

	if (c->host->config.deletes_topics || metadata_cmd_decode(m->data, m->len, &cmd) ||
	    (cmd.kind != METADATA_DELETE && cmd.kind != METADATA_TRASH)) {
		quorum_on_proposed(c->host->meta, m->data, m->len);
		return;
	}
	cmd = (struct metadata_cmd){ .kind = METADATA_AUDIT,
				     .origin = cmd.origin,
				     .time_ms = c->host->now_ms,
				     .audit.action = AUDIT_DENY };
	metadata_cmd_encode(&cmd, &denial);
	if (!buf_err(&denial))
		quorum_on_proposed(c->host->meta, denial.data, denial.len);
	buf_fini(&denial);
}

/* ---- Kafka requests ---- */

static bool restrict_forwarded(struct cluster *c, const struct id_scope *scope, struct forwarded *h)
{
	if (!id_scope_admits(scope, h->uid, h->gid)) {
		h->uid = ID_NO_USER;
		h->gid = ID_NO_GROUP;
		h->group_cnt = 0;
	}
	for (uint32_t i = 0; i < h->group_cnt; i++) {
		uint32_t gid = le32_load(h->groups + i * sizeof(gid));

		if (id_scope_has_group(scope, gid))
			buf_put_le32(&c->rewritten, gid);
	}
	h->groups = c->rewritten.data;
	h->is_restricted = true;
	h->scope = scope;
	h->group_cnt = (uint32_t)(c->rewritten.len / sizeof(uint32_t));
	return !buf_err(&c->rewritten);
}

bool scope_restrict(struct cluster *c, const struct id_scope *scope, struct wire_message *m)
{
	if (m->kind == WIRE_STATE || m->kind == WIRE_RAFT)
		return true;
	/* Until then, the permissions may be outdated. The mount retries. */
	if (!c->host || !c->host->ready || !c->host->fs)
		return false;
	buf_reset(&c->rewritten);
	switch (m->kind) {
	case WIRE_APPEND:
	case WIRE_QUERY:
	case WIRE_TRIM:
		return restrict_partition(c, scope, m);
	case WIRE_PROPOSE:
		return restrict_proposal(c, scope, m);
	case WIRE_FORWARDED:
		return restrict_forwarded(c, scope, &m->forwarded);
	default:
		return m->kind == WIRE_REMOTE;
	}
}
