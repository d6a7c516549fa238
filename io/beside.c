#include "io/beside.h"

#include "base/assert.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Directories to search, relative to this binary: the build tree, then the package locations. */
static const char *const places[] = { ".", "../libexec/topicfs", "../lib/topicfs" };

void beside_find(const char *name, char ret_path[PATH_MAX])
{
	char self[PATH_MAX - 64];
	ssize_t len = readlink("/proc/self/exe", self, sizeof(self) - 1);

	self[MAX(len, 0)] = 0;
	*(strrchr(self, '/') ? strrchr(self, '/') : self) = 0;
	for (size_t i = 0; i < ARRAY_CNT(places); i++) {
		snprintf(ret_path, PATH_MAX, "%s/%s/topicfs-%s", self, places[i], name);
		if (!access(ret_path, F_OK) || errno != ENOENT)
			break;
	}
}
