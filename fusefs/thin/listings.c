/*
 * Open directories. Each has the response to one FILES_LIST, until it is rewound. A directory of
 * keys has many such pages, and keeps only the current one.
 */
#include "fusefs/thin/thin_impl.h"

#include <dirent.h>

/* An entry has an inode number and a type before its name. */
#define HEAD_LEN (sizeof(uint64_t) + 1)

struct tm_listing {
	struct buf entries; /* as in the response, after "." and ".." */
	size_t next;	    /* where the last READDIR has ended */
	uint64_t start;	    /* the offset of the first entry */
	bool was_read, has_more;
};

static void put_directory(struct buf *b, uint64_t ino, const char *name)
{
	buf_put_le64(b, ino);
	buf_put_u8(b, DT_DIR);
	buf_put(b, name, strlen(name) + 1);
}

static int fill(struct tm_listing *l, const struct tm_call *c, const struct thin_response *a)
{
	const bool continues = c->q.base.data.len;

	if (a->base.err)
		return a->base.err == -ENOENT ? -ESTALE : a->base.err;
	l->next = 0;
	l->start = continues ? l->start + l->entries.len : 0;
	l->has_more = a->base.value == 1;
	buf_reset(&l->entries);
	if (!continues) {
		put_directory(&l->entries, a->ino, ".");
		put_directory(&l->entries, FUSE_ROOT_ID, "..");
	}
	buf_put(&l->entries, a->base.data.text, a->base.data.len);
	if (!buf_err(&l->entries) &&
	    (a->base.data.len ? !l->entries.data[l->entries.len - 1] : !l->has_more))
		return 0;
	/* The next READDIR starts again. */
	buf_reset(&l->entries);
	l->start = UINT64_MAX;
	return -EPROTO;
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
	int r = !l ? -ENOMEM : is_deferred ? 0 : fill(l, c, a);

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

static struct tm_call *new_call(fuse_req_t req, const char *path, struct word after, tm_done *done)
{
	const struct thin_request q = {
		.base = { .op = FILES_LIST, .mode = FILES_PAGED, .data = after }
	};

	return path ? tm_call_new(tm_of(req), req, path, &q, done) : NULL;
}

/* Fails the request if it returns NULL. */
static const char *path_of(fuse_req_t req, fuse_ino_t ino)
{
	const struct tm_node *n = tm_node_of(req, ino);

	return n ? n->path : NULL;
}

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct tm_call *c = new_call(req, path_of(req, ino), word_of(""), on_opened);

	if (c) {
		c->id = ino;
		c->is_optional = ino == FUSE_ROOT_ID;
	}
	tm_call_start(c, NULL);
}

/* An entry's offset is its position in the listing. A program may seek to any offset. */
static void reply_entries(fuse_req_t req, struct tm_listing *l, size_t size, size_t off)
{
	size_t pos = off == l->next ? off : 0, len = 0;
	char *out = malloc(size);

	if (!out) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	while (pos + HEAD_LEN < l->entries.len) {
		const uint8_t *e = l->entries.data + pos;
		const struct stat st = { .st_ino = le64_load(e),
					 .st_mode = DTTOIF(e[HEAD_LEN - 1]) };
		const char *name = (const char *)e + HEAD_LEN;
		const size_t end = pos + HEAD_LEN + strlen(name) + 1;
		size_t n = 0;

		if (pos >= off)
			n = fuse_add_direntry(req, out + len, size - len, name, &st,
					      (off_t)(l->start + end));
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

static struct word last_name(const struct tm_listing *l)
{
	struct word name = word_of("");

	for (size_t pos = 0; pos + HEAD_LEN < l->entries.len; pos += HEAD_LEN + name.len + 1)
		name = word_of((const char *)l->entries.data + pos + HEAD_LEN);
	return name;
}

static tm_done on_page;

/* Replies with the entries at `off`, or fetches the first or the next page on the way there. */
static void find_entries(fuse_req_t req, const char *path, uint64_t fh, size_t size, uint64_t off,
			 bool rewinds)
{
	struct tm_listing *l = slots_find(&tm_of(req)->listings, fh);
	struct tm_call *c;

	rewinds |= off < l->start;
	if (!rewinds && (!l->has_more || off < l->start + l->entries.len)) {
		reply_entries(req, l, size, (size_t)(off - l->start));
		return;
	}
	c = new_call(req, path, rewinds ? word_of("") : last_name(l), on_page);
	if (c) {
		c->id = fh;
		c->pos = off;
		c->size = size;
	}
	tm_call_start(c, NULL);
}

static void on_page(struct tm_call *c, const struct thin_response *a)
{
	struct tm_listing *l = slots_find(&c->m->listings, c->id);
	const int r = l ? fill(l, c, a) : -EBADF;

	if (r)
		fuse_reply_err(c->req, -r);
	else
		find_entries(c->req, c->path, c->id, c->size, c->pos, false);
}

static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	const struct tm_listing *l = slots_find(&tm_of(req)->listings, fi->fh);
	const bool rewinds = l && !off && l->was_read;
	const char *path = "";

	if (!l) {
		fuse_reply_err(req, EBADF);
		return;
	}
	/* The rest of a whole listing can be read even if the directory has been replaced. */
	if (rewinds || l->has_more || l->start)
		path = path_of(req, ino);
	if (path)
		find_entries(req, path, fi->fh, size, (uint64_t)off, rewinds);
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
