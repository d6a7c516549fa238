/*
 * Adapts a program to its host if it runs from the archive that `make dist` builds. In any other
 * installation, these functions do nothing or return NULL. docs/internals/decisions/archive.md has
 * the design.
 */
#ifndef TOPICFS_IO_BUNDLE_H
#define TOPICFS_IO_BUNDLE_H

#include <limits.h>

/* Call it first in main(). If the process uses the archive's glibc, it restores the process name,
 * and keeps glibc from loading the host's NSS modules. */
void bundle_init(void);
/* Logs a warning if bundle_init() has disabled a source that /etc/nsswitch.conf names. */
void bundle_warn(void);
/* Whether this process cannot use one of the host's sources of users or groups. */
bool bundle_misses_accounts(void);
/* Returns the archive's directory, under the name that it had when the process started. */
bool bundle_root(char ret_path[PATH_MAX]);
/* Returns the file with the host's trusted authorities. The archive's libraries know only the
 * location that their own distribution uses. */
const char *bundle_ca_file(void);

#endif
