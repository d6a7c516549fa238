/*
 * The transactional IDs that this mount has looked up on the coordinator. With them, the names
 * below an ID resolve locally. The kernel keeps those names, so the next process inherits the IDs
 * through a ring in the relay.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/restart/relay_ids.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The size of the cache. The kernel looks up an evicted ID again. */
#define KNOWN_MAX 4096U
#define SERIAL_BITS 56

struct known {
	struct list link;
	struct be_transaction be;
	uint64_t saved_at; /* the number of its entry in the ring; 0: none */
};

bool remote_has_transactions(const struct fs *fs)
{
	return fs->remote && !fs_is_from(fs, FROM_GUEST);
}

struct be_transaction *remote_transaction(const struct fs *fs, uint64_t serial)
{
	for (struct list *pos = fs->known.prev; pos != &fs->known; pos = pos->prev) {
		struct known *k = LIST_ENTRY(pos, struct known, link);

		if (k->be.serial == serial)
			return &k->be;
	}
	return NULL;
}

struct be_transaction *remote_transaction_find(const struct fs *fs, const char *name)
{
	for (struct list *pos = fs->known.prev; pos != &fs->known; pos = pos->prev) {
		struct known *k = LIST_ENTRY(pos, struct known, link);

		if (!strcmp(k->be.name, name))
			return &k->be;
	}
	return NULL;
}

static void forget_one(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->known) {
		struct known *k = LIST_ENTRY(pos, struct known, link);

		if (k->be.refs)
			continue;
		list_remove(pos);
		free(k);
		fs->known_cnt--;
		return;
	}
}

static struct known *learn(struct fs *fs, uint64_t serial)
{
	struct be_transaction *t = remote_transaction(fs, serial);
	struct known *k;

	if (t)
		return CONTAINER_OF(t, struct known, be);
	if (fs->known_cnt >= KNOWN_MAX)
		forget_one(fs);
	k = calloc(1, sizeof(*k));
	if (!k)
		return NULL;
	k->be.serial = serial;
	list_init(&k->be.files);
	list_put(&fs->known, &k->link);
	fs->known_cnt++;
	return k;
}

static int inherit(void *ctx, uint64_t number, const struct be_transaction *id)
{
	struct fs *fs = ctx;
	struct known *k = learn(fs, id->serial);

	if (!k)
		return -ENOMEM;
	k->be = *id;
	list_init(&k->be.files);
	fs->known_saved_cnt = k->saved_at = number;
	return 0;
}

int remote_transactions_load(struct fs *fs)
{
	list_init(&fs->known);
	return fs->relay ? relay_ids_get(fs->relay, inherit, fs) : 0;
}

uint64_t remote_transaction_named(struct fs *fs, const char *name, const struct fs_reply *entry)
{
	const uint64_t serial = entry->value & ((1ULL << SERIAL_BITS) - 1);
	const struct stat *st = entry->attr;
	struct known *k = learn(fs, serial);
	struct be_transaction *t;
	bool is_same;

	if (!k)
		return 0;
	t = &k->be;
	is_same = !strcmp(t->name, name) && t->uid == st->st_uid && t->gid == st->st_gid &&
		  t->mode == (st->st_mode & 0777);
	snprintf(t->name, sizeof(t->name), "%s", name);
	t->uid = st->st_uid;
	t->gid = st->st_gid;
	t->mode = st->st_mode & 0777;
	t->changed_ms = st->st_mtim.tv_sec * 1000 + st->st_mtim.tv_nsec / 1000000;
	/* An ID that is in use is saved again long before the ring overwrites it. */
	if (fs->relay && (!is_same || fs->known_saved_cnt - k->saved_at >= RELAY_ID_CNT / 2)) {
		k->saved_at = ++fs->known_saved_cnt;
		relay_ids_put(fs->relay, k->saved_at, t);
	}
	return node_dir_id(NODE_TRANSACTION, serial);
}

void remote_transactions_free(struct fs *fs)
{
	if (!fs->known.next)
		return;
	LIST_FOREACH_SAFE(pos, tmp, &fs->known)
		free(LIST_ENTRY(pos, struct known, link));
	list_init(&fs->known);
}
