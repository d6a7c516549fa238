#include "programs/cli/find_mount.h"

#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define FS_TYPE "fuse.topicfs"
#define THIN_SOURCE "topicfs-thin"

const char *find_mount(const struct bridge_options *bridge, char *ret, size_t len)
{
	unsigned found = 0;
	FILE *f;

	*ret = '\0';
	if (bridge_urls(bridge))
		return NULL;
	f = setmntent("/proc/self/mounts", "re");
	if (!f)
		return "cannot read /proc/self/mounts";
	for (const struct mntent *m; (m = getmntent(f));) {
		if (strcmp(m->mnt_type, FS_TYPE) != 0 || !strcmp(m->mnt_fsname, THIN_SOURCE))
			continue;
		found += strcmp(ret, m->mnt_dir) != 0;
		snprintf(ret, len, "%s", m->mnt_dir);
	}
	endmntent(f);
	if (found > 1)
		return "found several topicfs mounts; pass the path of one";
	return found ? NULL
		     : "no topicfs mount found; pass the path of a broker, "
		       "or --url in place of a thin mount";
}

bool find_mount_is_thin(const char *path)
{
	struct stat st;
	FILE *f = stat(path, &st) ? NULL : fopen("/proc/self/mountinfo", "re");
	char *line = NULL, device[32];
	size_t cap = 0;
	bool is_thin = false;

	if (!f)
		return false;
	snprintf(device, sizeof(device), " %u:%u ", major(st.st_dev), minor(st.st_dev));
	while (!is_thin && getline(&line, &cap, f) > 0)
		is_thin = strstr(line, device) && strstr(line, " - " FS_TYPE " " THIN_SOURCE " ");
	free(line);
	fclose(f);
	return is_thin;
}
