/* Sends the start of a stream's output on an I/O thread (lib/io/sender.h). */
#ifndef TOPICFS_DAEMON_OUTPUT_JOB_H
#define TOPICFS_DAEMON_OUTPUT_JOB_H

#include "lib/base/limits.h"
#include "lib/io/sender.h"
#include "lib/protocol/stream.h"

/* The most bytes that a job copies. */
#define OUTPUT_JOB_BYTES (256U * KIB)

struct output_job {
	struct send_job job;
	int fd;
	struct buf bytes;  /* a copy, because the stream's buffer can move */
	struct buf pieces; /* struct stream_range; those without a file are in `bytes` */
	/* The results. */
	size_t sent;
	int err; /* -EAGAIN if the socket is full */
};

/* Sets everything but job.done. The job borrows the stream's files. Returns false if the loop must
 * send the output itself. has_waited is as for sent_files_send(). */
bool output_job_prepare(struct output_job *o, const struct socket_stream *s, int fd,
			bool has_waited);
/* Frees the copy. */
void output_job_clear(struct output_job *o);

#endif
