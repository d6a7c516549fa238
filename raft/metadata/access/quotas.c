#include "raft/metadata/access/quotas.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"
#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"
#include "raft/metadata/access/removed.h"
#include "raft/metadata/access/users.h"

#include <errno.h>
#include <stdlib.h>

/* The keys that brokers before wire version 9 know. Removing exactly these is how all versions
 * encode the removal of a whole entry. */
#define FIRST_KEYS ((1U << QUOTA_GROUPS) - 1)

static_assert(QUOTA_KEY_CNT <= 8, "a set of keys is stored in a byte");

struct quota_entry {
	struct quota quota;
	char names[];
};

struct quotas {
	struct quota_entry **v; /* owned; sorted by entity */
	uint32_t cnt, cap;
};

/* ---- Changes ---- */

static bool is_printable(struct word w)
{
	for (size_t i = 0; i < w.len; i++)
		if ((uint8_t)w.text[i] < ' ' || w.text[i] == 0x7f)
			return false;
	return utf8_is_valid(w.text, w.len);
}

/* Whether the name is a number that no uid is printed as, and so could never match. */
static bool is_bad_uid(struct word w)
{
	uint64_t uid;
	int err = word_parse_uint(w, UINT32_MAX - 1, &uid);

	return err == -ERANGE || (!err && w.len > 1 && *w.text == '0');
}

static int check_entity(const struct quota_name *entity, char ret_message[SENTENCE_MAX])
{
	if (!entity[QUOTA_USER].scope && !entity[QUOTA_CLIENT].scope)
		return sentence_refuse(ret_message, "a quota requires a user or a client-id");
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		struct word name = entity[d].name;

		if (entity[d].scope == QUOTA_NAMED &&
		    (!name.len || name.len > QUOTA_NAME_MAX || !is_printable(name)))
			return sentence_refuse(
				ret_message,
				"a %s must be 1 to %u bytes of UTF-8 without control characters",
				quota_dimension_name(d), QUOTA_NAME_MAX);
	}
	if (is_bad_uid(entity[QUOTA_USER].name))
		return sentence_refuse(ret_message,
				       "a uid must be below %u, and have no leading zero",
				       UINT32_MAX);
	return 0;
}

int quota_check(const struct quota *q, char ret_message[SENTENCE_MAX])
{
	if (check_entity(q->entity, ret_message))
		return -EINVAL;
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++) {
		if (!(q->set >> key & 1))
			continue;
		if (q->values[key] > INT64_MAX || (quota_is_rate(key) && !q->values[key]))
			return sentence_refuse(ret_message, "%s must be from %d to %lld",
					       quota_key_name(key), quota_is_rate(key),
					       (long long)INT64_MAX);
		if (!quota_is_rate(key) && q->entity[QUOTA_CLIENT].scope)
			return sentence_refuse(ret_message,
					       "%s applies to users, and cannot have a client-id",
					       quota_key_name(key));
	}
	return 0;
}

static void put_change(struct buf *out, const struct quota *q, unsigned set, unsigned removed)
{
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		buf_put_u8(out, (uint8_t)q->entity[d].scope);
		if (q->entity[d].scope != QUOTA_NAMED)
			continue;
		PRE(q->entity[d].name.len <= QUOTA_NAME_MAX);
		buf_put_u8(out, (uint8_t)q->entity[d].name.len);
		buf_put(out, q->entity[d].name.text, q->entity[d].name.len);
	}
	buf_put_u8(out, (uint8_t)set);
	buf_put_u8(out, (uint8_t)removed);
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++)
		if (set >> key & 1)
			buf_put_le64(out, q->values[key]);
}

void quota_put_change(struct buf *out, const struct quota *q)
{
	if (!q->set && q->removed == FIRST_KEYS) {
		put_change(out, q, 0, 1U);
		put_change(out, q, 0, FIRST_KEYS & ~1U);
	} else {
		put_change(out, q, q->set, q->removed == QUOTA_ALL_KEYS ? FIRST_KEYS : q->removed);
	}
}

/* Returns false at the end, or with an error in the cursor. */
static bool next_change(struct cursor *c, struct quota *ret)
{
	struct quota q = { 0 };

	if (!cur_left(c))
		return false;
	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		uint8_t scope = cur_get_u8(c);

		if (scope > QUOTA_NAMED)
			c->err = -EBADMSG;
		else
			q.entity[d].scope = scope;
		if (scope != QUOTA_NAMED)
			continue;
		q.entity[d].name.len = cur_get_u8(c);
		q.entity[d].name.text = cur_get(c, q.entity[d].name.len);
	}
	q.set = cur_get_u8(c);
	q.removed = cur_get_u8(c);
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++)
		if (q.set >> key & 1)
			q.values[key] = cur_get_le64(c);
	if (q.set & q.removed || q.removed == QUOTA_ALL_KEYS)
		c->err = -EBADMSG;
	if (!q.set && q.removed == FIRST_KEYS)
		q.removed = QUOTA_ALL_KEYS;
	if (!c->err)
		*ret = q;
	return !c->err;
}

/* ---- Lookups ---- */

static int compare(const struct quota_name *a, const struct quota_name *b)
{
	int order = 0;

	for (unsigned d = 0; !order && d < QUOTA_DIMENSION_CNT; d++)
		order = a[d].scope != b[d].scope ? (int)a[d].scope - (int)b[d].scope
						 : word_compare(a[d].name, b[d].name);
	return order;
}

/* *ret_idx is the position of the entry, or the one for a new entry. Accepts a NULL table. */
static struct quota *find(const struct quotas *all, const struct quota_name *entity,
			  uint32_t *ret_idx)
{
	const uint32_t cnt = all ? all->cnt : 0;
	const uint32_t idx = ARRAY_SEARCH(i, 0, cnt, compare(all->v[i]->quota.entity, entity) < 0);

	*ret_idx = idx;
	return idx < cnt && !compare(all->v[idx]->quota.entity, entity) ? &all->v[idx]->quota
									: NULL;
}

const struct quota *quotas_at(const struct access *a, uint32_t idx)
{
	const struct quotas *all = a->tables[ACCESS_QUOTAS];

	return all && idx < all->cnt ? &all->v[idx]->quota : NULL;
}

const struct quota *quotas_find(const struct access *a,
				const struct quota_name entity[QUOTA_DIMENSION_CNT])
{
	uint32_t idx;

	return find(a->tables[ACCESS_QUOTAS], entity, &idx);
}

/* snprintf() would double the cost of a lookup. */
static struct word print_uid(uint32_t uid, char room[10])
{
	char *at = room + 10;

	do
		*--at = (char)('0' + uid % 10);
	while (uid /= 10);
	return (struct word){ at, (size_t)(room + 10 - at) };
}

static struct quota_limit limit_as(const struct access *a, uint32_t uid,
				   const struct access_user *user, struct word client_id,
				   enum quota_key key)
{
	char digits[10];
	const struct quota_name users[] = { { QUOTA_NAMED, word_of(user ? user->name : NULL) },
					    { QUOTA_NAMED, print_uid(uid, digits) },
					    { .scope = QUOTA_DEFAULT },
					    { .scope = QUOTA_ABSENT } };
	const struct quota_name clients[] = { { QUOTA_NAMED, client_id },
					      { .scope = QUOTA_DEFAULT },
					      { .scope = QUOTA_ABSENT } };
	/* Indexes into these two arrays, by precedence. */
	static const uint8_t order[][2] = { { 0, 0 }, { 1, 0 }, { 0, 1 }, { 1, 1 },
					    { 0, 2 }, { 1, 2 }, { 2, 0 }, { 2, 1 },
					    { 2, 2 }, { 3, 0 }, { 3, 1 } };

	for (size_t i = 0; i < ARRAY_CNT(order); i++) {
		const struct quota_name entity[] = { users[order[i][0]], clients[order[i][1]] };
		bool has_user = entity[QUOTA_USER].scope == QUOTA_NAMED;
		bool has_client = entity[QUOTA_CLIENT].scope == QUOTA_NAMED;
		bool is_shared = has_client && !entity[QUOTA_USER].scope;
		const struct quota *q;
		uint32_t idx;

		if ((!uid && !has_user && !is_shared) || (has_client && !client_id.len) ||
		    (has_user && !entity[QUOTA_USER].name.len))
			continue;
		q = find(a->tables[ACCESS_QUOTAS], entity, &idx);
		if (q && q->set >> key & 1)
			return (struct quota_limit){ .value = q->values[key],
						     .client = has_client ? idx + 1 : 0,
						     .is_shared = is_shared };
	}
	return (struct quota_limit){ .value = QUOTA_UNLIMITED };
}

struct quota_limit quotas_limit(const struct access *a, uint32_t uid, struct word client_id,
				enum quota_key key)
{
	struct quota_limit limit = limit_as(a, uid, access_user_find_uid(a, uid), client_id, key);
	const struct access_user *removed;

	/* A removed user counts only if its name is the reason for a lower limit. */
	for (uint32_t i = 0; (removed = removed_user_find(a, uid, i)); i++) {
		struct quota_limit former = limit_as(a, uid, removed, client_id, key);

		if (former.value < limit.value &&
		    former.value < limit_as(a, uid, NULL, client_id, key).value)
			limit = former;
	}
	return limit;
}

/* ---- The table's operations ---- */

static int check(const struct access *a, struct cursor changes, char ret_message[SENTENCE_MAX])
{
	const struct quotas *all = a->tables[ACCESS_QUOTAS];
	uint32_t cnt = all ? all->cnt : 0;
	struct quota q;

	while (next_change(&changes, &q)) {
		if (quota_check(&q, ret_message))
			return -EINVAL;
		cnt += q.set && !quotas_find(a, q.entity);
	}
	if (changes.err || cnt <= QUOTA_CNT_MAX)
		return changes.err;
	return sentence_fail(ret_message, -ENOSPC, "the limit of %u quotas has been reached",
			     QUOTA_CNT_MAX);
}

static struct quota *insert(struct quotas *all, uint32_t idx, const struct quota_name *entity)
{
	struct quota_entry *e = fund_calloc(1, sizeof(*e) + entity[QUOTA_USER].name.len +
						       entity[QUOTA_CLIENT].name.len);
	char *at = e->names;

	for (unsigned d = 0; d < QUOTA_DIMENSION_CNT; d++) {
		struct word name = entity[d].name;

		e->quota.entity[d] = (struct quota_name){ entity[d].scope, { at, name.len } };
		if (name.len)
			memcpy(at, name.text, name.len);
		at += name.len;
	}
	ARRAY_RESERVE_FUNDED(all->v, all->cnt, all->cap, 8);
	ARRAY_OPEN_GAP(all->v, all->cnt, idx);
	all->v[idx] = e;
	return &e->quota;
}

static void apply_change(struct quotas *all, const struct quota *change)
{
	uint32_t idx;
	struct quota *q = find(all, change->entity, &idx);

	if (!q && !change->set)
		return;
	if (!q)
		q = insert(all, idx, change->entity);
	q->set = (q->set | change->set) & ~change->removed;
	for (unsigned key = 0; key < QUOTA_KEY_CNT; key++)
		if (change->set >> key & 1)
			q->values[key] = change->values[key];
	if (q->set)
		return;
	free(all->v[idx]);
	memmove((void *)(all->v + idx), (void *)(all->v + idx + 1),
		(--all->cnt - idx) * sizeof(struct quota_entry *));
}

static void apply(struct access *a, struct cursor changes)
{
	struct quota q;

	if (!a->tables[ACCESS_QUOTAS])
		a->tables[ACCESS_QUOTAS] = fund_calloc(1, sizeof(struct quotas));
	while (next_change(&changes, &q))
		apply_change(a->tables[ACCESS_QUOTAS], &q);
}

static void encode(const struct access *a, struct buf *out)
{
	const struct quota *q;

	for (uint32_t i = 0; (q = quotas_at(a, i)); i++)
		quota_put_change(out, q);
}

static void describe(struct cursor changes, struct buf *out)
{
	char message[SENTENCE_MAX];
	struct quota q;

	while (next_change(&changes, &q) && !quota_check(&q, message))
		quota_print(&q, out);
}

static void free_table(void *table)
{
	struct quotas *all = table;

	if (!all)
		return;
	while (all->cnt)
		free(all->v[--all->cnt]);
	free((void *)all->v);
	free(all);
}

const struct access_table_ops quotas_ops = { .name = "quotas",
					     .check = check,
					     .apply = apply,
					     .encode = encode,
					     .describe = describe,
					     .free = free_table };
