/*
 * The file cluster/verifiers, from which gateways get the users and their credentials. A gateway
 * polls its header, so the rest is produced only for a read that goes past the header.
 */
#include "fusefs/file_ops.h"
#include "shared/backend/backend_access.h"

#include <stdio.h>
#include <stdlib.h>

struct verifiers_handle {
	struct buf bytes;
	bool is_complete;
};

static int open_file(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	struct verifiers_handle *f;

	/* No ACL grants this: the verifiers allow guessing passwords offline. */
	if (c->uid && c->uid != fs->uid)
		return why_fail(why, -EACCES,
				"only root and the broker's user can read the verifiers");
	h->priv = f = calloc(1, sizeof(*f));
	if (!f)
		return -ENOMEM;
	be_access_verifiers(fs->host, false, &f->bytes);
	return buf_err(&f->bytes);
}

static void release_file(struct fs *fs, struct handle *h)
{
	struct verifiers_handle *f = h->priv;

	if (f)
		buf_fini(&f->bytes);
	free(f);
}

static void read_file(struct file_read *rd)
{
	struct verifiers_handle *f = rd->h->priv;
	size_t len;

	if (!f->is_complete && rd->off + rd->size > f->bytes.len) {
		buf_reset(&f->bytes);
		be_access_verifiers(rd->fs->host, true, &f->bytes);
		f->is_complete = true;
	}
	len = rd->off < f->bytes.len ? MIN(f->bytes.len - rd->off, rd->size) : 0;
	if (buf_err(&f->bytes))
		fs_reply_err(rd->req, -ENOMEM);
	else
		fs_reply_buf(rd->req, len ? f->bytes.data + rd->off : NULL, len);
}

const struct file_ops verifiers_file_ops = {
	.open = open_file,
	.release = release_file,
	.read = read_file,
};
