/*
 * Protects the directory underneath a mount. A program that creates missing directories would write
 * there while nothing is mounted, and the next mount would hide its records.
 *
 * The protection is applied as soon as the mount exists, so it also holds after a crash. It must
 * not keep `rm -rf` from deleting the directory, which rules out the immutable attribute.
 *
 *   - An empty directory loses its write permissions, which stops every user but root.
 *   - Root is stopped by *guards*: looping symbolic links with the names of the mount's
 *     directories. They would make rmdir fail, and another user could not remove them. They are
 *     therefore created only if no directory above is writable for a user other than root, and
 *     never below $TMPDIR.
 *
 * Both steps are skipped if this process may not change the directory.
 */
#ifndef TOPICFS_FUSEFS_MOUNT_POINT_H
#define TOPICFS_FUSEFS_MOUNT_POINT_H

struct fuse_session;

/* Like fuse_session_mount(), and protects the directory. dir must be canonical. */
int mount_point_mount(struct fuse_session *se, const char *dir);
/* Whether the directory's entry is a guard. */
bool mount_point_is_guard(int dir, const char *name);

#endif
