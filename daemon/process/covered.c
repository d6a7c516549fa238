#include "daemon/process/covered.h"

#include "fusefs/kernel/mount_point.h"
#include "lib/base/assert.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Deep enough for any path in the mount. Nothing is nested below topics/NAME/by-key. */
#define DEPTH_MAX 8

struct scan {
	char *ret;
	size_t len;
	unsigned shown, visited;
	char path[4096]; /* relative to the mount point; empty or ends with '/' */
};

static void add_name(struct scan *l, const char *name)
{
	size_t used = strlen(l->ret);

	if (l->shown < COVERED_SHOWN)
		snprintf(l->ret + used, l->len - used, "%s%s%s", l->shown ? ", " : "", l->path,
			 name);
	else if (l->shown == COVERED_SHOWN)
		snprintf(l->ret + used, l->len - used, ", ...");
	l->shown++;
}

static DIR *open_below(int dir, const char *name)
{
	struct open_how how = { .flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW,
				.resolve = RESOLVE_NO_XDEV };
	int fd = (int)syscall(SYS_openat2, dir, name, &how, sizeof(how));
	DIR *d = fd < 0 ? NULL : fdopendir(fd);

	if (fd >= 0 && !d)
		close(fd);
	return d;
}

/* Lists the entries below d. Returns whether there were any. */
static bool scan_dir(struct scan *l, DIR *d, unsigned depth)
{
	size_t path_len = strlen(l->path);
	const struct dirent *e;
	bool found = false;

	while (l->shown <= COVERED_SHOWN && l->visited < COVERED_LOOKS_MAX && (e = readdir(d))) {
		DIR *below = NULL;
		bool has_entries = false;

		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..") ||
		    mount_point_is_guard(dirfd(d), e->d_name))
			continue;
		l->visited++;
		found = true;
		if (depth < DEPTH_MAX && (e->d_type == DT_DIR || e->d_type == DT_UNKNOWN))
			below = open_below(dirfd(d), e->d_name);
		if (below) {
			snprintf(l->path + path_len, sizeof(l->path) - path_len, "%s/", e->d_name);
			has_entries = scan_dir(l, below, depth + 1);
			l->path[path_len] = '\0';
			closedir(below);
		}
		if (!has_entries)
			add_name(l, e->d_name);
	}
	return found;
}

void covered_names(const char *dir, char *ret, size_t len)
{
	struct scan l = { .ret = ret, .len = len };
	DIR *d = opendir(dir);

	PRE(len);
	*ret = '\0';
	if (!d)
		return;
	scan_dir(&l, d, 0);
	closedir(d);
}
