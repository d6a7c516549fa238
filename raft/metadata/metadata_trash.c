/*
 * The trash. A deleted topic or group stays in its catalog under a key that sorts after all names,
 * so its replicas, objects and offsets need no handling of their own. See
 * docs/internals/files.md#deleting-and-the-trash.
 *
 * A snapshot has these fields after each topic and group: u64 life, u8 1 if it is in the trash, i64
 * the time of its deletion, str8 its home or "".
 */
#include "raft/metadata/metadata_state.h"

#include "lib/base/name.h"
#include "raft/metadata/access/frozen.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The first byte of a key, which no name has. */
#define KEY_MARK "\xff"

uint32_t metadata_live_topic_cnt(const struct metadata *md)
{
	return catalog_after(&md->topics, KEY_MARK);
}

const struct metadata_topic *metadata_live_topic_at(const struct metadata *md, uint32_t idx)
{
	const struct metadata_topic *t =
		idx < md->topics.cnt ? metadata_catalog_topic_at(md, idx) : NULL;

	return t && !t->trash.key ? t : NULL;
}

const struct metadata_topic *metadata_live_topic(const struct metadata *md, const uint8_t id[16])
{
	return metadata_catalog_live_topic(md, id);
}

static struct metadata_group *group_of(struct catalog_entry *e)
{
	return e ? CONTAINER_OF(e, struct metadata_group, entry) : NULL;
}

bool metadata_trash_at(const struct metadata *md, uint32_t idx, struct trash_entry *ret)
{
	uint32_t first = metadata_live_topic_cnt(md), topic_cnt = md->topics.cnt - first;
	const struct metadata_topic *t;
	const struct metadata_group *g;

	if (idx < topic_cnt) {
		t = metadata_catalog_topic_at(md, first + idx);
		*ret = (struct trash_entry){ t,
					     t->id,
					     &t->trash,
					     { ACL_TOPIC, t->name, t->uid, t->gid, t->mode,
					       t->trash.frozen } };
		return true;
	}
	first = catalog_after(&md->groups, KEY_MARK);
	g = group_of(catalog_at(&md->groups, first + idx - topic_cnt));
	if (g)
		*ret = (struct trash_entry){ NULL,
					     g->id,
					     &g->trash,
					     { ACL_GROUP, g->name, g->uid, g->gid, g->mode,
					       g->trash.frozen } };
	return g;
}

uint32_t metadata_trash_cnt(const struct metadata *md)
{
	return md->topics.cnt - metadata_live_topic_cnt(md) + md->groups.cnt -
	       catalog_after(&md->groups, KEY_MARK);
}

uint32_t metadata_trash_find(const struct metadata *md, const char *entry)
{
	const struct catalog *catalogs[] = { &md->topics, &md->groups };
	char key[TRASH_KEY_LEN];
	uint32_t idx = 0;

	snprintf(key, sizeof(key), KEY_MARK "%s", entry);
	for (unsigned i = 0; i < ARRAY_CNT(catalogs); i++) {
		const struct catalog_entry *e = catalog_find(catalogs[i], key);
		uint32_t first = catalog_after(catalogs[i], KEY_MARK);

		if (e && !strcmp(e->name + 1, entry))
			return idx + catalog_after(catalogs[i], key) - 1 - first;
		idx += catalogs[i]->cnt - first;
	}
	return idx;
}

uint32_t metadata_trash_max(const struct metadata *md)
{
	return md->upgrade.version >= SINCE_SAFE_TRASH ? ALL_SHARES(TOPIC_CNT_MAX)
						       : TRASH_CNT_MAX / 8 * 7;
}

const struct acl_frozen *metadata_frozen(const struct metadata *md, enum acl_resource type,
					 const uint8_t id[16])
{
	const struct metadata_topic *t = type == ACL_TOPIC ? metadata_catalog_topic(md, id) : NULL;
	const struct metadata_group *g =
		type == ACL_GROUP ? group_of(catalog_find_id(&md->groups, id)) : NULL;

	return t ? t->trash.frozen : g ? g->trash.frozen : NULL;
}

/* ---- Homes ---- */

const struct metadata_topic *metadata_find_home(const struct metadata *md, const char *home)
{
	const struct catalog_entry *e = catalog_find(&md->homes, home);
	const struct metadata_topic *t;

	if (e)
		return CONTAINER_OF(e, struct metadata_topic, home_entry);
	e = catalog_find(&md->topics, home);
	t = e ? CONTAINER_OF(e, struct metadata_topic, entry) : NULL;
	return t && !t->trash.home && !strcmp(t->name, home) ? t : NULL;
}

void metadata_choose_home(const struct metadata *md, struct metadata_topic *t)
{
	char home[TOPIC_NAME_MAX + 1];
	uint64_t number = md->applied_index;

	if (!catalog_find(&md->homes, t->name))
		return;
	do
		snprintf(home, sizeof(home), "%.*s.%llu", TRASH_STEM_MAX, t->name,
			 (unsigned long long)number++);
	while (metadata_find_home(md, home));
	t->trash.home = fund_strndup(home, TOPIC_NAME_MAX);
}

void metadata_link_topic(struct metadata *md, struct metadata_topic *t)
{
	catalog_put(&md->topics, &t->entry, t->trash.key ?: t->name, t->id);
	if (t->trash.home)
		catalog_put(&md->homes, &t->home_entry, t->trash.home, t->id);
}

void metadata_unlink_topic(struct metadata *md, struct metadata_topic *t)
{
	catalog_remove(&md->topics, &t->entry);
	if (t->trash.home)
		catalog_remove(&md->homes, &t->home_entry);
}

/* ---- Commands ---- */

static bool is_restore(enum metadata_kind kind)
{
	return kind == METADATA_RESTORE || kind == METADATA_GROUP_RESTORE;
}

static int check_name(const struct metadata *md, const struct metadata_cmd *cmd,
		      const struct metadata_topic *t, char ret_message[SENTENCE_MAX])
{
	const struct catalog_entry *taken = catalog_find(t ? &md->topics : &md->groups, cmd->name);
	int err = (t ? metadata_check_name : metadata_check_group_name)(cmd->name, ret_message);

	if (err)
		return err;
	if (t && strcmp(cmd->name, t->name) != 0 &&
	    (topic_name_is_internal(cmd->name) || metadata_role_of_name(cmd->name) != ROLE_NONE))
		return sentence_fail(ret_message, -EPERM, "\"%s\" is reserved for the broker",
				     cmd->name);
	if (!taken)
		return 0;
	return sentence_fail(ret_message, -EEXIST,
			     "%.150s exists; restore under another name, or delete it first",
			     taken->name);
}

static int check_restore(const struct metadata *md, const struct metadata_cmd *cmd,
			 const struct metadata_topic *t, const struct metadata_group *g,
			 char ret_message[SENTENCE_MAX])
{
	int err = check_name(md, cmd, t, ret_message);

	if (err)
		return err;
	if (!t)
		return group_changes_fit(cmd->name, &g->own, NULL, 0, ret_message)
			       ?: metadata_check_room(md, cmd, OWNED_GROUPS, g->uid, 1,
						      ret_message);
	return metadata_check_room(md, cmd, OWNED_TOPICS, t->uid, 1, ret_message)
		       ?: metadata_check_partitions(md, t, ret_message);
}

int metadata_check_trash(const struct metadata *md, const struct metadata_cmd *cmd,
			 char ret_message[SENTENCE_MAX])
{
	bool is_group = metadata_kind_is_group(cmd->kind);
	bool deletes = cmd->kind == METADATA_TRASH || cmd->kind == METADATA_GROUP_TRASH;
	const struct metadata_topic *t =
		is_group ? NULL : metadata_catalog_topic(md, cmd->topic_id);
	const struct metadata_group *g =
		is_group ? group_of(catalog_find_id(&md->groups, cmd->group_id)) : NULL;
	const struct trash_state *s = t ? &t->trash : g ? &g->trash : NULL;

	if (!md->upgrade.version)
		return sentence_refuse(ret_message, "the trash requires a finalized upgrade");
	if (!s || deletes != !s->key || s->life != cmd->life)
		return sentence_fail(ret_message, -ENOENT, "the %s no longer exists",
				     !deletes	? "entry of the trash"
				     : is_group ? "group"
						: "topic");
	if (t && (t->is_internal || metadata_is_audit_topic(md, t->id)))
		return sentence_fail(ret_message, -EPERM,
				     "topic %s is internal and cannot be deleted", t->name);
	/* The controller evicts entries long before this. */
	if (deletes &&
	    metadata_trash_cnt(md) >= (md->upgrade.version >= SINCE_SAFE_TRASH ? TRASH_STORED_MAX
									       : 2 * TRASH_CNT_MAX))
		return sentence_fail(ret_message, -EBUSY,
				     "the trash is full; try again, or purge it");
	return is_restore(cmd->kind) ? check_restore(md, cmd, t, g, ret_message) : 0;
}

static void set_key(struct trash_state *s, const char *name)
{
	size_t len = strnlen(name, TRASH_STEM_MAX);
	char key[TRASH_KEY_LEN];

	/* Do not split a UTF-8 character. */
	while (len && ((uint8_t)name[len] & 0xc0) == 0x80)
		len--;
	snprintf(key, sizeof(key), KEY_MARK "%.*s@%llu", (int)len, name,
		 (unsigned long long)s->life);
	s->key = fund_strndup(key, sizeof(key));
}

/* Deletes or restores. `name` is that of the topic or group, which must not be in a catalog. */
static void flip(const struct metadata *md, const struct metadata_cmd *cmd, struct trash_state *s,
		 char *name)
{
	s->life = md->applied_index;
	s->changed_ms = cmd->time_ms;
	if (!s->home)
		s->home = fund_strndup(name, TOPIC_NAME_MAX);
	if (!s->key) {
		set_key(s, name);
		if (md->upgrade.version >= SINCE_SAFE_TRASH)
			s->frozen = acls_freeze(
				&md->access,
				metadata_kind_is_group(cmd->kind) ? ACL_GROUP : ACL_TOPIC, name);
		return;
	}
	free(s->key);
	free(s->frozen);
	s->key = NULL;
	s->frozen = NULL;
	snprintf(name, TOPIC_NAME_MAX + 1, "%s", cmd->name);
}

void metadata_move_trash(struct metadata *md, const struct metadata_cmd *cmd,
			 struct metadata_result *ret)
{
	struct metadata_group *g = group_of(catalog_find_id(&md->groups, cmd->group_id));
	struct metadata_topic *t = metadata_catalog_topic(md, cmd->topic_id);

	if (metadata_kind_is_group(cmd->kind)) {
		metadata_count_group(md, g, false);
		catalog_remove(&md->groups, &g->entry);
		flip(md, cmd, &g->trash, g->name);
		catalog_put(&md->groups, &g->entry, g->trash.key ?: g->name, g->id);
		metadata_count_group(md, g, true);
		snprintf(ret->group, sizeof(ret->group), "%s", g->name);
		return;
	}
	metadata_count_partitions(md, t, false);
	metadata_unlink_topic(md, t);
	flip(md, cmd, &t->trash, t->name);
	metadata_link_topic(md, t);
	metadata_count_partitions(md, t, true);
	/* The link may create another mirror, so this one becomes an ordinary topic. */
	metadata_free_mirror(t->mirror);
	t->mirror = NULL;
	ret->partition_cnt = ret->old_partition_cnt = t->partition_cnt;
	snprintf(ret->topic, sizeof(ret->topic), "%s", t->name);
}

/* ---- Snapshots ---- */

void metadata_put_frozen(const struct metadata *md, struct buf *out)
{
	struct trash_entry e;

	for (uint32_t i = 0; metadata_trash_at(md, i, &e); i++)
		frozen_encode(e.state->frozen, out);
}

void metadata_get_frozen(struct cursor *c, struct metadata *md)
{
	struct trash_entry e;

	for (uint32_t i = 0; metadata_trash_at(md, i, &e); i++)
		((struct trash_state *)e.state)->frozen = frozen_decode(c);
}

void trash_state_encode(const struct trash_state *s, struct buf *out)
{
	buf_put_le64(out, s->life);
	buf_put_u8(out, s->key != NULL);
	buf_put_le64(out, (uint64_t)s->changed_ms);
	buf_put_word8(out, word_of(s->home ?: ""));
}

void trash_state_decode(struct cursor *c, const char *name, struct trash_state *ret)
{
	char home[TOPIC_NAME_MAX + 1];
	uint8_t is_trashed;

	ret->life = cur_get_le64(c);
	is_trashed = cur_get_u8(c);
	ret->changed_ms = (int64_t)cur_get_le64(c);
	metadata_get_str(c, TOPIC_NAME_MAX, home);
	if (c->err || is_trashed > 1 || (is_trashed && !*home)) {
		c->err = -EBADMSG;
		return;
	}
	if (*home)
		ret->home = fund_strndup(home, TOPIC_NAME_MAX);
	if (is_trashed)
		set_key(ret, name);
}
