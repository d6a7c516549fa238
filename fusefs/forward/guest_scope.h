/*
 * The checks of a request that a restricted client-only mount has forwarded. Other mounts are
 * trusted to send only what the kernel would, and to have checked the caller's permissions.
 */
#ifndef TOPICFS_FUSEFS_FORWARD_GUEST_SCOPE_H
#define TOPICFS_FUSEFS_FORWARD_GUEST_SCOPE_H

#include "lib/base/id_scope.h"
#include "lib/base/identity.h"

/* Whether remote.c could have sent this FUSE request, which has at least a header. In particular,
 * a request with a path must not refer to an open file, which could be another user's. */
bool guest_is_well_formed(const struct buf *request, bool has_path);
/* Removes the supplementary groups that the scope does not list. */
void guest_drop_groups(const struct id_scope *scope, struct identity *who);

#endif
