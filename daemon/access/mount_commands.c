#include "daemon/access/mount_commands.h"

#include "raft/metadata/access/frozen.h"
#include "raft/metadata/access/scope.h"
#include "raft/metadata/access/users.h"

struct proposal {
	const struct metadata *md;
	const struct id_scope *scope;
	const struct metadata_cmd *cmd;
	const uint32_t *uid; /* NULL: any in the scope */
	struct acl_object cluster;
	bool ignores_others;
};

#define OBJECT(kind, x) (*ACL_OBJECT(kind, x))

static bool may(const struct proposal *p, struct acl_object on, enum acl_op op, unsigned want)
{
	on = acl_effective(on, p->ignores_others);
	return scope_allows(metadata_access(p->md), p->scope, p->uid, &on, op, want);
}

static bool may_administer(const struct proposal *p, enum acl_op op)
{
	return may(p, p->cluster, op, MAY_OWN);
}

/* The creator becomes the owner. */
static bool may_create(struct proposal *p, enum acl_resource type)
{
	const struct metadata_cmd *cmd = p->cmd;
	const struct acl_object team = { .uid = ID_NO_USER, .gid = cmd->gid, .mode = 0040 };

	if ((p->uid && *p->uid != cmd->uid) || !id_list_has(&p->scope->uids, cmd->uid))
		return false;
	p->uid = &cmd->uid;
	/* A new group may belong to one of the creator's groups in the table of users. */
	if (!id_scope_admits(p->scope, cmd->uid, cmd->gid) &&
	    (type != ACL_GROUP || !may(p, team, ACL_READ, MAY_READ)))
		return false;
	return may(p, (struct acl_object){ .type = type, .name = cmd->name }, ACL_CREATE, 0);
}

/* Only root can choose another owner, or a group that the certificate does not list. */
static bool may_chmod(const struct proposal *p, struct acl_object on)
{
	const struct metadata_cmd *cmd = p->cmd;

	if ((cmd->perms_mask & METADATA_UID && cmd->uid != on.uid) ||
	    (cmd->perms_mask & METADATA_GID && cmd->gid != on.gid &&
	     !id_list_has(&p->scope->gids, cmd->gid)))
		return (!p->uid || !*p->uid) && id_list_has(&p->scope->uids, 0);
	return may(p, on, ACL_ALL, MAY_OWN);
}

static bool may_configure(const struct proposal *p, const struct metadata_topic *t)
{
	const struct metadata_cmd *cmd = p->cmd;
	bool adds = false, moves, only_adds = true, only_moves = true;

	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];

		adds |= c->setting == TOPIC_NUM_PARTITIONS && c->num > t->partition_cnt;
		only_adds &= c->setting == TOPIC_NUM_PARTITIONS;
		only_moves &= c->setting == TOPIC_REPLICATION_FACTOR;
	}
	/* Assignments that are not for new partitions are a reassignment. */
	moves = cmd->assign_cnt && !adds;
	if ((moves && !may_administer(p, ACL_ALTER)) ||
	    (adds && !may(p, OBJECT(ACL_TOPIC, t), ACL_ALTER, MAY_OWN)))
		return false;
	return (moves && only_moves) || (adds && only_adds) ||
	       may(p, OBJECT(ACL_TOPIC, t), ACL_ALTER_CONFIGS, MAY_OWN);
}

static bool may_change_topic(const struct proposal *p)
{
	const struct metadata_topic *t = metadata_find_topic_id(p->md, p->cmd->topic_id);

	if (!t)
		return false;
	if (p->cmd->kind == METADATA_CONFIG)
		return may_configure(p, t);
	return p->cmd->kind == METADATA_PERMS ? may_chmod(p, OBJECT(ACL_TOPIC, t))
					      : may(p, OBJECT(ACL_TOPIC, t), ACL_DELETE, MAY_OWN);
}

static bool may_change_group(const struct proposal *p)
{
	const struct metadata_group *g = metadata_find_group_id(p->md, p->cmd->group_id);
	char name[TOPIC_NAME_MAX + 1];
	struct acl_object dlq;

	if (!g)
		return false;
	if (metadata_new_dlq(p->md, g->id, p->cmd, name, &dlq) &&
	    !may(p, dlq, ACL_WRITE, MAY_WRITE) &&
	    !may(p, (struct acl_object){ .uid = g->uid }, ACL_ALL, MAY_OWN))
		return false;
	return p->cmd->kind == METADATA_GROUP_PERMS
		       ? may_chmod(p, OBJECT(ACL_GROUP, g))
		       : may(p, OBJECT(ACL_GROUP, g), ACL_ALTER_CONFIGS, MAY_OWN);
}

static bool may_use_trash(const struct proposal *p)
{
	const struct metadata_cmd *cmd = p->cmd;
	struct trash_entry e;
	struct acl_rule lost;

	for (uint32_t i = 0; metadata_trash_at(p->md, i, &e); i++) {
		if (e.state->life != cmd->life)
			continue;
		return may(p, e.on, ACL_DELETE, MAY_OWN) &&
		       (cmd->kind == METADATA_GROUP_PURGE ||
			(may(p, *ACL_NEW(e.on.type, cmd->name), ACL_CREATE, 0) &&
			 !acls_find_lost_denial(metadata_access(p->md), &e.on, cmd->name, &lost) &&
			 (!strcmp(cmd->name, e.on.name) || may(p, e.on, ACL_READ, MAY_READ))));
	}
	return false;
}

static struct acl_object deleted_object(const struct metadata_deleted *d)
{
	return (struct acl_object){ ACL_SUBJECT, d->subject, d->uid, d->gid, d->mode, NULL };
}

/* A reference keeps a version from being deleted. */
static bool may_reference(const struct proposal *p)
{
	struct metadata_reference ref;
	struct cursor c = cur_of(p->cmd->references, p->cmd->references_len);

	while (metadata_next_reference(&c, &ref)) {
		const struct metadata_subject *s = metadata_find_subject(p->md, ref.subject);

		if (!s || !may(p, OBJECT(ACL_SUBJECT, s), ACL_READ, MAY_READ))
			return false;
	}
	return true;
}

static bool may_change_subject(const struct proposal *p)
{
	const struct metadata_cmd *cmd = p->cmd;
	const struct metadata_subject *s = metadata_find_subject(p->md, cmd->name);
	const struct metadata_deleted *d = metadata_deleted_from(p->md, cmd->deleted_serial);

	if (cmd->kind == METADATA_SCHEMA_PURGE)
		return d && d->serial == cmd->deleted_serial &&
		       may(p, deleted_object(d), ACL_DELETE, MAY_OWN);
	if (!s)
		return cmd->kind == METADATA_REGISTRY_CONFIG && !*cmd->name &&
		       may_administer(p, ACL_ALTER_CONFIGS);
	switch (cmd->kind) {
	case METADATA_SUBJECT_DELETE:
		return may(p, OBJECT(ACL_SUBJECT, s), ACL_DELETE, MAY_OWN);
	case METADATA_SUBJECT_PERMS:
		return may_chmod(p, OBJECT(ACL_SUBJECT, s));
	case METADATA_SUBJECT_CONFIG:
	case METADATA_REGISTRY_CONFIG:
		return may(p, OBJECT(ACL_SUBJECT, s), ACL_ALTER_CONFIGS, MAY_WRITE);
	case METADATA_SCHEMA_DELETE:
	case METADATA_SCHEMA_SOFT_DELETE:
		return may(p, OBJECT(ACL_SUBJECT, s), ACL_DELETE, MAY_WRITE);
	default:
		return metadata_kind_has_schema(cmd->kind) &&
		       may(p, OBJECT(ACL_SUBJECT, s), ACL_WRITE, MAY_WRITE) && may_reference(p);
	}
}

/* Whether the actor would gain power by logging in with that uid. */
static bool outranks_actor(const struct proposal *p, uint32_t uid)
{
	return *p->uid && uid != *p->uid && (!uid || uid == p->cluster.uid);
}

/* The mount may have left out USER_PROTECT. A quota can adopt an account, and needs no `alter`. */
static bool may_change_users(const struct proposal *p, struct cursor changes)
{
	bool only_adopts = true;
	struct user_change c;

	while (user_change_next(&changes, &c)) {
		const struct access_user *user;

		if (c.type == USER_PROTECT)
			continue;
		user = access_user_find(metadata_access(p->md), c.name);
		only_adopts &= c.type == USER_ADOPT;
		if (c.type == USER_ADOPT
			    ? outranks_actor(p, c.uid)
			    : (user && outranks_actor(p, user->uid)) ||
				      (c.fields & USER_HAS_UID && outranks_actor(p, c.uid)) ||
				      (c.fields & USER_HAS_ACCOUNT &&
				       outranks_actor(p, c.account_uid)))
			return false;
	}
	return may_administer(p, ACL_ALTER) ||
	       (only_adopts && may_administer(p, ACL_ALTER_CONFIGS));
}

static bool may_change_access(const struct proposal *p)
{
	struct cursor sections, changes;
	unsigned table;

	cur_init(&sections, p->cmd->access, p->cmd->access_len);
	while (access_next_section(&sections, &table, &changes))
		if (table == ACCESS_USERS
			    ? !may_change_users(p, changes)
			    : !may_administer(p, table == ACCESS_QUOTAS ? ACL_ALTER_CONFIGS
									: ACL_ALTER))
			return false;
	/* Even an empty command would start auditing. */
	return p->cmd->access_len;
}

static bool may_audit(const struct proposal *p)
{
	const struct audit_change *change = &p->cmd->audit;
	struct audit_deletion d;

	if (change->action != AUDIT_DELETE_RECORDS)
		return change->action == AUDIT_START && may_administer(p, ACL_ALTER);
	for (unsigned i = 0; i < change->deletion_cnt; i++) {
		const struct metadata_topic *t;

		audit_get_deletion(change, i, &d);
		t = metadata_find_topic_id(p->md, d.topic_id);
		if (!t || !may(p, OBJECT(ACL_TOPIC, t), ACL_DELETE, MAY_OWN))
			return false;
	}
	return metadata_audit(p->md)->is_on;
}

bool mount_may_propose(const struct metadata *md, uint32_t broker_uid, bool ignores_others,
		       const struct id_scope *scope, const struct metadata_cmd *cmd)
{
	struct proposal p = {
		.md = md,
		.scope = scope,
		.cmd = cmd,
		.uid = cmd->actor.is_known ? &cmd->actor.uid : NULL,
		.cluster = { .type = ACL_CLUSTER, .name = ACL_CLUSTER_NAME, .uid = broker_uid },
		.ignores_others = ignores_others,
	};

	/* The audit record must name a user, and no other command may have an actor. */
	if (cmd->actor.is_known != metadata_is_audited(md, cmd))
		return false;
	switch (cmd->kind) {
	case METADATA_CREATE:
	case METADATA_CREATE_SET:
		return may_create(&p, ACL_TOPIC);
	case METADATA_GROUP_CREATE:
		return may_create(&p, ACL_GROUP);
	case METADATA_SUBJECT_CREATE:
		return may_create(&p, ACL_SUBJECT);
	case METADATA_RESTORE:
	case METADATA_GROUP_RESTORE:
	case METADATA_GROUP_PURGE:
		return may_use_trash(&p);
	case METADATA_TRASH:
	case METADATA_PURGE:
	case METADATA_DELETE:
	case METADATA_CONFIG:
	case METADATA_PERMS:
		return may_change_topic(&p);
	case METADATA_ERASE:
		return cmd->erasure.action == ERASURE_BEGIN && may_change_topic(&p);
	case METADATA_GROUP_CONFIG:
	case METADATA_GROUP_PERMS:
		return may_change_group(&p);
	case METADATA_ASSIGN: /* an empty one is host_propose_unique() */
		return !cmd->assign_cnt || may_administer(&p, ACL_ALTER);
	case METADATA_ELECT:
	case METADATA_ADD:
	case METADATA_DRAIN:
	case METADATA_REMOVE:
		return may_administer(&p, ACL_ALTER);
	case METADATA_BALANCE:
		return (cmd->action == BALANCE_START || cmd->action == BALANCE_CANCEL ||
			cmd->action == BALANCE_SHARD) &&
		       may_administer(&p, ACL_ALTER);
	case METADATA_OVERRIDES:
		if (cmd->override_mask & ~OVERRIDE_KAFKAS)
			return may_administer(&p, ACL_ALTER) &&
			       (!(cmd->override_mask & OVERRIDE_KAFKAS) ||
				may_administer(&p, ACL_ALTER_CONFIGS));
		return may_administer(&p, ACL_ALTER_CONFIGS);
	case METADATA_ACCESS:
		return p.uid && may_change_access(&p);
	case METADATA_AUDIT:
		return may_audit(&p);
	default:
		return metadata_kind_is_subject(cmd->kind) && may_change_subject(&p);
	}
}
