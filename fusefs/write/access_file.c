/*
 * The files cluster/users, cluster/acls and cluster/quotas.
 *
 * The complete lines of each write are one metadata change. `cat` splits a long file at any byte,
 * and half a line could be a valid rule with another meaning. An incomplete last line therefore
 * waits for the next write or for close(), and a file with a failed write accepts no more.
 */
#include "fusefs/backend_access.h"
#include "fusefs/file_ops.h"

#include <stdlib.h>

#define LINE_LEN_MAX 65536U

struct access_handle {
	struct buf text; /* the listing at the time of open() */
	struct buf tail; /* the incomplete last line */
	size_t line_cnt; /* the complete lines that were written */
	bool is_torn;	 /* a write that ended inside a line has failed */
};

static int open_file(struct fs *fs, struct handle *h, const struct where *w, struct be_caller *c,
		     struct be_why *why)
{
	struct access_handle *f = calloc(1, sizeof(*f));

	h->priv = f;
	if (f && h->can_read)
		fs->be.access->print(fs->be.access->ctx, h->kind - NODE_USERS, &f->text);
	return f ? buf_err(&f->text) : -ENOMEM;
}

/* The previous process may have had an incomplete line. */
static int resume_file(struct fs *fs, struct handle *h, const struct relay_file *saved,
		       const struct be_caller *c)
{
	return -ESTALE;
}

static void release_file(struct fs *fs, struct handle *h)
{
	struct access_handle *f = h->priv;

	if (!f)
		return;
	buf_fini(&f->text);
	buf_fini(&f->tail);
	free(f);
}

static void read_file(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off,
		      unsigned flags)
{
	const struct access_handle *f = h->priv;
	size_t len = off < f->text.len ? MIN(f->text.len - off, size) : 0;

	fuse_reply_buf(req, len ? (char *)f->text.data + off : NULL, len);
}

static void finish_write(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct handle *h = slots_find(&fs->files, p->reply_fh);

	if (h)
		((struct access_handle *)h->priv)->is_torn = false;
	fuse_reply_write(p->req, p->size);
	p->req = NULL;
	unpark(fs, p);
}

/* Applies the first len bytes of the tail. `size` is that of the write, or 0 for close(). */
static void submit(struct fs *fs, fuse_req_t req, struct handle *h, size_t len, size_t size)
{
	struct access_handle *f = h->priv;
	struct word text = { (char *)f->tail.data, len };
	struct parked *p = park(fs, req, PARK_CHANGE, NULL);
	struct be_why why = { 0 };
	int r;

	f->is_torn = len < f->tail.len || !p;
	if (!p)
		return;
	p->nodeid = h->kind;
	p->is_write = size;
	p->size = size;
	p->reply_fh = h->fh;
	p->finish = size ? finish_write : NULL;
	r = fs->be.access->write(fs->be.access->ctx, h->kind - NODE_USERS, h->uid, text,
				 f->line_cnt + 1, &p->done, &why);
	for (size_t i = 0; i < len; i++)
		f->line_cnt += text.text[i] == '\n';
	buf_consume(&f->tail, len);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

static void write_file(struct fs *fs, fuse_req_t req, struct handle *h, const struct file_write *wr)
{
	struct access_handle *f = h->priv;
	const char *end = memrchr(wr->data, '\n', wr->len);
	size_t rest = end ? (size_t)(wr->data + wr->len - end - 1) : f->tail.len + wr->len;

	if (f->is_torn) {
		fs_refuse_handle(req, -EINVAL, h,
				 "an earlier write failed inside a line: reopen the file");
		return;
	}
	buf_put(&f->tail, wr->data, wr->len);
	f->is_torn = rest > LINE_LEN_MAX || f->tail.err;
	if (f->is_torn)
		fs_refuse_handle(req, f->tail.err ?: -EMSGSIZE, h, "the line is too long");
	else if (end)
		submit(fs, req, h, f->tail.len - rest, wr->len);
	else
		fuse_reply_write(req, wr->len);
}

static void flush_file(struct fs *fs, fuse_req_t req, struct handle *h)
{
	struct access_handle *f = h->priv;

	if (f->tail.len && !f->is_torn)
		submit(fs, req, h, f->tail.len, 0);
	else
		fuse_reply_err(req, 0);
}

const struct file_ops access_file_ops = {
	.open = open_file,
	.resume = resume_file,
	.release = release_file,
	.read = read_file,
	.write = write_file,
	.flush = flush_file,
	.fsync = flush_file,
};
