#include "programs/http/server/guard.h"

#include "lib/base/word.h"
#include "programs/http/limits.h"
#include "programs/security/client_ca.h"
#include "shared/client/local_peer.h"
#include "shared/client/reporter.h"

#include "lib/record/base64.h"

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

	if (q->http->users || q->http->is_anonymous || !header)
		return true;
	host_of(header, host, sizeof(host));
	len = strlen(host);
	if (len && host[len - 1] == '.')
		host[--len] = '\0';
	if (!strcasecmp(host, "localhost") ||
	    (len > 10 && !strcasecmp(host + len - 10, ".localhost")) ||
	    inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1)
		return true;
	return refuse_http(&q->refusal, 403,
			   "without --tokens or --anonymous, the Host header must be an IP address "
			   "or localhost, not \"%.100s\"",
			   host);
}

static bool is_type(const char *header, const char *type)
{
	size_t len = header ? strcspn(header, "; \t") : 0;

	return strlen(type) == len && !strncasecmp(header, type, len);
}

/* Whether the URL has the host and port that the request was sent to. */
static bool is_own_url(const struct request *q, const char *url)
{
	const char *host = request_header(q, "Host"), *at = strstr(url, "://");

	return at && host && strcspn(at + 3, "/") == strlen(host) &&
	       !strncasecmp(at + 3, host, strlen(host));
}

bool guard_origin(struct request *q, const char *method)
{
	const char *origin = request_header(q, "Origin");
	const char *site = request_header(q, "Sec-Fetch-Site");
	bool is_foreign = site && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0;

	/* Reading as a group member advances the member, and an <img> could request that. */
	if (!strcmp(method, "GET") || !strcmp(method, "HEAD")) {
		if (!is_foreign || !request_arg(q, "group_id"))
			return true;
	} else if (!origin && is_type(request_header(q, "Content-Type"), "text/plain")) {
		origin = request_header(q, "Referer");
	}
	if (!is_foreign && (!origin || is_own_url(q, origin)))
		return true;
	return refuse_http(&q->refusal, 403,
			   "cross-origin requests from %.100s cannot make changes",
			   origin ? origin : "another site");
}

/* As in the Kafka gateway's SASL/PLAIN, a token must belong to the named user. */
static enum login_result take_basic(struct logins *all, struct login *l, const char *base64)
{
	enum login_result result = LOGIN_FAILED;
	struct buf text = { 0 };
	const char *colon = NULL;

	if (base64_get(&text, base64, strcspn(base64, " ")) && text.len)
		colon = memchr(text.data, ':', text.len);
	if (colon) {
		struct word name = { (char *)text.data, (size_t)(colon - (char *)text.data) };

		result = logins_by_secret(all, l, name,
					  (struct word){ colon + 1, text.len - name.len - 1 });
	}
	buf_fini(&text);
	return result;
}

/* Returns the text after the scheme, or NULL if the header has another scheme. */
static const char *after_scheme(const char *header, const char *scheme)
{
	size_t len = strlen(scheme);

	return header && !strncasecmp(header, scheme, len)
		       ? header + len + strspn(header + len, " ")
		       : NULL;
}

static bool log_in(struct request *q, const char *header)
{
	struct conn *c = q->conn;
	struct login *login = q->login;
	const char *basic = after_scheme(header, "Basic "),
		   *token = after_scheme(header, "Bearer ");
	const char *fault = "authentication required: send `Authorization: Bearer TOKEN`, or "
			    "USER:TOKEN with Basic authentication";
	struct logins *all = q->http->logins;
	struct word bearer = { token, token ? strcspn(token, " ") : 0 };
	char why[SENTENCE_MAX] = "cannot read the users from the broker";
	enum login_result result = LOGIN_FAILED;

	if (!c)
		return refuse_http(&q->refusal, 503, "not enough memory for the connection");
	if (!header && !c->has_checked_certificate)
		c->certificate_fault =
			client_ca_verify(q->http->entrance, q->tls_session, c->certificate_name);
	c->has_checked_certificate |= !header;
	/* Other threads read the descriptor of an active login. */
	if (!login->proof.user)
		login->fd = c->fd;
	login->address = c->peer;
	*login->failed_user = '\0';
	if (basic) {
		result = take_basic(all, login, basic);
		fault = "invalid user or token: Basic authentication takes a user name with its "
			"password or token";
	} else if (token && logins_is_jwt(all, bearer)) {
		login->ends_at_expiry = true;
		result = logins_by_jwt(all, login, word_of(""), bearer, why);
		fault = why;
	} else if (token) {
		result = logins_by_secret(all, login, word_of(NULL), bearer);
		fault = "invalid token";
	} else if (!header && *c->certificate_name) {
		result = logins_by_certificate(all, login, c->certificate_name);
		fault = q->http->entrance->policy->rules.cnt || q->http->entrance->policy->source
				? "the name that the client certificate maps to is not a user"
				: "the common name of the client certificate is not a user";
	} else if (!header && c->certificate_fault) {
		fault = c->certificate_fault;
	}
	/* A browser's first request has no credentials, and is not a failure. */
	if (result == LOGIN_LIMITED ||
	    (result == LOGIN_FAILED && (header || *c->certificate_name || c->certificate_fault)))
		reporter_count(GATEWAY_LOGIN_FAILED, "%sfrom %s: %s", login->failed_user, c->peer,
			       result == LOGIN_FAILED ? fault : "too many failed logins");
	if (result == LOGIN_LIMITED) {
		q->refusal.retry_s = 1;
		return refuse_http(&q->refusal, 429, "too many failed logins from %s", c->peer);
	}
	if (result == LOGIN_UNAVAILABLE)
		return refuse_http(&q->refusal, 503, "%s", why);
	q->user = login->proof.user;
	return result == LOGIN_OK || refuse_http(&q->refusal, 401, "%s", fault);
}

static bool admit_without_login(struct request *q)
{
	struct conn *c = q->conn;
	char why[SENTENCE_MAX];

	if (!c)
		return refuse_http(&q->refusal, 503, "not enough memory for the connection");
	c->is_admitted = c->is_admitted || local_peer_is_admitted(c->fd, why);
	if (c->is_admitted)
		return true;
	reporter_count(GATEWAY_REJECTED, "from %s: %s", c->peer, why);
	return refuse_http(&q->refusal, 403, "%s", why);
}

bool guard_user(struct request *q)
{
	return q->http->logins ? log_in(q, request_header(q, "Authorization"))
			       : admit_without_login(q);
}

/* The gateway of `topicfs sandbox` has no logins, but one token for thin clients. */
static bool check_sandbox_token(struct request *q, const char *header)
{
	const char *wanted = getenv("TOPICFS_SANDBOX_TOKEN");
	const char *token = after_scheme(header, "Bearer ");

	if (!wanted || !*wanted)
		return refuse_http(&q->refusal, 403,
				   "thin clients need a login; start the gateway with --users or "
				   "--tokens");
	if (token && strlen(token) == strlen(wanted) &&
	    scram_is_equal(token, wanted, strlen(wanted)))
		return true;
	return refuse_http(&q->refusal, 401, "the sandbox needs the token in TOPICFS_TOKEN_FILE");
}

bool guard_thin_client(struct request *q)
{
	const char *header = request_header(q, "Authorization");

	/* Any page can open a WebSocket, and the browser adds its certificate or password. */
	if (request_header(q, "Origin"))
		return refuse_http(&q->refusal, 403,
				   "web pages cannot use this route; send no Origin header");
	if (!q->http->logins)
		return check_sandbox_token(q, header);
	return header || guard_certificate(q);
}

bool guard_renew(struct request *q, const char *authorization)
{
	if (!q->http->logins)
		return check_sandbox_token(q, authorization);
	q->login->required = q->user;
	if (!log_in(q, authorization) && (q->refusal.status == 401 || q->login->has_new_groups))
		return false;
	q->refusal = (struct refusal){ 0 };
	/* Even a failed attempt can have switched the thread to the gateway's own user. */
	guard_enter(q);
	return true;
}

bool guard_certificate(struct request *q)
{
	char name[ACCESS_USER_NAME_MAX + 1];
	const char *fault = client_ca_verify(q->http->entrance, q->tls_session, name);

	if (!fault && strcmp(name, q->conn->certificate_name) != 0)
		fault = "the client certificate now maps to another user";
	return !fault || refuse_http(&q->refusal, 401, "%s", fault);
}

bool guard_head(struct request *q, const char *method)
{
	if (strcmp(method, "HEAD") != 0 || !request_arg(q, "group_id"))
		return true;
	return refuse_http(&q->refusal, 400,
			   "HEAD cannot read as a group member: it would skip the records");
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
	bool is_publish =
		!strncmp(path, "/api/", 5) && len > 9 && !strcmp(path + len - 9, "/messages");

	if (!takes_body(method))
		return true;
	/* A client that has not logged in must not use up the memory for bodies. */
	if (!strcmp(path, "/api/v1/sign-in") &&
	    (guard_is_long(q) || request_header(q, "Content-Encoding")))
		return refuse_http(&q->refusal, 413,
				   "the body must be short and uncompressed, and have a length");
	if (length && strtoull(length, NULL, 10) > HTTP_BODY_MAX)
		return refuse_http(&q->refusal, 413, "the request body exceeds %llu bytes",
				   (unsigned long long)HTTP_BODY_MAX);
	/* A producer's body and a key's value are passed on as raw bytes, whatever their type. */
	if ((!strcmp(method, "PATCH") && strstr(path, "/producers/")) ||
	    (!strcmp(method, "PUT") && strstr(path, "/keys/") && !strncmp(path, "/api/", 5)))
		return true;
	/* Schema registry clients use the last two types. */
	if (type && (is_type(type, "application/json") ||
		     is_type(type, "application/vnd.schemaregistry.v1+json") ||
		     is_type(type, "application/vnd.schemaregistry+json"))) {
		q->body_type = BODY_JSON;
		return true;
	}
	if (is_publish && is_type(type, "text/plain")) {
		q->body_type = BODY_TEXT;
		return true;
	}
	if (is_publish &&
	    (is_type(type, "application/x-ndjson") || is_type(type, "application/jsonl"))) {
		q->body_type = BODY_LINES;
		return true;
	}
	return refuse_http(&q->refusal, 415, "Content-Type must be application/json%s, not %.100s",
			   is_publish ? ", application/x-ndjson or text/plain" : "",
			   type ? type : "none");
}

bool guard_is_long(const struct request *q)
{
	const char *length = request_header(q, "Content-Length");

	return request_header(q, "Transfer-Encoding") ||
	       (length && strtoull(length, NULL, 10) > SHORT_BODY);
}

void guard_enter(const struct request *q)
{
	if (q->http->users)
		user_enter(q->user ? q->user : users_own(q->http->users));
}
