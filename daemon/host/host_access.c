/* Permission checks for the broker's modules. acls_decide() makes every decision. */
#include "daemon/host/host.h"
#include "fusefs/session.h"
#include "metadata/access/acls.h"
#include "metadata/access/users.h"

#include <stdio.h>
#include <unistd.h>

const struct access *host_access(const struct host *host)
{
	return metadata_access(metalog_state(host->meta));
}

bool host_ignores_others(const struct host *host)
{
	return !host->options->config.allows_everyone;
}

bool host_hides_topics(const struct host *host)
{
	return acls_cnt(host_access(host)) || host_ignores_others(host);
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

enum acl_verdict host_decide(const struct host *host, const struct identity *who,
			     const struct acl_object *on, enum acl_op op, unsigned want)
{
	struct acl_object effective = acl_effective(*on, host_ignores_others(host));

	if (is_outside_scope(host, who, on))
		return ACL_DENIED_BY_CERTIFICATE;
	return acls_decide(host_access(host), who, &effective, op, want);
}

bool host_allows(const struct host *host, const struct identity *who, const struct acl_object *on,
		 enum acl_op op, unsigned want)
{
	return acl_is_allowed(host_decide(host, who, on, op, want));
}

enum acl_verdict host_decide_caller(const struct host *host, const struct be_caller *c,
				    const struct acl_object *on, enum acl_op op, unsigned want)
{
	uint32_t unknown = IDENTITY_GROUPS_UNKNOWN;
	struct identity who = { .uid = c->uid, .gid = c->gid, .groups = &unknown, .group_cnt = 1 };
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
	uint32_t ignored = on->mode ^ acl_effective(*on, host_ignores_others(host)).mode;
	char who[88], what[180] = "this file", reason[80] = "an ACL denies it";

	if (user)
		snprintf(who, sizeof(who), "user %.64s (uid %u)", user->name, uid);
	else
		snprintf(who, sizeof(who), "uid %u", uid);
	if (on->type == ACL_CLUSTER)
		snprintf(what, sizeof(what), "the cluster");
	else if (on->type)
		snprintf(what, sizeof(what), "%s %.160s", acl_resource_name(on->type), on->name);
	if (verdict == ACL_DENIED_BY_CERTIFICATE)
		snprintf(reason, sizeof(reason),
			 "the mount's certificate does not list the uid or its gid");
	else if (verdict == ACL_DENIED_BY_MODE && on->type == ACL_CLUSTER)
		snprintf(reason, sizeof(reason), "only root and the broker's user have it");
	else if (verdict == ACL_DENIED_BY_MODE && want & MAY_OWN && uid != on->uid)
		snprintf(reason, sizeof(reason), "only the owner or root has it");
	else if (verdict == ACL_DENIED_BY_MODE && uid != on->uid && want && !(want & ~ignored))
		snprintf(reason, sizeof(reason),
			 "no ACL allows it, and allow.everyone.if.no.acl.found is false");
	else if (verdict == ACL_DENIED_BY_MODE)
		snprintf(reason, sizeof(reason),
			 "it needs an ACL, or %s%s%s in the mode %03o, owner %u:%u",
			 want & MAY_READ ? "r" : "", want & MAY_WRITE ? "w" : "",
			 want & MAY_SEARCH ? "x" : "", on->mode & 0777, on->uid, on->gid);
	snprintf(why->text, sizeof(why->text), "%s has no %s permission on %s: %s", who,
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
	const struct metadata_topic *t =
		metadata_find_topic_id(metalog_state(host->meta), cmd->topic_id);

	*ret = '\0';
	for (unsigned i = 0; i < cmd->change_cnt; i++) {
		const struct topic_change *c = &cmd->changes[i];

		if (c->setting == TOPIC_SCHEMA && !c->reset && c->text_len)
			snprintf(ret, TOPIC_NAME_MAX + 1, "%.*s", (int)c->text_len, c->text);
	}
	return *ret && !(t && t->own.schema && !strcmp(t->own.schema, ret));
}

int host_check_schema(const struct host *host, const struct be_caller *c,
		      const struct metadata_cmd *cmd, struct be_why *why)
{
	char name[TOPIC_NAME_MAX + 1];

	return host_new_schema(host, cmd, name)
		       ? host_check_caller(host, c, ACL_NEW(ACL_SUBJECT, name), ACL_READ, 0, why)
		       : 0;
}

struct acl_object host_cluster_object(const struct host *host)
{
	return (struct acl_object){ .type = ACL_CLUSTER,
				    .name = ACL_CLUSTER_NAME,
				    .uid = host->fs ? host->fs->uid : geteuid() };
}

bool host_allows_cluster(const struct host *host, const struct identity *who, enum acl_op op)
{
	struct acl_object on = host_cluster_object(host);

	return host_allows(host, who, &on, op, MAY_OWN);
}
