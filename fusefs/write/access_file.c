/*
 * The files cluster/users, cluster/acls and cluster/quotas.
 *
 * Each write is one metadata change. It has only whole lines (held_line.h).
 *
 * Only a `remove` line removes an entry, so the files are append-only (append_only.h).
 */
#include "fusefs/file_ops.h"
#include "shared/backend/backend_access.h"

#include <stdlib.h>

struct access_handle {
	struct buf text;  /* the listing at the time of open() */
	struct buf lines; /* of the current write */
	size_t line_cnt;  /* the complete lines that were written */
	bool is_after_cr;
};

static int open_file(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	struct access_handle *f = calloc(1, sizeof(*f));

	h->priv = f;
	if (f && h->can_read)
		be_access_print(fs->host, h->kind - NODE_USERS, &f->text);
	return f ? buf_err(&f->text) : -ENOMEM;
}

static void release_file(struct fs *fs, struct handle *h)
{
	struct access_handle *f = h->priv;

	if (!f)
		return;
	buf_fini(&f->text);
	buf_fini(&f->lines);
	free(f);
}

static void read_file(struct file_read *rd)
{
	const struct access_handle *f = rd->h->priv;
	size_t len = rd->off < f->text.len ? MIN(f->text.len - rd->off, rd->size) : 0;

	fs_reply_buf(rd->req, len ? f->text.data + rd->off : NULL, len);
}

/* Copies the data, with LF in place of CR and CR LF. */
static void put_data(struct access_handle *f, const char *data, size_t len)
{
	size_t pos = 0;

	buf_reset(&f->lines);
	buf_put(&f->lines, data, len);
	if (f->lines.err)
		return;
	for (size_t i = 0; i < len; i++) {
		if (data[i] != '\n' || !f->is_after_cr)
			f->lines.data[pos++] = data[i] == '\r' ? '\n' : (uint8_t)data[i];
		f->is_after_cr = data[i] == '\r';
	}
	f->lines.len = pos;
}

static void write_file(struct fs *fs, struct fs_req *req, struct handle *h,
		       const struct file_write *wr)
{
	struct access_handle *f = h->priv;
	struct be_why why = { 0 };
	struct parked *p;
	struct word text;
	int r;

	put_data(f, wr->data, wr->len);
	text = (struct word){ (char *)f->lines.data, f->lines.len };
	if (f->lines.err) {
		fs_reply_err(req, -ENOMEM);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	r = be_access_write(fs->host, h->kind - NODE_USERS, h->uid, text, f->line_cnt + 1, &p->done,
			    &why);
	for (size_t i = 0; i < text.len; i++)
		f->line_cnt += text.text[i] == '\n';
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

static size_t file_bytes(const struct handle *h)
{
	const struct access_handle *f = h->priv;

	return f->text.cap;
}

const struct file_ops access_file_ops = {
	.open = open_file,
	.release = release_file,
	.bytes = file_bytes,
	.read = read_file,
	.write = write_file,
};
