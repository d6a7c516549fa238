/*
 * Chooses among the histories in a store. Each incarnation is one, until a cluster that has taken
 * it over writes a snapshot. If several remain, only the operator knows which is the real one.
 */
#include "daemon/tiering/backup/backup.h"

#include <errno.h>
#include <stdio.h>

static bool matches(const struct tier_snapshot_name *name, const char *wanted)
{
	char label[BACKUP_LABEL_MAX];

	backup_label(name, label);
	return !strncmp(label, wanted, strlen(wanted));
}

bool backup_is_newest(const struct backup *b, size_t idx, const char *wanted)
{
	const struct tier_snapshot_name *name = backup_name_at(b, idx);
	const struct tier_snapshot_name *next = backup_name_at(b, idx + 1);

	return matches(name, wanted) &&
	       !(next && !memcmp(next->incarnation, name->incarnation, 16) &&
		 matches(next, wanted));
}

const struct metadata_ancestor *backup_ancestor(const struct metadata *md, const uint8_t id[16])
{
	const struct metadata_tiering *tiering = metadata_tiering(md);

	for (uint32_t i = 0; i < tiering->ancestor_cnt; i++)
		if (!memcmp(tiering->ancestors[i].id, id, 16))
			return &tiering->ancestors[i];
	return NULL;
}

static bool has_match(const struct backup *b, const uint8_t id[16], const char *wanted)
{
	const struct tier_snapshot_name *name;

	for (size_t i = 0; (name = backup_name_at(b, i)); i++)
		if (!memcmp(name->incarnation, id, 16) && matches(name, wanted))
			return true;
	return false;
}

static bool is_candidate(const struct backup *b, size_t idx, const char *wanted)
{
	const uint8_t *id = backup_name_at(b, idx)->incarnation;

	if (!backup_is_newest(b, idx, wanted))
		return false;
	for (unsigned n = 0; n < BACKUP_CHAIN_MAX && (id = backup_successor(b, id)); n++)
		if (has_match(b, id, wanted))
			return false;
	return true;
}

bool backup_has_continued(const struct backup *b, const struct metadata_ancestor *a)
{
	const struct tier_snapshot_name *name;
	const uint8_t *id = a->id, *next;

	for (unsigned n = 0; n < BACKUP_CHAIN_MAX && (next = backup_successor(b, id)); n++) {
		if (backup_is_removal(id, next) || !memcmp(next, b->name.incarnation, 16) ||
		    backup_ancestor(b->md, next))
			return false;
		id = next;
	}
	for (size_t i = 0; (name = backup_name_at(b, i)); i++)
		if (!memcmp(name->incarnation, a->id, 16) && name->number > a->snapshot_cnt)
			return true;
	return id != a->id;
}

/* A take-over by release a5058bed has left no claim. */
static bool is_owned(const struct backup *b, const struct tier_snapshot_name *name)
{
	const struct metadata_ancestor *a = backup_ancestor(b->md, name->incarnation);

	return a && a->objects == ANCESTOR_OWNED && name->number <= a->snapshot_cnt;
}

static void describe(struct backup *b, const struct tier_snapshot_name *name)
{
	static const char *const verbs[] = { [ANCESTOR_BORROWED] = "borrows from",
					     [ANCESTOR_OWNED] = "took over",
					     [ANCESTOR_COPIED] = "is a copy of" };
	char label[BACKUP_LABEL_MAX], id[TIER_ID_TEXT_LEN + 1];
	const struct metadata_tiering *t = backup_read(b, name) ? NULL : metadata_tiering(b->md);
	const struct metadata_ancestor *parent;

	backup_label(name, label);
	if (!t || !t->ancestor_cnt) {
		fprintf(stderr, "  %s %s\n", label, t ? "is an original cluster" : "is unreadable");
		return;
	}
	parent = &t->ancestors[t->ancestor_cnt - 1];
	tier_id_format(parent->id, id);
	fprintf(stderr, "  %s %s %s\n", label, verbs[parent->objects], id);
}

static int check_unambiguous(struct backup *b, const char *wanted)
{
	size_t cnt = 0;

	for (size_t i = 0; backup_name_at(b, i); i++)
		cnt += is_candidate(b, i, wanted) && !is_owned(b, backup_name_at(b, i));
	if (cnt <= 1)
		return 0;
	backup_fail(0, "%s has clusters with different histories:", b->bucket->url);
	for (size_t i = 0; backup_name_at(b, i); i++)
		if (is_candidate(b, i, wanted))
			describe(b, backup_name_at(b, i));
	return backup_fail(-ENOTUNIQ, "choose one with --snapshot ID, where ID is the text before "
				      "the @, or delete one with 'topicfs restore --remove ID'");
}

int backup_load(struct backup *b, const char *wanted)
{
	const struct tier_snapshot_name *best = NULL, *name;
	char label[BACKUP_LABEL_MAX];
	const uint8_t *successor;
	int r;

	for (size_t i = 0; (name = backup_name_at(b, i)); i++)
		if (is_candidate(b, i, wanted) && (!best || name->time_ms > best->time_ms))
			best = name;
	if (!best && b->names.len)
		return backup_fail(-ENOENT, "%s has no snapshot that starts with %s",
				   b->bucket->url, wanted);
	if (!best)
		return backup_fail(-ENOENT,
				   "%s has no snapshot; check the URL, including its prefix",
				   b->bucket->url);
	r = backup_read(b, best);
	if (!r)
		r = check_unambiguous(b, wanted);
	if (r)
		return r;
	backup_label(best, label);
	printf("snapshot: %s\n", label);
	successor = backup_successor(b, best->incarnation);
	if (successor) {
		tier_id_format(successor, label);
		printf("This cluster was taken over by %s.\n", label);
	}
	return 0;
}
