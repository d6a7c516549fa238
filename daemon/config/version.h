/* The release of this build, and the commit that it was built from. */
#ifndef TOPICFS_DAEMON_CONFIG_VERSION_H
#define TOPICFS_DAEMON_CONFIG_VERSION_H

#define TOPICFS_VERSION "0.6.0"

/* The abbreviated hash, or "unknown" if the source tree is not a Git checkout. */
const char *version_commit(void);

#endif
