#include "lib/base/log.h"
#include "store/store_impl.h"
#include "store/texts.h"

#include <limits.h>
#include <stdio.h>

/* The work of one tick. */
#define RENAME_SLICE 16U
#define FREE_SLICE 64U
/* The work of one request, for which a shutdown waits. */
#define REMOVE_SLICE_FILES 256U
#define REMOVE_SLICE_BYTES (256 * MIB)

/* An entry of deletion.topics. */
struct deleted_topic {
	uint8_t id[16];
	char name[TOPIC_NAME_MAX + 1];
	uint32_t next, cnt; /* the partitions that remain */
};

/* Whether all references to a deleted partition are released. */
static bool part_is_free(const struct part *part)
{
	const struct plog *p = part->plog;

	if (part->syncing || part->fsync == F_WRITE || part->sync_seg || part->cleaning)
		return false;
	if (!p)
		return true;
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		if (p->segs[i]->refs > 1)
			return false;
	return list_is_empty(&p->gone);
}

/* Returns whether the part was freed. */
static bool free_if_unused(struct store *s, struct part *part)
{
	if (!part_is_free(part) || sequences_job_has(&s->sequences, part))
		return false;
	list_remove(&part->all);
	store_part_free(s, part);
	return true;
}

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
	list_remove(&part->unsynced_link);
	list_remove(&part->raise_link);
	part->raise = R_NONE;
	sequences_job_cancel(&s->sequences, part);
	clean_deleted(&s->clean, part);
	backlog_drop(&s->backlog, part);
	if (part->plog) {
		list_remove(&part->plog->debt_link);
		plog_keys_detach(part->plog);
	}
	store_debts_give_back(&s->recovery, part);
	list_put(&s->deletion.gone, &part->all);
	asks_step(&s->retention);
}

/* The partition whose records a directory holds. The ID is zero if it has only foreign files. */
struct owner {
	uint8_t topic_id[16];
	uint32_t partition;
};

/* An entry of deletion.unswept: a directory that still has its name and belongs to no partition. */
struct unswept {
	struct owner owner;
	char dir[TOPIC_DIR_MAX];
	bool is_spared;	 /* it must not be removed */
	bool must_retry; /* a full disk has rejected its rename */
};

static struct owner owner_of(const uint8_t topic_id[16], uint32_t partition)
{
	struct owner o = { .partition = partition };

	memcpy(o.topic_id, topic_id, 16);
	return o;
}

static bool is_owner(const struct owner *o, const uint8_t topic_id[16], uint32_t partition)
{
	return o->partition == partition && !memcmp(o->topic_id, topic_id, 16);
}

static bool has_suffix(const char *name, const char *suffix)
{
	size_t len = strlen(name), suffix_len = strlen(suffix);

	return len > suffix_len && !strcmp(name + len - suffix_len, suffix);
}

/* Ends the listing at the first segment. */
static int look_for_foreign(void *ctx, const char *name)
{
	bool *is_foreign = ctx;

	if (strspn(name, "0123456789") == 20)
		return has_suffix(name, ".meta");
	*is_foreign |= strncmp(name, "partition.metadata", 18) && strncmp(name, "sequences", 9);
	return 0;
}

/* Fails with -ENOENT if the directory has neither an ID nor files of another program. */
static int get_owner(struct store *s, const char *dir, uint32_t partition, struct owner *ret)
{
	struct owner o = { .partition = partition };
	int err = files_get_owner(s->disk, dir, o.topic_id, &o.partition);
	bool is_foreign = false;

	if (err == -ENOENT && !disk_list(s->disk, dir, look_for_foreign, &is_foreign) && is_foreign)
		err = 0;
	if (!err)
		*ret = o;
	return err;
}

/* If dir is NULL, any directory of this owner matches. */
static const struct unswept *find_unswept(const struct deletion *d, const char *dir,
					  const struct owner *o)
{
	const struct unswept *all = (const void *)d->unswept.data;

	for (size_t i = 0; i < d->unswept.len / sizeof(*all); i++)
		if (is_owner(&all[i].owner, o->topic_id, o->partition) &&
		    (!dir || !strcmp(all[i].dir, dir)))
			return &all[i];
	return NULL;
}

static bool is_spared(const struct store *s, const char *dir, const struct owner *o)
{
	const struct unswept *u = find_unswept(&s->deletion, dir, o);

	/* An entry may be missing if there was no memory for it. */
	return u ? u->is_spared : buf_err(&s->deletion.unswept);
}

static int dir_rename(struct deletion *d, const char *dir, const struct owner *o, bool keeps)
{
	char to[TOPIC_DIR_MAX + 48], hex[33];
	struct disk_stat st;
	int len, err;

	store_hex(o->topic_id, hex);
	/* Eight digits of the id: the name must fit into NAME_MAX, however long the topic's is. */
	hex[8] = '\0';
	len = snprintf(to, sizeof(to), "%.*s.%s-%u", TEXTS_DIR_STEM_MAX, dir, hex, o->partition);
	snprintf(to + len, sizeof(to) - (size_t)len, ".%s", keeps ? "stray" : "gone");
	for (unsigned n = 2; keeps && !disk_stat(d->store->disk, to, &st); n++)
		snprintf(to + len, sizeof(to) - (size_t)len, ".%u.stray", n);
	/* The helper thread would remove the files before this rename is durable. */
	if (d->is_running && !disk_stat(d->store->disk, to, &st))
		return -ENOTEMPTY;
	err = disk_rename(d->store->disk, dir, to);
	if (!err)
		d->has_renamed = true;
	if (!err && keeps)
		LOG_AT(LOG_WARN, dir, 0,
		       "this directory belongs to no partition; it was renamed to %s", to);
	return err == -ENOENT ? 0 : err;
}

static void put_unswept(struct deletion *d, const char *dir, const struct owner *o, bool spares,
			int err)
{
	struct unswept u = { .owner = *o, .is_spared = spares, .must_retry = disk_is_full(err) };

	if (u.must_retry)
		d->retry_ms = d->store->mono_ms + STORE_SPACE_AGE_MS;
	snprintf(u.dir, sizeof(u.dir), "%s", dir);
	buf_put(&d->unswept, &u, sizeof(u));
	if (buf_err(&d->unswept))
		LOG_AT(LOG_WARN, "delete", -ENOMEM,
		       "the remaining files will be removed at the next startup");
}

static bool is_in_use(const struct store *s, const char *dir, const struct owner *o)
{
	const struct part *part = store_part_find(s, o->topic_id, o->partition);

	return (part && part->plog && !strcmp(part->plog->dir, dir)) ||
	       store_is_recovering(&s->recovery, dir);
}

/* Whether the directory is waiting for its rename. */
static bool is_of_deleted_topic(const struct deletion *d, const char *dir, const struct owner *o)
{
	const struct deleted_topic *all = (const void *)d->topics.data;
	char name[TOPIC_NAME_MAX + 1];
	uint32_t partition;

	if (!texts_get_dir(dir, name, &partition))
		return false;
	for (size_t i = 0; i < d->topics.len / sizeof(*all); i++)
		if (is_owner(o, all[i].id, partition) && !strcmp(all[i].name, name))
			return partition < all[i].cnt;
	return false;
}

int store_claim_dir(struct store *s, const char *dir, const uint8_t topic_id[16],
		    uint32_t partition, bool may_move, bool *ret_moved)
{
	static const uint8_t no_id[16];
	const struct part *part = store_part_find(s, topic_id, partition);
	bool has_records = part && part->e.point.next_offset > 0;
	const struct unswept *u;
	struct owner o;
	bool is_deleted;
	int err = get_owner(s, dir, partition, &o);

	if (err || is_owner(&o, topic_id, partition))
		return err;
	u = find_unswept(&s->deletion, dir, &o);
	is_deleted = u ? !u->is_spared
		       : is_of_deleted_topic(&s->deletion, dir, &o) && !is_spared(s, dir, &o);
	/* A directory that the sweep has not seen is moved only for a partition without records.
	 * Otherwise it may be the partition's own, damaged directory. */
	if (!may_move ||
	    (!u && !is_deleted && (!s->deletion.is_swept || has_records || is_in_use(s, dir, &o))))
		return is_owner(&o, no_id, partition) ? -ENOENT : -ESTALE;
	err = dir_rename(&s->deletion, dir, &o, !is_deleted);
	*ret_moved = !err;
	return err;
}

bool store_spare(struct store *s, const char *topic, const uint8_t topic_id[16], uint32_t partition)
{
	struct owner o = owner_of(topic_id, partition);
	char dir[TOPIC_DIR_MAX];
	uint8_t id[16];

	snprintf(dir, sizeof(dir), "%s-%u", topic, partition);
	put_unswept(&s->deletion, dir, &o, true, 0);
	return !store_get_partition_id(s, dir, id) && !memcmp(id, topic_id, 16);
}

int store_delete_dir(struct store *s, const char *dir, const uint8_t topic_id[16],
		     uint32_t partition, struct part *part)
{
	struct owner own = owner_of(topic_id, partition), found = { .partition = partition };
	int err = files_get_owner(s->disk, dir, found.topic_id, &found.partition);

	/* One that is open was looked at then; a full disk may have kept it from being told. */
	if (err == -ENOENT && part && part->plog)
		err = dir_rename(&s->deletion, dir, &own, is_spared(s, dir, &own));
	else if (err == -ENOENT)
		err = 0;
	else if (!err && is_owner(&found, topic_id, partition))
		err = dir_rename(&s->deletion, dir, &own, is_spared(s, dir, &own));
	if (err)
		put_unswept(&s->deletion, dir, &own, false, err);
	if (part) {
		part_delete(s, part);
		free_if_unused(s, part);
	}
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

static void delete_or_warn(struct store *s, const struct deleted_topic *t, uint32_t partition)
{
	/* The ID in the directory may not be cached. */
	STORE_MAY_BLOCK(s);
	const int err = store_delete(s, t->name, t->id, partition);

	if (err)
		LOG_AT(LOG_WARN, t->name, err, "cannot remove partition %u; retrying %s", partition,
		       disk_is_full(err) ? "when there is space" : "at the next startup");
}

void store_delete_topic(struct store *s, const char *topic, const uint8_t topic_id[16],
			uint32_t partition_cnt)
{
	struct deleted_topic t = { .next = RENAME_SLICE, .cnt = partition_cnt };
	struct buf *topics = &s->deletion.topics;

	memcpy(t.id, topic_id, 16);
	snprintf(t.name, sizeof(t.name), "%s", topic);
	if (t.next < t.cnt)
		buf_put(topics, &t, sizeof(t));
	/* Without memory, nothing is postponed. */
	if (buf_err(topics))
		t.next = t.cnt;
	topics->err = 0;
	for (uint32_t i = 0; i < t.cnt; i++) {
		struct part *part = store_part_find(s, topic_id, i);

		if (i < t.next || (part && (part->opening || part->unmade)))
			delete_or_warn(s, &t, i);
		else if (part)
			part_delete(s, part);
	}
}

/* ---- The sweep at startup ---- */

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

static int sweep_deleted(struct deletion *d, const char *name, const struct owner *o)
{
	int err = dir_rename(d, name, o, is_spared(d->store, name, o));

	/* A full disk keeps nobody from starting. */
	if (!disk_is_full(err))
		return err;
	LOG_AT(LOG_WARN, name, err,
	       "belongs to a deleted topic; it will be removed when there is space");
	put_unswept(d, name, o, false, err);
	return 0;
}

struct directory {
	struct disk *disk;
	const char *name;
};

/* Ends the listing at the first file with values. */
static int look_for_values(void *ctx, const char *file)
{
	const struct directory *dir = ctx;
	char path[2 * NAME_MAX + 2];
	struct disk_stat st;

	snprintf(path, sizeof(path), "%s/%s", dir->name, file);
	return strstr(file, ".data") && !disk_stat(dir->disk, path, &st) && st.size;
}

static int sweep_name(void *ctx, const char *name)
{
	struct sweep *sw = ctx;
	const struct store_sweeper *by = sw->by;
	char topic[TOPIC_NAME_MAX + 1];
	const struct unswept *u;
	uint8_t named_id[16];
	struct owner o;
	uint32_t partition;
	bool is_named;
	int err;

	if (texts_is_gone_dir(name))
		sw->s->deletion.has_renamed = true;
	else if (has_suffix(name, ".stray") || has_suffix(name, ".gone"))
		by->on_unknown(by->ctx, name);
	if (!texts_get_dir(name, topic, &partition))
		return 0;
	is_named = by->is_named(by->ctx, topic, named_id);
	if (is_named && is_kept(sw, named_id, partition))
		return 0;
	err = get_owner(sw->s, name, partition, &o);
	/* A power loss can leave values without an ID. A purge cannot tell whose they are. */
	if (err == -ENOENT && !is_named &&
	    disk_list(sw->s->disk, name, look_for_values,
		      &(struct directory){ sw->s->disk, name }) > 0)
		by->on_unknown(by->ctx, name);
	if (err)
		return err == -ENOENT || err == -ENOTDIR ? 0 : err;
	u = find_unswept(&sw->s->deletion, name, &o);
	if (by->is_known(by->ctx, o.topic_id, o.partition)) {
		if (is_named && is_owner(&o, named_id, partition))
			return 0;
	} else if (o.partition == partition &&
		   ((u && !u->is_spared) ||
		    by->is_deleted(by->ctx, topic, o.topic_id, partition))) {
		/* A replica that moved away while it was open may still be syncing. */
		return is_in_use(sw->s, name, &o) ? 0 : sweep_deleted(&sw->s->deletion, name, &o);
	}
	if (!u)
		put_unswept(&sw->s->deletion, name, &o, true, 0);
	by->on_unknown(by->ctx, name);
	return 0;
}

static bool is_obsolete(void *sweep, const struct part *part)
{
	const struct sweep *sw = sweep;
	struct owner o = owner_of(part->e.topic_id, part->e.partition);

	return !part->plog && !part->opening &&
	       !sw->by->is_known(sw->by->ctx, o.topic_id, o.partition) &&
	       !is_spared(sw->s, NULL, &o);
}

int store_sweep(struct store *s, const struct store_sweeper *sweeper)
{
	struct sweep sw = { s, sweeper };
	int err = disk_list(s->disk, ".", sweep_name, &sw);
	/* A replica that has moved away can return. */
	int forget_err = store_forget_parts(s, is_obsolete, &sw);

	if (forget_err)
		LOG_AT(LOG_WARN, "delete", forget_err,
		       "the journal or checkpoint still refers to a deleted partition");
	PART_FOREACH(part, &s->parts, all)
		if (is_obsolete(&sw, part))
			part_delete(s, part);
	s->deletion.is_swept = true;
	return err;
}

/* ---- Removing files, on a helper thread ---- */

struct removal {
	struct disk *disk;
	const char *dir;
	unsigned cnt;
	uint64_t bytes;
};

static bool is_slice_full(const struct removal *r)
{
	return r->cnt >= REMOVE_SLICE_FILES || r->bytes >= REMOVE_SLICE_BYTES;
}

/* Returns 1 if the file is left for the next request. */
static int remove_file(void *ctx, const char *name)
{
	char path[2 * NAME_MAX + 2];
	struct removal *r = ctx;
	struct disk_stat st;
	uint64_t len;
	int err;

	if (is_slice_full(r))
		return 1;
	snprintf(path, sizeof(path), "%s/%s", r->dir, name);
	len = disk_stat(r->disk, path, &st) ? 0 : st.size;
	err = disk_unlink(r->disk, path);
	/* A subdirectory with files is not the store's, so it stays. It must not keep the segments
	 * from being removed, or fill every slice. */
	if (err == -EISDIR) {
		r->cnt += !disk_rmdir(r->disk, path);
		return 0;
	}
	r->cnt++;
	r->bytes += len;
	return err == -ENOENT ? 0 : err;
}

static int collect_name(void *names, const char *name)
{
	if (texts_is_gone_dir(name))
		buf_put(names, name, strlen(name) + 1);
	return buf_err(names);
}

static void warn_unremoved(const char *dir, int err)
{
	if (err && err != -ENOENT)
		LOG_AT(LOG_WARN, dir, err, "cannot be removed; retrying at the next startup");
}

static void remove_slice(struct disk *disk, void *deletion)
{
	struct removal r = { .disk = disk };
	struct deletion *d = deletion;

	/* The sync follows the listing, so it covers the rename of every listed directory. */
	if (d->must_list) {
		buf_reset(&d->names);
		d->pos = 0;
		warn_unremoved("deleted partitions", disk_list(disk, ".", collect_name, &d->names));
		d->sync_err = disk_sync_dir(disk, ".");
	}
	for (; !d->sync_err && d->pos < d->names.len && !is_slice_full(&r); r.cnt++) {
		int err;

		r.dir = (const char *)d->names.data + d->pos;
		err = disk_list(disk, r.dir, remove_file, &r);
		if (err == 1)
			return;
		warn_unremoved(r.dir, err ?: disk_rmdir(disk, r.dir));
		d->pos += strlen(r.dir) + 1;
	}
}

/* ---- Ticks ---- */

static void rename_slice(struct deletion *d)
{
	struct buf *topics = &d->topics;
	struct deleted_topic *t = (void *)(topics->data + topics->len - sizeof(*t));

	/* A part that still exists is being recovered, and is deleted after that. */
	for (uint32_t end = MIN(t->next + RENAME_SLICE, t->cnt); t->next < end; t->next++)
		if (!store_part_find(d->store, t->id, t->next))
			delete_or_warn(d->store, t, t->next);
	if (t->next == t->cnt)
		topics->len -= sizeof(*t);
}

/* A directory may have a new owner by now, and a replica that had moved away may be back. */
static void retry_renames(struct deletion *d)
{
	struct unswept *all = (void *)d->unswept.data;
	unsigned cnt = 0;

	d->retry_ms = 0;
	STORE_MAY_BLOCK(d->store);
	for (size_t i = 0; i < d->unswept.len / sizeof(*all) && !d->retry_ms; i++) {
		struct unswept *u = &all[i];
		struct owner o = u->owner;

		if (!u->must_retry)
			continue;
		u->must_retry =
			!store_part_find(d->store, o.topic_id, o.partition) &&
			!files_get_owner(d->store->disk, u->dir, o.topic_id, &o.partition) &&
			is_owner(&u->owner, o.topic_id, o.partition) &&
			disk_is_full(dir_rename(d, u->dir, &o, is_spared(d->store, u->dir, &o)));
		if (u->must_retry || ++cnt == RENAME_SLICE)
			d->retry_ms = d->store->mono_ms + STORE_SPACE_AGE_MS;
	}
}

/* Returns whether more parts may be unused. */
static bool free_slice(struct deletion *d)
{
	unsigned cnt = 0;

	LIST_FOREACH_SAFE(node, tmp, &d->gone)
		if (free_if_unused(d->store, LIST_ENTRY(node, struct part, all)) &&
		    ++cnt == FREE_SLICE)
			return true;
	return false;
}

static bool can_remove(const struct deletion *d)
{
	return !d->is_running && (d->has_renamed || d->pos < d->names.len);
}

void deletion_tick(struct deletion *d)
{
	d->can_free = free_slice(d);
	if (d->topics.len)
		rename_slice(d);
	if (d->retry_ms && d->retry_ms <= d->store->mono_ms)
		retry_renames(d);
	/* One listing serves all directories of a topic. */
	if (d->topics.len || !can_remove(d))
		return;
	d->must_list = d->has_renamed;
	d->req = (struct disk_req){ .op = DISK_OP_CALL, .fd = -1, .call = remove_slice, .buf = d };
	d->is_running = !store_submit(d->store, &d->req, d);
	d->has_renamed &= !d->is_running;
}

int64_t deletion_deadline(const struct deletion *d)
{
	if (d->topics.len || d->can_free)
		return d->store->mono_ms;
	if (can_remove(d))
		return d->store->mono_ms + 1;
	if (d->retry_ms)
		return d->retry_ms;
	return list_is_empty(&d->gone) ? INT64_MAX : d->store->mono_ms + STORE_SPACE_AGE_MS;
}

void deletion_on_disk(struct deletion *d)
{
	PRE(d->is_running);
	d->is_running = false;
	if (d->sync_err)
		store_fail(d->store, d->sync_err, "fsync", "data directory");
}
