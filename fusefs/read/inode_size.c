#include "fusefs/read/inode_size.h"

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

static bool is_hidden(const struct inode_size *s)
{
	return s->reader_cnt && !s->shown;
}

/* The kernel then does not store the attributes of requests in flight, but only passes them on to
 * stat(). Returns false if it does not have the inode. */
static bool keep_size(struct fs *fs, uint64_t nodeid)
{
	return !fuse_lowlevel_notify_inval_inode(fs->se, nodeid, -1, 0);
}

/* Storing a byte raises the size. It would deadlock if a read of that page were waiting for this
 * process, so the position is random. */
static void hide_size(struct fs *fs, uint64_t nodeid)
{
	struct fuse_bufvec byte = FUSE_BUFVEC_INIT(1);
	uint64_t pos;

	byte.buf[0].mem = "";
	if (getrandom(&pos, sizeof(pos), 0) == sizeof(pos) && keep_size(fs, nodeid))
		fuse_lowlevel_notify_store(fs->se, nodeid, (off_t)(HIDDEN_SIZE + pos % HIDDEN_SIZE),
					   &byte, FUSE_BUF_NO_SPLICE);
}

void inode_size_count_reader(struct fs *fs, const struct handle *h, int change)
{
	if (needs_size(h))
		find(fs, h->kind, h->node)->reader_cnt += change;
}

void inode_size_on_open(struct fs *fs, const struct handle *h, uint64_t least)
{
	struct inode_size *s = find(fs, h->kind, h->node);

	if (s->shown >= least && !is_hidden(s))
		return;
	s->shown = 0;
	hide_size(fs, id_of(h->kind, h->node));
}

void inode_size_on_read(struct fs *fs, const struct handle *h)
{
	struct inode_size *s = find(fs, h->kind, h->node);

	if (s->is_revealed && is_hidden(s))
		hide_size(fs, id_of(h->kind, h->node));
	s->is_revealed = false;
}

bool inode_size_is_hidden(struct fs *fs, const struct handle *h)
{
	return is_hidden(find(fs, h->kind, h->node));
}

void inode_size_adjust(fuse_req_t req, const struct where *w, struct stat *st)
{
	struct inode_size *s;

	if (!S_ISREG(st->st_mode) || !fs_is_kernels(req))
		return;
	s = find(fs_of(req), w->kind, w->node);
	s->shown = (uint64_t)st->st_size;
	if (is_hidden(s))
		st->st_size = HIDDEN_SIZE;
}

void inode_size_reply(fuse_req_t req, const struct where *w, const struct stat *st, bool is_seek)
{
	if (S_ISREG(st->st_mode) && fs_is_kernels(req)) {
		struct inode_size *s = find(fs_of(req), w->kind, w->node);
		const bool has_visible_size = s->is_revealed || s->shown;

		s->shown = (uint64_t)st->st_size;
		/* SEEK_END uses the stored size, which must therefore be the visible one. */
		s->is_revealed = is_seek;
		s->was_revealed |= is_seek;
		if (!is_seek && is_hidden(s) && has_visible_size)
			hide_size(fs_of(req), id_of(w->kind, w->node));
		else if (!is_seek && is_hidden(s))
			keep_size(fs_of(req), id_of(w->kind, w->node));
	}
	fuse_reply_attr(req, st, 0);
}
