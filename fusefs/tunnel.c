/*
 * cluster/socket. Opened read-only, it names the broker's socket. Opened read-write, it is a
 * *tunnel*: a connection with the protocol of that socket, for a gateway or command that can reach
 * the mount but not the socket, such as one of another user or in another container.
 */
#include "fusefs/file_ops.h"

#include "fusefs/session.h"
#include "lib/protocol/stream.h"

#include <poll.h>
#include <stdio.h>

/* h->priv is the stream, or NULL after the connection has ended. */

static void wake_poller(struct handle *h)
{
	handle_wake_poller(h);
	h->poller = NULL;
}

static void on_change(struct socket_stream *s)
{
	struct handle *h = s->transport;

	/* After the file is closed, the stream stays until it has dispatched all its requests. */
	if (!h && stream_output(s).len)
		stream_sent(s, stream_output(s).len);
	if (h)
		wake_poller(h);
	if (!stream_is_over(s) && (h || !stream_wants_input(s)))
		return;
	if (h)
		h->priv = NULL;
	stream_free(s);
}

static int tunnel_open(struct read_ctx *rc, struct fs *fs, struct handle *h, const struct where *w,
		       struct be_caller *c, struct be_why *why)
{
	struct identity who = { .uid = c->uid, .gid = c->gid };
	struct socket_stream *s = NULL;

	if (!h->can_read || fs_is_from(fs, FROM_SOCKET))
		return why_fail(
			why, -EPERM,
			"only a gateway on the mount writes to this file, and opens it read-write");
	if (!session_groups(c->pid, &who.groups, &who.group_cnt))
		s = stream_new(fs->be.streams, &who, session_tgid(c->pid));
	identity_fini(&who);
	if (!s)
		return -ENOMEM;
	s->transport = h;
	s->on_change = on_change;
	h->priv = s;
	return 0;
}

/* The connection has ended with the previous process. */
static int tunnel_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	return 0;
}

static void tunnel_close(struct fs *fs, struct handle *h)
{
	struct socket_stream *s = h->priv;

	if (!s)
		return;
	s->transport = NULL;
	on_change(s);
}

/* A read never waits, because a gateway polls. */
static void tunnel_read(struct file_read *rd)
{
	struct socket_stream *s = rd->h->priv;
	struct word out = s ? stream_output(s) : (struct word){ 0 };
	size_t len = MIN(rd->size, out.len);

	if (s && !out.len) {
		fs_reply_err(rd->req, -EAGAIN);
		return;
	}
	if (fs_reply_buf(rd->req, out.text, len) || !s)
		return;
	stream_sent(s, len);
	if (stream_is_over(s))
		on_change(s);
}

static void tunnel_write(struct fs *fs, struct fs_req *req, struct handle *h,
			 const struct file_write *wr)
{
	struct socket_stream *s = h->priv;

	if (!s || !stream_wants_input(s)) {
		fs_reply_err(req, s ? -EAGAIN : -EPIPE);
		return;
	}
	stream_receive(s, wr->data, wr->len);
	fs_reply_value(req, wr->len);
}

static void tunnel_poll(struct fs *fs, struct fs_req *req, struct handle *h)
{
	const struct socket_stream *s = h->priv;

	handle_set_poller(req, h);
	fs_reply_value(req, (!s || stream_output(s).len ? POLLIN : 0) |
				    (!s || stream_wants_input(s) ? POLLOUT : 0));
}

const struct file_ops tunnel_file_ops = {
	.open = tunnel_open,
	.restore = tunnel_resume,
	.release = tunnel_close,
	.read = tunnel_read,
	.write = tunnel_write,
	.poll = tunnel_poll,
};
