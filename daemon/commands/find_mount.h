/* Finds the mount for a command that was given none. */
#ifndef TOPICFS_DAEMON_COMMANDS_FIND_MOUNT_H
#define TOPICFS_DAEMON_COMMANDS_FIND_MOUNT_H

#include <stddef.h>

/* Gets the path of the machine's only topicfs mount, without calling it. Returns NULL, or an error
 * message. */
const char *find_mount(char *ret, size_t len);

#endif
