/*
 * Deleting partitions: the directory is renamed at once, and its files go bit by bit (upkeep.c).
 */
#include "base/log.h"
#include "store/store_impl.h"
#include "store/texts.h"

#include <errno.h>
#include <stdio.h>

/* Takes a partition out of use. Those who wait for its fsync are told that it is gone. */
static void part_delete(struct store *s, struct part *part)
{
	struct list *heads[2] = { &part->carried, &part->next };

	for (unsigned i = 0; i < 2; i++)
		LIST_FOREACH_SAFE(node, tmp, heads[i]) {
			LIST_ENTRY(node, struct store_note, link)->err = -ESTALE;
			list_remove(node);
			list_put(&s->notes, node);
		}
	store_part_unlink(s, part);
	part->deleted = true;
	if (part->fsync != F_WRITE)
		list_remove(&part->fsync_link);
	/* One that waits for a free request ends when it gets its turn. */
	if (!part->syncing)
		list_remove(&part->sync_link);
	list_remove(&part->ring_link);
	kept_leave(s, part);
	list_remove(&part->dirty_link);
	list_remove(&part->unsynced_link);
	list_remove(&part->raise_link);
	part->raise = R_NONE;
	sequences_job_cancel(s, part);
	clean_deleted(s, part);
	s->dirty_total -= part->dirty_bytes;
	if (part->plog)
		list_remove(&part->plog->debt_link);
	store_debts_give_back(s, part);
	list_put(&s->gone, &part->all);
	asks_step(s);
}

/* An entry of store.unswept: a directory that still has its name and belongs to no partition. */
struct unswept {
	uint8_t topic_id[16];
	uint32_t partition;
	bool is_spared; /* it must not be removed */
};

static const struct unswept *find_unswept(const struct store *s, const uint8_t topic_id[16],
					  uint32_t partition)
{
	const struct unswept *all = (const void *)s->unswept.data;

	for (size_t i = 0; i < s->unswept.len / sizeof(*all); i++)
		if (all[i].partition == partition && !memcmp(all[i].topic_id, topic_id, 16))
			return &all[i];
	return NULL;
}

static bool is_spared(const struct store *s, const uint8_t topic_id[16], uint32_t partition)
{
	const struct unswept *u = find_unswept(s, topic_id, partition);

	/* An entry may be missing if there was no memory for it. */
	return u ? u->is_spared : buf_err(&s->unswept);
}

static int dir_rename_gone(struct store *s, const char *dir, const uint8_t topic_id[16],
			   uint32_t partition)
{
	char gone[TOPIC_DIR_MAX + 32], hex[33];
	int err;

	store_hex(topic_id, hex);
	/* Eight digits of the id: the name must fit into NAME_MAX, however long the topic's is. */
	hex[8] = '\0';
	snprintf(gone, sizeof(gone), "%.220s.%s-%u.%s", dir, hex, partition,
		 is_spared(s, topic_id, partition) ? "stray" : "gone");
	err = disk_rename(s->disk, dir, gone);
	if (!err)
		s->gone_wanted = true;
	return err == -ENOENT ? 0 : err;
}

static void put_unswept(struct store *s, const uint8_t topic_id[16], uint32_t partition,
			bool spares)
{
	struct unswept u = { .partition = partition, .is_spared = spares };
	struct buf *ids = &s->unswept;

	memcpy(u.topic_id, topic_id, 16);
	buf_put(ids, &u, sizeof(u));
	if (buf_err(ids))
		LOG_AT(LOG_WARN, "delete", -ENOMEM,
		       "the remaining files will be removed at the next startup");
}

int store_move_deleted(struct store *s, const char *dir, const uint8_t topic_id[16],
		       uint32_t partition)
{
	if (!find_unswept(s, topic_id, partition))
		return -ESTALE;
	if (is_spared(s, topic_id, partition))
		LOG_AT(LOG_WARN, dir, 0,
		       "a new partition needs the name of this unknown directory, "
		       "so it gets the suffix .stray");
	return dir_rename_gone(s, dir, topic_id, partition);
}

bool store_spare(struct store *s, const char *topic, const uint8_t topic_id[16], uint32_t partition)
{
	char dir[TOPIC_DIR_MAX];
	uint8_t id[16];

	put_unswept(s, topic_id, partition, true);
	snprintf(dir, sizeof(dir), "%s-%u", topic, partition);
	return !store_get_partition_id(s, dir, id) && !memcmp(id, topic_id, 16);
}

int store_delete_dir(struct store *s, const char *dir, const uint8_t topic_id[16],
		     uint32_t partition, struct part *part)
{
	uint8_t id[16];
	int err = store_get_partition_id(s, dir, id);

	/* One that is open was looked at then; a full disk may have kept it from being told. */
	if (err == -ENOENT && part && part->plog)
		err = dir_rename_gone(s, dir, topic_id, partition);
	else if (err == -ENOENT)
		err = 0;
	else if (!err && !memcmp(id, topic_id, 16))
		err = dir_rename_gone(s, dir, topic_id, partition);
	/* Nobody asks for it again: whoever makes the topic anew moves what stays, or a start. */
	if (err)
		put_unswept(s, topic_id, partition, false);
	if (part)
		part_delete(s, part);
	gone_step(s);
	return err;
}

int store_delete(struct store *s, const char *topic, const uint8_t topic_id[16], uint32_t partition)
{
	struct part *part = store_part_find(s, topic_id, partition);
	char dir[TOPIC_DIR_MAX];

	if (snprintf(dir, sizeof(dir), "%s-%u", topic, partition) >= (int)sizeof(dir))
		return -ENAMETOOLONG;
	if (part && store_opening_delete(part))
		return 0;
	return store_delete_dir(s, dir, topic_id, partition, part);
}

struct sweep {
	struct store *s;
	const struct store_sweeper *by;
};

/* Whether the checkpoint shows that the directory belongs to a current partition. Reading every
 * directory's ID would take most of the startup time. Opening the log still checks the ID. */
static bool is_kept(const struct sweep *sw, const uint8_t id[16], uint32_t partition)
{
	const struct part *part = store_part_find(sw->s, id, partition);

	return part && part->e.flags & CHECKPOINT_HAS_POINT &&
	       sw->by->is_known(sw->by->ctx, id, partition);
}

static int sweep_deleted(struct store *s, const char *name, const uint8_t id[16],
			 uint32_t partition)
{
	int err = dir_rename_gone(s, name, id, partition);

	/* A full disk keeps nobody from starting. */
	if (!disk_is_full(err))
		return err;
	LOG_AT(LOG_WARN, name, err,
	       "belongs to a deleted topic; it will be removed at a later startup");
	put_unswept(s, id, partition, false);
	return 0;
}

static bool has_suffix(const char *name, const char *suffix)
{
	size_t len = strlen(name), suffix_len = strlen(suffix);

	return len > suffix_len && !strcmp(name + len - suffix_len, suffix);
}

static int sweep_name(void *ctx, const char *name)
{
	struct sweep *sw = ctx;
	const struct store_sweeper *by = sw->by;
	char topic[TOPIC_NAME_MAX + 1];
	uint8_t id[16], named_id[16];
	uint32_t partition;
	bool is_named;
	int err;

	if (has_suffix(name, ".gone"))
		sw->s->gone_ready = true;
	if (has_suffix(name, ".stray"))
		by->on_unknown(by->ctx, name);
	if (!texts_get_dir(name, topic, &partition))
		return 0;
	is_named = by->is_named(by->ctx, topic, named_id);
	if (is_named && is_kept(sw, named_id, partition))
		return 0;
	err = store_get_partition_id(sw->s, name, id);
	/* A directory without an ID holds no records. */
	if (err)
		return err == -ENOENT || err == -ENOTDIR ? 0 : err;
	if (by->is_known(by->ctx, id, partition)) {
		if (is_named && !memcmp(id, named_id, 16))
			return 0;
	} else if (by->is_deleted(by->ctx, id, partition)) {
		return sweep_deleted(sw->s, name, id, partition);
	} else {
		put_unswept(sw->s, id, partition, true);
	}
	by->on_unknown(by->ctx, name);
	return 0;
}

int store_sweep(struct store *s, const struct store_sweeper *sweeper)
{
	struct sweep sw = { s, sweeper };
	int err = disk_list(s->disk, ".", sweep_name, &sw);

	LIST_FOREACH_SAFE(node, tmp, &s->parts) {
		struct part *part = LIST_ENTRY(node, struct part, all);

		if (!part->plog && !part->opening &&
		    !sweeper->is_known(sweeper->ctx, part->e.topic_id, part->e.partition) &&
		    !is_spared(s, part->e.topic_id, part->e.partition))
			part_delete(s, part);
	}
	gone_step(s);
	return err;
}
