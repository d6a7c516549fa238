/*
 * A non-blocking connection that sends and receives frames. All socket I/O is in conn.c.
 */
#ifndef TOPICFS_DAEMON_NET_CONN_H
#define TOPICFS_DAEMON_NET_CONN_H

#include "lib/io/sender.h"
#include "lib/net/frame.h"
#include "lib/net/tls.h"

struct conn {
	int fd;			/* owned; -1: closed */
	struct tls_conn *tls;	/* owned; NULL: plaintext */
	struct buf in, out;	/* receive and send buffers */
	size_t in_pos, out_pos; /* bytes already consumed from each buffer */
	size_t out_sealed;	/* later frames of `out` get their hash just before they are sent */
	/* With I/O threads. While the job is busy, it owns `tls`, `front` and `job_err`. */
	struct sender_pool *sender; /* borrowed, or NULL */
	struct send_job job; /* the owner sets `done`, and calls conn_flush() again afterward */
	struct buf front;    /* the bytes that precede `out` */
	size_t front_pos, front_sealed;
	int job_err;
	size_t job_len; /* the unsent bytes that the job has taken */
	/* While this job is busy, it owns `tls`, the receive buffer and the next two fields. */
	struct send_job read_job; /* the owner sets `done` */
	size_t checked_len;	  /* the valid frames at the start of `in` */
	int read_err;		  /* why the connection broke during the job */
};

void conn_init(struct conn *c, int fd);
/* Closes the socket. The receive buffer stays valid for callers that still point into it. */
void conn_close(struct conn *c);
/* Closes the socket and frees the buffers. */
void conn_fini(struct conn *c);

/* Sends small frames at once, ahead of the queued ones. After an error the connection is
 * unusable. */
MUST_CHECK int conn_say(struct conn *c, const struct buf *frames);

/* Sends a message directly from the caller's buffers, and queues whatever the kernel does not
 * accept at once. Requires an empty queue. conn_flush() reports a broken connection. On
 * -ENOMEM nothing was sent. */
MUST_CHECK int conn_send(struct conn *c, struct hash_run *h, const struct iovec *iov, int cnt);
/* The number of bytes queued for sending. */
static inline size_t conn_waiting(const struct conn *c)
{
	if (c->job.is_busy)
		return c->out.len - c->out_pos + c->job_len;
	return c->out.len - c->out_pos + c->front.len - c->front_pos +
	       (c->tls ? tls_unsent(c->tls) : 0);
}
/* Sends about as many queued bytes as the kernel accepts in one call. Returns 0, -EAGAIN if the
 * socket buffer is full, -EINPROGRESS while the job is busy, or another negative errno if the
 * connection broke. */
MUST_CHECK int conn_flush(struct conn *c);

/* Reads at most `max` bytes, and invalidates the frames returned so far. Returns 0, -EAGAIN if
 * there is no data, or another negative errno if the connection broke. A close by the peer is
 * -ECONNRESET. */
MUST_CHECK int conn_read(struct conn *c, size_t max);
/* Starts read_job in place of conn_read(), and returns true, if there is much input or if pending
 * appends may still use the frames. The connection must send only with conn_say(). */
bool conn_start_read(struct conn *c);
/* Gets the next frame, borrowed until conn_read(). Returns 1, 0 if no frame is complete, or an
 * error of frame_decode(). */
MUST_CHECK int conn_next(struct conn *c, struct frame *ret);
/* Whether a partial frame has been received. */
static inline bool conn_is_amid(const struct conn *c)
{
	return c->in_pos < c->in.len;
}

#endif
