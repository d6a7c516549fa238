/* Turns S3's error responses into errnos, and into messages that say what to correct. */
#include "programs/bucket/server/s3.h"

#include <errno.h>
#include <stdio.h>

/* A server's message is dropped if it contains this many leading bytes of a secret. */
#define SECRET_PART_LEN 8

struct s3_error {
	char code[64], message[1024];
};

static bool is_one_of(const char *code, const char *const *list)
{
	for (; *list; list++)
		if (!strcmp(code, *list))
			return true;
	return false;
}

#define IS_CODE(e, ...) is_one_of((e)->code, (const char *const[]){ __VA_ARGS__, NULL })

static bool quotes(const char *text, const char *secret)
{
	return *secret && memmem(text, strlen(text), secret, strnlen(secret, SECRET_PART_LEN));
}

static int wrong_region(struct s3_call *c, const struct s3_error *e)
{
	const char *used = c->s3->settings.region;
	char region[64];

	if (s3_xml_find(&c->exchange.response, "Region", region, sizeof(region)) || !*region)
		snprintf(region, sizeof(region), "%s",
			 http_header(c->session, "x-amz-bucket-region"));
	if (*region && strcmp(region, used) != 0)
		return job_fail(c->job, -ENXIO,
				"the bucket is in the region %s, not %s; set remote.storage.region",
				region, used);
	return job_fail(c->job, -ENXIO,
			"%s does not serve the bucket in the region %s (HTTP %ld %s); check "
			"remote.storage.endpoint and remote.storage.region",
			c->exchange.origin, used, c->exchange.status, e->code);
}

/* Returns 0 if the error has nothing to do with the credentials. */
static int wrong_credentials(struct s3_call *c, const struct s3_error *e)
{
	static const char *const actions[BUCKET_OP_CNT] = { "GetObject", "PutObject",
							    "DeleteObject", "ListBucket" };
	struct job *j = c->job;

	if (IS_CODE(e, "RequestTimeTooSkewed"))
		return job_fail(j, -EACCES,
				"this machine's clock differs too much from the server's, which "
				"shows %s; synchronize the clock",
				http_header(c->session, "Date"));
	if (IS_CODE(e, "InvalidAccessKeyId"))
		return job_fail(j, -EKEYEXPIRED, "%s does not know the access key ID; check %s",
				c->exchange.origin, c->source);
	if (IS_CODE(e, "SignatureDoesNotMatch"))
		return job_fail(j, -EKEYEXPIRED,
				"the secret access key is wrong (SignatureDoesNotMatch); check %s",
				c->source);
	if (IS_CODE(e, "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired"))
		return job_fail(j, -EKEYEXPIRED,
				"the session token is invalid or has expired (%s); check %s",
				e->code, c->source);
	if (c->exchange.status != 401 && c->exchange.status != 403)
		return 0;
	return job_fail(j, -EACCES, "access denied for s3:%s with %s (%s: %.120s)",
			actions[j->request.op], c->source, e->code, e->message);
}

int s3_explain(struct s3_call *c)
{
	const struct http_exchange *x = &c->exchange;
	struct s3_error e;
	int r;

	s3_xml_find(&x->response, "Code", e.code, sizeof(e.code));
	s3_xml_find(&x->response, "Message", e.message, sizeof(e.message));
	if (quotes(e.message, c->keys.secret) || quotes(e.message, c->keys.token))
		*e.message = 0;
	if (IS_CODE(&e, "NoSuchKey") && x->status == 404)
		return job_fail(c->job, -ENOENT, "the object does not exist");
	if (IS_CODE(&e, "NoSuchBucket", "InvalidBucketName"))
		return job_fail(c->job, -ENXIO, "the bucket %s does not exist at %s",
				c->s3->address.name, x->origin);
	if (x->status / 100 == 3 || IS_CODE(&e, "AuthorizationHeaderMalformed", "InvalidRegion",
					    "IllegalLocationConstraintException"))
		return wrong_region(c, &e);
	if (x->status == 507 || IS_CODE(&e, "QuotaExceeded", "XMinioAdminBucketQuotaExceeded"))
		r = -ENOSPC;
	else if ((x->status >= 500 && x->status != 501) || x->status == 408 || x->status == 429 ||
		 IS_CODE(&e, "RequestTimeout", "OperationAborted", "IncompleteBody", "BadDigest",
			 "XAmzContentSHA256Mismatch", "ThrottlingException",
			 "KMS.ThrottlingException"))
		r = -EAGAIN;
	else if (!strncasecmp(e.code, "KMS", 3))
		r = -EACCES; /* the encryption key is disabled or missing */
	else if (IS_CODE(&e, "InvalidObjectState"))
		r = -EIO; /* a lifecycle rule has archived the object */
	else if (!*e.code)
		return job_fail(
			c->job, -ENXIO,
			"%s does not respond like an S3 server (HTTP %ld); check the scheme, "
			"host and port in remote.storage.endpoint",
			x->origin, x->status);
	else if ((r = wrong_credentials(c, &e)))
		return r;
	return job_fail(c->job, r ? r : -EIO, "%s responded with HTTP %ld %s%s%.160s", x->origin,
			x->status, e.code, *e.message ? ": " : "", e.message);
}
