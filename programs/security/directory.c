#include "programs/security/directory.h"

#include <stdlib.h>

void directory_fini(struct directory *d)
{
	for (struct directory_user *u = d->first, *next; u; u = next) {
		next = u->next;
		if (u->user.groups != &u->user.gid)
			free(u->user.groups);
		free(u);
	}
	catalog_fini(&d->current);
	access_users_ops.free(d->table.tables[ACCESS_USERS]);
}

void directory_set(struct directory *d, struct access table)
{
	access_users_ops.free(d->table.tables[ACCESS_USERS]);
	d->table = table;
	d->is_loaded = true;
}

const struct access_user *directory_find(const struct directory *d, const struct directory_user *u)
{
	const struct access_user *now = access_user_find(&d->table, u->name);

	return now && now->serial == u->serial && now->uid == u->user.uid && now->gid == u->user.gid
		       ? now
		       : NULL;
}

struct directory_user *directory_get(struct directory *d, const struct access_user *u)
{
	struct catalog_entry *e = u ? catalog_find(&d->current, u->name) : NULL;
	struct directory_user *record = e ? CONTAINER_OF(e, struct directory_user, entry) : NULL;

	if (!u || (record && directory_find(d, record)))
		return record;
	record = calloc(1, sizeof(*record) + strlen(u->name) + 1);
	if (!record)
		return NULL;
	/* The broker adds the supplementary groups, so that a change applies to open connections.
	 */
	record->user = (struct user){ .name = memcpy(record->name, u->name, strlen(u->name)),
				      .uid = u->uid,
				      .gid = u->gid,
				      .groups = &record->user.gid,
				      .group_cnt = 1 };
	record->serial = u->serial;
	record->next = d->first;
	d->first = record;
	le64_store(record->id, ++d->record_cnt);
	if (e)
		catalog_remove(&d->current, e);
	catalog_put(&d->current, &record->entry, record->name, record->id);
	return record;
}

struct directory_user *directory_add_groups(struct directory *d, struct directory_user *u,
					    const uint32_t *groups, unsigned cnt)
{
	struct directory_user *record;
	gid_t *all;

	if (!u || !cnt)
		return u;
	for (record = u->variant; record; record = record->variant)
		if (record->user.group_cnt == (int)cnt &&
		    !memcmp(record->user.groups, groups, cnt * sizeof(*groups)))
			return record;
	record = calloc(1, sizeof(*record) + strlen(u->name) + 1);
	all = record ? calloc(cnt, sizeof(*all)) : NULL;
	if (!all) {
		free(record);
		return NULL;
	}
	record->user = u->user;
	record->user.name = memcpy(record->name, u->name, strlen(u->name));
	record->user.groups = memcpy(all, groups, cnt * sizeof(*all));
	record->user.group_cnt = (int)cnt;
	record->serial = u->serial;
	record->next = d->first;
	record->variant = u->variant;
	d->first = u->variant = record;
	return record;
}
