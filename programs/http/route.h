/* Maps a method and path to a handler. */
#ifndef TOPICFS_HTTP_ROUTE_H
#define TOPICFS_HTTP_ROUTE_H

#include "programs/http/request.h"

struct route {
	const char *method;
	const char *path; /* '*' matches a name */
	const char *args; /* accepted query parameters, space-separated; "*": any */
	bool is_open;	  /* needs no token */
	bool (*call)(struct request *q, struct answer *a);
};

/* Nothing in the mount can have a longer name. */
#define ROUTE_NAME_MAX NAME_MAX

/* The names that matched '*' in a path. */
struct route_names {
	char v[2][ROUTE_NAME_MAX + 1];
	struct word key; /* borrows from the path */
};

/* Whether the path has a key. A key can contain any byte, so such a path must stay encoded. */
bool route_has_key(const char *path);

/* Finds the route and extracts the names from the path. Returns NULL with the error in *r.
 * ret_allow is then the Allow header for a 405, or empty. */
const struct route *route_find(const char *method, const char *path, struct route_names *ret_names,
			       char ret_allow[64], struct refusal *r);
/* Whether the route accepts this query parameter. */
bool route_takes(const struct route *route, const char *arg);

#endif
