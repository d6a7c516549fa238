/*
 * The mount of a cluster, and transactions/: the broker that coordinates the groups knows which ids
 * there are, and has their sessions. Here are the names that it has told, so that all below them is
 * found without it, and what has to be said when another broker goes on with a session.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/session.h"
#include "fusefs/transactions/transaction_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The kernel asks again for those that were forgotten. */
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

/* ---- Names ---- */

struct be_transaction *remote_transaction(const struct fs *fs, uint64_t serial)
{
	for (struct list *pos = fs->known.prev; pos != &fs->known; pos = pos->prev) {
		struct known *k = LIST_ENTRY(pos, struct known, link);

		if (k->be.serial == serial)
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

/* ---- Open files ---- */

bool remote_is_of_transaction(const struct handle *h)
{
	return h->kind == NODE_TRANSACTION_CONTROL || h->kind == NODE_TRANSACTION_STATE ||
	       h->kind == NODE_TRANSACTION_GROUP || (h->node && h->node->transaction);
}

static bool has_session(const struct remote_file *f)
{
	return f->h->kind == NODE_TRANSACTION_CONTROL && f->h->can_read && f->h->can_write;
}

void remote_transaction_who(struct remote *r, struct remote_file *f)
{
	size_t len = strlen("control");

	if (!remote_is_of_transaction(f->h) || has_session(f))
		return;
	LIST_FOREACH(pos, &r->files) {
		const struct remote_file *c = LIST_ENTRY(pos, struct remote_file, link);

		if (!has_session(c) ||
		    strncmp(c->h->path, f->h->path, strlen(c->h->path) - len) != 0 ||
		    !session_descends((int32_t)f->who.pid, (int32_t)c->who.pid))
			continue;
		f->who.pid = c->who.pid;
		return;
	}
}

void remote_transaction_open(const struct remote_file *f, struct asked *a)
{
	if (!remote_is_of_transaction(f->h))
		return;
	a->head.pid = f->who.pid;
	if (!has_session(f))
		return;
	buf_put_le64(&a->body, f->session);
	buf_put_le64(&a->body, f->pos);
}

void remote_transaction_opened(struct remote_file *f, const uint8_t *told, size_t len)
{
	if (has_session(f) && len >= 8)
		f->session = le64_load(told);
}

void remote_transaction_wrote(struct remote_file *f, const struct asked *a)
{
	static const char begin[] = "begin";
	const char *text = (const char *)a->body.data + sizeof(struct fuse_write_in);
	size_t len = a->body.len - sizeof(struct fuse_write_in);

	if (!has_session(f))
		return;
	while (len && isspace((unsigned char)*text)) {
		text++;
		len--;
	}
	if (len < strlen(begin) || memcmp(text, begin, strlen(begin)) != 0)
		return;
	f->pos++;
	remote_put(a->r->fs, f);
}

void remote_transactions_resume(struct remote *r)
{
	LIST_FOREACH(pos, &r->files) {
		struct remote_file *f = LIST_ENTRY(pos, struct remote_file, link);

		if (has_session(f) && f->session && !f->is_opening)
			(void)remote_open_there(r, f, NULL);
	}
}
