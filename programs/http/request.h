/*
 * A request and its response, as seen by the handlers. A handler that fails returns false and
 * leaves the error in the request's `refusal`.
 */
#ifndef TOPICFS_HTTP_REQUEST_H
#define TOPICFS_HTTP_REQUEST_H

#include "shared/client/budget.h"
#include "shared/client/mount.h"
#include "shared/client/refusal.h"
#include "shared/client/user.h"

struct appenders;
struct broadcasts;
struct logins;
struct members;

/* State shared by all requests. These fields are constant while the server runs. */
struct http {
	struct mount mount;
	struct users *users;   /* NULL: no logins, so requests run as the process's user */
	struct logins *logins; /* NULL if `users` is */
	const struct entrance *entrance;
	struct provider *provider; /* NULL without OIDC */
	bool is_anonymous;	   /* --anonymous */
	struct appenders *appenders;
	struct broadcasts *broadcasts;
	struct members *members;
	struct liveness *liveness;
	struct budget *budget;
	uint32_t idle_ms;	  /* --idle-timeout */
	int quit_fd;		  /* becomes readable at shutdown */
	_Atomic bool is_stopping; /* set just before that */
};

enum body_type { BODY_NONE, BODY_JSON, BODY_LINES /* NDJSON */, BODY_TEXT };

struct request {
	const struct http *http;
	void *connection;	 /* libmicrohttpd's */
	void *tls_session;	 /* NULL for plaintext */
	struct conn *conn;	 /* NULL if memory was short */
	struct login *login;	 /* lasts as long as the request */
	const char *name;	 /* the topic or group in the path; validated */
	const char *more;	 /* the second name in the path */
	const struct user *user; /* NULL: the process's user */
	/* The key in the path, as it was sent and decoded. `key` is NULL for other endpoints. */
	struct word key_text;
	const struct request_key *key;
	enum body_type body_type;
	bool is_head, is_http_1_1;
	bool is_decoded;  /* records are read or written in the jsonl format */
	bool has_company; /* other connections were publishing to the topic at the same time */
	struct buf body;
	struct refusal refusal;
	size_t charged; /* bytes of the response that the memory budget has counted */
	/* If set, sent as the Upload-Offset header on success and on error. See producer.c. */
	char upload_offset[24];
};

/* A response that continues until the client disconnects. */
struct stream;

struct answer {
	unsigned status;  /* default: 200; after 101, the connection is only closed */
	const char *type; /* default: application/json */
	struct buf body;
	struct stream *stream; /* replaces the body; owned */
};

/* Returns a query parameter, or NULL if it is missing. */
const char *request_arg(const struct request *q, const char *name);
/* The same for a parameter that is repeated. The first has idx 0. */
const char *request_arg_at(const struct request *q, const char *name, unsigned idx);
/* Parses a query parameter as an integer from min to max, with the default def. Returns false with
 * the error in q->refusal. */
bool request_number(struct request *q, const char *name, uint64_t min, uint64_t max, uint64_t def,
		    uint64_t *ret);
/* Parses a query parameter that is true or false, with the default false. Returns false with the
 * error in q->refusal. */
bool request_flag(struct request *q, const char *name, bool *ret);
/* Returns a header, or NULL if it is missing. */
const char *request_header(const struct request *q, const char *name);
/* Counts a response of len bytes against the memory budget. Returns whether it may grow. */
bool request_has_room(struct request *q, size_t len);
/* The client's socket, for detecting a disconnect. */
int request_socket(const struct request *q);
/* Whether a stream goes to that socket in chunks, and without TLS. If not, it still might. */
bool request_is_plain_chunked(const struct request *q);
/* Appends the error as a problem+json object. */
void problem_put(const struct refusal *r, struct buf *out);

#endif
