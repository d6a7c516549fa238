/*
 * Opens and reads directories. ops_name.c and group_names.c decide which entries each one has.
 */
#include "fusefs/file_memory.h"
#include "fusefs/forward/remote.h"
#include "fusefs/keys/key_list.h"
#include "fusefs/listing.h"
#include "fusefs/ops.h"
#include "fusefs/restart/relay.h"

#include <errno.h>
#include <stdlib.h>

static void listing_free(struct fs *fs, struct listing *l)
{
	slots_remove(&fs->dirs, l->fh);
	file_memory_set(fs, l->uid, &l->charged, 0);
	buf_fini(&l->text);
	free(l);
}

void ops_free_listings(struct fs *fs)
{
	struct listing *l;

	for (uint32_t i = 0; (l = slots_from(&fs->dirs, &i)); i++)
		listing_free(fs, l);
}

/* Even an empty listing counts, because nothing else limits their number. */
static void charge(struct fs *fs, struct listing *l)
{
	file_memory_set(fs, l->uid, &l->charged, KIB + l->text.cap);
}

static bool lacks_memory(struct fs_req *req, const struct where *w)
{
	if (!file_memory_refuses(req->fs, req->caller.uid, w->kind == NODE_ROOT))
		return false;
	fs_refuse(req, -ENOMEM, w, NULL, FILE_MEMORY_TEXT);
	return true;
}

void op_opendir(struct fs_req *req, const struct where *w)
{
	struct fs *fs = req->fs;
	struct listing *l;

	if (where_is_gone(w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	if (lacks_memory(req, w))
		return;
	key_dir_enter(&fs->keys, w->key);
	if (key_dir_lists_keys(w)) {
		key_list_open(req, w);
		return;
	}
	l = calloc(1, sizeof(*l));
	if (!l || slots_add(&fs->dirs, l, &l->fh)) {
		free(l);
		fs_reply_err(req, -ENOMEM);
		return;
	}
	if (fs->relay)
		fs->relay->m->dir_gen = MAX(fs->relay->m->dir_gen, (uint32_t)(l->fh >> 32));
	l->uid = req->caller.uid;
	charge(fs, l);
	if (fs_reply(req, &(struct fs_reply){ .value = l->fh }))
		listing_free(fs, l);
}

static int relist(struct fs_req *req, struct listing *l, uint64_t ino)
{
	struct be_caller c;
	struct where w;
	int r;

	if (!node_find(req->fs, ino, &w) || where_is_gone(&w))
		return -ESTALE;
	buf_reset(&l->text);
	fs_caller(req, &c);
	l->sees = viewer_sees;
	r = viewer_init(&l->viewer, req->fs, &c);
	if (!r)
		ops_list_dir(req, l, &w);
	viewer_fini(&l->viewer);
	return r ?: buf_err(&l->text);
}

/* The position of the entry after the one at pos. */
static size_t entry_next(const struct listing *l, size_t pos)
{
	return (size_t)le64_load(l->text.data + pos + offsetof(struct dir_entry, next));
}

/* The first entry that starts at or after off. A program may seek to any position. */
static size_t entry_at(const struct listing *l, size_t off)
{
	size_t pos = 0;

	if (off == l->next)
		return off;
	while (pos < off && pos < l->text.len)
		pos = entry_next(l, pos);
	return pos;
}

/* Returns only complete entries. */
void op_readdir(struct fs_req *req)
{
	const uint64_t ino = req->in.node, off = req->in.pos;
	struct listing *l = slots_find(&req->fs->dirs, req->in.fh);
	struct where w;
	struct listing once = { 0 }; /* for a directory that the previous process opened */
	size_t pos, end;
	int r;

	if (req->in.fh & KEY_LIST_FH_BIT) {
		key_list_read(req);
		return;
	}
	if (!l && !req->fs->relay) {
		fs_reply_err(req, -EBADF);
		return;
	}
	if (node_find(req->fs, ino, &w) && remote_lists(req->fs, &w)) {
		remote_list(req, &w);
		return;
	}
	if (!off && node_find(req->fs, ino, &w) && lacks_memory(req, &w))
		return;
	r = off && l ? 0 : relist(req, l ? l : &once, ino);
	if (l)
		charge(req->fs, l);
	l = l ? l : &once;
	if (r) {
		buf_fini(&l->text);
		l->next = 0;
		fs_reply_err(req, r);
		return;
	}
	for (pos = end = entry_at(l, (size_t)off); end < l->text.len; end = entry_next(l, end))
		if (entry_next(l, end) - pos > req->in.size)
			break;
	l->next = end;
	fs_reply_buf(req, pos < end ? l->text.data + pos : NULL, end - pos);
	buf_fini(&once.text);
}

void op_releasedir(struct fs_req *req)
{
	struct fs *fs = req->fs;
	struct listing *l = slots_find(&fs->dirs, req->in.fh);

	if (req->in.fh & KEY_LIST_FH_BIT) {
		key_list_release(req);
		return;
	}
	if (l)
		listing_free(fs, l);
	fs_reply_err(req, l || fs->relay ? 0 : -EBADF);
}

/* There is nothing to sync: a change to a directory is durable when it returns. */
void op_fsyncdir(struct fs_req *req)
{
	fs_reply_err(req, 0);
}
