/* Looks up a user with the host's getent(1), which can load NSS modules that the archive cannot. */
#ifndef TOPICFS_GATEWAY_CLIENT_GETENT_H
#define TOPICFS_GATEWAY_CLIENT_GETENT_H

#include "shared/client/user.h"

/* Sets the IDs and groups of the user with this name or uid. Fails with -ENOENT if the host has no
 * such user, and with -EIO if that is unknown. */
MUST_CHECK int getent_user(const char *key, struct user *u);

#endif
