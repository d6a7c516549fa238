/*
 * Which call is meant by a method and a path.
 */
#ifndef TOPICFS_HTTP_ROUTE_H
#define TOPICFS_HTTP_ROUTE_H

#include "gateway/http/request.h"

struct route {
	const char *method;
	const char *path; /* '*' stands for a name */
	const char *args; /* those that it knows, with blanks between; "*": any */
	bool is_open;	  /* needs no token */
	bool (*call)(struct request *q, struct answer *a);
};

/* Longer names than this name nothing. */
#define ROUTE_NAME_MAX NAME_MAX

/* The names in a path. */
struct route_names {
	char v[2][ROUTE_NAME_MAX + 1];
};

/* Finds it, and the names in the path. NULL with a refusal; ret_allow is for 405 then, or empty. */
const struct route *route_find(const char *method, const char *path, struct route_names *ret_names,
			       char ret_allow[64], struct refusal *r);
/* Whether a route knows this argument. */
bool route_takes(const struct route *route, const char *arg);

#endif
