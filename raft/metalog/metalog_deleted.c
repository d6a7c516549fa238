/*
 * Finds the records of deleted topics. A broker removes a topic's files only if it has such a
 * record, so a topic that is missing from the state for any other reason keeps its files.
 *
 * There are two kinds of record. One is an applied DELETE command in the log. The other is a
 * snapshot from the controller that lacks a topic of this broker's earlier state or log. A record
 * that cannot be read or remembered counts as missing, which only leaves files behind.
 */
#include "raft/metalog/metalog_impl.h"

#include "lib/base/hash.h"
#include "lib/base/sort.h"

#include <stdlib.h>

/* An entry of metalog.names. A DELETE command has only the topic's ID. */
struct topic_name {
	uint8_t id[16];
	uint64_t hash;
};

/* A home with a suffix starts with this much of the topic's name. */
static uint64_t hash_stem(const char *name, size_t len)
{
	return hash_xxh3(name, MIN(len, (size_t)TRASH_STEM_MAX));
}

static void note_name(struct metalog *m, const uint8_t id[16], const char *name)
{
	struct topic_name n = { .hash = hash_stem(name, strlen(name)) };

	memcpy(n.id, id, 16);
	buf_put(&m->names, &n, sizeof(n));
}

/* Release a5058bed leaves a user's topic with a reserved name out of its snapshots. */
static void note_if_missing(struct metalog *m, const struct metadata *newer, const uint8_t id[16],
			    const char *name)
{
	if (metadata_find_topic_id(newer, id) || metadata_role_of_name(name) != ROLE_NONE)
		return;
	buf_put(&m->deleted, id, 16);
	note_name(m, id, name);
}

/* `newer` is the controller's snapshot, or NULL. */
static void note_command(struct metalog *m, const struct record *rec, const struct metadata *newer)
{
	bool is_applied = (uint64_t)rec->offset < metadata_applied_index(m->md);
	struct metadata_cmd cmd;

	if (metadata_cmd_decode(rec->value, rec->value_len, &cmd))
		return;
	if ((cmd.kind == METADATA_DELETE || cmd.kind == METADATA_PURGE) && is_applied &&
	    !metadata_find_topic_id(m->md, cmd.topic_id))
		buf_put(&m->deleted, cmd.topic_id, 16);
	if (cmd.kind != METADATA_CREATE && cmd.kind != METADATA_CREATE_SET)
		return;
	if (is_applied)
		note_name(m, cmd.topic_id, cmd.name);
	else if (newer)
		note_if_missing(m, newer, cmd.topic_id, cmd.name);
}

static void scan(struct metalog *m, int64_t end, const struct metadata *newer)
{
	int64_t off = MAX((int64_t)m->scanned_index, m->log->start_offset);
	struct disk *disk = m->log->disk;
	bool nowait = disk->nowait;
	const struct batch *b;

	disk->nowait = false;
	while (off < MIN(end, m->log->next_offset) && !plog_batch(m->log, off, &b)) {
		for (uint32_t i = 0; i < b->head.cnt; i++)
			if (b->recs[i].offset >= off)
				note_command(m, &b->recs[i], newer);
		off = b->head.base_offset + b->head.cnt;
	}
	disk->nowait = nowait;
	m->scanned_index = metadata_applied_index(m->md);
	buf_sort(&m->deleted, 16, order_id);
	buf_sort(&m->names, sizeof(struct topic_name), order_id);
}

void metalog_note_deleted(struct metalog *m, const struct metadata *md)
{
	const struct metadata_topic *t;

	for (uint32_t i = 0; (t = metadata_topic_at(m->md, i)); i++)
		note_if_missing(m, md, t->id, metadata_topic_home(t));
	scan(m, INT64_MAX, md);
	m->scanned_index = metadata_applied_index(md);
}

bool metalog_is_deleted(struct metalog *m, const uint8_t topic_id[16])
{
	if (m->scanned_index < metadata_applied_index(m->md))
		scan(m, (int64_t)metadata_applied_index(m->md), NULL);
	return m->deleted.len &&
	       bsearch(topic_id, m->deleted.data, m->deleted.len / 16, 16, order_id);
}

bool metalog_had_name(const struct metalog *m, const uint8_t topic_id[16], const char *name)
{
	size_t cnt = m->names.len / sizeof(struct topic_name);
	const struct topic_name *n =
		cnt ? bsearch(topic_id, m->names.data, cnt, sizeof(*n), order_id) : NULL;
	const char *dot = strrchr(name, '.');

	return n && (n->hash == hash_stem(name, strlen(name)) ||
		     (dot && dot[1] && !dot[1 + strspn(dot + 1, "0123456789")] &&
		      n->hash == hash_stem(name, (size_t)(dot - name))));
}
