/* Resolves the paths on a broker's command line. */
#ifndef TOPICFS_DAEMON_PATHS_H
#define TOPICFS_DAEMON_PATHS_H

/* "a/b", allocated; NULL where there is no memory. */
char *paths_join(const char *a, const char *b);
/* An absolute path for something that may not exist yet; its parent must. */
char *paths_absolute(const char *path);
/* Without dots and links, as /proc/self/mountinfo has it, though the last name may be a stale
 * mount. */
char *paths_canonical(const char *path);
/* Whether the mount would lie over the data directory. */
bool paths_hides(const char *mount, const char *data);
/* Removes a directory tree without entering mounts. Returns -1 and sets errno on failure. */
int paths_remove(const char *dir);

#endif
