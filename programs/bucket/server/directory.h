/*
 * A file:// store. Each object is a file, and its key is its path below the root directory.
 *
 * A PUT writes and syncs a file in BUCKET_TEMPORARY, renames it, and syncs every directory on its
 * path. A DELETE also removes the directories that it empties. Several machines may share the root.
 *
 * The root is opened for each request and is never created, because it may be on a network share
 * that is not mounted. Symbolic links below the root are not followed.
 */
#ifndef TOPICFS_BUCKET_DIRECTORY_H
#define TOPICFS_BUCKET_DIRECTORY_H

#include "programs/bucket/server/job.h"

#include <stdatomic.h>

struct directory {
	const char *root;
	atomic_llong cleanup_ms; /* when to look for stale temporary files again */
};

/* Returns the result for the client. The key must be valid. */
MUST_CHECK int directory_perform(struct directory *d, struct job *j);

#endif
