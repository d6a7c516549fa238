/* Looks up topicfs mounts in the mount table, for the commands. */
#ifndef TOPICFS_DAEMON_COMMANDS_FIND_MOUNT_H
#define TOPICFS_DAEMON_COMMANDS_FIND_MOUNT_H

#include "shared/bridge/bridge.h"

/* Gets the path of the machine's only topicfs mount that is not thin, without calling it. Returns
 * NULL, or an error message. The path is empty if the command must use gateways instead, because
 * the options or the environment name them. */
const char *find_mount(const struct bridge_options *bridge, char *ret, size_t len);
bool find_mount_is_thin(const char *path);

#endif
