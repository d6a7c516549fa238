/*
 * The checks of a forwarded request. Only a restricted client-only mount is not trusted to have
 * checked the caller's permissions.
 */
#ifndef TOPICFS_FUSEFS_FORWARD_GUEST_SCOPE_H
#define TOPICFS_FUSEFS_FORWARD_GUEST_SCOPE_H

#include "fusefs/request.h"
#include "lib/base/id_scope.h"
#include "lib/base/identity.h"

/* Whether remote.c could have sent this request. In particular, a request with a path must not
 * refer to an open file, which could be another user's. */
bool guest_is_well_formed(const struct fs_args *in, bool has_path);
/* Removes the supplementary groups that the scope does not list. */
void guest_drop_groups(const struct id_scope *scope, struct identity *who);

#endif
