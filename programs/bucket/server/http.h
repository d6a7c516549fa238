/* One HTTP exchange at a time, with libcurl. A session keeps its connection open between them. */
#ifndef TOPICFS_BUCKET_HTTP_H
#define TOPICFS_BUCKET_HTTP_H

#include "programs/bucket/server/job.h"

struct http_session;

struct http_exchange {
	const char *method, *url;
	const char *origin;	   /* for messages */
	const char *ca_file;	   /* empty for the system's certificates */
	const struct buf *headers; /* each with a NUL */
	const struct buf *body;	   /* may be NULL */
	bool is_direct;		   /* no proxy is used */
	int64_t stall_ms;	   /* the exchange fails after this long without progress */
	size_t response_max;

	long status;
	struct buf response; /* the caller frees it */
};

/* Call it once, before any thread starts. */
MUST_CHECK int http_init(void);
/* Returns NULL if there is no memory. */
struct http_session *http_session_new(void);
void http_session_free(struct http_session *s);
/* Returns 0 for a complete response with any status. Otherwise it sets the job's message, and fails
 * with -EAGAIN if a retry may succeed, -ECANCELED, -ENXIO, -EIO or -ENOMEM. */
MUST_CHECK int http_perform(struct http_session *s, struct job *j, struct http_exchange *x);
/* Returns a header of the last response, or "". It is valid until the next call on the session. */
const char *http_header(struct http_session *s, const char *name);

#endif
