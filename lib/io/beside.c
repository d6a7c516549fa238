#include "lib/io/beside.h"

#include "lib/base/assert.h"
#include "lib/io/bundle.h"
#include "lib/io/bundle_layout.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Directories to search, relative to this binary: the build tree, then the package locations. */
static const char *const places[] = { ".", "../libexec/topicfs", "../lib/topicfs" };

void beside_self(char ret_path[PATH_MAX])
{
	ssize_t len;

	if (bundle_root(ret_path)) {
		len = (ssize_t)strlen(ret_path);
		snprintf(ret_path + len, PATH_MAX - (size_t)len, BUNDLE_BIN "topicfs");
		return;
	}
	len = readlink("/proc/self/exe", ret_path, PATH_MAX - 1);
	ret_path[MAX(len, 0)] = 0;
}

void beside_exec(int fd, const char *path, char **argv)
{
	char root[PATH_MAX];
	struct stat st;

	if (bundle_root(root) && !fstat(fd, &st) && !st.st_nlink)
		execv(path, argv);
	else
		fexecve(fd, argv, environ);
}

void beside_find(const char *name, char ret_path[PATH_MAX])
{
	char self[PATH_MAX];

	beside_self(self);
	*(strrchr(self, '/') ? strrchr(self, '/') : self) = 0;
	for (size_t i = 0; i < ARRAY_CNT(places); i++) {
		snprintf(ret_path, PATH_MAX, "%.*s/%s/topicfs-%s", PATH_MAX - 64, self, places[i],
			 name);
		if (!access(ret_path, F_OK) || errno != ENOENT)
			break;
	}
}

int beside_spawn(const char *path, char **argv, int fd, int child_fd, pid_t *ret)
{
	posix_spawn_file_actions_t actions;
	int r = posix_spawn_file_actions_init(&actions);

	if (r)
		return -r;
	r = posix_spawn_file_actions_adddup2(&actions, fd, child_fd);
	if (!r)
		r = posix_spawn_file_actions_addclosefrom_np(&actions, child_fd + 1);
	if (!r)
		r = posix_spawn(ret, path, &actions, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	return -r;
}
