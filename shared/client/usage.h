/* Finds out which quotas a user has. docs/reference/filesystem.md describes the file. */
#ifndef TOPICFS_CLIENT_USAGE_H
#define TOPICFS_CLIENT_USAGE_H

#include "lib/quota/quota.h"
#include "shared/client/mount.h"

#define USAGE_FILE "cluster/usage"

/* One bit for each enum quota_key that limits this thread's user. It is 0 after an error. */
unsigned usage_keys(const struct mount *m);

#endif
