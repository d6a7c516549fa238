#include "lib/net/conn.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* The limit per send call, so that large messages do not delay other peers or the mount. */
#define SEND_MAX (256 * KIB)
/* The send calls of one job on an I/O thread. */
#define JOB_SENDS_MAX 8U
/* The limit of a read on an I/O thread. */
#define JOB_READ_MAX (512 * KIB)
/* Maximum number of pieces for conn_send(). */
#define SEND_PIECES 3
/* A buffer that has grown past this size is freed when it becomes empty. */
#define KEEP_MAX (1 * MIB)
#define THREADED_KEEP_MAX (2 * MIB)

static void finish_job(struct conn *c, struct send_job *job)
{
	if (!job->is_busy)
		return;
	sender_take_back(c->sender, job);
	job->done(job);
}

static ssize_t conn_receive(struct conn *c, void *ret_data, size_t len)
{
	ssize_t r;

	if (c->tls) {
		finish_job(c, &c->job);
		return tls_read(c->tls, ret_data, len);
	}
	r = recv(c->fd, ret_data, len, MSG_DONTWAIT);
	return r < 0 ? -errno : r;
}

static ssize_t conn_transmit(struct conn *c, const void *data, size_t len)
{
	ssize_t r;

	if (c->tls)
		return tls_write(c->tls, &(struct iovec){ (void *)(uintptr_t)data, len }, 1);
	r = send(c->fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL);
	return r < 0 ? -errno : r;
}

void conn_init(struct conn *c, int fd)
{
	*c = (struct conn){ .fd = fd };
}

void conn_close(struct conn *c)
{
	sender_take_back(c->sender, &c->job);
	sender_take_back(c->sender, &c->read_job);
	tls_end(c->tls);
	c->tls = NULL;
	if (c->fd >= 0)
		close(c->fd);
	c->fd = -1;
}

void conn_fini(struct conn *c)
{
	conn_close(c);
	/* Pending appends may use the receive buffer. */
	if (c->sender && c->in_pos)
		sender_settle(c->sender);
	buf_fini(&c->in);
	buf_fini(&c->out);
	buf_fini(&c->front);
}

/* The first bytes of a connection always fit in the socket buffer. */
int conn_say(struct conn *c, const struct buf *frames)
{
	ssize_t r;

	finish_job(c, &c->read_job);
	r = conn_transmit(c, frames->data, frames->len);
	if (r < 0)
		return (int)r;
	return (size_t)r == frames->len ? 0 : -ENOBUFS;
}

/* Discards the consumed bytes, and frees an oversized buffer once it is empty. */
static void trim(const struct conn *c, struct buf *b, size_t *pos)
{
	buf_consume(b, *pos);
	*pos = 0;
	if (!b->len && b->cap > (c->sender ? THREADED_KEEP_MAX : KEEP_MAX))
		buf_fini(b);
}

int conn_send(struct conn *c, struct hash_run *h, const struct iovec *iov, int cnt)
{
	uint8_t head[FRAME_HEAD_LEN];
	struct iovec all[SEND_PIECES + 1] = { { head, sizeof(head) } };
	struct msghdr msg = { .msg_iov = all, .msg_iovlen = (size_t)cnt + 1 };
	size_t len = sizeof(head), sent;
	ssize_t r;

	PRE(!conn_waiting(c) && !c->sender && cnt <= SEND_PIECES);
	for (int i = 0; i < cnt; i++) {
		all[i + 1] = iov[i];
		len += iov[i].iov_len;
	}
	trim(c, &c->out, &c->out_pos);
	c->out_sealed = 0;
	if (buf_reserve(&c->out, len)) {
		c->out.err = 0;
		return -ENOMEM;
	}
	frame_encode_head(FRAME_MESSAGE, iov, cnt, h, head);
	r = c->tls ? tls_write(c->tls, all, cnt + 1)
		   : sendmsg(c->fd, &msg, MSG_DONTWAIT | MSG_NOSIGNAL);
	sent = r < 0 ? 0 : (size_t)r;
	for (int i = 0; i <= cnt; i++) {
		size_t done = MIN(sent, all[i].iov_len);

		buf_put(&c->out, (uint8_t *)all[i].iov_base + done, all[i].iov_len - done);
		sent -= done;
	}
	c->out_sealed = c->out.len;
	return 0;
}

static int flush_some(struct conn *c, struct buf *b, size_t *pos, size_t *sealed)
{
	size_t len = MIN(b->len - *pos, (size_t)SEND_MAX);
	ssize_t r;

	frame_seal(b, *sealed);
	*sealed = b->len;
	r = conn_transmit(c, b->data + *pos, len);
	if (r < 0)
		return (int)r;
	*pos += (size_t)r;
	/* Compact only when the rest is no larger than the sent part, to amortize the copy. */
	if (*pos >= b->len - *pos && (b == &c->out || *pos == b->len))
		trim(c, b, pos);
	*sealed = b->len;
	return (size_t)r < len || (c->tls && tls_unsent(c->tls)) ? -EAGAIN : 0;
}

static void run_job(struct send_job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, job);

	for (unsigned i = 0; i < JOB_SENDS_MAX && !c->job_err && (!i || c->front.len); i++)
		c->job_err = flush_some(c, &c->front, &c->front_pos, &c->front_sealed);
}

static int start_job(struct conn *c)
{
	if (!c->front.len) {
		const struct buf empty = c->front;

		c->front = c->out;
		c->front_pos = c->out_pos;
		c->front_sealed = c->out_sealed;
		c->out = empty;
		c->out_pos = c->out_sealed = 0;
	}
	c->job_len = conn_waiting(c) - (c->out.len - c->out_pos);
	c->job.run = run_job;
	sender_submit(c->sender, &c->job);
	return -EINPROGRESS;
}

int conn_flush(struct conn *c)
{
	int r;

	if (c->job.is_busy)
		return -EINPROGRESS;
	r = c->job_err;
	c->job_err = 0;
	if (r || !conn_waiting(c))
		return r;
	if (sender_wants(c->sender, conn_waiting(c)))
		return start_job(c);
	return c->front.len ? flush_some(c, &c->front, &c->front_pos, &c->front_sealed)
			    : flush_some(c, &c->out, &c->out_pos, &c->out_sealed);
}

int conn_read(struct conn *c, size_t max)
{
	ssize_t r;

	trim(c, &c->in, &c->in_pos);
	c->checked_len = 0;
	r = buf_reserve(&c->in, max + (c->tls ? TLS_AHEAD : 0));
	if (!r)
		r = conn_receive(c, c->in.data + c->in.len, max);
	if (r <= 0)
		return r ? (int)r : -ECONNRESET;
	c->in.len += (size_t)r;
	return 0;
}

/* conn_next() reports an invalid frame when it gets there. */
static void run_read_job(struct send_job *job)
{
	struct conn *c = CONTAINER_OF(job, struct conn, read_job);
	int r = conn_read(c, JOB_READ_MAX), len;
	struct frame f;

	c->read_err = r == -EAGAIN ? 0 : r;
	while (!r && (len = frame_decode(c->in.data + c->checked_len, c->in.len - c->checked_len,
					 &f)) > 0)
		c->checked_len += (size_t)len;
}

bool conn_start_read(struct conn *c)
{
	int len = 0;

	PRE(!c->job.is_busy);
	ioctl(c->fd, FIONREAD, &len);
	if (!sender_wants(c->sender, (size_t)len))
		return false;
	c->read_job.run = run_read_job;
	sender_submit(c->sender, &c->read_job);
	return true;
}

int conn_next(struct conn *c, struct frame *ret)
{
	int r = 1;

	PRE(!c->read_job.is_busy);
	if (!conn_is_amid(c))
		return 0;
	if (c->in_pos < c->checked_len)
		frame_get_checked(c->in.data + c->in_pos, ret);
	else
		r = frame_decode(c->in.data + c->in_pos, c->in.len - c->in_pos, ret);
	if (r > 0)
		c->in_pos += FRAME_HEAD_LEN + ret->len;
	return MIN(r, 1);
}
