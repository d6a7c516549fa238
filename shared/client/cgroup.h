/* The limits on memory and CPU time that control groups impose on this process. */
#ifndef TOPICFS_CLIENT_CGROUP_H
#define TOPICFS_CLIENT_CGROUP_H

#include <stdint.h>

/* The lowest limit in bytes of the process's cgroup and its ancestors, in version 1 or 2, or
 * UINT64_MAX. `root` is put before /proc and /sys, and is "" except in tests. */
uint64_t cgroup_memory_limit(const char *root);
/* The machine's memory, or the limit of the container or service if that is lower. */
uint64_t cgroup_usable_memory(void);
/* Like cgroup_memory_limit(), for the CPU quota in cores, rounded up. */
uint64_t cgroup_core_limit(const char *root);
/* The cores that the process's affinity and its CPU quota allow. At least 1. */
unsigned cgroup_usable_cores(void);

#endif
