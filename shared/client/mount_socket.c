/*
 * Sends the requests of mount.h to the broker's socket (lib/protocol/files.h).
 *
 * A call by path borrows a connection from the pool, and an open file keeps one until it is closed.
 * A connection acts as one user for its whole life, and the pool hands it out only for that user.
 */
#include "lib/io/transfer.h"
#include "shared/client/mount_impl.h"

#include "shared/client/tunnel.h"
#include "shared/client/user.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* How often a call by path is tried if its connection ends. Each further try needs another broker
 * process to end. */
#define TRIES_MAX 4U
/* How often, and at what interval, a tunnel is opened while the broker process is ending. */
#define TUNNEL_TRIES_MAX 1000U
#define TUNNEL_RETRY_MS 10
/* How long a process that exits waits for each frame from its gateway. */
#define LAST_FRAME_MS 500

/* ---- Frames ---- */

/* Fails with -ENOTCONN. The broker never starts a request that it has not received completely. */
static int send_all(int fd, const struct buf *frame)
{
	return transfer_send(fd, frame->data, frame->len) ? -ENOTCONN : 0;
}

/* Replaces the contents of body. Fails with -ENOTCONN after SOCKET_GOODBYE, and otherwise with
 * -ECONNABORTED. */
static int receive_frame(int fd, struct buf *body)
{
	uint8_t prefix[4];
	int32_t len;

	/* A thread that sleeps in recv() is also woken when the broker reads the request. */
	poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, -1);
	if (transfer_receive(fd, prefix, sizeof(prefix)))
		return -ECONNABORTED;
	len = socket_frame_len(prefix);
	if (len == SOCKET_GOODBYE)
		return -ENOTCONN;
	if (len < 0 || (uint32_t)len > SOCKET_FRAME_MAX ||
	    transfer_receive_buf(fd, body, (size_t)len))
		return -ECONNABORTED;
	return 0;
}

int mount_exchange_frame(int fd, struct buf *frame)
{
	return buf_err(frame) ?: send_all(fd, frame) ?: receive_frame(fd, frame);
}

static void set_message(struct mount_call *c, struct word w)
{
	snprintf(c->message, sizeof(c->message), "%.*s", (int)w.len, w.len ? w.text : "");
}

/* ---- Connections ---- */

/* Takes a descriptor or a negative errno. Waits for the welcome, so that no request has an unknown
 * outcome if the broker drops the connection at once. Returns the descriptor, or closes it and
 * fails. */
static int greet(struct mount_call *c, int fd, const struct socket_hello *hello)
{
	struct word message = { 0 };
	struct buf frame = { 0 };
	int r;

	*c->message = '\0';
	if (fd < 0)
		return fd;
	/* The gateway sends the hello of a channel. */
	if (!c->mount->bridge)
		socket_put_hello(&frame, hello);
	r = buf_err(&frame);
	if (!r && (send_all(fd, &frame) || receive_frame(fd, &frame)))
		r = -ENOTCONN;
	if (!r)
		r = socket_get_welcome(frame.data, frame.len, &message);
	set_message(c, message);
	buf_fini(&frame);
	if (r)
		close(fd);
	return r ? r : fd;
}

/* A connection to the socket waits in its backlog for the next broker process. A process that is
 * ending still serves the mount, however, and ends each new tunnel at once. */
static int dial_tunnel(struct mount_call *c, const struct socket_hello *hello)
{
	for (unsigned tries = 1;; tries++) {
		int fd = tunnel_connect(c->mount->dir), r = greet(c, fd, hello);

		if (fd < 0 || r != -ENOTCONN || tries == TUNNEL_TRIES_MAX)
			return r;
		poll(NULL, 0, TUNNEL_RETRY_MS);
	}
}

/* The path in cluster/socket may be out of this user's reach, or lead elsewhere in a container. */
static int dial_mount(struct mount_call *c, struct socket_hello hello)
{
	char path[PATH_MAX];
	int fd = mount_examine(c->mount);

	*c->message = '\0';
	if (fd < 0)
		return fd;
	fd = mount_find_socket(c->mount, path, &hello.socket_id) ?: mount_connect_path(path, 0);
	if (fd >= 0) {
		fd = greet(c, fd, &hello);
		if (fd != -EXDEV)
			return fd;
	}
	hello.socket_id = 0;
	return dial_tunnel(c, &hello);
}

int mount_dial(struct mount_call *c, struct socket_hello hello)
{
	const struct mount *m = c->mount;
	int fd;

	if (m->bridge)
		fd = greet(c, m->open_channel(m->bridge), &hello);
	else if (m->is_socket)
		fd = greet(c, mount_connect_path(m->dir, 0), &hello);
	else
		fd = dial_mount(c, hello);
	c->is_unreachable =
		fd < 0 && !*c->message && fd != -EMFILE && fd != -ENFILE && fd != -ENOMEM;
	return fd;
}

static int take_idle(struct mount_pool *p, const struct user *user)
{
	int fd = -1;

	pthread_mutex_lock(&p->lock);
	for (unsigned i = p->cnt; fd < 0 && i-- > 0;) {
		if (p->idle[i].user != user)
			continue;
		fd = p->idle[i].fd;
		memmove(&p->idle[i], &p->idle[i + 1], (--p->cnt - i) * sizeof(*p->idle));
	}
	pthread_mutex_unlock(&p->lock);
	return fd;
}

/* Returns an idle connection of the user that has not ended, or -1. */
static int pool_take(struct mount_pool *p, const struct user *user)
{
	int fd;

	/* An idle connection is readable only if it has ended. */
	while ((fd = take_idle(p, user)) >= 0 &&
	       poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0))
		close(fd);
	return fd;
}

/* Takes a connection without a pending request. A full pool closes its oldest one. */
static void pool_put(struct mount_pool *p, const struct user *user, int fd)
{
	int oldest = -1;

	pthread_mutex_lock(&p->lock);
	if (p->cnt == MOUNT_IDLE_MAX) {
		oldest = p->idle[0].fd;
		memmove(&p->idle[0], &p->idle[1], --p->cnt * sizeof(*p->idle));
	}
	p->idle[p->cnt].fd = fd;
	p->idle[p->cnt++].user = user;
	pthread_mutex_unlock(&p->lock);
	if (oldest >= 0)
		close(oldest);
}

static void disconnect(struct mount_file *f)
{
	if (f->fd >= 0)
		close(f->fd);
	f->fd = -1;
	f->is_waiting = false;
}

static int get_connection(struct mount_call *c, struct mount_file *f)
{
	struct socket_hello hello = { .service = SOCKET_FILES };
	int fd;

	/* A file that is resumed replaces its connection, and keeps its user. */
	if (f->state.len || f->roaming.is_held)
		disconnect(f);
	else
		f->user = user_named();
	f->fd = pool_take(c->mount->pool, f->user);
	if (f->fd >= 0)
		return 0;
	hello.has_user = f->user;
	if (f->user)
		hello.user = (struct identity){ f->user->uid, f->user->gid, f->user->groups,
						(uint32_t)f->user->group_cnt };
	fd = mount_dial(c, hello);
	if (fd < 0)
		return fd;
	f->fd = fd;
	return 0;
}

/* ---- Requests ---- */

static int send_request(const struct mount_file *f, struct files_request q, struct buf *frame)
{
	q.process = f->mount->process;
	prctl(PR_GET_NAME, q.name);
	if (q.op == FILES_MKDIR || q.op == FILES_OPEN || q.op == FILES_PUT)
		q.mode &= ~f->mount->umask;
	if (q.op == FILES_WRITE)
		q.size = f->read_size;
	files_put_request(frame, &q);
	return buf_err(frame) ? -ENOMEM : send_all(f->fd, frame);
}

/* Sends one request and waits for its response. If the connection fails, it stays readable, and
 * later requests fail with -ENOTCONN. */
static int exchange(struct mount_call *c, struct mount_file *f, struct files_request q)
{
	struct files_response a;
	struct buf frame = { 0 };
	int r = send_request(f, q, &frame);

	/* The request has ended the wait. */
	if (!r && f->is_waiting)
		r = receive_frame(f->fd, &frame);
	if (!r)
		r = receive_frame(f->fd, &frame);
	if (!r && files_get_response(frame.data, frame.len, &a))
		r = -ECONNABORTED;
	f->is_waiting = false;
	buf_fini(&f->ahead);
	f->read_size = 0;
	f->is_broken |= r != 0;
	if (r) {
		shutdown(f->fd, SHUT_RDWR);
	} else {
		r = a.err;
		c->value = q.op == FILES_READ ? a.data.len : a.value;
		c->mode = a.mode;
		if (f->roaming.id.key)
			roaming_on_response(&f->roaming, q.op, &a);
		if (r)
			set_message(c, a.message);
		if (q.op == FILES_WRITE && a.mode & FILES_HAS_READ)
			buf_put(&f->ahead, a.data.text, a.data.len);
		else if (c->out)
			buf_put(c->out, a.data.text, a.data.len);
	}
	buf_fini(&frame);
	return r;
}

void mount_socket_wait(struct mount_file *f)
{
	struct buf frame = { 0 };

	PRE(!f->ahead.len);
	if (f->is_waiting)
		return;
	f->is_waiting = !send_request(f, (struct files_request){ .op = FILES_WAIT }, &frame);
	if (!f->is_waiting)
		shutdown(f->fd, SHUT_RDWR);
	buf_fini(&frame);
}

/* Splits a long write, as the kernel does. Stores the number of bytes written in c->value. */
static int write_all(struct mount_call *c, struct mount_file *f)
{
	struct files_request q = { .op = FILES_WRITE,
				   .flags = f->has_writer ? FILES_AS_UID : 0,
				   .uid = f->writer,
				   .pos = c->q.pos };
	size_t done = 0;
	int r;

	do {
		q.data = (struct word){ c->q.data.text + done,
					MIN(c->q.data.len - done, (size_t)FILES_DATA_MAX) };
		r = exchange(c, f, q);
		done += r ? 0 : c->value;
		if (q.pos != FILES_POS_CURRENT)
			q.pos = c->q.pos + done;
	} while (!r && c->value == q.data.len && done < c->q.data.len);
	c->value = done;
	/* A caller may repeat a request after -ENOTCONN, but this one has had an effect. */
	return r == -ENOTCONN && done ? -ECONNABORTED : r;
}

/* Finishes a FILES_GET or FILES_PUT that is too long for one request. The file is open. */
static int finish_long(struct mount_call *c, struct mount_file *f)
{
	struct files_request more = { .op = FILES_READ,
				      .pos = FILES_POS_CURRENT,
				      .size = FILES_DATA_MAX };
	int r, closed;

	do
		r = c->q.op == FILES_PUT ? write_all(c, f) : exchange(c, f, more);
	while (!r && c->q.op == FILES_GET && c->value && !buf_err(c->out));
	/* The first failure has the reason. */
	closed = exchange(r ? &(struct mount_call){ 0 } : c, f,
			  (struct files_request){ .op = FILES_CLOSE });
	if (r || c->q.op == FILES_GET)
		return r;
	return closed == -ENOTCONN ? -ECONNABORTED : closed;
}

/* Whether the kernel rejects the request on a read-only mount. */
static bool needs_writing(const struct files_request *q)
{
	if (q->op == FILES_OPEN)
		return q->flags & (O_ACCMODE | O_CREAT | O_TRUNC);
	if (q->op == FILES_ACCESS)
		return q->mode & W_OK;
	return q->op != FILES_GET && q->op != FILES_LIST && q->op != FILES_STAT;
}

static int try_path(struct mount_call *c, struct mount_file *f)
{
	bool is_long = c->q.data.len > FILES_DATA_MAX;
	struct files_request q = c->q;
	struct buf opening = { 0 };
	int r;

	/* The broker does not know of a read-only bind mount. */
	if (c->mount->pool->is_read_only && needs_writing(&q))
		return -EROFS;
	q.path = (struct word){ c->path, strlen(c->path) };
	if (is_long) {
		q.op = FILES_OPEN;
		q.data.len = 0;
	}
	if (f->roaming.id.key)
		roaming_put_open(&f->roaming, &f->progress, &q, &opening);
	r = buf_err(&opening) ?: exchange(c, f, q);
	buf_fini(&opening);
	if (!r && (is_long || (q.op == FILES_GET && c->value)))
		r = finish_long(c, f);
	return r;
}

static void release(struct mount_file *f)
{
	if (f->is_broken)
		disconnect(f);
	else
		pool_put(f->mount->pool, f->user, f->fd);
	f->fd = -1;
}

static int call_path(struct mount_call *c)
{
	struct mount_file own = { .mount = c->mount };
	struct mount_file *f = c->file ? c->file : &own;
	size_t out_len = c->out ? c->out->len : 0;

	if (strlen(c->path) >= FILES_PATH_LEN)
		return -ENAMETOOLONG;
	for (unsigned tries = 1;; tries++) {
		int r = get_connection(c, f);
		bool may_repeat = r == -ENOTCONN;

		f->is_broken = false;
		if (!r) {
			r = try_path(c, f);
			may_repeat =
				r && f->is_broken && (r == -ENOTCONN || !files_is_change(&c->q));
			if (r || !c->file || (files_is_query(&c->q) && c->mode != FILES_STILL_OPEN))
				release(f);
		}
		if (!may_repeat || tries == TRIES_MAX)
			return r;
		if (c->out)
			c->out->len = out_len;
		c->is_unreachable = false;
	}
}

static int take_ahead(struct mount_call *c)
{
	struct buf *ahead = &c->file->ahead;

	c->value = ahead->len;
	buf_put(c->out, ahead->data, ahead->len);
	buf_fini(ahead);
	return 0;
}

int mount_socket_call(struct mount_call *c)
{
	int r;

	if (files_op_has_path(c->q.op))
		return call_path(c);
	if (c->q.op == FILES_WRITE) {
		r = write_all(c, c->file);
		return c->value && !c->file->is_broken ? 0 : r;
	}
	if (c->q.op == FILES_READ && c->file->ahead.len)
		return take_ahead(c);
	r = exchange(c, c->file, c->q);
	if (c->q.op == FILES_CLOSE)
		release(c->file);
	return r;
}

void mount_end_session(const struct mount *m)
{
	const struct files_request q = { .op = FILES_ACCESS, .flags = FILES_LAST_REQUEST };
	const struct mount_file f = { .mount = m,
				      .fd = m->bridge ? m->open_channel(m->bridge) : -1 };
	struct pollfd input = { .fd = f.fd, .events = POLLIN };
	struct buf frame = { 0 };
	int r;

	if (f.fd < 0)
		return;
	r = send_request(&f, q, &frame);
	/* The welcome precedes the response. */
	for (int i = 0; !r && i < 2 && poll(&input, 1, LAST_FRAME_MS) > 0; i++)
		r = receive_frame(f.fd, &frame);
	buf_fini(&frame);
	close(f.fd);
}
