/* One request that topicfs-bucket is performing. A job belongs to the thread of its connection. */
#ifndef TOPICFS_BUCKET_JOB_H
#define TOPICFS_BUCKET_JOB_H

#include "shared/bucket/message.h"

struct job {
	int fd; /* the client's connection, which becomes readable only if the client cancels */
	struct bucket_request request;
	struct bucket_response response;
	struct buf in, out; /* the bodies of the request and of the response */
};

/* Sets the error message, with unprintable bytes replaced, and returns err. */
int job_fail(struct job *j, int err, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Waits for wait_ms, or until the client cancels the request. Returns whether it has. */
bool job_is_cancelled(const struct job *j, int wait_ms);

#endif
