/* Recognizes the names that tools look for in every directory that they visit. */
#ifndef TOPICFS_FUSEFS_PROBE_H
#define TOPICFS_FUSEFS_PROBE_H

#include <string.h>

/* ripgrep, fd and rsync -F read dot files, backup programs read CACHEDIR.TAG, and git reads HEAD to
 * find a repository. */
static inline bool name_is_probe(const char *name)
{
	return *name == '.' || !strcmp(name, "CACHEDIR.TAG") || !strcmp(name, "HEAD");
}

#endif
