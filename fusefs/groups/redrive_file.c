/* A topic's file `redrive`. The coordinator of the group TOPIC.redrive serves it. */
#include "fusefs/read/text.h"
#include "shared/backend/backend_groups.h"

static void write_command(struct fs *fs, struct fs_req *req, struct handle *h,
			  const struct file_write *wr)
{
	struct parked *p = park(fs, req, PARK_CHANGE, NULL);
	struct be_why why = {};
	struct be_caller c;
	int err;

	if (!p)
		return;
	p->is_repeated = req->is_repeated;
	fs_caller(req, &c);
	err = be_redrive_write(fs->host, h->topic, &c, (struct word){ wr->data, wr->len }, &p->done,
			       &why);
	if (err != -EINPROGRESS)
		fs_on_done(fs, &p->done, err, &why);
}

const struct file_ops redrive_file_ops = {
	.open = text_open,
	.release = text_close,
	.bytes = text_bytes,
	.read = text_read,
	.save = text_put,
	.restore = text_resume,
	.write = write_command,
};
