#include "programs/http/server/server.h"

#include "lib/base/clock.h"
#include "lib/base/hex.h"
#include "lib/base/log.h"
#include "lib/base/word_parse.h"
#include "lib/record/json_text.h"
#include "programs/http/asset.h"
#include "programs/http/calls.h"
#include "programs/http/consume/follow.h"
#include "programs/http/limits.h"
#include "programs/http/route.h"
#include "programs/http/server/admission.h"
#include "programs/http/server/conns.h"
#include "programs/http/server/encoding.h"
#include "programs/http/server/guard.h"
#include "programs/http/server/once.h"
#include "programs/http/server/upgrade.h"
#include "programs/security/certificate.h"
#include "programs/security/link.h"
#include "shared/client/reporter.h"

#include <errno.h>
#include <microhttpd.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

/* How often a gateway that stops checks whether its connections have ended. */
#define STOP_CHECK_MS 5

struct server {
	struct http *http; /* borrowed */
	struct MHD_Daemon *daemon;
	struct conns conns;
	struct admission *admission;
	struct lanes lanes;
	struct shares body_bytes;
	bool is_started;
	char why[200]; /* libmicrohttpd's last message during startup */
	bool has_tls;
};

/* The state of one request, from its headers to the end of its response. */
struct exchange {
	struct request q;
	struct login login;
	struct route_names names;
	char allow[64];
	const struct route *route; /* NULL for an asset or an unknown path */
	const struct asset *asset;
	struct decoder *decoder; /* owned; NULL: the body is not compressed */
	bool is_bad_encoding;
	bool is_over;	   /* its connection is above the limit, or the gateway is stopping */
	size_t reserved;   /* this request's share of server->body_bytes */
	size_t ignored;	   /* body bytes discarded after an error */
	bool is_published; /* a lane could have served it */
	bool is_answered;  /* by send_error_early() */
};

/* ---- Request accessors for handlers ---- */

const char *request_arg(const struct request *q, const char *name)
{
	return MHD_lookup_connection_value(q->connection, MHD_GET_ARGUMENT_KIND, name);
}

struct arg_search {
	const char *name, *value;
	unsigned skip_cnt;
};

static enum MHD_Result find_arg(void *ctx, enum MHD_ValueKind kind, const char *name,
				const char *value)
{
	struct arg_search *s = ctx;

	(void)kind;
	if (strcmp(name, s->name) != 0 || s->skip_cnt--)
		return MHD_YES;
	s->value = value ? value : "";
	return MHD_NO;
}

const char *request_arg_at(const struct request *q, const char *name, unsigned idx)
{
	struct arg_search s = { .name = name, .skip_cnt = idx };

	MHD_get_connection_values(q->connection, MHD_GET_ARGUMENT_KIND, find_arg, &s);
	return s.value;
}

const char *request_header(const struct request *q, const char *name)
{
	return MHD_lookup_connection_value(q->connection, MHD_HEADER_KIND, name);
}

bool request_has_room(struct request *q, size_t len)
{
	struct budget *b = q->http->budget;

	if (len < q->charged + MEMORY_SMALL_BYTES)
		return true;
	budget_charge(b, shares_uid(q->user), q->charged, len);
	q->charged = len;
	return len < (size_t)budget_fetch_bytes(b, shares_uid(q->user), HTTP_ANSWER_BYTES);
}

int request_socket(const struct request *q)
{
	return MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CONNECTION_FD)
		->connect_fd;
}

/* Some versions of libmicrohttpd do not use chunks if the connection closes afterwards. */
bool request_is_plain_chunked(const struct request *q)
{
	const char *connection = request_header(q, "Connection");

	return !q->tls_session && q->is_http_1_1 &&
	       (!connection || !strcasecmp(connection, "keep-alive"));
}

bool request_number(struct request *q, const char *name, uint64_t min, uint64_t max, uint64_t def,
		    uint64_t *ret)
{
	const char *text = request_arg(q, name);

	*ret = def;
	if (!text || (!word_parse_uint(word_of(text), max, ret) && *ret >= min))
		return true;
	return refuse_http(&q->refusal, 400,
			   "%s must be an integer from %llu to %llu, not \"%.50s\"", name,
			   (unsigned long long)min, (unsigned long long)max, text);
}

bool request_flag(struct request *q, const char *name, bool *ret)
{
	const char *text = request_arg(q, name);

	*ret = text && !strcasecmp(text, "true");
	return !text || *ret || !strcasecmp(text, "false") ||
	       refuse_http(&q->refusal, 400, "%s must be true or false, not \"%.50s\"", name, text);
}

/* ---- Responses. If memory runs out while a header is added, they are sent without it. ---- */

static const char *const outcome_names[] = {
	[OUTCOME_UNKNOWN] = "unknown",
	[OUTCOME_NOT_DONE] = "not_done",
	[OUTCOME_PARTIAL] = "partial",
	[OUTCOME_DONE] = "done",
};

void problem_put(const struct refusal *r, struct buf *out)
{
	buf_printf(out, "{\"type\":\"about:blank\",\"title\":\"%s\",\"status\":%u,\"detail\":",
		   MHD_get_reason_phrase_for(r->status), r->status);
	json_put_string(out, r->detail, strlen(r->detail));
	if (r->err)
		buf_printf(out, ",\"errno\":\"%s\"", log_errno_name(r->err));
	if (r->has_stored)
		buf_printf(out, ",\"stored\":%llu", (unsigned long long)r->stored);
	if (r->code) {
		buf_printf(out, ",\"error_code\":%u,\"message\":", r->code);
		json_put_string(out, r->detail, strlen(r->detail));
	}
	buf_printf(out, ",\"outcome\":\"%s\"}\n", outcome_names[r->outcome]);
}

static enum MHD_Result queue(struct exchange *x, unsigned status, struct MHD_Response *response)
{
	enum MHD_Result result;

	if (!response)
		return MHD_NO;
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	if (x->is_over)
		MHD_add_response_header(response, "Connection", "close");
	if (*x->q.upload_offset)
		MHD_add_response_header(response, "Upload-Offset", x->q.upload_offset);
	result = MHD_queue_response(x->q.connection, status, response);
	MHD_destroy_response(response);
	return result;
}

static enum MHD_Result send_error(struct exchange *x)
{
	const struct refusal *r = &x->q.refusal;
	struct MHD_Response *response;
	char seconds[16];
	struct buf body = { 0 };

	problem_put(r, &body);
	response = MHD_create_response_from_buffer(body.len, body.data, MHD_RESPMEM_MUST_FREE);
	if (!response)
		return MHD_NO;
	MHD_add_response_header(response, "Content-Type", "application/problem+json");
	if (r->status == 401)
		MHD_add_response_header(response, "WWW-Authenticate", "Bearer");
	if (r->status == 405)
		MHD_add_response_header(response, "Allow", x->allow);
	if (r->status == 426) {
		MHD_add_response_header(response, "Upgrade", "websocket");
		MHD_add_response_header(response, "Sec-WebSocket-Version", UPGRADE_VERSION);
	}
	if (x->is_bad_encoding)
		MHD_add_response_header(response, "Accept-Encoding", ENCODINGS);
	if (refusal_retry_s(r)) {
		snprintf(seconds, sizeof(seconds), "%u", refusal_retry_s(r));
		MHD_add_response_header(response, "Retry-After", seconds);
	}
	return queue(x, r->status, response);
}

/*
 * libmicrohttpd cannot queue a response while it receives a body, and a chunked body may have no
 * end. So this writes the error to the socket itself. Over TLS, the error follows the body.
 */
static void send_error_early(const struct server *s, struct exchange *x)
{
	struct buf body = { 0 }, text = { 0 };

	if (s->has_tls || !request_header(&x->q, "Transfer-Encoding"))
		return;
	problem_put(&x->q.refusal, &body);
	buf_printf(&text,
		   "HTTP/1.1 413 Content Too Large\r\nConnection: close\r\n"
		   "Content-Type: application/problem+json\r\n"
		   "X-Content-Type-Options: nosniff\r\nContent-Length: %zu\r\n\r\n",
		   body.len);
	buf_put(&text, body.data, body.len);
	x->is_answered = !buf_err(&body) && !buf_err(&text) &&
			 send(request_socket(&x->q), text.data, text.len, MSG_NOSIGNAL) > 0;
	buf_fini(&body);
	buf_fini(&text);
}

/* The content security policy lets the console load only its own assets and call only this
 * server. */
static enum MHD_Result send_asset(struct exchange *x)
{
	const struct asset *a = x->asset;
	struct MHD_Response *response = MHD_create_response_from_buffer(
		(size_t)(a->end - a->begin), (void *)a->begin, MHD_RESPMEM_PERSISTENT);

	if (!response)
		return MHD_NO;
	MHD_add_response_header(response, "Content-Type", a->type);
	MHD_add_response_header(response, "Cache-Control", "no-cache");
	MHD_add_response_header(response, "Referrer-Policy", "no-referrer");
	MHD_add_response_header(
		response, "Content-Security-Policy",
		"default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
		"img-src 'self' data:; base-uri 'none'; form-action 'none'; "
		"frame-ancestors 'none'");
	return queue(x, 200, response);
}

static ssize_t on_stream(void *cls, uint64_t pos, char *buf, size_t max)
{
	ssize_t len = follow_read(cls, buf, max);

	return len > 0 ? len : (ssize_t)MHD_CONTENT_READER_END_OF_STREAM;
}

static void on_stream_end(void *cls)
{
	follow_free(cls);
}

static enum MHD_Result send_response(struct exchange *x, struct answer *a)
{
	struct MHD_Response *response;

	request_has_room(&x->q, a->body.len);
	if (a->body.len > MEMORY_SMALL_BYTES || a->stream)
		budget_limit_socket(x->q.http->budget, request_socket(&x->q));
	if (a->stream)
		response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1024, on_stream,
							     a->stream, on_stream_end);
	else
		response = MHD_create_response_from_buffer(a->body.len, a->body.data,
							   MHD_RESPMEM_MUST_FREE);
	if (!response)
		return MHD_NO;
	if (a->status != 204)
		MHD_add_response_header(response, "Content-Type",
					a->type ? a->type : "application/json");
	MHD_add_response_header(response, "Cache-Control", "no-store");
	return queue(x, a->status ? a->status : 200, response);
}

/* Monitoring must work when the gateway is busiest. */
static bool is_probe(const char *path)
{
	return !strcmp(path, "/healthz") || !strcmp(path, "/livez") || !strcmp(path, "/readyz") ||
	       !strcmp(path, "/metrics");
}

/* Handles a request that has been received completely. */
static enum MHD_Result answer(struct server *s, struct exchange *x)
{
	struct answer a = { 0 };
	bool good;

	if (x->asset)
		return send_asset(x);
	guard_enter(&x->q);
	good = x->route && !x->q.refusal.status && encoding_end(x->decoder, &x->q.refusal) &&
	       (is_probe(x->route->path) ||
		admission_check(s->admission, &x->q, x->route, &x->is_over)) &&
	       x->route->call(&x->q, &a);
	if (a.status == 101)
		return MHD_NO;
	/* A stream must stay chunked; see request_is_plain_chunked(). */
	x->is_over |= x->q.http->is_stopping && !a.stream;
	if (good && buf_err(&a.body)) {
		good = refuse(&x->q.refusal, ENOMEM, "not enough memory for the response");
		if (strcmp(x->route->method, "GET") != 0)
			refusal_set_done(&x->q.refusal);
	}
	x->is_published = good && x->route->call == call_publish && !x->is_over &&
			  admission_is_unlimited(s->admission, &x->q);
	if (good)
		return send_response(x, &a);
	if (x->route && strstr(x->route->path, "/topics/*"))
		topic_classify_error(&x->q);
	buf_fini(&a.body);
	return send_error(x);
}

/* ---- Receiving requests ---- */

static enum MHD_Result on_arg(void *cls, enum MHD_ValueKind kind, const char *name,
			      const char *value)
{
	struct exchange *x = cls;

	if (route_takes(x->route, name))
		return MHD_YES;
	refuse_http(&x->q.refusal, 400, "unknown query parameter \"%.50s\"; %s accepts: %s", name,
		    x->route->path, *x->route->args ? x->route->args : "none");
	return MHD_NO;
}

static enum MHD_Result on_header(void *cls, enum MHD_ValueKind kind, const char *name,
				 const char *value)
{
	struct exchange *x = cls;
	struct refusal *r = &x->q.refusal;

	(void)kind;
	if (!strcasecmp(name, "Content-Encoding"))
		x->is_bad_encoding = !encoding_add(&x->decoder, value, r) && r->status == 415;
	/* libmicrohttpd would pass any other transfer coding on as if it were the content. */
	else if (!strcasecmp(name, "Transfer-Encoding") && strcasecmp(value, "chunked") != 0)
		refuse_http(r, 400,
			    "unsupported Transfer-Encoding \"%.50s\": only chunked is accepted",
			    value);
	return r->status ? MHD_NO : MHD_YES;
}

static bool check_encoding(struct exchange *x)
{
	if (request_header(&x->q, "Content-Length") || request_header(&x->q, "Transfer-Encoding"))
		MHD_get_connection_values(x->q.connection, MHD_HEADER_KIND, on_header, x);
	return !x->q.refusal.status;
}

static void *tls_session(const struct request *q)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);

	return info ? info->tls_session : NULL;
}

static bool claim_connection(struct server *s, struct exchange *x, struct conn *c)
{
	/* A probe may be served above the limit. */
	if (!x->q.user || x->is_over || seats_claim(&s->conns.seats, &c->seat, x->q.user->uid))
		return true;
	x->is_over = !is_probe(x->route->path);
	if (x->is_over)
		reporter_count(GATEWAY_REJECTED, "from %s: user %s has reached --max-connections",
			       c->peer, x->q.user->name);
	return !x->is_over ||
	       refuse_http(&x->q.refusal, 503,
			   "too many connections; the limit for one user is %u (--max-connections)",
			   s->conns.seats.share);
}

/* Routes the request and runs the checks that need only its headers. */
static bool begin(struct server *s, struct exchange *x, struct conn *c, const char *method,
		  const char *path)
{
	struct request *q = &x->q;

	x->is_over = !c || c->is_over;
	if (x->is_over && !is_probe(path)) {
		reporter_count(GATEWAY_REJECTED, "from %s: --max-connections is reached",
			       c ? c->peer : "a client");
		return refuse_http(&q->refusal, 503,
				   "too many connections; the limit is %u (--max-connections)",
				   s->conns.max);
	}
	if (MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)
		    ->header_size > HTTP_HEADER_MAX)
		return refuse_http(&q->refusal, 431, "the request headers exceed %u bytes",
				   HTTP_HEADER_MAX);
	if (!guard_host(q))
		return false;
	if (!strcmp(method, "GET") || !strcmp(method, "HEAD"))
		x->asset = asset_find(path);
	if (x->asset)
		return true;
	x->route = route_find(method, path, &x->names, x->allow, &q->refusal);
	if (!x->route)
		return false;
	q->name = x->names.v[0];
	q->more = x->names.v[1];
	q->key_text = x->names.key;
	MHD_get_connection_values(q->connection, MHD_GET_ARGUMENT_KIND, on_arg, x);
	return !q->refusal.status && (x->route->is_open || guard_user(q)) &&
	       claim_connection(s, x, c) && guard_origin(q, method) && guard_head(q, method) &&
	       guard_body(q, method, path) && check_encoding(x) && once_check(q);
}

static bool take_body(struct server *s, struct exchange *x, const char *data, size_t len)
{
	struct buf *body = &x->q.body;
	uint32_t uid = shares_uid(x->q.user);
	bool good;

	if (x->q.refusal.status) {
		x->ignored += len;
		return x->ignored <= HTTP_DISCARD_MAX;
	}
	good = encoding_decode(x->decoder, data, len, body, &x->q.refusal);
	if (good && body->cap > x->reserved &&
	    shares_take(&s->body_bytes, uid, body->cap - x->reserved, (uint64_t)HTTP_BODIES_MAX))
		x->reserved = body->cap;
	if (good && (body->cap > x->reserved || buf_err(body)))
		refuse_http(
			&x->q.refusal, 503,
			"the memory limit for concurrent request bodies is reached; retry later");
	if (x->q.refusal.status == 413)
		send_error_early(s, x);
	if (x->q.refusal.status) {
		shares_give_back(&s->body_bytes, uid, x->reserved);
		x->reserved = 0;
		buf_fini(body);
		buf_init(body);
	}
	return true;
}

static struct conn *conn_of(struct MHD_Connection *connection)
{
	return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)
		->socket_context;
}

static void *on_target(void *cls, const char *target, struct MHD_Connection *connection)
{
	struct conn *c = conn_of(connection);

	if (c)
		repeat_begin(&c->repeat, target ?: "");
	return NULL;
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *connection, const char *path,
				  const char *method, const char *version, const char *data,
				  size_t *data_len, void **request_cls)
{
	struct server *s = cls;
	struct conn *c = conn_of(connection);
	struct exchange *x = *request_cls;

	if (!x) {
		x = *request_cls = calloc(1, sizeof(*x));
		if (!x)
			return MHD_NO;
		x->q.http = s->http;
		x->q.connection = connection;
		x->q.tls_session = tls_session(&x->q);
		x->q.conn = c;
		x->q.login = &x->login;
		x->q.is_head = !strcmp(method, "HEAD");
		x->q.is_http_1_1 = !strcmp(version, MHD_HTTP_VERSION_1_1);
		conn_touch(c, false);
		/* If a request with a long body is rejected, respond immediately, which closes the
		 * connection. A short body is read first, so the connection stays open. */
		if (!begin(s, x, c, method, path) && guard_is_long(&x->q))
			return send_error(x);
		return MHD_YES;
	}
	if (*data_len) {
		conn_touch(c, false);
		if (!take_body(s, x, data, *data_len))
			return MHD_NO;
		*data_len = 0;
		return MHD_YES;
	}
	conn_touch(c, true);
	return x->is_answered || x->login.is_revoked ? MHD_NO : answer(s, x);
}

static void on_completed(void *cls, struct MHD_Connection *connection, void **request_cls,
			 enum MHD_RequestTerminationCode how)
{
	struct server *s = cls;
	struct exchange *x = *request_cls;
	struct conn *c = conn_of(connection);

	conn_touch(c, false);
	if (!x)
		return;
	shares_give_back(&s->body_bytes, shares_uid(x->q.user), x->reserved);
	budget_charge(x->q.http->budget, shares_uid(x->q.user), x->q.charged, 0);
	/* The library has sent the response, and keeps the request's headers until this returns. */
	if (c && how == MHD_REQUEST_TERMINATED_COMPLETED_OK &&
	    repeat_end(&c->repeat, &x->q, x->is_published))
		repeat_resume(&c->repeat, lane_serve(&s->lanes, &x->q, &c->repeat.head));
	logins_end(s->http->logins, &x->login);
	buf_fini(&x->q.body);
	encoding_free(x->decoder);
	free(x);
	*request_cls = NULL;
}

static void on_connection(void *cls, struct MHD_Connection *connection, void **socket_context,
			  enum MHD_ConnectionNotificationCode what)
{
	struct server *s = cls;
	struct conn *c = *socket_context;

	if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
		/* libmicrohttpd does not pass on the reason. */
		if (c && s->has_tls && !c->has_shaken_hands)
			reporter_count_handshake(c->fd, c->peer,
						 "the client may distrust the certificate, or use "
						 "plain HTTP or an old version of TLS");
		conns_remove(&s->conns, c);
		return;
	}
	c = *socket_context = conns_add(
		&s->conns,
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd);
	if (c && s->has_tls)
		tls_watch_handshake(
			MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)
				->tls_session,
			&c->has_shaken_hands);
}

/* ---- Startup and shutdown ---- */

/* Decodes %XX in paths and query parameters. %00 is left as is, because it would truncate a
 * name. In the registry's paths, %2F stays too: that is how the mount spells a slash in a subject.
 */
static size_t on_unescape(void *cls, struct MHD_Connection *connection, char *text)
{
	bool keeps_slash = *text == '/' && strncmp(text, "/api/", 5) != 0;
	char *to = text;

	if (route_has_key(text))
		return strlen(text);
	for (const char *p = text; *p; to++) {
		int byte = *p == '%' ? hex_get(p + 1, 2) : -1;

		if (keeps_slash && byte == '/') {
			*to++ = '%';
			*to++ = '2';
			*to = 'F';
			p += 3;
		} else if (byte > 0) {
			*to = (char)byte;
			p += 3;
		} else {
			*to = *p++;
		}
	}
	*to = 0;
	return (size_t)(to - text);
}

static void on_log(void *cls, const char *fmt, va_list ap) PRINTF_LIKE(2, 0);
static void on_log(void *cls, const char *fmt, va_list ap)
{
	struct server *s = cls;

	/* After startup the library only logs early disconnects, which are not errors. */
	if (!s->is_started)
		vsnprintf(s->why, sizeof(s->why), fmt, ap);
}

/* Takes ownership of the socket on success. */
static struct MHD_Daemon *start_daemon(struct server *s, const struct program_options *o, int fd)
{
	unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION |
			 MHD_USE_POLL | MHD_USE_ITC | MHD_USE_ERROR_LOG |
			 (o->tls_cert ? MHD_USE_TLS : 0) |
			 (o->address.any.sa_family == AF_INET6 ? MHD_USE_IPv6 : 0);
	struct MHD_OptionItem tls[] = {
		{ MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, (void *)certificate_retrieve },
		{ MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)("NORMAL:" PROGRAM_TLS_VERSIONS) },
		{ MHD_OPTION_END, 0, NULL },
	};

	return MHD_start_daemon(
		flags, 0, NULL, NULL, on_request, s, MHD_OPTION_EXTERNAL_LOGGER, on_log, s,
		MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_NOTIFY_CONNECTION, on_connection, s,
		MHD_OPTION_URI_LOG_CALLBACK, on_target, s, MHD_OPTION_NOTIFY_COMPLETED,
		on_completed, s, MHD_OPTION_UNESCAPE_CALLBACK, on_unescape, s,
		MHD_OPTION_CONNECTION_LIMIT, s->conns.max + HTTP_CONNECTIONS_OVER,
		MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_POOL_BYTES,
		MHD_OPTION_THREAD_STACK_SIZE, (size_t)HTTP_STACK_BYTES,
		MHD_OPTION_CONNECTION_TIMEOUT, 0U, MHD_OPTION_ARRAY,
		o->tls_cert ? tls : tls + ARRAY_CNT(tls) - 1, MHD_OPTION_END);
}

static bool start(struct server *s, const struct program_options *o, int fd, char *ret_why,
		  size_t why_len)
{
	s->has_tls = o->tls_cert;
	s->daemon = start_daemon(s, o, fd);
	s->is_started = s->daemon;
	if (!s->daemon) {
		s->why[strcspn(s->why, "\n")] = 0;
		snprintf(ret_why, why_len, "cannot start libmicrohttpd: %s", s->why);
	}
	return s->daemon;
}

struct server *server_start(struct http *http, const struct program_options *o,
			    uint32_t idle_timeout_ms, int fd, char *ret_why, size_t why_len)
{
	struct server *s = calloc(1, sizeof(*s));

	if (s)
		s->admission = admission_new();
	if (!s || !s->admission) {
		free(s);
		snprintf(ret_why, why_len, "out of memory");
		return NULL;
	}
	http->idle_ms = idle_timeout_ms;
	s->http = http;
	lanes_init(&s->lanes, s->admission);
	shares_init(&s->body_bytes);
	conns_init(&s->conns, o->connections_max ? o->connections_max : HTTP_CONNECTIONS_MAX,
		   http->logins, idle_timeout_ms);
	if (start(s, o, fd, ret_why, why_len))
		return s;
	server_stop(s);
	return NULL;
}

void server_tick(struct server *s)
{
	lanes_tick(&s->lanes);
	conns_tick(&s->conns);
}

/* Stopping the library would cut off the responses to the requests that have started. */
static void finish_requests(struct server *s)
{
	const int64_t end_ms = clock_read_ms(CLOCK_MONOTONIC) + HTTP_STOP_MS;

	/* A thin client's connection ends by itself, and is read until then. */
	while ((thin_clients_are_connected() || conns_stop_reading(&s->conns)) &&
	       clock_read_ms(CLOCK_MONOTONIC) < end_ms)
		poll(NULL, 0, STOP_CHECK_MS);
}

void server_stop(struct server *s)
{
	const int listener = s->daemon ? MHD_quiesce_daemon(s->daemon) : -1;

	/* New clients are refused at once. The library may use the descriptor until it stops. */
	if (listener >= 0) {
		shutdown(listener, SHUT_RDWR);
		finish_requests(s);
	}
	if (s->daemon)
		MHD_stop_daemon(s->daemon);
	if (listener >= 0)
		close(listener);
	lanes_fini(&s->lanes);
	admission_free(s->admission);
	free(s);
}
