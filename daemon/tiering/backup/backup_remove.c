/*
 * `topicfs restore --remove` deletes one history from a store. It first claims the incarnation, so
 * that its cluster cannot add to it again. The snapshots go last, so an interrupted removal is
 * still listed, and can be repeated.
 */
#include "daemon/tiering/backup/backup.h"

#include <errno.h>
#include <stdio.h>

struct removal {
	uint8_t id[16];
	char text[TIER_ID_TEXT_LEN + 1];
	bool keeps_objects;
};

static bool is_successor(const struct backup *b, const uint8_t id[16])
{
	const struct backup_claim *c;

	for (size_t i = 0; (c = backup_claim_at(b, i)); i++)
		if (!memcmp(c->successor, id, 16))
			return true;
	return false;
}

/* A restore whose broker never ran has claims, but no snapshot. */
static int identify(const struct backup *b, const char *wanted, struct removal *ret)
{
	bool is_known = false;

	if (!tier_id_parse(wanted, ret->id))
		return backup_fail(-EINVAL, "--remove needs a cluster's ID: the 32 characters "
					    "before the @ in --list");
	tier_id_format(ret->id, ret->text);
	for (size_t i = 0; backup_name_at(b, i); i++)
		is_known |= !memcmp(backup_name_at(b, i)->incarnation, ret->id, 16);
	if (!is_known && !is_successor(b, ret->id))
		return backup_fail(-ENOENT, "%s has no cluster %s", b->bucket->url, ret->text);
	return 0;
}

static void keep_for(struct removal *m, const uint8_t user[16])
{
	char text[TIER_ID_TEXT_LEN + 1];

	tier_id_format(user, text);
	if (!m->keeps_objects)
		printf("keeps its records, because %s uses them\n", text);
	m->keeps_objects = true;
}

static int plan(struct backup *b, struct removal *m)
{
	const uint8_t *successor = backup_successor(b, m->id);
	const struct tier_snapshot_name *name;
	char label[BACKUP_LABEL_MAX];
	bool has_other = false;

	printf("removes the cluster %s from the store, and stops its uploads\n", m->text);
	if (successor && !backup_is_removal(m->id, successor))
		keep_for(m, successor);
	for (size_t i = 0; (name = backup_name_at(b, i)); i++) {
		const struct metadata_ancestor *a;
		int r;

		if (!backup_is_newest(b, i, "") || !memcmp(name->incarnation, m->id, 16))
			continue;
		r = backup_read(b, name);
		if (r)
			return r;
		has_other = true;
		a = backup_ancestor(b->md, m->id);
		if (a && a->objects != ANCESTOR_COPIED)
			keep_for(m, name->incarnation);
		backup_label(name, label);
		printf("leaves %s\n", label);
	}
	return has_other ? 0 : backup_fail(-EPERM, "nothing was changed: it is the only history");
}

static int delete_listed(struct backup *b, const struct buf *keys)
{
	struct tier_snapshot_name name;
	struct tier_key parsed;
	int r = 0;

	for (size_t pos = 0; !r && pos < keys->len;) {
		const char *key = (const char *)keys->data + pos;

		pos += strlen(key) + 1;
		if (!tier_key_parse(key, &parsed) ||
		    (!tier_snapshot_parse(key, &name) && name.number != TIER_CLAIM_NUMBER))
			r = backup_request(b, BUCKET_DELETE, key, NULL);
	}
	return r;
}

/* Undoes the take-overs of a cluster that has never deleted anything. */
static int release_claims(struct backup *b, const struct removal *m)
{
	char text[TIER_ID_TEXT_LEN + 1];
	const struct backup_claim *c;
	int r = m->keeps_objects || !is_successor(b, m->id) ? 1 : backup_is_swept(b, m->id, 0);

	for (size_t i = 0; !r && (c = backup_claim_at(b, i)); i++) {
		if (memcmp(c->successor, m->id, 16) != 0)
			continue;
		r = backup_delete_claim(b, c->id);
		tier_id_format(c->id, text);
		if (!r)
			printf("%s is no longer taken over; restart its brokers\n", text);
	}
	return MIN(r, 0);
}

int backup_remove(struct backup *b, const char *wanted, bool is_confirmed)
{
	char prefix[BUCKET_KEY_MAX + 1];
	struct removal m = { 0 };
	uint8_t successor[16];
	int r = identify(b, wanted, &m);

	if (!r)
		r = plan(b, &m);
	if (r)
		return r;
	if (!is_confirmed)
		return backup_fail(-EPERM, "nothing was changed. Add --yes to delete this history");
	backup_removal_id(m.id, successor);
	if (!backup_successor(b, m.id))
		r = backup_put_claim(b, m.id, successor);
	if (!r)
		r = release_claims(b, &m);
	tier_prefix_all(m.id, prefix);
	if (!r && !m.keeps_objects)
		r = backup_each_page(b, prefix, delete_listed);
	tier_snapshot_prefix(m.id, prefix);
	if (!r)
		r = backup_each_page(b, prefix, delete_listed);
	if (!r)
		puts("Done.");
	return r;
}
