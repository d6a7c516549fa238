/*
 * The file `join` of a group. A client writes requests to it. Each read waits for the next
 * generation and returns its assignment as one line.
 */
#include "fusefs/file_memory.h"
#include "fusefs/forward/remote.h"
#include "fusefs/groups/member.h"
#include "fusefs/restart/relay.h"
#include "shared/backend/backend_groups.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The state of an open `join`. */
struct join {
	struct buf line; /* the assignment line of the last generation */
	size_t given;	 /* bytes of it that were read */
	/* Saved for the next process: the request id of the last read, the value of `given` before
	 * that read, and the first and last requests. */
	uint64_t unique;
	size_t before;
	struct buf first, last;
};

static int join_new(struct handle *h)
{
	if (h->can_read)
		h->mode = READ_JOIN;
	h->priv = calloc(1, sizeof(struct join));
	return h->priv ? 0 : -ENOMEM;
}

static void join_close(struct fs *fs, struct handle *h)
{
	struct join *j = h->priv;

	member_leave(fs, h);
	if (j) {
		buf_fini(&j->line);
		buf_fini(&j->first);
		buf_fini(&j->last);
	}
	free(j);
}

/* The saved state of `join`. The member id, the two requests and the line follow it. */
struct saved_join {
	uint64_t unique, before, given;
	uint32_t id_len, first_len, last_len, line_len;
	int32_t tid, tgid;
};

static void encode(struct fs *fs, const struct handle *h, struct buf *out)
{
	const struct join *j = h->priv;
	struct saved_join k = { .unique = j->unique,
				.before = j->before,
				.given = j->given,
				.first_len = (uint32_t)j->first.len,
				.last_len = (uint32_t)j->last.len,
				.line_len = (uint32_t)j->line.len,
				.tid = h->tid,
				.tgid = h->tgid };
	struct be_claim claim;
	const char *id = be_member_claim(h->member, &claim);
	size_t start = out->len;

	buf_put(out, &k, sizeof(k));
	if (claim.token)
		member_put_claim(out, id, &claim);
	else
		buf_put_str(out, be_member_id(h->member));
	k.id_len = (uint32_t)(out->len - start - sizeof(k));
	if (!buf_err(out))
		memcpy(out->data + start, &k, sizeof(k));
	buf_put(out, j->first.data, k.first_len);
	buf_put(out, j->last.data, k.last_len);
	buf_put(out, j->line.data, k.line_len);
}

static void put_join(struct fs *fs, struct handle *h)
{
	struct buf *b = fs->relay ? &fs->relay->scratch : NULL;

	h->is_state_new = true;
	if (!b)
		return;
	buf_reset(b);
	encode(fs, h, b);
	if (!buf_err(b))
		relay_put_bytes(fs, h, &(struct iovec){ b->data, b->len }, 1);
}

/* Restores the requests and the line, which start at `text`. */
static int take_texts(struct join *j, const struct saved_join *k, const char *text,
		      struct be_joined *ret)
{
	*ret = (struct be_joined){ .first = text,
				   .last = text + k->first_len,
				   .line = text + k->first_len + k->last_len,
				   .first_len = k->first_len,
				   .last_len = k->last_len,
				   .line_len = k->line_len };
	j->given = k->given;
	buf_put(&j->first, ret->first, ret->first_len);
	buf_put(&j->last, ret->last, ret->last_len);
	buf_put(&j->line, ret->line, ret->line_len);
	return buf_err(&j->first) || buf_err(&j->last) || buf_err(&j->line) ? -ENOMEM : 0;
}

static int resume_join(struct fs *fs, struct handle *h, const struct buf *b, struct be_caller c)
{
	const struct saved_join *k = (const void *)b->data;
	struct join *j = h->priv;
	char id[GROUP_NAME_MAX + 1];
	struct be_joined was;

	snprintf(id, sizeof(id), "%.*s", (int)k->id_len, (const char *)(k + 1));
	j->unique = k->unique;
	j->before = k->before;
	if (take_texts(j, k, (const char *)(k + 1) + k->id_len, &was))
		return -ENOMEM;
	c.pid = h->tid = k->tid;
	c.tgid = h->tgid = k->tgid;
	return be_member_rejoin(fs->host, h->group, id, &was, &c, h, &h->member);
}

/* With a state, the file continues as its member. */
static int join_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		     struct be_caller *c, struct be_why *why)
{
	struct member_opening o;
	struct be_claim claim;
	struct be_joined was;
	struct saved_join k;
	struct cursor cur;
	const char *id;
	int r = join_new(h);

	member_begin_open(fs, h, &o);
	if (r || !o.state_len)
		return r;
	if (o.state_len < sizeof(k))
		return -EBADMSG;
	memcpy(&k, o.state, sizeof(k));
	if (o.state_len != sizeof(k) + k.id_len + k.first_len + k.last_len + k.line_len)
		return -EBADMSG;
	cur_init(&cur, o.state + sizeof(k), k.id_len);
	if (!member_get_claim(&cur, &id, &claim))
		return -EBADMSG;
	member_set_caller(fs, h, c);
	r = take_texts(h->priv, &k, id + k.id_len, &was);
	h->has_continued = true;
	return r ? r
		 : be_member_reclaim(fs->host, h->group, id, &claim, NULL, &was, c, h, &h->member,
				     why);
}

static void join_hand_over_saved(const struct buf *kept, struct handover *state)
{
	const struct saved_join *k = (const void *)kept->data;
	const char *first = (const char *)(k + 1) + k->id_len;

	if (memchr(k + 1, 0, k->id_len))
		buf_put(state->member, kept->data, kept->len);
	if (k->last_len)
		buf_put(state->join, first + k->first_len, k->last_len);
	else
		buf_put(state->join, first, k->first_len);
}

static int join_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	const int r = join_new(h);

	/* Without bytes, no request was written yet. */
	return r || !saved->bytes.len ? r : resume_join(fs, h, &saved->bytes, saved->opener);
}

static void join_write(struct fs *fs, struct fs_req *req, struct handle *h,
		       const struct file_write *wr)
{
	struct be_why why = { 0 };
	struct join *j = h->priv;
	struct be_caller c;
	struct buf *text;
	int r;

	fs_caller(req, &c);
	member_set_caller(fs, h, &c);
	text = h->member ? &j->last : &j->first;
	r = wr->len > KIB ? file_memory_check_write(fs, h, (struct word){ wr->data, wr->len }, &why)
			  : 0;
	if (!r)
		r = h->has_lost_member ? -EHOSTUNREACH : buf_reserve(text, wr->len);
	if (!r)
		r = be_member_join(fs->host, h->group, wr->data, wr->len, &c, h, &h->member, &why);
	if (r) {
		fs_refuse_handle(req, r, h, "%s",
				 *why.text ? why.text : "the request was rejected");
		return;
	}
	if (*why.text)
		fs_note(fs, -ENOENT, &c, h, why.text);
	/* An empty line is only a heartbeat. */
	if (wr->len > 1 || (wr->len && *wr->data != '\n')) {
		buf_reset(text);
		buf_put(text, wr->data, wr->len);
	}
	put_join(fs, h);
	fs_reply_value(req, wr->len);
}

/* Replies with the unread part of the line. */
static void reply_line(struct file_read *rd, uint64_t unique)
{
	struct join *j = rd->h->priv;
	size_t len = MIN(rd->size, j->line.len - j->given);
	const char *line = (const char *)j->line.data + j->given;

	unpark(rd->fs, rd->p);
	j->unique = unique;
	j->before = j->given;
	j->given += len;
	put_join(rd->fs, rd->h);
	fs_reply_buf(rd->req, line, len);
}

static void join_read(struct file_read *rd)
{
	struct handle *h = rd->h;
	uint64_t unique = relay_unique(rd->fs, rd->p);
	struct be_why why = { 0 };
	struct join *j = h->priv;
	int r = 0;

	/* The previous process was killed while it answered this read. */
	if (unique && unique == j->unique)
		j->given = j->before;
	if (j->given < j->line.len) {
		reply_line(rd, unique);
		return;
	}
	if (!h->member) {
		consume_fail(rd, -EINVAL,
			     "not subscribed yet: first write topics=A,B or pattern=REGEX");
		return;
	}
	buf_reset(&j->line);
	j->given = 0;
	r = h->has_lost_member ? -EHOSTUNREACH
			       : be_member_begin(rd->read, rd->fs->host, h->member,
						 handle_tgid(h, rd->req->caller.pid), &why);
	if (!r)
		r = be_member_line(rd->fs->host, h->member, &j->line);
	if (r == -ENOMSG) {
		rd->off = 0;
		consume_wait(rd);
		return;
	}
	/* The member may have joined again. */
	if (r == -ESTALE && rd->fs->remote)
		put_join(rd->fs, h);
	if (r)
		consume_fail(rd, r, *why.text ? why.text : "the read failed");
	else
		reply_line(rd, unique);
	member_read_ends(rd->fs, h);
}

static bool join_ready(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	const struct join *j = h->priv;

	if (j->given < j->line.len)
		return true;
	/* Before the client joins, the file is not readable. Polling wakes up with the first
	 * line. */
	return h->member && (be_member_refuses(h->member) || be_member_has_line(h->member));
}

static void join_hand_over(struct fs *fs, const struct handle *h, struct handover *state)
{
	const struct join *j = h->priv;
	const struct buf *request = j->last.len ? &j->last : &j->first;
	struct be_claim claim = { 0 };

	if (state->join)
		buf_put(state->join, request->data, request->len);
	if (state->member && h->member)
		be_member_claim(h->member, &claim);
	if (claim.token)
		encode(fs, h, state->member);
}

static size_t join_bytes(const struct handle *h)
{
	const struct join *j = h->priv;

	return j->line.cap + j->first.cap + j->last.cap;
}

const struct file_ops join_file_ops = {
	.open = join_open,
	.release = join_close,
	.bytes = join_bytes,
	.drain = member_drain,
	.write = join_write,
	.is_readable = join_ready,
	.read = consume_read,
	.forward_read = remote_takes_read,
	.interrupted = member_interrupted,
	.try_read = join_read,
	.restore = join_resume,
	.hand_over = join_hand_over,
	.hand_over_saved = join_hand_over_saved,
};
