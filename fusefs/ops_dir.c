/*
 * Opens and reads directories. ops_name.c and group_names.c decide which entries each one has.
 */
#include "fusefs/file_memory.h"
#include "fusefs/forward/remote.h"
#include "fusefs/listing.h"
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

static bool lacks_memory(fuse_req_t req, const struct where *w)
{
	if (!file_memory_refuses(fs_of(req), fuse_req_ctx(req)->uid, w->kind == NODE_ROOT))
		return false;
	fs_refuse(req, -ENOMEM, w, NULL, FILE_MEMORY_TEXT);
	return true;
}

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct fs *fs = fs_of(req);
	struct listing *l;
	struct where w;

	if (!node_find(fs, ino, &w) || where_is_gone(&w)) {
		fuse_reply_err(req, ESTALE);
		return;
	}
	if (lacks_memory(req, &w))
		return;
	l = calloc(1, sizeof(*l));
	if (!l || slots_add(&fs->dirs, l, &l->fh)) {
		free(l);
		fuse_reply_err(req, ENOMEM);
		return;
	}
	if (fs->relay)
		fs->relay->m->dir_gen = MAX(fs->relay->m->dir_gen, (uint32_t)(l->fh >> 32));
	key_dir_enter(&fs->keys, w.key);
	l->uid = fuse_req_ctx(req)->uid;
	charge(fs, l);
	fi->fh = l->fh;
	if (fuse_reply_open(req, fi))
		listing_free(fs, l);
}

static int relist(fuse_req_t req, struct listing *l, fuse_ino_t ino)
{
	struct be_caller c;
	struct where w;
	int r;

	if (!node_find(fs_of(req), ino, &w) || where_is_gone(&w))
		return -ESTALE;
	buf_reset(&l->text);
	fs_caller(req, &c);
	l->sees = viewer_sees;
	r = viewer_init(&l->viewer, fs_of(req), &c);
	if (!r)
		ops_list_dir(req, l, &w);
	viewer_fini(&l->viewer);
	return r ?: buf_err(&l->text);
}

/* The position of the entry after the one at pos. A struct fuse_dirent is u64 ino, u64 off, u32
 * namelen, u32 type, name and padding. */
static size_t entry_next(const struct listing *l, size_t pos)
{
	return (size_t)le64_load(l->text.data + pos + 8);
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

/* Returns complete entries from off. An entry's `off` field is the position of the next entry. */
static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	struct listing *l = slots_find(&fs_of(req)->dirs, fi->fh);
	struct where w;
	struct listing once = { 0 }; /* for a directory that the previous process opened */
	size_t pos, end;
	int r;

	if (!l && !fs_of(req)->relay) {
		fuse_reply_err(req, EBADF);
		return;
	}
	if (node_find(fs_of(req), ino, &w) && remote_lists(fs_of(req), &w)) {
		remote_list(fs_of(req), req, &w, size, (uint64_t)off);
		return;
	}
	if (!off && node_find(fs_of(req), ino, &w) && lacks_memory(req, &w))
		return;
	r = off && l ? 0 : relist(req, l ? l : &once, ino);
	if (l)
		charge(fs_of(req), l);
	l = l ? l : &once;
	if (r) {
		buf_fini(&l->text);
		l->next = 0;
		fuse_reply_err(req, -r);
		return;
	}
	for (pos = end = entry_at(l, (size_t)off); end < l->text.len; end = entry_next(l, end)) {
		if (entry_next(l, end) - pos > size)
			break;
	}
	l->next = end;
	fuse_reply_buf(req, pos < end ? (char *)l->text.data + pos : NULL, end - pos);
	buf_fini(&once.text);
}

static void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct fs *fs = fs_of(req);
	struct listing *l = slots_find(&fs->dirs, fi->fh);

	(void)ino;
	if (l)
		listing_free(fs, l);
	fuse_reply_err(req, l || fs->relay ? 0 : EBADF);
}

/* There is nothing to sync: a change to a directory is durable when it returns. */
static void op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	(void)ino;
	(void)datasync;
	(void)fi;
	fuse_reply_err(req, 0);
}

void ops_set_dirs(struct fuse_lowlevel_ops *ops)
{
	ops->opendir = op_opendir;
	ops->readdir = op_readdir;
	ops->releasedir = op_releasedir;
	ops->fsyncdir = op_fsyncdir;
}
