/*
 * Files that are compiled into the program: the console and the description of the API.
 */
#ifndef TOPICFS_HTTP_ASSET_H
#define TOPICFS_HTTP_ASSET_H

#include <stddef.h>

struct asset {
	const char *path; /* as a browser asks for it */
	const char *type;
	const char *begin, *end;
};

/* NULL where there is none of this path. */
const struct asset *asset_find(const char *path);

#endif
