/*
 * An s3:// store. It uses only what every S3 server has: PUT with a known length and both hashes,
 * ranged GET, DELETE and ListObjectsV2.
 *
 * Transient failures are retried with exponential backoff until the timeout. A response counts as a
 * success only if it has the shape that S3 specifies. A web server at a wrong endpoint therefore
 * cannot make an upload look stored, or an object look missing.
 */
#ifndef TOPICFS_BUCKET_S3_H
#define TOPICFS_BUCKET_S3_H

#include "programs/bucket/aws/s3_text.h"
#include "programs/bucket/server/credentials.h"
#include "programs/bucket/server/http.h"
#include "programs/bucket/server/sigv4.h"

struct s3 {
	struct bucket_settings settings; /* with the defaults from the environment */
	struct s3_address address;
	struct credentials credentials;
	char problem[SENTENCE_MAX]; /* if set, every request fails with this message */
};

/* The state of one job. */
struct s3_call {
	struct s3 *s3;
	struct http_session *session;
	struct job *job;
	struct sigv4_request request;
	struct http_exchange exchange;
	struct access_keys keys;
	char source[CREDENTIALS_SOURCE_LEN]; /* of the keys */
	bool wants_length;		     /* GET: only the object's length is needed */
	struct s3_page page;		     /* LIST: the last page */
};

void s3_init(struct s3 *s, const struct bucket_settings *settings);
/* Returns the result for the client. The key must be valid. */
MUST_CHECK int s3_perform(struct s3 *s, struct http_session *session, struct job *j);

/* s3_error.c */
/* Sets the job's message for a response that is not a success. Returns the result for the client,
 * -EAGAIN if a retry may succeed, or -EKEYEXPIRED if it may succeed with new credentials. */
MUST_CHECK int s3_explain(struct s3_call *c);

#endif
