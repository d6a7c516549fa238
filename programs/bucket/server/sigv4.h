/*
 * Signs a request with AWS Signature Version 4. libcurl can do that too, but Debian 12's version
 * sorts the two headers of an upload with a KMS key wrongly, so the server rejects the signature.
 */
#ifndef TOPICFS_BUCKET_SIGV4_H
#define TOPICFS_BUCKET_SIGV4_H

#include "programs/bucket/aws/profile.h"

#include <time.h>

struct sigv4_request {
	const char *method, *host, *region;
	const char *path, *query;  /* percent-encoded; the query's parameters are sorted */
	const char *content_type;  /* NULL if there is no body */
	const char *sse, *sse_key; /* the encryption headers; may be NULL or empty */
	char sha256[65];	   /* of the body, in hexadecimal */
	char md5[25];		   /* of the body, in base64; empty if there is no body */
};

/* Sets the hashes. The body may be NULL. Fails with -EIO. */
MUST_CHECK int sigv4_hash_body(struct sigv4_request *r, const struct buf *body);
/* Appends the signed headers and Authorization, each with a NUL. Fails with -EIO or -ENOMEM. */
MUST_CHECK int sigv4_sign(const struct sigv4_request *r, const struct access_keys *keys, time_t now,
			  struct buf *headers);

#endif
