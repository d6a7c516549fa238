/*
 * A decision tells users apart only by root, the object's owner, the users table and the principals
 * of the object's rules. One uid that is none of these therefore represents all the others. The
 * same holds for groups.
 */
#include "raft/metadata/access/scope.h"

#include "raft/metadata/access/acls.h"
#include "raft/metadata/access/acls_impl.h"
#include "raft/metadata/access/removed.h"
#include "raft/metadata/access/users.h"

#include <stdlib.h>

struct search {
	const struct access *a;
	const struct id_scope *scope;
	const struct acl_object *on;
	enum acl_op op;
	unsigned want;
	struct buf uids, gids; /* the uint32_t IDs that the decision can tell apart */
};

static void add_id(struct buf *ids, const struct id_list *list, uint32_t id)
{
	if (id_list_has(list, id))
		buf_put(ids, &id, sizeof(id));
}

/* Users with a name are in the table, which is searched anyway. */
static bool add_principal(void *ctx, const char *principal, uint32_t bits)
{
	struct search *s = ctx;
	char *end;
	uint32_t id = (uint32_t)strtoul(strchr(principal, ':') + 1, &end, 10);

	if (!*end && *principal == 'U')
		add_id(&s->uids, &s->scope->uids, id);
	else if (!*end)
		add_id(&s->gids, &s->scope->gids, id);
	return false;
}

static bool allows(const struct search *s, const struct identity *who)
{
	return acl_is_allowed(acls_decide(s->a, who, s->on, s->op, s->want));
}

/* Tries all groups that matter, each of them alone, and none. A group can also cause a denial. */
static bool allows_uid(const struct search *s, uint32_t uid)
{
	uint32_t *gids = (uint32_t *)s->gids.data, cnt = (uint32_t)(s->gids.len / sizeof(*gids));
	struct identity who = { .uid = uid, .gid = ID_NO_GROUP, .groups = gids, .group_cnt = cnt };

	if (!id_list_has(&s->scope->uids, uid))
		return false;
	if (cnt > 1 && allows(s, &who))
		return true;
	who.group_cnt = 0;
	for (uint32_t i = 0; i < cnt; i++) {
		who.gid = gids[i];
		if (allows(s, &who))
			return true;
	}
	who.gid = ID_NO_GROUP;
	return allows(s, &who);
}

/* Of any n + 1 uids that are not in the table, one is none of the n that matter. */
static bool allows_stranger(const struct search *s)
{
	size_t left = s->uids.len / sizeof(uint32_t) + 1;

	for (uint32_t i = 0; i < s->scope->uids.cnt; i++) {
		const struct id_range *r = &s->scope->uids.v[i];

		for (uint32_t uid = r->first; left && uid <= r->last; uid++) {
			if (access_user_find_uid(s->a, uid) || removed_user_find(s->a, uid, 0))
				continue;
			if (allows_uid(s, uid))
				return true;
			left--;
		}
	}
	return false;
}

static bool allows_any(const struct search *s)
{
	const struct access_user *user;

	for (size_t pos = 0; pos < s->uids.len; pos += sizeof(uint32_t))
		if (allows_uid(s, le32_load(s->uids.data + pos)))
			return true;
	for (uint32_t i = 0; (user = access_user_at(s->a, i)); i++)
		if (allows_uid(s, user->uid))
			return true;
	for (uint32_t i = 0; (user = removed_user_at(s->a, i)); i++)
		if (allows_uid(s, user->uid))
			return true;
	return allows_stranger(s);
}

bool scope_allows(const struct access *a, const struct id_scope *scope, const uint32_t *uid,
		  const struct acl_object *on, enum acl_op op, unsigned want)
{
	struct search s = { .a = a, .scope = scope, .on = on, .op = op, .want = want };
	bool is_allowed;

	add_id(&s.uids, &scope->uids, 0);
	add_id(&s.uids, &scope->uids, on->uid);
	add_id(&s.gids, &scope->gids, on->gid);
	acls_find_grant(a, on, add_principal, &s);
	if (op == ACL_CREATE)
		acls_find_grant(a, ACL_NEW(ACL_CLUSTER, ACL_CLUSTER_NAME), add_principal, &s);
	is_allowed = !s.uids.err && !s.gids.err && (uid ? allows_uid(&s, *uid) : allows_any(&s));
	buf_fini(&s.uids);
	buf_fini(&s.gids);
	return is_allowed;
}
