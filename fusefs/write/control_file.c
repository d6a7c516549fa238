/*
 * Writes to cluster/control and to a topic's config. Each write is one metadata change.
 */
#include "fusefs/read/text.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>

static void finish_unique(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	text_reply_unique(fs, slots_find(&fs->files, p->reply_fh), why->unique);
	fs_reply_value(p->req, p->req->in.data.len);
	unpark(fs, p);
}

static void write_control(struct fs *fs, struct fs_req *req, struct handle *h,
			  const struct file_write *wr)
{
	struct be_why why = { 0 };
	struct be_caller c;
	struct completion *token;
	int r;
	struct parked *p = park(fs, req, PARK_CHANGE, NULL);

	if (!p)
		return;
	if (h->kind == NODE_CONTROL && be_is_unique(wr->data, wr->len)) {
		p->reply_fh = h->fh;
		p->finish = finish_unique;
	}
	token = &p->done;
	fs_caller(req, &c);
	if (h->kind == NODE_CONFIG)
		r = be_topic_config(fs->host, h->topic, &c, wr->data, wr->len, token, &why);
	else
		r = be_cluster_control(fs_reading(req, true), fs->host, &c, wr->data, wr->len,
				       token, &why);
	if (r == -EAGAIN) {
		unpark(fs, p);
		fs_redo(req);
	} else if (r != -EINPROGRESS) {
		fs_on_done(fs, token, r, &why);
	}
}

const struct file_ops control_file_ops = {
	.open = text_open,
	.release = text_close,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
	.restore = text_resume,
	.write = write_control,
};
