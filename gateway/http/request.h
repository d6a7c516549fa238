/*
 * One request and its answer, as the handlers of the calls see them. A handler returns false where
 * it refuses; why stands in the request then.
 */
#ifndef TOPICFS_HTTP_REQUEST_H
#define TOPICFS_HTTP_REQUEST_H

#include "gateway/client/mount.h"
#include "gateway/client/refusal.h"
#include "gateway/client/user.h"

struct appenders;
struct members;

/* What all requests share; nothing of it changes while the server runs. */
struct http {
	struct mount mount;
	struct users *users; /* NULL: no tokens, the process's own rights count */
	struct appenders *appenders;
	struct members *members;
	int quit_fd; /* readable when the server ends */
};

enum body_type { BODY_NONE, BODY_JSON, BODY_LINES /* of JSON */ };

struct request {
	const struct http *http;
	void *connection;	 /* libmicrohttpd's */
	const char *name;	 /* of the topic or group in the path; checked */
	const char *more;	 /* the second name in the path */
	const struct user *user; /* NULL: the process's own */
	enum body_type body_type;
	struct buf body;
	struct refusal refusal;
	/* Goes with the answer, whether it refuses or not, where it is set: producer.c */
	char upload_offset[24];
};

/* Something that goes on for as long as the client listens. */
struct stream;

struct answer {
	unsigned status;  /* 200 where it is not set */
	const char *type; /* application/json where it is not set */
	struct buf body;
	struct stream *stream; /* in place of a body; owned */
};

/* An argument behind the '?', NULL where it is not given. */
const char *request_arg(const struct request *q, const char *name);
/* A number from min to max, or def where it is not given. False with a refusal. */
bool request_number(struct request *q, const char *name, uint64_t min, uint64_t max, uint64_t def,
		    uint64_t *ret);
/* A header, NULL where it is not there. */
const char *request_header(const struct request *q, const char *name);
/* The client's socket, for noticing that it is gone. */
int request_socket(const struct request *q);

#endif
