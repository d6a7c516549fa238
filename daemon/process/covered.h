/*
 * Finds files in the directory underneath the mount point. Programs that create their own
 * directories write there while no broker is running, and the next mount hides those files.
 */
#ifndef TOPICFS_DAEMON_COVERED_H
#define TOPICFS_DAEMON_COVERED_H

#include <stddef.h>

/* Maximum number of names to report, and of directory entries to examine. */
#define COVERED_SHOWN 3
#define COVERED_LOOKS_MAX 1000

/*
 * Lists the first files and empty directories below dir as relative paths separated by ", ". The
 * list ends with ", ..." if there are more, and is "" if there are none. Examines at most
 * COVERED_LOOKS_MAX entries, and does not enter other file systems, which could hang.
 */
void covered_names(const char *dir, char *ret, size_t len);

#endif
