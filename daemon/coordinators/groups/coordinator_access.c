/*
 * Who may join a group, and what its members may read: owners and modes of directories
 * (docs/guides/consumer-groups.md), by the credentials that a process had when it opened its file.
 *
 * A member is assigned only what it may read, or its partitions would be read by nobody. So the
 * group is told what each member may when the member comes or subscribes anew, when a topic is
 * made, and when the owner or the mode of one changes.
 */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "daemon/coordinators/core/request.h"
#include "lib/base/identity.h"

#include <errno.h>

static int reject_internal(const struct be_topic *t, enum acl_op op, struct be_why *why)
{
	return why_fail(why, -EACCES, "a group cannot %s the internal topic %s", acl_op_name(op),
			t->name);
}

int coord_check_topic(const struct coordinator *c, const struct identity *who,
		      const struct be_topic *t, struct be_why *why)
{
	if (topic_is_consumable(t))
		return host_check(c->host, who, ACL_OBJECT(ACL_TOPIC, t), ACL_READ, MAY_READ, why);
	return reject_internal(t, ACL_READ, why);
}

int coord_check_caller(const struct coordinator *c, const struct be_caller *caller,
		       const struct be_topic *t, enum acl_op op, struct be_why *why)
{
	if (op == ACL_READ ? !topic_is_consumable(t) : t->internal)
		return reject_internal(t, op, why);
	return host_check_caller(c->host, caller, ACL_OBJECT(ACL_TOPIC, t), op,
				 op == ACL_READ ? MAY_READ : MAY_WRITE, why);
}

int access_dlq(struct coordinator *c, const struct be_group *g, const struct be_caller *caller,
	       const struct metadata_cmd *cmd, struct be_why *why)
{
	char name[TOPIC_NAME_MAX + 1];
	struct acl_object on;

	if (caller->uid == g->uid ||
	    !metadata_new_dlq(host_metadata(c->host), g->id, cmd, name, &on))
		return 0;
	return host_check_caller(c->host, caller, &on, ACL_WRITE, MAY_WRITE, why);
}

int access_offsets(struct coordinator *c, const struct be_caller *caller, const struct be_topic *t,
		   const struct be_topic **checked, struct be_why *why)
{
	/* The lag of an offset would show a login the end of a topic that is hidden from it. */
	if (caller && t != *checked &&
	    host_check_caller(c->host, caller, ACL_OBJECT(ACL_TOPIC, t), ACL_READ,
			      host_confines_caller(c->host, caller) ? MAY_READ : 0, why))
		return -EACCES;
	*checked = t;
	return 0;
}

int coordinator_permit_offsets(struct coordinator *c, const struct be_caller *caller,
			       const char *text, size_t len, struct be_why *why)
{
	const struct be_topic *checked = NULL;
	char message[REQUEST_SENTENCE_LEN];
	struct request_lines lines;
	struct commit_line l;
	int r = 0;

	request_lines_init(&lines, text, len);
	while (!r && commit_line_next(&lines, &l, message) > 0) {
		const struct be_topic *t = host_topic_find(c->host, l.topic);

		r = t ? access_offsets(c, caller, t, &checked, why) : 0;
	}
	return r;
}

static struct identity identity_of(const struct be_member *m)
{
	return (struct identity){ m->caller.uid, m->caller.gid, m->gids, m->gid_cnt };
}

int access_group(const struct coordinator *c, const struct be_member *m, struct be_why *why)
{
	struct identity who = identity_of(m);

	return host_check(c->host, &who, ACL_OBJECT(ACL_GROUP, &m->g->be), ACL_READ,
			  MAY_READ | MAY_WRITE, why);
}

int access_topic(const struct coordinator *c, const struct be_member *m, const struct be_topic *t,
		 struct be_why *why)
{
	struct identity who = identity_of(m);

	/* A member stays after a chmod of its group, but gets nothing once a rule denies that. */
	return host_check(c->host, &who, ACL_OBJECT(ACL_GROUP, &m->g->be), ACL_READ, 0, why)
		       ?: coord_check_topic(c, &who, t, why);
}

static void tell(struct coordinator *c, struct be_member *m, const struct be_topic *t)
{
	struct be_why why;
	bool is_barred = !topic_is_gone(t) && access_topic(c, m, t, &why);

	/* The members of a queue are assigned nothing. */
	group_on_access(m->g->core, m->slot, t->name, !is_barred && !m->g->be.is_queue);
	if (!m->is_stream || m->is_barred == is_barred)
		return;
	/* Whoever waits for a topic that it may not read waits for ever: it is told. */
	m->is_barred = is_barred;
	c->host->mount->on_member(c->host, m->owner);
}

void access_on_member(struct coordinator *c, struct be_member *m)
{
	const char *name;

	for (uint32_t i = 0; (name = group_topic_at(m->g->core, m->slot, i)); i++) {
		struct be_topic *t = host_topic_find(c->host, name);

		if (t)
			tell(c, m, t);
	}
}

void access_on_topic(struct coordinator *c, struct coord_group *g, const struct be_topic *t)
{
	LIST_FOREACH_SAFE(pos, tmp, &g->members) {
		struct be_member *m = LIST_ENTRY(pos, struct be_member, link);

		if (m->slot != GROUP_NONE && group_subscribes(g->core, m->slot, t->name))
			tell(c, m, t);
	}
	g->kafka.roster.needs_access |= g->kafka.roster.cnt && group_wants(g->core, t->name);
	if (group_is_unsettled(g->core) || g->kafka.roster.needs_access)
		coord_touch(c, g);
}

void access_on_rules(struct coordinator *c, struct coord_group *g)
{
	if (list_is_empty(&g->members) && !g->kafka.roster.cnt)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &g->members) {
		struct be_member *m = LIST_ENTRY(pos, struct be_member, link);

		if (m->slot != GROUP_NONE)
			access_on_member(c, m);
	}
	g->kafka.roster.needs_access |= g->kafka.roster.cnt > 0;
	if (group_is_unsettled(g->core) || g->kafka.roster.needs_access)
		coord_touch(c, g);
}
