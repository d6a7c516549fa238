/*
 * Checks the metadata commands of a restricted client-only mount on the controller. The mount has
 * made the same checks, but the holder of its key can run modified software.
 */
#ifndef TOPICFS_DAEMON_ACCESS_MOUNT_COMMANDS_H
#define TOPICFS_DAEMON_ACCESS_MOUNT_COMMANDS_H

#include "lib/base/id_scope.h"
#include "raft/metadata/metadata.h"

/* Whether the command's actor, or without one some user in the scope, may make the change. A
 * command on a resource that does not exist is denied. broker_uid is the controller's user, and
 * ignores_others is for acl_effective(). */
bool mount_may_propose(const struct metadata *md, uint32_t broker_uid, bool ignores_others,
		       const struct id_scope *scope, const struct metadata_cmd *cmd);

#endif
