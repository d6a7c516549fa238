/* Finds or creates a group's dead-letter topic, and adapts it to the topics that it receives. */
#include "daemon/coordinators/groups/coordinator_impl.h"

#include "raft/metadata/access/copies.h"
#include "raft/metadata/access/users.h"

#include <errno.h>
#include <stdio.h>

/* The time between two attempts to enable tiered storage for a dead-letter topic. */
#define TIERING_RETRY_MS 10000
/* Dead letters should reach the store before a snapshot has the offsets after them. */
#define UPLOAD_INTERVAL_MS 1000

/*
 * A restore brings back the group's offsets, so a dead letter that was not uploaded would be lost.
 * The dead-letter topic therefore inherits tiered storage, unless it has its own setting. A failure
 * does not hold up the dead letter.
 */
static void inherit_tiering(struct host *host, struct coord_group *g, const struct be_topic *from,
			    const struct be_topic *to)
{
	const struct metadata *md = host_metadata(host);
	const struct metadata_topic *source = metadata_find_topic_id(md, from->id);
	const struct metadata_topic *dlq = metadata_find_topic_id(md, to->id);
	struct be_caller owner = { .uid = g->be.uid, .gid = g->be.gid };
	struct be_why why = { 0 };
	char path[GROUP_NAME_MAX + 16], text[512];
	struct metadata_cmd cmd;
	int r;

	if (!source || !dlq || metadata_tier_use(md, source) != TIER_USED ||
	    (dlq->remote && dlq->own.upload_interval_ms && metadata_tiers_by_default(md)) ||
	    dlq->own.set[TOPIC_REMOTE_STORAGE] || host->mono_us / 1000 < g->dlq_tiering_ms)
		return;
	g->dlq_tiering_ms = host->mono_us / 1000 + TIERING_RETRY_MS;
	cmd = (struct metadata_cmd){ .kind = METADATA_CONFIG,
				     .actor = metadata_actor_of(owner.uid),
				     .changes = { { .setting = TOPIC_REMOTE_STORAGE, .num = 1 } },
				     .change_cnt = !metadata_tiers_by_default(md) };
	memcpy(cmd.topic_id, to->id, sizeof(cmd.topic_id));
	if (!dlq->own.upload_interval_ms)
		cmd.changes[cmd.change_cnt++] =
			(struct setting_change){ .setting = TOPIC_UPLOAD_INTERVAL_MS,
						 .num = UPLOAD_INTERVAL_MS };
	r = host_check_caller(host, &owner, ACL_OBJECT(ACL_TOPIC, to), ACL_ALTER_CONFIGS, MAY_OWN,
			      &why);
	if (!r)
		r = host->ops->propose(host, &cmd, NULL, &why);
	if (!r || r == -EINPROGRESS)
		return;
	snprintf(path, sizeof(path), "groups/%s", g->be.name);
	snprintf(text, sizeof(text),
		 "cannot set remote.storage.enable for %.128s, so a restore would lack its dead "
		 "letters: %.250s",
		 to->name, *why.text ? why.text : log_errno_name(r));
	LOG_AT(LOG_WARN, g->be.name, 0, "%s", text);
	host->ops->note(host, r, owner.uid, path, text);
}

/*
 * Removes from a dead-letter topic's mode the readers that `from` may not have. Fails with -EACCES
 * if no mode can exclude a user who is denied `from`.
 */
static int limit_readers(const struct host *host, const struct be_topic *from,
			 struct acl_object *dlq, struct be_why *why)
{
	const char *principal = "";
	enum acl_escape escape =
		acls_find_escape(host_access(host), from->name, dlq->name, &principal);

	if (escape == ESCAPE_BY_RULE)
		return why_fail(
			why, -EACCES,
			"%.80s may not read topic %.100s, but an ACL could let it read the dead "
			"letter: add the deny rule for topic %.100s too",
			principal, from->name, dlq->name);
	if (escape || (from->mode & 0050) != 0050)
		dlq->mode &= ~0044U;
	else if ((from->mode & 0005) != 0005)
		dlq->mode &= dlq->gid == from->gid ? ~0004U : ~0044U;
	return 0;
}

/* A dead-letter topic can receive the records of several topics, so each one may restrict it. If a
 * user has changed its permissions, or another user owns it, that choice stays. */
static int restrict_existing(struct host *host, struct coord_group *g, const struct be_topic *from,
			     const struct be_topic *to, struct be_why *why)
{
	const struct metadata_topic *t = metadata_find_topic_id(host_metadata(host), to->id);
	struct acl_object dlq = *ACL_OBJECT(ACL_TOPIC, to);
	struct metadata_cmd cmd;
	int r;

	if (!t || to == from || t->uid != g->be.uid ||
	    !perms_are_derived(t->created_ms, t->perms_ms))
		return 0;
	r = limit_readers(host, from, &dlq, why);
	if (r || dlq.mode == to->mode)
		return r;
	if (g->asked_for_dlq)
		return -EINPROGRESS;
	cmd = (struct metadata_cmd){ .kind = METADATA_PERMS,
				     .actor = metadata_actor_of(t->uid),
				     .perms_mask = METADATA_MODE,
				     .mode = (uint16_t)dlq.mode,
				     .link.is_own = true };
	memcpy(cmd.topic_id, t->id, sizeof(cmd.topic_id));
	r = host->ops->propose(host, &cmd, NULL, why);
	g->asked_for_dlq = r == -EINPROGRESS;
	return r;
}

/* Checks an owner, who makes no request. An owner that can log in counts as a login. */
static int check_owner(const struct host *host, uint32_t uid, uint32_t gid,
		       const struct acl_object *on, enum acl_op op, unsigned want,
		       struct be_why *why)
{
	uint32_t login = IDENTITY_LOGIN;
	const struct identity who = { uid, gid, &login,
				      access_user_find_uid(host_access(host), uid) != NULL };

	return host_check(host, &who, on, op, want, why);
}

/* Anyone can create a topic with the default name, and its owner can read it whatever its mode. */
static int check_foreign(const struct host *host, const struct metadata_group *g,
			 const struct be_topic *from, const struct be_topic *to, struct be_why *why)
{
	if (to->uid == g->uid || g->own.set[GROUP_DLQ] ||
	    to->uid == host_cluster_object(host).uid ||
	    !check_owner(host, to->uid, to->gid, ACL_OBJECT(ACL_TOPIC, from), ACL_READ,
			 MAY_READ | MAY_SEARCH, why))
		return 0;
	return why_fail(
		why, -EACCES,
		"topic %.120s belongs to uid %u, who may not read %.120s: change its owner, "
		"or name a topic in the group's dlq",
		to->name, to->uid, from->name);
}

int letter_topic(struct coordinator *c, struct coord_group *g, const struct be_topic *from,
		 struct be_topic **ret, struct be_why *why)
{
	const struct metadata_group *mg = metadata_find_group_id(host_metadata(c->host), g->be.id);
	struct be_caller owner = { .uid = g->be.uid, .gid = g->be.gid };
	struct be_why denial;
	char name[TOPIC_NAME_MAX + 1], sentence[SENTENCE_MAX] = "";
	struct acl_object dlq = { ACL_TOPIC, name, g->be.uid, g->be.gid, g->be.mode & 0777, NULL };
	int r;

	if (!mg)
		return -ESTALE;
	r = group_config_dlq(&mg->own, g->be.name, name, sentence);
	if (r)
		return why_fail(why, r, "%s", sentence);
	*ret = host_topic_find(c->host, name);
	/* The broker writes in the owner's name, or whoever makes a group could write anywhere. */
	r = *ret ? coord_check_caller(c, &owner, *ret, ACL_WRITE, &denial)
		 : check_owner(c->host, owner.uid, owner.gid, ACL_NEW(ACL_TOPIC, name), ACL_CREATE,
			       0, &denial);
	/* The owner has chosen where the copy goes. */
	if (!r)
		r = host_check_caller(c->host, &owner, ACL_OBJECT(ACL_TOPIC, from), ACL_READ, 0,
				      &denial);
	if (r)
		return why_fail(why, r, "the group's owner cannot write the dead letter: %.340s",
				denial.text);
	if (*ret) {
		r = check_foreign(c->host, mg, from, *ret, why)
			    ?: restrict_existing(c->host, g, from, *ret, why);
		if (!r)
			inherit_tiering(c->host, g, from, *ret);
		return r;
	}
	g->dlq_tiering_ms = 0;
	if (g->asked_for_dlq)
		return -EINPROGRESS;
	r = limit_readers(c->host, from, &dlq, why)
		    ?: c->host->ops->dlq_create(c->host, name, &owner, dlq.mode, why);
	g->asked_for_dlq = r == -EINPROGRESS;
	return r;
}
