/*
 * `topicfs http` and `topicfs kafka` execute separate programs (gateway/http/main.c and
 * gateway/kafka/main.c). A broker starts in a few milliseconds, and loading the gateways' libraries
 * would double that.
 */
#include "daemon/config/commands.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Directories to search, relative to this binary: the build tree, then the package locations. */
static const char *const places[] = { ".", "../libexec/topicfs", "../lib/topicfs" };

int cmd_beside(char **argv)
{
	char self[PATH_MAX - 64], path[PATH_MAX];
	ssize_t len = readlink("/proc/self/exe", self, sizeof(self) - 1);

	self[MAX(len, 0)] = 0;
	*(strrchr(self, '/') ? strrchr(self, '/') : self) = 0;
	for (size_t i = 0; i < ARRAY_CNT(places); i++) {
		snprintf(path, sizeof(path), "%s/%s/topicfs-%s", self, places[i], argv[0]);
		execv(path, argv);
		if (errno != ENOENT)
			break;
	}
	fprintf(stderr, "topicfs %s: %s: %s\n", argv[0], path, strerror(errno));
	return 1;
}
