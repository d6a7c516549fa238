/* Open directories. Each has the response to one FILES_LIST, until it is rewound. */
#include "fusefs/thin/thin_impl.h"

#include <dirent.h>

struct tm_listing {
	struct buf entries; /* as in the response, after "." and ".." */
	size_t next;	    /* where the last READDIR has ended */
	bool was_read;
};

static void put_directory(struct buf *b, uint64_t ino, const char *name)
{
	buf_put_le64(b, ino);
	buf_put_u8(b, DT_DIR);
	buf_put(b, name, strlen(name) + 1);
}

static int fill(struct tm_listing *l, const struct thin_response *a)
{
	if (a->base.err)
		return a->base.err == -ENOENT ? -ESTALE : a->base.err;
	l->next = 0;
	buf_reset(&l->entries);
	put_directory(&l->entries, a->ino, ".");
	put_directory(&l->entries, FUSE_ROOT_ID, "..");
	buf_put(&l->entries, a->base.data.text, a->base.data.len);
	return buf_err(&l->entries) ?: l->entries.data[l->entries.len - 1] ? -EPROTO : 0;
}

static void free_listing(struct tm_listing *l)
{
	if (l)
		buf_fini(&l->entries);
	free(l);
}

static void on_opened(struct tm_call *c, const struct thin_response *a)
{
	struct tm_listing *l = calloc(1, sizeof(*l));
	struct fuse_file_info fi = { 0 };
	struct tm_node *n = tm_node_find(c->m, c->id);
	/* `df` opens its argument without reading it. Other programs wait in their first READDIR.
	 */
	const bool is_deferred = c->is_optional && a->base.err == -EHOSTUNREACH;
	int r = !l ? -ENOMEM : is_deferred ? 0 : fill(l, a);

	if (l)
		l->was_read = is_deferred;
	if (!r && !is_deferred && n && !tm_node_check(n, a->ino))
		r = -ESTALE;
	if (!r)
		tm_confirm_path(c->m, c->path);
	/* rm -r goes straight to rmdir if it cannot open a directory. */
	if (r == -EHOSTUNREACH || !c->is_described)
		tm_removers_add(c, r);
	if (!r)
		r = slots_add(&c->m->listings, l, &fi.fh);
	if (r)
		fuse_reply_err(c->req, -r);
	else if (fuse_reply_open(c->req, &fi))
		slots_remove(&c->m->listings, fi.fh);
	else
		return;
	free_listing(l);
}

static struct tm_call *new_call(fuse_req_t req, fuse_ino_t ino, size_t size, tm_done *done)
{
	const struct thin_request q = { .base = { .op = FILES_LIST, .size = (uint32_t)size } };
	const struct tm_node *n = tm_node_of(req, ino);

	return n ? tm_call_new(tm_of(req), req, n->path, &q, done) : NULL;
}

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct tm_call *c = new_call(req, ino, 0, on_opened);

	if (c) {
		c->id = ino;
		c->is_optional = ino == FUSE_ROOT_ID;
	}
	tm_call_start(c, NULL);
}

/* An entry's offset is its position in the listing. A program may seek to any offset. */
static void reply_entries(fuse_req_t req, struct tm_listing *l, size_t size, size_t off)
{
	const size_t head_len = sizeof(uint64_t) + 1;
	size_t pos = off == l->next ? off : 0, len = 0;
	char *out = malloc(size);

	if (!out) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	while (pos + head_len < l->entries.len) {
		const uint8_t *e = l->entries.data + pos;
		const struct stat st = { .st_ino = le64_load(e),
					 .st_mode = DTTOIF(e[head_len - 1]) };
		const char *name = (const char *)e + head_len;
		const size_t end = pos + head_len + strlen(name) + 1;
		size_t n = 0;

		if (pos >= off)
			n = fuse_add_direntry(req, out + len, size - len, name, &st, (off_t)end);
		if (n > size - len)
			break;
		len += n;
		pos = end;
	}
	l->next = pos;
	l->was_read = true;
	fuse_reply_buf(req, out, len);
	free(out);
}

static void on_rewound(struct tm_call *c, const struct thin_response *a)
{
	struct tm_listing *l = slots_find(&c->m->listings, c->id);
	const int r = l ? fill(l, a) : -EBADF;

	if (!r) {
		reply_entries(c->req, l, c->q.base.size, 0);
		return;
	}
	if (l)
		buf_reset(&l->entries);
	fuse_reply_err(c->req, -r);
}

static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	struct tm_listing *l = slots_find(&tm_of(req)->listings, fi->fh);
	struct tm_call *c;

	if (!l) {
		fuse_reply_err(req, EBADF);
	} else if (off || !l->was_read) {
		reply_entries(req, l, size, (size_t)off);
	} else {
		c = new_call(req, ino, size, on_rewound);
		if (c)
			c->id = fi->fh;
		tm_call_start(c, NULL);
	}
}

static void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct tm_listing *l = slots_find(&tm_of(req)->listings, fi->fh);

	if (l)
		slots_remove(&tm_of(req)->listings, fi->fh);
	free_listing(l);
	fuse_reply_err(req, 0);
}

void tm_listings_set_ops(struct fuse_lowlevel_ops *ops)
{
	ops->opendir = op_opendir;
	ops->readdir = op_readdir;
	ops->releasedir = op_releasedir;
}

void tm_listings_free(struct thin_mount *m)
{
	struct tm_listing *l;

	for (uint32_t i = 0; (l = slots_from(&m->listings, &i)); i++)
		free_listing(l);
	slots_fini(&m->listings);
}
