/* Blocking transfers on sockets, pipes and files, for programs and helper threads. */
#ifndef TOPICFS_IO_TRANSFER_H
#define TOPICFS_IO_TRANSFER_H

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

#define TRANSFER_NO_DEADLINE INT64_MAX
/* Appends the rest of a file or pipe. Fails with -EFBIG if `out` then has more than max bytes, and
 * with -ETIMEDOUT at the deadline, which is a monotonic time. */
MUST_CHECK int transfer_read_all(int fd, size_t max, int64_t deadline_ms, struct buf *out);
/* Runs a program, appends its output in the same way, and stores its wait status. After a failure,
 * the program is killed. Its standard error is discarded unless shows_errors is set. */
MUST_CHECK int transfer_run(char **argv, bool shows_errors, size_t max, int64_t deadline_ms,
			    struct buf *out, int *ret_status);

#endif
