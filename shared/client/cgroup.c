#include "shared/client/cgroup.h"

#include "lib/base/assert.h"
#include "lib/base/limits.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The number after `key` at the start of a line. UINT64_MAX for "max" or a missing file.
 * ret_next, unless it is NULL, receives the following number. */
static uint64_t read_limit(const char *top, const char *group, const char *name, const char *key,
			   uint64_t *ret_next)
{
	char path[2 * PATH_MAX], line[128], *end;
	uint64_t limit = UINT64_MAX;
	size_t len = strlen(key);
	FILE *f;

	if (snprintf(path, sizeof(path), "%s%s/%s", top, group, name) >= (int)sizeof(path))
		return limit;
	f = fopen(path, "re");
	if (!f)
		return limit;
	while (fgets(line, sizeof(line), f)) {
		if (strncmp(line, key, len) != 0 || line[len] < '1' || line[len] > '9')
			continue;
		limit = strtoull(line + len, &end, 10);
		if (ret_next)
			*ret_next = strtoull(end, NULL, 10);
	}
	fclose(f);
	return limit;
}

struct controller {
	const char *name;
	/* The limit of one cgroup, or UINT64_MAX. */
	uint64_t (*read)(const char *top, const char *group, bool is_v1);
};

/* The value of version 1 also covers ancestors that a container cannot see. */
static uint64_t read_memory(const char *top, const char *group, bool is_v1)
{
	return is_v1 ? read_limit(top, group, "memory.stat", "hierarchical_memory_limit ", NULL)
		     : read_limit(top, group, "memory.max", "", NULL);
}

static uint64_t read_cores(const char *top, const char *group, bool is_v1)
{
	uint64_t period = 0;
	uint64_t quota =
		read_limit(top, group, is_v1 ? "cpu.cfs_quota_us" : "cpu.max", "", &period);

	if (is_v1)
		period = read_limit(top, group, "cpu.cfs_period_us", "", NULL);
	if (quota == UINT64_MAX || !period || period == UINT64_MAX)
		return UINT64_MAX;
	return (quota - 1) / period + 1;
}

/* Shortens `group` while it walks up. A container may have its own cgroup mounted at the top, so
 * the directories below need not exist. */
static uint64_t lowest_above(const char *root, const struct controller *c, bool is_v1, char *group)
{
	uint64_t lowest = UINT64_MAX;
	char top[PATH_MAX];

	snprintf(top, sizeof(top), "%s/sys/fs/cgroup/%s", root, is_v1 ? c->name : "");
	for (;;) {
		uint64_t limit = c->read(top, group, is_v1);
		char *slash = strrchr(group, '/');

		lowest = MIN(lowest, limit);
		if (!slash)
			return lowest;
		*slash = '\0';
	}
}

static bool is_listed(const struct controller *c, char *controllers)
{
	for (const char *name; (name = strsep(&controllers, ","));)
		if (!strcmp(name, c->name))
			return true;
	return false;
}

static uint64_t lowest_limit(const char *root, const struct controller *c)
{
	char line[PATH_MAX] = "";
	uint64_t lowest = lowest_above(root, c, false, line);
	FILE *f;

	snprintf(line, sizeof(line), "%s/proc/self/cgroup", root);
	f = fopen(line, "re");
	if (!f)
		return lowest;
	/* A line is ID:CONTROLLERS:PATH. Version 2 lists no controllers. */
	while (fgets(line, sizeof(line), f)) {
		char *rest = line, *controllers;
		uint64_t limit;
		bool is_v1;

		line[strcspn(line, "\n")] = '\0';
		strsep(&rest, ":");
		controllers = strsep(&rest, ":");
		is_v1 = rest && *controllers;
		if (!rest || (is_v1 && !is_listed(c, controllers)))
			continue;
		limit = lowest_above(root, c, is_v1, rest);
		lowest = MIN(lowest, limit);
	}
	fclose(f);
	return lowest;
}

uint64_t cgroup_memory_limit(const char *root)
{
	return lowest_limit(root, &(struct controller){ "memory", read_memory });
}

uint64_t cgroup_core_limit(const char *root)
{
	return lowest_limit(root, &(struct controller){ "cpu", read_cores });
}

unsigned cgroup_usable_cores(void)
{
	uint64_t quota = cgroup_core_limit("");
	cpu_set_t cpus;
	/* The call fails if the machine has more CPUs than fit into the set. */
	int cnt = sched_getaffinity(0, sizeof(cpus), &cpus) ? CPU_SETSIZE : CPU_COUNT(&cpus);

	return (unsigned)MIN((uint64_t)cnt, quota);
}

uint64_t cgroup_usable_memory(void)
{
	long pages = sysconf(_SC_PHYS_PAGES);
	uint64_t limit = pages > 0 ? (uint64_t)pages * (uint64_t)sysconf(_SC_PAGESIZE) : GIB;
	uint64_t cgroup = cgroup_memory_limit("");

	return MIN(limit, cgroup);
}
