/*
 * Requests that are done again from their start: what they need is being brought (part.h), and
 * nothing has changed yet. The request's message is kept, the request itself is given up without an
 * answer, and a new one is made of the message when its token comes back. So no operation has to
 * know how to go on in its middle.
 */
#include "fusefs/fs.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdlib.h>

struct message {
	struct fuse_session *se;
	bool is_sure;
	uint64_t since; /* parts_begin() */
	size_t len;
	uint8_t data[]; /* begins with a struct fuse_in_header */
};

static void process(struct fs *fs, struct fuse_session *se, void *data, size_t len, uint64_t since)
{
	struct fuse_buf b = { .mem = data, .size = len };
	const struct fuse_buf *before = fs->message;
	struct fuse_session *asked = fs->asks;

	fs->message = &b;
	fs->asks = se;
	*fs->remark = '\0';
	since = parts_begin(fs->parts, since);
	fuse_session_process_buf(se, &b);
	parts_begin(fs->parts, since);
	fs->message = before;
	fs->asks = asked;
	*fs->remark = '\0';
}

static void again(struct fs *fs, struct message *m)
{
	bool was_sure = fs->is_sure;

	fs->is_sure = m->is_sure;
	process(fs, m->se, m->data, m->len, m->since);
	fs->is_sure = was_sure;
	free(m);
}

/* It is done again at once; its token may still be to come. */
static void redo_early(struct fs *fs, struct parked *p)
{
	struct message *m = p->message;

	p->message = NULL;
	m->is_sure = false;
	again(fs, m);
}

/* Who is interrupted does not wait any longer: done again, the request finds that out. */
static void on_interrupt(struct fs *fs, const struct fuse_session *se, uint64_t unique)
{
	LIST_FOREACH(pos, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->kind != PARK_REDO || !p->message || p->message->se != se ||
		    ((const struct fuse_in_header *)p->message->data)->unique != unique)
			continue;
		redo_early(fs, p);
		return;
	}
}

void fs_process(struct fs *fs, struct fuse_session *se, void *data, size_t len)
{
	const struct fuse_in_header *in = data;

	process(fs, se, data, len, 0);
	if (in->opcode == FUSE_INTERRUPT && len >= sizeof(*in) + sizeof(struct fuse_interrupt_in))
		on_interrupt(fs, se, ((const struct fuse_interrupt_in *)(in + 1))->unique);
}

static int fetch(void *ctx, struct completion *token)
{
	int r = part_fetch(ctx, token);

	return r ? r : -ENOMEM;
}

void fs_redo(fuse_req_t req)
{
	fs_redo_after(req, fetch, fs_of(req)->parts);
}

static void redo_after(fuse_req_t req, int (*bring)(void *ctx, struct completion *token), void *ctx,
		       bool has_begun)
{
	struct fs *fs = fs_of(req);
	const struct fuse_buf *b = fs->message;
	struct message *m;
	struct parked *p;
	int r;

	if (fs->ends || (!has_begun && fuse_req_interrupted(req))) {
		fuse_reply_err(req, fs->ends ? ENOTCONN : EINTR);
		return;
	}
	p = park(fs, req, PARK_REDO, NULL);
	if (!p)
		return;
	m = malloc(sizeof(*m) + b->size);
	p->req = NULL;
	r = m ? bring(ctx, &p->done) : -ENOMEM;
	if (r != -EINPROGRESS) {
		free(m);
		unpark(fs, p);
		fuse_reply_err(req, -r);
		return;
	}
	m->se = fs->asks;
	m->is_sure = fs->is_sure;
	m->since = parts_since(fs->parts);
	m->len = b->size;
	memcpy(m->data, b->mem, b->size);
	p->message = m;
	fuse_reply_none(req);
}

void fs_redo_after(fuse_req_t req, int (*bring)(void *ctx, struct completion *token), void *ctx)
{
	redo_after(req, bring, ctx, false);
}

void fs_redo_begun(fuse_req_t req, int (*bring)(void *ctx, struct completion *token), void *ctx)
{
	redo_after(req, bring, ctx, true);
}

void redo_keep(struct fs *fs, struct parked *p)
{
	const struct fuse_buf *b = fs->message;

	if (!fs->remote || !b)
		return;
	p->message = malloc(sizeof(*p->message) + b->size);
	/* Without memory its user is told. */
	if (!p->message)
		return;
	*p->message = (struct message){ .se = fs->asks ? fs->asks : fs->se, .len = b->size };
	memcpy(p->message->data, b->mem, b->size);
}

bool redo_kept(struct fs *fs, struct parked *p, int err)
{
	fuse_req_t req = p->req;
	/* Other mounts ask the next coordinator themselves. */
	bool has_moved = err == -EHOSTUNREACH && p->message && p->message->se == fs->se;

	if (!p->message || (err != -EAGAIN && !has_moved))
		return false;
	p->req = NULL;
	fuse_reply_none(req);
	redo_on_done(fs, p);
	return true;
}

struct ends {
	struct parts *parts;
	const struct be_topic *topic;
	bool is_status;
};

static int make_sure(void *ctx, struct completion *token)
{
	const struct ends *e = ctx;

	return parts_make_sure(e->parts, e->topic, e->is_status, token);
}

/* Whether what is done with that file tells ends, or goes by them; of which topic, NULL: of all. */
static bool has_ends(const struct where *w, const struct be_topic **ret_topic)
{
	*ret_topic = w->group ? NULL : w->topic;
	return w->kind == NODE_DATA || w->kind == NODE_STATUS || w->kind == NODE_PARTITIONS ||
	       w->kind == NODE_CONTROL || w->group;
}

/* The status files, and the directory that has to be passed to reach those of a group. */
static bool is_status(enum node_kind kind)
{
	return kind == NODE_STATUS || kind == NODE_PARTITIONS || kind == NODE_GROUP ||
	       kind == NODE_LAG || kind == NODE_STATE || kind == NODE_GROUP_CONFIG;
}

bool fs_makes_sure(fuse_req_t req, const struct where *w)
{
	struct fs *fs = fs_of(req);
	struct ends e = { .parts = fs->parts, .is_status = is_status(w->kind) };

	if (fs->is_sure || !has_ends(w, &e.topic) ||
	    parts_are_sure(fs->parts, e.topic, e.is_status))
		return false;
	/* It may go on as soon as that is known which was there by now. */
	fs->is_sure = true;
	fs_redo_after(req, make_sure, &e);
	fs->is_sure = false;
	return true;
}

void redo_on_done(struct fs *fs, struct parked *p)
{
	struct message *m = p->message;

	p->message = NULL;
	unpark(fs, p);
	if (m)
		again(fs, m);
}

void redo_end(struct fs *fs)
{
	LIST_FOREACH_SAFE(pos, tmp, &fs->changes) {
		struct parked *p = LIST_ENTRY(pos, struct parked, link);

		if (p->kind == PARK_REDO && p->message)
			redo_early(fs, p);
	}
}
