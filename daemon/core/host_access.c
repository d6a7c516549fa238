/* Permission checks for the broker's modules. acls_decide() makes every decision. */
#include "daemon/core/host.h"
#include "raft/metadata/access/acls.h"
#include "raft/metadata/access/users.h"

#include <stdio.h>
#include <unistd.h>

const struct access *host_access(const struct host *host)
{
	return metadata_access(host_metadata(host));
}

bool host_ignores_others(const struct host *host)
{
	return !host->config.allows_everyone;
}

bool host_hides_topics(const struct host *host, const struct identity *who)
{
	return acls_cnt(host_access(host)) || host_ignores_others(host) || host_confines(host, who);
}

/* Root and the broker's user can read the data directory anyway. */
static bool confines_login(const struct host *host, uint32_t uid)
{
	return uid && metadata_login_access(host_metadata(host)) == LOGINS_PRIVATE &&
	       uid != host_cluster_object(host).uid;
}

bool host_confines(const struct host *host, const struct identity *who)
{
	return identity_is_in_group(who, IDENTITY_LOGIN) && confines_login(host, who->uid);
}

bool host_confines_caller(const struct host *host, const struct be_caller *c)
{
	return confines_login(host, c->uid) && session_is_login(c->pid);
}

/* A restricted mount rejects other users before a broker has to. Operations on the cluster are left
 * to the controller, because some of them, such as a reload, concern only this process. */
static bool is_outside_scope(const struct host *host, const struct identity *who,
			     const struct acl_object *on)
{
	const struct id_scope *scope = host->cluster ? host->ops->scope(host) : NULL;

	if (who->uid == ID_NO_USER)
		return true;
	return scope && on->type && on->type != ACL_CLUSTER &&
	       (!id_list_has(&scope->uids, who->uid) || !id_scope_has_group(scope, who->gid));
}

static enum acl_verdict host_decide(const struct host *host, const struct identity *who,
				    const struct acl_object *on, enum acl_op op, unsigned want)
{
	bool is_confined = on->type && on->type != ACL_CLUSTER && host_confines(host, who);
	struct acl_object effective = acl_effective(*on, is_confined || host_ignores_others(host));
	struct acl_object cluster;
	enum acl_verdict verdict;

	if (is_outside_scope(host, who, on))
		return ACL_DENIED_BY_CERTIFICATE;
	verdict = acls_decide(host_access(host), who, &effective, op, want);
	/* The creator becomes the owner, and could read what the others write. */
	if (is_confined && op == ACL_CREATE && verdict == ACL_ALLOWED_BY_MODE &&
	    acls_reserve_for_others(host_access(host), who, on))
		return ACL_DENIED_BY_MODE;
	if (!is_confined || verdict != ACL_DENIED_BY_MODE ||
	    (op != ACL_DESCRIBE && op != ACL_DESCRIBE_CONFIGS))
		return verdict;
	/* For monitoring, `describe` on the cluster acts like `describe` on every object. */
	cluster = host_cluster_object(host);
	return acl_is_allowed(acls_decide(host_access(host), who, &cluster, ACL_DESCRIBE, MAY_OWN))
		       ? ACL_ALLOWED_BY_RULE
		       : verdict;
}

bool host_allows(const struct host *host, const struct identity *who, const struct acl_object *on,
		 enum acl_op op, unsigned want)
{
	return acl_is_allowed(host_decide(host, who, on, op, want));
}

bool host_shows_offsets(const struct host *host, const struct identity *who,
			const struct be_topic *t)
{
	return !who || !host_confines(host, who) ||
	       host_allows(host, who, ACL_OBJECT(ACL_TOPIC, t), ACL_DESCRIBE, MAY_SEARCH);
}

enum acl_verdict host_decide_caller(const struct host *host, const struct be_caller *c,
				    const struct acl_object *on, enum acl_op op, unsigned want)
{
	const bool is_login_relevant =
		on->type && (op == ACL_CREATE || (c->uid != on->uid && on->mode & 07 && want));
	uint32_t unknown[] = { IDENTITY_GROUPS_UNKNOWN, IDENTITY_LOGIN };
	struct identity who = { .uid = c->uid,
				.gid = c->gid,
				.groups = unknown,
				.group_cnt = is_login_relevant && host_confines_caller(host, c)
						     ? 2
						     : 1 };
	/* Reading the groups from /proc is slow, and most requests are allowed with any groups. */
	enum acl_verdict verdict = host_decide(host, &who, on, op, want);

	if (acl_is_allowed(verdict) || session_groups(c->pid, &who.groups, &who.group_cnt))
		return verdict;
	verdict = host_decide(host, &who, on, op, want);
	identity_fini(&who);
	return verdict;
}

void host_explain(const struct host *host, uint32_t uid, const struct acl_object *on,
		  enum acl_op op, unsigned want, enum acl_verdict verdict, struct be_why *why)
{
	const struct access_user *user = access_user_find_uid(host_access(host), uid);
	uint32_t other_bits = on->mode ^ acl_effective(*on, true).mode;
	bool has_other_bits =
		verdict == ACL_DENIED_BY_MODE && uid != on->uid && want && !(want & ~other_bits);
	char who[88], what[180] = "this file", reason[160] = "an ACL denies it";
	char name[65];

	if (user)
		snprintf(who, sizeof(who), "user %.64s (uid %u)", user->name, uid);
	else
		snprintf(who, sizeof(who), "uid %u", uid);
	if (user)
		snprintf(name, sizeof(name), "%.64s", user->name);
	else
		snprintf(name, sizeof(name), "%u", uid);
	if (on->type == ACL_CLUSTER)
		snprintf(what, sizeof(what), "the cluster");
	else if (on->type)
		snprintf(what, sizeof(what), "%s %.160s", acl_resource_name(on->type), on->name);
	if (verdict == ACL_DENIED_BY_CERTIFICATE)
		snprintf(reason, sizeof(reason),
			 "the mount's certificate does not list the uid or its gid");
	else if (verdict == ACL_DENIED_BY_MODE && op == ACL_CREATE && on->type != ACL_CLUSTER)
		snprintf(reason, sizeof(reason),
			 "an ACL reserves the name for other users, so a login needs its own ACL");
	else if (verdict == ACL_DENIED_BY_MODE && on->type == ACL_CLUSTER && op != ACL_ALL)
		snprintf(reason, sizeof(reason),
			 "only root and the broker's user have it without the ACL `allow User:%s "
			 "%s cluster`",
			 name, acl_op_name(op));
	else if (verdict == ACL_DENIED_BY_MODE && on->type == ACL_CLUSTER)
		snprintf(reason, sizeof(reason), "only root and the broker's user have it");
	else if (verdict == ACL_DENIED_BY_MODE && want & MAY_OWN && uid != on->uid)
		snprintf(reason, sizeof(reason), "only the owner or root has it without an ACL");
	else if (has_other_bits && host_ignores_others(host))
		snprintf(reason, sizeof(reason),
			 "no ACL allows it, and allow.everyone.if.no.acl.found is false");
	else if (has_other_bits && (on->mode >> 3 & want) == want && confines_login(host, uid))
		snprintf(reason, sizeof(reason),
			 "a login needs an ACL in cluster/acls, or the group %u", on->gid);
	/* The bits for others would grant a login nothing. */
	else if (verdict == ACL_DENIED_BY_MODE && on->type && uid != on->uid &&
		 confines_login(host, uid))
		snprintf(reason, sizeof(reason),
			 "it needs an ACL in cluster/acls, or the group %u with %s%s%s in the "
			 "group's bits of the mode %03o, owner %u:%u",
			 on->gid, want & MAY_READ ? "r" : "", want & MAY_WRITE ? "w" : "",
			 want & MAY_SEARCH ? "x" : "", on->mode & 0777, on->uid, on->gid);
	else if (verdict == ACL_DENIED_BY_MODE)
		snprintf(reason, sizeof(reason),
			 "it needs an ACL, or %s%s%s in the mode %03o, owner %u:%u",
			 want & MAY_READ ? "r" : "", want & MAY_WRITE ? "w" : "",
			 want & MAY_SEARCH ? "x" : "", on->mode & 0777, on->uid, on->gid);
	snprintf(why->text, sizeof(why->text), "%s has no %s permission on %.110s: %s", who,
		 op == ACL_ALL ? "chmod or chown" : acl_op_name(op), what, reason);
}

int host_check(const struct host *host, const struct identity *who, const struct acl_object *on,
	       enum acl_op op, unsigned want, struct be_why *why)
{
	enum acl_verdict verdict = host_decide(host, who, on, op, want);

	if (acl_is_allowed(verdict))
		return 0;
	host_explain(host, who->uid, on, op, want, verdict, why);
	return -EACCES;
}

int host_check_caller(const struct host *host, const struct be_caller *c,
		      const struct acl_object *on, enum acl_op op, unsigned want,
		      struct be_why *why)
{
	enum acl_verdict verdict = host_decide_caller(host, c, on, op, want);

	if (acl_is_allowed(verdict))
		return 0;
	host_explain(host, c->uid, on, op, want, verdict, why);
	return -EACCES;
}

int host_check_client(struct host *host, const struct identity *who, const struct acl_object *on,
		      enum acl_op op, unsigned want, struct be_why *why)
{
	char path[TOPIC_NAME_MAX + 32] = "cluster";
	int r = host_check(host, who, on, op, want, why);

	if (!r)
		return 0;
	if (on->type != ACL_CLUSTER)
		snprintf(path, sizeof(path), "%s/%s",
			 on->type == ACL_TOPIC	   ? "topics"
			 : on->type == ACL_GROUP   ? "groups"
			 : on->type == ACL_SUBJECT ? "schemas"
						   : "transactions",
			 on->name);
	host->ops->note(host, r, who->uid, path, why->text);
	return r;
}

uint32_t host_team_of(const struct host *host, const struct be_caller *c, enum acl_resource type,
		      const char *name)
{
	struct identity who = { .uid = c->uid, .gid = c->gid };
	uint32_t gid;

	if (!acls_cnt(host_access(host)) || session_groups(c->pid, &who.groups, &who.group_cnt))
		return c->gid;
	gid = acls_team(host_access(host), &who, type, name);
	identity_fini(&who);
	return gid;
}

bool host_new_schema(const struct host *host, const struct metadata_cmd *cmd,
		     char ret[TOPIC_NAME_MAX + 1])
{
	const struct metadata_topic *t = metadata_find_topic_id(host_metadata(host), cmd->topic_id);

	*ret = '\0';
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct setting_change *c = &cmd->changes[i];

		if (c->setting == TOPIC_SCHEMA && !c->reset && c->text_len)
			snprintf(ret, TOPIC_NAME_MAX + 1, "%.*s", (int)c->text_len, c->text);
	}
	return *ret && !(t && t->own.schema && !strcmp(t->own.schema, ret));
}

unsigned host_schema_needs(const struct host *host, bool is_confined, const char *name,
			   struct acl_object *ret)
{
	const struct metadata_subject *s =
		is_confined ? metadata_find_subject(host_metadata(host), name) : NULL;

	*ret = s ? *ACL_OBJECT(ACL_SUBJECT, s) : *ACL_NEW(ACL_SUBJECT, name);
	return s ? MAY_READ : 0;
}

int host_check_schema(const struct host *host, const struct be_caller *c,
		      const struct metadata_cmd *cmd, struct be_why *why)
{
	char name[TOPIC_NAME_MAX + 1];
	struct acl_object subject;
	unsigned want;

	if (!host_new_schema(host, cmd, name))
		return 0;
	want = host_schema_needs(host, host_confines_caller(host, c), name, &subject);
	return host_check_caller(host, c, &subject, ACL_READ, want, why);
}

struct acl_object host_cluster_object(const struct host *host)
{
	return (struct acl_object){ .type = ACL_CLUSTER,
				    .name = ACL_CLUSTER_NAME,
				    .uid = geteuid() };
}

bool host_allows_cluster(const struct host *host, const struct identity *who, enum acl_op op)
{
	struct acl_object on = host_cluster_object(host);

	return host_allows(host, who, &on, op, MAY_OWN);
}
