/* Connects a command to its broker, either on this machine or through HTTP gateways. */
#ifndef TOPICFS_DAEMON_COMMANDS_REACH_H
#define TOPICFS_DAEMON_COMMANDS_REACH_H

#include "shared/bridge/bridge.h"
#include "shared/client/mount.h"

/* Like mount_init_any(). If path is NULL, it starts a bridge that lasts as long as the process, and
 * removes the secrets from the environment, so that child processes do not inherit them. */
MUST_CHECK bool reach_broker(struct mount *m, const char *path, const struct bridge_options *o,
			     struct refusal *r);
/* The same, but without a path and a URL it uses the machine's only mount. */
MUST_CHECK bool reach_any_broker(struct mount *m, const char *path, const struct bridge_options *o,
				 struct refusal *r);

#endif
