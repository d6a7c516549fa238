#include "raft/metadata/access/access.h"

#include "raft/metadata/access/acls.h"
#include "raft/metadata/access/quotas.h"
#include "raft/metadata/access/removed.h"
#include "raft/metadata/access/users.h"

#include <errno.h>

const struct access_table_ops *access_ops(unsigned table)
{
	static const struct access_table_ops *const all[ACCESS_TABLE_CNT] = {
		[ACCESS_USERS] = &access_users_ops,
		[ACCESS_ACLS] = &acls_ops,
		[ACCESS_QUOTAS] = &quotas_ops,
		[ACCESS_REMOVED] = &removed_users_ops,
	};

	return table < ACCESS_TABLE_CNT ? all[table] : NULL;
}

void access_fini(struct access *a)
{
	for (unsigned i = 0; i < ACCESS_TABLE_CNT; i++)
		if (a->tables[i])
			access_ops(i)->free(a->tables[i]);
	*a = (struct access){ 0 };
}

void access_put_section(struct buf *out, enum access_table table, const struct buf *changes)
{
	if (changes->err)
		out->err = changes->err;
	if (!changes->len)
		return;
	buf_put_u8(out, (uint8_t)table);
	buf_put_le32(out, (uint32_t)changes->len);
	buf_put(out, changes->data, changes->len);
}

bool access_next_section(struct cursor *c, unsigned *ret_table, struct cursor *ret_changes)
{
	const void *changes;
	unsigned table;
	uint32_t len;

	if (!cur_left(c))
		return false;
	table = cur_get_u8(c);
	len = cur_get_le32(c);
	changes = cur_get(c, len);
	if (!len)
		c->err = -EBADMSG;
	if (c->err)
		return false;
	*ret_table = table;
	cur_init(ret_changes, changes, len);
	return true;
}

int access_check_framing(const void *sections, size_t len)
{
	struct cursor c, changes;
	unsigned table, next = 0;

	cur_init(&c, sections, len);
	for (; access_next_section(&c, &table, &changes); next = table + 1) {
		if (!access_ops(table))
			return -EPROTONOSUPPORT;
		if (table < next)
			return -EBADMSG;
	}
	return c.err;
}

int access_check(const struct access *a, const void *sections, size_t len,
		 char ret_message[SENTENCE_MAX])
{
	struct cursor c, changes;
	unsigned table;
	int r = 0;

	cur_init(&c, sections, len);
	while (!r && access_next_section(&c, &table, &changes))
		r = access_ops(table)->check(a, changes, ret_message);
	/* -EBADMSG would stop every broker that applies the command. */
	return r == -EBADMSG ? sentence_refuse(ret_message, "malformed change of cluster/%s",
					       access_ops(table)->name)
			     : r;
}

void access_apply(struct access *a, const void *sections, size_t len)
{
	struct cursor c, changes;
	unsigned table;

	/* A user is copied before it is removed. */
	cur_init(&c, sections, len);
	while (access_next_section(&c, &table, &changes))
		if (table == ACCESS_REMOVED)
			removed_users_ops.apply(a, changes);
	cur_init(&c, sections, len);
	for (a->changed = 0; access_next_section(&c, &table, &changes); a->changed |= 1U << table)
		if (table != ACCESS_REMOVED)
			access_ops(table)->apply(a, changes);
	a->is_used = true;
}

void access_encode(const struct access *a, struct buf *out)
{
	struct buf changes = { 0 };

	for (unsigned i = 0; i < ACCESS_TABLE_CNT; i++) {
		buf_reset(&changes);
		if (a->tables[i])
			access_ops(i)->encode(a, &changes);
		access_put_section(out, (enum access_table)i, &changes);
	}
	buf_fini(&changes);
}

int access_decode(const void *sections, size_t len, struct access *a)
{
	char message[SENTENCE_MAX];
	struct buf again = { 0 };
	int r = access_check_framing(sections, len);

	PRE(!access_is_used(a));
	if (r)
		return r;
	r = access_check(a, sections, len, message);
	if (r)
		return r == -ENOMEM ? r : -EBADMSG;
	access_apply(a, sections, len);
	/* One state has one encoding. */
	access_encode(a, &again);
	r = buf_err(&again);
	if (!r && (again.len != len || (len && memcmp(again.data, sections, len) != 0)))
		r = -EBADMSG;
	buf_fini(&again);
	return r;
}

bool access_is_used(const struct access *a)
{
	return a->is_used;
}
