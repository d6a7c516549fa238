#include "raft/metadata/access/removed.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"

#include <errno.h>
#include <stdlib.h>

#define ENTRY_FIELDS (USER_HAS_UID | USER_HAS_GID | USER_HAS_GROUPS)

struct removed {
	struct access_user **v; /* owned; by uid, and then in the order of removal */
	uint32_t cnt, cap;
};

static const struct removed *table_of(const struct access *a)
{
	static const struct removed empty;

	return a->tables[ACCESS_REMOVED] ? a->tables[ACCESS_REMOVED] : &empty;
}

/* The number of entries with a lower uid. */
static uint32_t count_below(const struct removed *t, uint32_t uid)
{
	return ARRAY_SEARCH(i, 0, t->cnt, t->v[i]->uid < uid);
}

static void drop(struct removed *t, uint32_t idx)
{
	PRE(idx < t->cnt);
	free(t->v[idx]->groups);
	free(t->v[idx]);
	memmove(t->v + idx, t->v + idx + 1, (--t->cnt - idx) * sizeof(struct access_user *));
}

static bool is_same(const struct access_user *u, const struct user_change *c)
{
	return u->gid == c->gid && !strcmp(u->name, c->name) && u->group_cnt == c->group_cnt &&
	       (!u->group_cnt || !memcmp(u->groups, c->groups, u->group_cnt * sizeof(*u->groups)));
}

static struct access_user *entry_new(const struct user_change *c)
{
	struct access_user *u = fund_calloc(1, sizeof(*u) + strlen(c->name) + 1);

	memcpy(u->name, c->name, strlen(c->name) + 1);
	u->uid = c->uid;
	u->gid = c->gid;
	u->group_cnt = c->group_cnt;
	if (c->group_cnt)
		u->groups = memcpy(fund_calloc(c->group_cnt, sizeof(*u->groups)), c->groups,
				   c->group_cnt * sizeof(*u->groups));
	return u;
}

static void grow(struct removed *t)
{
	struct access_user **v;

	t->cap = MAX(2 * t->cap, 16U);
	v = fund_calloc(t->cap, sizeof(struct access_user *));
	if (t->cnt)
		memcpy(v, t->v, t->cnt * sizeof(struct access_user *));
	free(t->v);
	t->v = v;
}

static void add(struct removed *t, const struct user_change *c)
{
	uint32_t idx = count_below(t, c->uid);

	for (; idx < t->cnt && t->v[idx]->uid == c->uid; idx++)
		if (is_same(t->v[idx], c))
			return;
	if (t->cnt == t->cap)
		grow(t);
	ARRAY_OPEN_GAP(t->v, t->cnt, idx);
	t->v[idx] = entry_new(c);
	if (t->cnt > REMOVED_USERS_MAX)
		drop(t, count_below(t, ACCESS_UID_FIRST));
}

static void change_of(const struct access_user *u, struct user_change *ret)
{
	*ret = (struct user_change){ .type = USER_PUT,
				     .fields = ENTRY_FIELDS,
				     .uid = u->uid,
				     .gid = u->gid,
				     .group_cnt = u->group_cnt };
	memcpy(ret->name, u->name, strlen(u->name) + 1);
	for (uint32_t i = 0; i < u->group_cnt; i++)
		ret->groups[i] = u->groups[i];
}

static int check(const struct access *a, struct cursor changes, char ret_message[SENTENCE_MAX])
{
	uint32_t cnt = count_below(table_of(a), ACCESS_UID_FIRST);
	struct user_change c;

	for (; user_change_next(&changes, &c); cnt++)
		if (c.type != USER_REMOVE && (c.type != USER_PUT || c.fields != ENTRY_FIELDS))
			return -EBADMSG;
	if (changes.err || cnt <= REMOVED_USERS_MAX)
		return changes.err;
	return sentence_fail(
		ret_message, -ENOSPC,
		"the limit of %u removed users is reached; remove the credentials instead",
		REMOVED_USERS_MAX);
}

static void apply(struct access *a, struct cursor changes)
{
	struct user_change c;

	if (!a->tables[ACCESS_REMOVED])
		a->tables[ACCESS_REMOVED] = fund_calloc(1, sizeof(struct removed));
	while (user_change_next(&changes, &c)) {
		const struct access_user *u = access_user_find(a, c.name);

		if (c.type == USER_REMOVE && u)
			change_of(u, &c);
		if (c.type == USER_PUT)
			add(a->tables[ACCESS_REMOVED], &c);
	}
}

static void encode(const struct access *a, struct buf *out)
{
	const struct access_user *u;
	struct user_change c;

	for (uint32_t i = 0; (u = removed_user_at(a, i)); i++) {
		change_of(u, &c);
		user_change_encode(&c, out);
	}
}

/* The section of the users describes the removal. */
static void describe(struct cursor changes, struct buf *out)
{
}

static void table_free(void *table)
{
	struct removed *t = table;

	if (!t)
		return;
	while (t->cnt)
		drop(t, t->cnt - 1);
	free(t->v);
	free(t);
}

const struct access_table_ops removed_users_ops = {
	.name = "removed",
	.check = check,
	.apply = apply,
	.encode = encode,
	.describe = describe,
	.free = table_free,
};

const struct access_user *removed_user_at(const struct access *a, uint32_t idx)
{
	return idx < table_of(a)->cnt ? table_of(a)->v[idx] : NULL;
}

const struct access_user *removed_user_find(const struct access *a, uint32_t uid, uint32_t idx)
{
	const struct access_user *u = removed_user_at(a, count_below(table_of(a), uid) + idx);

	return u && u->uid == uid ? u : NULL;
}

void removed_users_forget(struct access *a, uint32_t uid)
{
	while (removed_user_find(a, uid, 0))
		drop(a->tables[ACCESS_REMOVED], count_below(table_of(a), uid));
}
