#include "fusefs/kernel/inode_size.h"

#include <fuse3/fuse_lowlevel.h>
#include <sys/random.h>

/* No stream gets this far, and the kernel can add to it without an overflow. */
#define HIDDEN_SIZE (1ULL << 60)

static struct inode_size *find(struct fs *fs, enum node_kind kind, struct node *n)
{
	PRE(n || kind < ARRAY_CNT(fs->fixed_sizes));
	return n ? &n->inode_size : &fs->fixed_sizes[kind];
}

static uint64_t id_of(enum node_kind kind, const struct node *n)
{
	return n ? node_id(n) : kind;
}

/* The kernel positions an append at the stored size, so a writer never hides it. */
static bool needs_size(const struct handle *h)
{
	return !h->can_write && !(h->kind == NODE_DATA && h->view.is_plain);
}

bool inode_size_hides(const struct inode_size *s)
{
	return s->reader_cnt && !s->shown;
}

/* The kernel then does not store the attributes of requests in flight, but only passes them on to
 * stat(). Returns false if it does not have the inode. */
static bool keep_size(struct fuse_session *se, uint64_t nodeid)
{
	return !fuse_lowlevel_notify_inval_inode(se, nodeid, -1, 0);
}

/* Storing a byte raises the size. */
void inode_size_raise(struct fuse_session *se, uint64_t nodeid, uint64_t size)
{
	struct fuse_bufvec byte = FUSE_BUFVEC_INIT(1);

	byte.buf[0].mem = "\n";
	if (size)
		fuse_lowlevel_notify_store(se, nodeid, (off_t)(size - 1), &byte,
					   FUSE_BUF_NO_SPLICE);
}

/* Raising the size would deadlock if a read of that page were waiting for this
 * process, so the position is random. */
static void hide_size(struct fuse_session *se, uint64_t nodeid)
{
	uint64_t pos;

	if (getrandom(&pos, sizeof(pos), 0) == sizeof(pos) && keep_size(se, nodeid))
		inode_size_raise(se, nodeid, HIDDEN_SIZE + pos % HIDDEN_SIZE + 1);
}

void inode_size_count_reader(struct fs *fs, const struct handle *h, int change)
{
	if (needs_size(h))
		find(fs, h->kind, h->node)->reader_cnt += change;
}

void inode_size_open(struct fuse_session *se, uint64_t nodeid, struct inode_size *s, uint64_t least)
{
	if (s->shown >= least && !inode_size_hides(s))
		return;
	s->shown = 0;
	hide_size(se, nodeid);
}

void inode_size_read(struct fuse_session *se, uint64_t nodeid, struct inode_size *s)
{
	if (s->is_revealed && inode_size_hides(s))
		hide_size(se, nodeid);
	s->is_revealed = false;
}

void inode_size_store(struct inode_size *s, struct stat *st)
{
	s->shown = (uint64_t)st->st_size;
	if (inode_size_hides(s))
		st->st_size = HIDDEN_SIZE;
}

void inode_size_show(struct fuse_session *se, uint64_t nodeid, struct inode_size *s,
		     const struct stat *st, bool is_seek)
{
	const bool has_visible_size = s->is_revealed || s->shown;

	s->shown = (uint64_t)st->st_size;
	/* SEEK_END uses the stored size, which must therefore be the visible one. */
	s->is_revealed = is_seek;
	s->was_revealed |= is_seek;
	if (!is_seek && inode_size_hides(s) && has_visible_size)
		hide_size(se, nodeid);
	else if (!is_seek && inode_size_hides(s))
		keep_size(se, nodeid);
}

void inode_size_on_open(struct fs *fs, const struct handle *h, uint64_t least)
{
	inode_size_open(fs->se, id_of(h->kind, h->node), find(fs, h->kind, h->node), least);
}

void inode_size_on_read(struct fs *fs, const struct handle *h)
{
	inode_size_read(fs->se, id_of(h->kind, h->node), find(fs, h->kind, h->node));
}

bool inode_size_is_hidden(struct fs *fs, const struct handle *h)
{
	return inode_size_hides(find(fs, h->kind, h->node));
}

void inode_size_adjust(struct fs_req *req, const struct where *w, struct stat *st)
{
	if (S_ISREG(st->st_mode) && fs_is_kernels(req))
		inode_size_store(find(req->fs, w->kind, w->node), st);
}

void inode_size_reply(struct fs_req *req, const struct where *w, const struct stat *st,
		      bool is_seek)
{
	struct fs *fs = req->fs;

	if (S_ISREG(st->st_mode) && fs_is_kernels(req))
		inode_size_show(fs->se, id_of(w->kind, w->node), find(fs, w->kind, w->node), st,
				is_seek);
	fs_reply_attr(req, st);
}

void inode_size_reply_once(struct fs_req *req, const struct where *w, const struct stat *st)
{
	if (fs_is_kernels(req))
		keep_size(req->fs->se, id_of(w->kind, w->node));
	fs_reply_attr(req, st);
}
