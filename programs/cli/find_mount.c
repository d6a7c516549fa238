#include "programs/cli/find_mount.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define THIN_SOURCE " - fuse.topicfs topicfs-thin "

/* mountinfo writes spaces as \040. */
static void unescape(char *s)
{
	char *to = s;

	for (; *s; s++) {
		if (s[0] == '\\' && s[1] >= '0' && s[1] <= '3' && s[2] && s[3]) {
			*to++ = (char)((s[1] - '0') * 64 + (s[2] - '0') * 8 + (s[3] - '0'));
			s += 3;
		} else {
			*to++ = *s;
		}
	}
	*to = '\0';
}

const char *find_mount(const struct bridge_options *bridge, char *ret, size_t len)
{
	FILE *f = bridge->urls ? NULL : fopen("/proc/self/mountinfo", "re");
	char *line = NULL, point[4096];
	size_t cap = 0;
	unsigned found = 0;

	*ret = '\0';
	if (!f)
		return bridge_urls(bridge) ? NULL : "cannot read /proc/self/mountinfo";
	while (getline(&line, &cap, f) > 0) {
		if (!strstr(line, " - fuse.topicfs ") || strstr(line, THIN_SOURCE) ||
		    sscanf(line, "%*s %*s %*s %*s %4095s", point) != 1)
			continue;
		unescape(point);
		if (!found++ || strcmp(ret, point) != 0)
			snprintf(ret, len, "%s", point);
		else
			found--;
	}
	free(line);
	fclose(f);
	if (found > 1)
		return "found several topicfs mounts; pass the path of one";
	return found || bridge_urls(bridge) ? NULL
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
		is_thin = strstr(line, device) && strstr(line, THIN_SOURCE);
	free(line);
	fclose(f);
	return is_thin;
}
