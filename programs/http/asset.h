/* Files that are compiled into the program: the web console and the OpenAPI document. */
#ifndef TOPICFS_HTTP_ASSET_H
#define TOPICFS_HTTP_ASSET_H

#include <stddef.h>

struct asset {
	const char *path; /* URL path */
	const char *type;
	const char *begin, *end;
};

/* Returns NULL if no asset has this path. */
const struct asset *asset_find(const char *path);

#endif
