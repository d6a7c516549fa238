#include "daemon/process/paths.h"

#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

char *paths_join(const char *a, const char *b)
{
	size_t len = strlen(a) + strlen(b) + 2;
	char *all = malloc(len);

	if (all)
		snprintf(all, len, "%s/%s", strcmp(a, "/") ? a : "", b);
	return all;
}

char *paths_absolute(const char *path)
{
	char cwd[PATH_MAX];

	if (*path == '/')
		return strdup(path);
	return getcwd(cwd, sizeof(cwd)) ? paths_join(cwd, path) : NULL;
}

char *paths_canonical(const char *path)
{
	char *all = paths_absolute(path), *slash, *dir, *ret = NULL;
	size_t len = all ? strlen(all) : 0;

	/* "/." is the same, but realpath() would ask the mount. */
	while (len > 1 && (all[len - 1] == '/' || (all[len - 1] == '.' && all[len - 2] == '/')))
		all[--len] = 0;
	slash = all ? strrchr(all, '/') : NULL;
	if (!slash || !strcmp(slash, "/..") || !slash[1]) {
		ret = all ? realpath(all, NULL) : NULL;
		free(all);
		return ret;
	}
	*slash = 0;
	dir = realpath(*all ? all : "/", NULL);
	if (dir)
		ret = paths_join(dir, slash + 1);
	free(dir);
	free(all);
	return ret;
}

bool paths_hides(const char *mount, const char *data)
{
	char *path = paths_canonical(data);
	size_t len = strlen(mount);
	bool r = path && !strncmp(path, mount, len) && (!path[len] || path[len] == '/');

	free(path);
	return r;
}

/* nftw() with FTW_MOUNT would skip the files of an overlay, which can have another device number
 * than their directories. */
int paths_remove(const char *dir)
{
	char *roots[] = { (char *)dir, NULL };
	FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	const FTSENT *entry;
	int err;

	if (!tree)
		return -1;
	do
		entry = fts_read(tree);
	while (entry && (entry->fts_info == FTS_D || !remove(entry->fts_accpath)));
	/* At the end of the tree, fts_read() sets errno to 0. */
	err = errno;
	fts_close(tree);
	errno = err;
	return err ? -1 : 0;
}
