/*
 * Control files of a group. In commit, seek, reject, config and offsets/T/P each write stands
 * alone, and is applied whole or not at all. `join` is a conversation: requests are written, and
 * each read gives the line of one generation, which it waits for.
 */
#include "fusefs/backend_groups.h"
#include "fusefs/groups/group.h"
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

bool group_is_control(enum node_kind kind)
{
	return kind == NODE_COMMIT || kind == NODE_SEEK || kind == NODE_REJECT ||
	       kind == NODE_OFFSET || kind == NODE_GROUP_CONFIG;
}

int group_fill(struct fs *fs, const struct where *w, const struct be_caller *c, struct buf *out,
	       struct be_why *why)
{
	switch (w->kind) {
	case NODE_GROUP_CONFIG:
		return fs->groups->text(fs->groups->ctx, BE_TEXT_GROUP_CONFIG, w->group, out, why);
	case NODE_STATE:
		return fs->groups->text(fs->groups->ctx, BE_TEXT_GROUP_STATE, w->group, out, why);
	case NODE_LAG:
		return fs->groups->text(fs->groups->ctx, BE_TEXT_GROUP_LAG, w->group, out, why);
	case NODE_MEMBER:
		return fs->groups->member_text(fs->groups->ctx, w->group, w->node->name, c, out);
	case NODE_OFFSET:
		return fs->groups->offset_text(fs->groups->ctx, w->group, w->topic,
					       w->node->view.partition, out, why);
	default: /* commit, seek, reject, and join where it is not read-write */
		return 0;
	}
}

static enum be_group_file file_of(enum node_kind kind)
{
	switch (kind) {
	case NODE_SEEK:
		return BE_GROUP_SEEK;
	case NODE_REJECT:
		return BE_GROUP_REJECT;
	case NODE_OFFSET:
		return BE_GROUP_OFFSET;
	default:
		PRE(kind == NODE_COMMIT);
		return BE_GROUP_COMMIT;
	}
}

void group_write(struct fs *fs, fuse_req_t req, fuse_ino_t ino, struct handle *h, const char *data,
		 size_t len, int flags)
{
	struct parked *p = park(fs, req, PARK_CHANGE, h);
	struct completion *token = &p->done;
	struct be_why why = { 0 };
	struct be_caller c;
	int r;

	if (!p)
		return;
	p->is_write = true;
	p->size = len;
	p->nodeid = ino;
	member_flush(fs);
	fs_caller(req, &c);
	if (h->kind == NODE_GROUP_CONFIG) {
		r = fs->groups->config(fs->groups->ctx, h->group, &c, data, len, token, &why);
	} else {
		p->syncs = flags & (O_SYNC | O_DSYNC);
		c.tgid = handle_tgid(h, c.pid);
		r = fs->groups->write(fs->groups->ctx, h->group, file_of(h->kind), &c, h->topic,
				      h->view.partition, data, len, token, &why);
	}
	if (r == -EAGAIN) {
		p->req = NULL;
		unpark(fs, p);
		fs_redo(req);
	} else if (r != -EINPROGRESS) {
		fs_on_done(fs, token, r, &why);
	} else if (h->kind != NODE_GROUP_CONFIG) {
		redo_keep(fs, p);
	}
}

void group_sync_parked(struct fs *fs, struct parked *p)
{
	struct completion *token = &p->done;
	int r;

	PRE(p->h && p->h->group);
	p->kind = PARK_SYNC;
	p->syncs = false;
	r = fs->groups->fsync(fs->groups->ctx, p->h->group, token);
	p->pending = r == -EINPROGRESS ? 2 : 1;
	if (r && r != -EINPROGRESS)
		p->err = r;
	fs_on_done(fs, token, 0, NULL);
}

void group_fsync(struct fs *fs, fuse_req_t req, struct handle *h)
{
	struct parked *p = park(fs, req, PARK_SYNC, h);

	if (!p)
		return;
	/* What was dealt with before is committed before. */
	member_flush(fs);
	group_sync_parked(fs, p);
}

int group_join_open(struct handle *h)
{
	if (h->can_read)
		h->mode = READ_JOIN;
	h->join = calloc(1, sizeof(*h->join));
	return h->join ? 0 : -ENOMEM;
}

void group_join_close(struct handle *h)
{
	if (h->join) {
		buf_fini(&h->join->line);
		buf_fini(&h->join->first);
		buf_fini(&h->join->last);
	}
	free(h->join);
	h->join = NULL;
}

/* What a `join` leaves to the next process: this, its member's id, and the three texts. */
struct kept_join {
	uint64_t unique, before, given;
	uint32_t id_len, first_len, last_len, line_len;
	int32_t tid, tgid;
};

static void put_join(struct fs *fs, const struct handle *h)
{
	const struct join *j = h->join;
	const char *id = h->member ? fs->groups->member_id(fs->groups->ctx, h->member) : "";
	struct kept_join k = { .unique = j->unique,
			       .before = j->before,
			       .given = j->given,
			       .id_len = (uint32_t)strlen(id),
			       .first_len = (uint32_t)j->first.len,
			       .last_len = (uint32_t)j->last.len,
			       .line_len = (uint32_t)j->line.len,
			       .tid = h->tid,
			       .tgid = h->tgid };

	if (fs->relay)
		relay_put_bytes(fs, h,
				(struct iovec[]){ { &k, sizeof(k) },
						  { (void *)(uintptr_t)id, k.id_len },
						  { j->first.data, k.first_len },
						  { j->last.data, k.last_len },
						  { j->line.data, k.line_len } },
				5);
}

static int resume_join(struct fs *fs, struct handle *h, const struct buf *b, struct be_caller c)
{
	const struct kept_join *k = (const void *)b->data;
	const char *text = (const char *)(k + 1) + k->id_len;
	struct be_joined was = { .first = text,
				 .last = text + k->first_len,
				 .line = text + k->first_len + k->last_len,
				 .first_len = k->first_len,
				 .last_len = k->last_len,
				 .line_len = k->line_len };
	struct join *j = h->join;
	char id[GROUP_NAME_MAX + 1];

	snprintf(id, sizeof(id), "%.*s", (int)k->id_len, (const char *)(k + 1));
	j->unique = k->unique;
	j->before = k->before;
	j->given = k->given;
	buf_put(&j->first, was.first, was.first_len);
	buf_put(&j->last, was.last, was.last_len);
	buf_put(&j->line, was.line, was.line_len);
	if (buf_err(&j->first) || buf_err(&j->last) || buf_err(&j->line))
		return -ENOMEM;
	c.pid = h->tid = k->tid;
	c.tgid = h->tgid = k->tgid;
	return fs->groups->member_rejoin(fs->groups->ctx, h->group, id, &was, &c, h, &h->member);
}

void group_join_text(const struct buf *kept, struct buf *out)
{
	const struct kept_join *k = (const void *)kept->data;
	const char *first = (const char *)(k + 1) + k->id_len;

	if (k->last_len)
		buf_put(out, first + k->first_len, k->last_len);
	else
		buf_put(out, first, k->first_len);
}

int group_join_resume(struct fs *fs, struct handle *h, const struct be_caller *c)
{
	struct buf b;
	int r = group_join_open(h);

	buf_init(&b);
	if (!r)
		r = relay_get_bytes(fs->relay, h, &b);
	if (!r)
		r = resume_join(fs, h, &b, *c);
	buf_fini(&b);
	/* Nothing was asked for yet. */
	return r == -ENODATA ? 0 : r;
}

void group_join_write(struct fs *fs, fuse_req_t req, struct handle *h, const char *data, size_t len)
{
	struct be_why why = { 0 };
	struct be_caller c;
	struct buf *text;
	int r;

	fs_caller(req, &c);
	c.tgid = handle_tgid(h, c.pid);
	text = h->member ? &h->join->last : &h->join->first;
	r = buf_reserve(text, len);
	if (!r)
		r = fs->groups->member_join(fs->groups->ctx, h->group, data, len, &c, h, &h->member,
					    &why);
	if (r) {
		fs_refuse_handle(req, r, h, "%s", *why.text ? why.text : "the request was refused");
		return;
	}
	if (*why.text)
		fs_note(fs, -ENOENT, &c, h, why.text);
	/* An empty line is a sign of life. */
	if (len > 1 || (len && *data != '\n')) {
		buf_reset(text);
		buf_put(text, data, len);
	}
	put_join(fs, h);
	fuse_reply_write(req, len);
}

/* Gives what of the line is still to be given. */
static void give_line(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t unique)
{
	struct join *j = h->join;
	size_t len = MIN(size, j->line.len - j->given);
	const char *line = (const char *)j->line.data + j->given;

	j->unique = unique;
	j->before = j->given;
	j->given += len;
	put_join(fs, h);
	fuse_reply_buf(req, line, len);
}

void group_join_read(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, unsigned flags,
		     struct parked *p)
{
	uint64_t unique = relay_unique(fs, p);
	struct be_why why = { 0 };
	struct join *j = h->join;
	int r = 0;

	/* The process before was killed as it answered. */
	if (unique && unique == j->unique)
		j->given = j->before;
	if (j->given < j->line.len) {
		consume_unpark(fs, p);
		give_line(fs, req, h, size, unique);
		return;
	}
	if (!h->member) {
		consume_fail(fs, req, h, p, -EINVAL,
			     "nothing is joined yet: write a request first, topics=A,B or "
			     "pattern=REGEX");
		return;
	}
	buf_reset(&j->line);
	j->given = 0;
	r = fs->groups->member_begin(fs->groups->ctx, h->member,
				     handle_tgid(h, fuse_req_ctx(req)->pid), &why);
	if (!r)
		r = fs->groups->member_line(fs->groups->ctx, h->member, &j->line);
	if (r == -ENOMSG) {
		consume_wait(fs, req, h, size, 0, flags, p);
		return;
	}
	if (r) {
		consume_fail(fs, req, h, p, r, *why.text ? why.text : "the read failed");
	} else {
		consume_unpark(fs, p);
		give_line(fs, req, h, size, unique);
	}
	member_read_ends(fs, h);
}

bool group_join_ready(struct fs *fs, const struct handle *h)
{
	if (h->join->given < h->join->line.len)
		return true;
	/* Who asks before it has joined is told when there is a line. */
	return h->member && (fs->groups->member_refuses(fs->groups->ctx, h->member) ||
			     fs->groups->member_has_line(fs->groups->ctx, h->member));
}
