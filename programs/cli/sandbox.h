/*
 * `topicfs sandbox` runs a command next to a temporary broker. The first process starts the command
 * and waits for it. A second one, the *keeper*, owns the broker and its directory. It has a session
 * of its own, and cleans up when its connection to the first process closes, even after SIGKILL.
 */
#ifndef TOPICFS_DAEMON_COMMANDS_SANDBOX_H
#define TOPICFS_DAEMON_COMMANDS_SANDBOX_H

#include "programs/cli/commands.h"

#include <limits.h>

#define SANDBOX_ADDRESS_MAX 64

/* The keeper's only message, which it sends when the broker is ready. */
struct sandbox_places {
	char kafka[SANDBOX_ADDRESS_MAX], url[SANDBOX_ADDRESS_MAX];
	char data[PATH_MAX], mount[PATH_MAX]; /* mount is empty without FUSE */
	char token_file[PATH_MAX];
};

/* Runs the keeper until the socket `parent` closes. Returns false after printing an error. */
bool sandbox_keep(const struct sandbox_options *o, int parent);

#endif
