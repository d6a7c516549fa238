/*
 * The open files of a link: config, control, report and status.
 *
 * Their content may come from other brokers, so it is fetched by the first read and not by open().
 * Later reads continue in that snapshot, and a read at position 0 takes a new one.
 *
 * A command can take minutes, so a signal ends its write. The command continues. Many runtimes
 * repeat a write after EINTR, and such a write waits for the running command again.
 */
#include "fusefs/links/link_names.h"
#include "fusefs/read/text.h"
#include "fusefs/restart/relay.h"
#include "fusefs/write/rdwr.h"

#include <stdio.h>
#include <stdlib.h>

struct link_file {
	struct text text;
	bool has_snapshot;
	struct parked *interrupted; /* a command that has lost its writer, or NULL */
};

static enum be_link_file file_of(const struct handle *h)
{
	return (enum be_link_file)(h->kind - NODE_LINK_CONFIG);
}

static int open_file(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	struct be_link link;

	if (!be_link_by_serial(fs->host, link_serial(&h->view), &link))
		return why_fail(why, -ENOENT, "the link was deleted");
	h->priv = calloc(1, sizeof(struct link_file));
	if (h->can_read)
		h->mode = READ_TEXT;
	return h->priv ? rdwr_open(h) : -ENOMEM;
}

static int resume_file(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	h->priv = calloc(1, sizeof(struct link_file));
	return h->priv ? text_resume(fs, h, saved) : -ENOMEM;
}

/* ---- Reading ---- */

static void on_content(struct completion *token, int err, const struct be_why *why)
{
	struct parked *p = CONTAINER_OF(token, struct parked, done);
	struct handle *h = slots_find(&p->fs->files, p->reply_fh);
	struct link_file *f = h ? h->priv : NULL;

	err = err ?: buf_err(&p->text);
	if (!f) {
		fs_reply_err(p->req, -EBADF);
	} else if (err) {
		fs_refuse_handle(p->req, err, h, "%s",
				 why && *why->text ? why->text
				 : err == -ESTALE  ? "the link was deleted"
						   : "cannot read the file");
	} else {
		buf_fini(&f->text.buf);
		f->text.buf = p->text;
		buf_init(&p->text);
		f->text.is_due = false;
		f->has_snapshot = true;
		if (h->rdwr)
			rdwr_rewind_text(h);
		text_read(&(struct file_read){ p->fs, p->req, h, p->size, p->off, 0, NULL,
					       fs_reading(p->req, true) });
	}
	unpark(p->fs, p);
}

static void read_file(struct file_read *rd)
{
	struct handle *h = rd->h;
	const struct link_file *f = h->priv;
	/* text_read() rejects a read that would continue the previous process's snapshot. */
	bool is_lost = f->text.is_due && f->text.old_end && !h->can_write;
	struct be_why why = { 0 };
	struct parked *p;
	int r;

	if (rd->off && (f->has_snapshot || is_lost)) {
		text_read(rd);
		return;
	}
	p = park(rd->fs, rd->req, PARK_CHANGE, NULL);
	if (!p)
		return;
	p->done.done = on_content;
	p->reply_fh = h->fh;
	p->size = rd->size;
	p->off = rd->off;
	r = be_link_read(rd->fs->host, link_serial(&h->view), file_of(h), &p->text, &p->done, &why);
	if (r != -EINPROGRESS)
		on_content(&p->done, r, &why);
}

/* ---- Writing ---- */

static void on_command_done(struct completion *token, int err, const struct be_why *why)
{
	struct parked *p = CONTAINER_OF(token, struct parked, done);
	struct handle *h = slots_find(&p->fs->files, p->reply_fh);
	struct link_file *f = h ? h->priv : NULL;
	struct be_why unknown = { 0 };

	if (f && f->interrupted == p)
		f->interrupted = NULL;
	if (!p->req) {
		unpark(p->fs, p); /* `report` has the result */
		return;
	}
	/* The repetition may have failed only because the first attempt succeeded. */
	if (err && p->tries) {
		snprintf(unknown.text, sizeof(unknown.text),
			 "the broker restarted during the command, so its outcome is unknown: read "
			 "status and report; repeating it gave: %.280s",
			 why && *why->text ? why->text : "an error");
		why = &unknown;
		err = -EHOSTUNREACH;
	}
	fs_on_done(p->fs, token, err, why);
}

static void on_interrupt(struct fs_req *req, void *data)
{
	struct parked *p = data;
	struct handle *h;

	if (p->magic != PARKED_MAGIC || p->req != req)
		return;
	h = slots_find(&p->fs->files, p->reply_fh);
	((struct link_file *)h->priv)->interrupted = p;
	p->req = NULL;
	fs_refuse_handle(req, -EINTR, h,
			 "the write was interrupted, but the command continues: read report for "
			 "its result, or write cancel");
}

static void await_command(struct parked *p)
{
	if (p->req->is_interrupted)
		on_interrupt(p->req, p);
	else
		fs_req_on_interrupt(p->req, on_interrupt, p);
}

/* Returns true if the write repeats an interrupted one, and has taken its place. */
static bool rejoin_command(struct fs *fs, struct fs_req *req, struct link_file *f,
			   const struct file_write *wr)
{
	struct parked *p = f->interrupted;

	f->interrupted = NULL;
	if (!p || !wr->len || p->text.len != wr->len || memcmp(p->text.data, wr->data, wr->len))
		return false;
	relay_unpark(fs, p->relay_place);
	p->relay_place = relay_park(fs);
	p->req = req;
	await_command(p);
	return true;
}

static void write_file(struct fs *fs, struct fs_req *req, struct handle *h,
		       const struct file_write *wr)
{
	bool is_command = h->kind == NODE_LINK_CONTROL;
	struct be_why why = { 0 };
	struct be_caller c;
	struct parked *p;
	int r;

	if (rejoin_command(fs, req, h->priv, wr))
		return;
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	if (is_command) {
		p->done.done = on_command_done;
		p->reply_fh = h->fh;
		p->tries = fs->relay && fs->relay->since_ms != INT64_MAX;
		buf_put(&p->text, wr->data, wr->len);
	}
	fs_caller(req, &c);
	r = be_link_write(fs->host, link_serial(&h->view), file_of(h), &c,
			  (struct word){ wr->data, wr->len }, &p->done, &why);
	if (r != -EINPROGRESS)
		complete(&p->done, r, &why);
	else if (is_command && p->magic == PARKED_MAGIC && p->req == req)
		await_command(p);
}

const struct file_ops link_file_ops = {
	.open = open_file,
	.release = text_close,
	.bytes = text_bytes,
	.read = read_file,
	.write = write_file,
	.save = text_put,
	.restore = resume_file,
};
