/* Finds the programs that are installed together with this one, such as topicfs-http. */
#ifndef TOPICFS_IO_BESIDE_H
#define TOPICFS_IO_BESIDE_H

#include <limits.h>

/* Returns the path of topicfs-NAME. If the program is missing, that path does not exist. */
void beside_find(const char *name, char ret_path[PATH_MAX]);

#endif
