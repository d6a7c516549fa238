/* Permissions of a restricted client-only mount: what any of the users in its certificate may do.
 */
#ifndef TOPICFS_METADATA_ACCESS_SCOPE_H
#define TOPICFS_METADATA_ACCESS_SCOPE_H

#include "lib/base/acl.h"
#include "lib/base/id_scope.h"
#include "raft/metadata/access/access.h"

/*
 * Whether acls_decide() allows the operation for some listed uid with some listed groups. If uid is
 * not NULL, only that user is considered. Returns false if there is no memory.
 *
 * The cost grows with the rules for the object and with the users table, not with the ranges.
 */
bool scope_allows(const struct access *a, const struct id_scope *scope, const uint32_t *uid,
		  const struct acl_object *on, enum acl_op op, unsigned want);

#endif
