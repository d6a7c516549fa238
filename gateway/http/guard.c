#include "gateway/http/guard.h"

#include "gateway/http/limits.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* The body of a rejected request is read up to this length, so that the connection can be
 * reused. */
#define SHORT_BODY (64 * KIB)

/* Copies the host from a Host header, without the port or IPv6 brackets. */
static void host_of(const char *header, char *ret, size_t len)
{
	bool is_v6 = *header == '[';

	snprintf(ret, len, "%.*s", (int)strcspn(header + is_v6, is_v6 ? "]" : ":"), header + is_v6);
}

bool guard_host(struct request *q)
{
	const char *header = request_header(q, "Host");
	unsigned char address[16];
	char host[256];
	size_t len;

	if (q->http->users || !header)
		return true;
	host_of(header, host, sizeof(host));
	len = strlen(host);
	if (!strcasecmp(host, "localhost") ||
	    (len > 10 && !strcasecmp(host + len - 10, ".localhost")) ||
	    inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1)
		return true;
	return refuse_http(&q->refusal, 403,
			   "without --tokens, the Host header must be an IP address or localhost, "
			   "not \"%.100s\"",
			   host);
}

bool guard_origin(struct request *q, const char *method)
{
	const char *origin = request_header(q, "Origin"), *host = request_header(q, "Host");
	const char *at = origin ? strstr(origin, "://") : NULL;

	if (!origin || !strcmp(method, "GET") || !strcmp(method, "HEAD") ||
	    (at && host && !strcasecmp(at + 3, host)))
		return true;
	return refuse_http(&q->refusal, 403,
			   "cross-origin requests from %.100s cannot make changes", origin);
}

bool guard_user(struct request *q)
{
	const char *header = request_header(q, "Authorization");

	if (!q->http->users)
		return true;
	if (!header || strncasecmp(header, "Bearer ", 7))
		return refuse_http(&q->refusal, 401,
				   "authentication required: send `Authorization: Bearer TOKEN`");
	header += 7 + strspn(header + 7, " ");
	q->user = users_find(q->http->users, header, strcspn(header, " "));
	return q->user || refuse_http(&q->refusal, 401, "invalid token");
}

bool guard_head(struct request *q, const char *method)
{
	if (strcmp(method, "HEAD") != 0 || !request_arg(q, "group_id"))
		return true;
	return refuse_http(&q->refusal, 400,
			   "HEAD cannot read as a group member: it would skip the records");
}

static bool is_type(const char *header, const char *type)
{
	size_t len = strcspn(header, "; \t");

	return strlen(type) == len && !strncasecmp(header, type, len);
}

static bool takes_body(const char *method)
{
	return !strcmp(method, "POST") || !strcmp(method, "PATCH") || !strcmp(method, "PUT");
}

bool guard_body(struct request *q, const char *method, const char *path)
{
	const char *type = request_header(q, "Content-Type");
	const char *length = request_header(q, "Content-Length");
	size_t len = strlen(path);

	if (!takes_body(method))
		return true;
	if (length && strtoull(length, NULL, 10) > HTTP_BODY_MAX)
		return refuse_http(&q->refusal, 413, "the request body exceeds %llu bytes",
				   (unsigned long long)HTTP_BODY_MAX);
	/* A producer's body is passed on as raw bytes, whatever its type. */
	if (!strcmp(method, "PATCH") && strstr(path, "/producers/"))
		return true;
	/* Schema registry clients use the last two types. */
	if (type && (is_type(type, "application/json") ||
		     is_type(type, "application/vnd.schemaregistry.v1+json") ||
		     is_type(type, "application/vnd.schemaregistry+json"))) {
		q->body_type = BODY_JSON;
		return true;
	}
	if (type && len > 9 && !strcmp(path + len - 9, "/messages") &&
	    (is_type(type, "application/x-ndjson") || is_type(type, "application/jsonl"))) {
		q->body_type = BODY_LINES;
		return true;
	}
	return refuse_http(
		&q->refusal, 415, "Content-Type must be application/json%s, not %.100s",
		len > 9 && !strcmp(path + len - 9, "/messages") ? " or application/x-ndjson" : "",
		type ? type : "none");
}

bool guard_is_long(const struct request *q)
{
	const char *length = request_header(q, "Content-Length");

	return request_header(q, "Transfer-Encoding") ||
	       (length && strtoull(length, NULL, 10) > SHORT_BODY);
}

bool guard_enter(struct request *q)
{
	if (!q->http->users || user_enter(q->user ? q->user : users_own(q->http->users)))
		return true;
	return refuse_http(&q->refusal, 500, "cannot switch to the credentials of user %s",
			   q->user ? q->user->name : "(own)");
}
