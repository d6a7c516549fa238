/*
 * One connection: frames in, frames out, nothing that waits. conn_receive() and conn_transmit() in
 * conn.c are the one place where bytes cross a socket.
 */
#ifndef TOPICFS_DAEMON_NET_CONN_H
#define TOPICFS_DAEMON_NET_CONN_H

#include "net/frame.h"
#include "net/tls.h"

struct conn {
	int fd;			/* owned; -1: closed */
	struct tls_conn *tls;	/* owned; NULL: in the clear */
	struct buf in, out;	/* what came, what is to be sent */
	size_t in_pos, out_pos; /* of which so much is dealt with */
};

void conn_init(struct conn *c, int fd);
/* Closes the socket. What came stays, for who still borrows it. */
void conn_close(struct conn *c);
/* Closes, and frees the memory. */
void conn_fini(struct conn *c);

/* Sends small frames, past those that wait. 0; a negative errno: the connection is of no use. */
MUST_CHECK int conn_say(struct conn *c, const struct buf *frames);

/* Sends a message from where it is, as far as the kernel takes it at once, and keeps the rest:
 * where nothing waits, and there is no TLS. A connection that broke is noticed by conn_flush(). 0
 * or -ENOMEM: nothing was sent. */
MUST_CHECK int conn_send(struct conn *c, struct hash_run *h, const struct iovec *iov, int cnt);
/* Bytes that wait to be sent. */
static inline size_t conn_waiting(const struct conn *c)
{
	return c->out.len - c->out_pos + (c->tls ? tls_unsent(c->tls) : 0);
}
/* Sends of what waits about as much as the kernel takes at once. 0; -EAGAIN: it takes no more for
 * now; another negative errno: the connection broke. */
MUST_CHECK int conn_flush(struct conn *c);

/* Takes at most `max` bytes of what came. 0; -EAGAIN: nothing did; another negative errno: the
 * connection broke, -ECONNRESET also where the peer has closed it. Frames that were given before
 * are void. */
MUST_CHECK int conn_read(struct conn *c, size_t max);
/* The next frame; borrowed until conn_read(). 1; 0: none is whole; else as frame_decode(). */
MUST_CHECK int conn_next(struct conn *c, struct frame *ret);
/* Whether a part of a frame has come. */
static inline bool conn_is_amid(const struct conn *c)
{
	return c->in_pos < c->in.len;
}

#endif
