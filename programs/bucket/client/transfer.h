/* Blocking transfers on the sockets between programs/bucket/client and topicfs-bucket. */
#ifndef TOPICFS_BUCKET_TRANSFER_H
#define TOPICFS_BUCKET_TRANSFER_H

#include "lib/base/buf.h"

/* These fail with -EPIPE if the peer has closed the socket, and with -EAGAIN after a timeout. */
MUST_CHECK int transfer_send(int fd, const void *data, size_t len);
MUST_CHECK int transfer_receive(int fd, void *data, size_t len);
/* Replaces the buffer's content with len bytes from the socket. */
MUST_CHECK int transfer_receive_buf(int fd, struct buf *b, size_t len);
/* Passes a copy of a descriptor, without blocking. */
MUST_CHECK int transfer_send_fd(int control, int fd);
/* Returns the next descriptor, -EPIPE at the end, or -EMFILE if the descriptor was dropped. */
MUST_CHECK int transfer_receive_fd(int control);

#endif
