/* Finds and starts the programs that are installed together with this one, such as topicfs-http. */
#ifndef TOPICFS_IO_BESIDE_H
#define TOPICFS_IO_BESIDE_H

#include <limits.h>
#include <sys/types.h>

/* Returns the path that starts `topicfs` again. Use it instead of /proc/self/exe, which is the
 * loader or lacks its libraries if the program runs from the archive (lib/io/bundle.h). Call it
 * before an upgrade can replace the file. The path is empty if it is unknown. */
void beside_self(char ret_path[PATH_MAX]);
/* Executes the `topicfs` that fd was opened on at `path`, even if an upgrade has replaced it. If
 * its archive was deleted, the replacement runs instead. Returns only on failure, with errno set.
 */
void beside_exec(int fd, const char *path, char **argv);
/* Returns the path of topicfs-NAME. If the program is missing, that path does not exist. */
void beside_find(const char *name, char ret_path[PATH_MAX]);
/* Starts a program that gets fd as child_fd, and no higher descriptor. It must not inherit the
 * mount. Returns 0 or a negative errno. */
int beside_spawn(const char *path, char **argv, int fd, int child_fd, pid_t *ret);

#endif
