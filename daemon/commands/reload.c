/*
 * `topicfs reload`: writes `reload` to cluster/control, and prints the reason if that fails.
 */
#include "daemon/config/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* Prints the last message about this process in the errors file. Returns false if there is none. */
static bool print_reason(const char *mount)
{
	char path[4096], mine[32], *line = NULL, *last = NULL;
	size_t cap = 0;
	FILE *f;

	snprintf(path, sizeof(path), "%s/errors", mount);
	snprintf(mine, sizeof(mine), " pid=%d ", getpid());
	f = fopen(path, "re");
	while (f && getline(&line, &cap, f) > 0) {
		if (!strstr(line, mine) || !strstr(line, ": "))
			continue;
		free(last);
		last = strdup(strstr(line, ": ") + 2);
	}
	if (f)
		fclose(f);
	free(line);
	if (last)
		fprintf(stderr, "topicfs reload: %s", last);
	free(last);
	return last;
}

int cmd_reload(const char *mount)
{
	static const char command[] = "reload\n";
	char path[4096];
	int fd, r = 0;

	snprintf(path, sizeof(path), "%s/cluster/control", mount);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0 || write(fd, command, sizeof(command) - 1) < 0)
		r = errno;
	if (r && (fd < 0 || !print_reason(mount)))
		fprintf(stderr, "topicfs reload: %s: %s\n", path, strerror(r));
	if (fd >= 0 && close(fd) && !r)
		fprintf(stderr, "topicfs reload: %s: %s\n", path, strerror(errno));
	return r ? EXIT_FAILURE : EXIT_SUCCESS;
}
