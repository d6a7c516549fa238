/*
 * The transactional IDs that this mount has looked up on the coordinator. With them, the names
 * below an ID resolve locally.
 */
#include "fusefs/forward/remote_impl.h"

#include <stdio.h>
#include <stdlib.h>

/* The size of the cache. The kernel looks up an evicted ID again. */
#define KNOWN_MAX 4096U
#define SERIAL_BITS 56

struct known {
	struct list link;
	struct be_transaction be;
};

bool remote_has_transactions(const struct fs *fs)
{
	return fs->remote && !fs_is_guest(fs);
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

static struct be_transaction *learn(struct fs *fs, uint64_t serial)
{
	struct be_transaction *t = remote_transaction(fs, serial);
	struct known *k;

	if (t)
		return t;
	if (fs->known_cnt >= KNOWN_MAX)
		forget_one(fs);
	k = calloc(1, sizeof(*k));
	if (!k)
		return NULL;
	k->be.serial = serial;
	list_init(&k->be.files);
	list_init(&k->link);
	list_put(&fs->known, &k->link);
	fs->known_cnt++;
	return &k->be;
}

uint64_t remote_transaction_named(struct fs *fs, const char *name, const void *body)
{
	struct be_transaction *t;
	struct fuse_entry_out e;
	uint64_t serial;

	memcpy(&e, body, sizeof(e));
	serial = e.nodeid & ((1ULL << SERIAL_BITS) - 1);
	t = learn(fs, serial);
	if (!t)
		return 0;
	snprintf(t->name, sizeof(t->name), "%s", name);
	t->uid = e.attr.uid;
	t->gid = e.attr.gid;
	t->mode = e.attr.mode & 0777;
	t->changed_ms = (int64_t)e.attr.mtime * 1000 + e.attr.mtimensec / 1000000;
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
