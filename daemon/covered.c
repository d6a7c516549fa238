#include "daemon/covered.h"

#include "base/assert.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Below topics/NAME/by-key nothing is nested. */
#define DEPTH_MAX 8

struct look {
	char *ret;
	size_t len;
	unsigned shown, looks;
	char path[4096]; /* below the mount point; ends with '/' where it is not empty */
};

static void tell(struct look *l, const char *name)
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

/* True where something was found. */
static bool look_into(struct look *l, DIR *d, unsigned depth)
{
	size_t path_len = strlen(l->path);
	const struct dirent *e;
	bool found = false;

	while (l->shown <= COVERED_SHOWN && l->looks < COVERED_LOOKS_MAX && (e = readdir(d))) {
		DIR *below = NULL;
		bool in_it = false;

		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))
			continue;
		l->looks++;
		found = true;
		if (depth < DEPTH_MAX && (e->d_type == DT_DIR || e->d_type == DT_UNKNOWN))
			below = open_below(dirfd(d), e->d_name);
		if (below) {
			snprintf(l->path + path_len, sizeof(l->path) - path_len, "%s/", e->d_name);
			in_it = look_into(l, below, depth + 1);
			l->path[path_len] = '\0';
			closedir(below);
		}
		if (!in_it)
			tell(l, e->d_name);
	}
	return found;
}

void covered_names(const char *dir, char *ret, size_t len)
{
	struct look l = { .ret = ret, .len = len };
	DIR *d = opendir(dir);

	PRE(len);
	*ret = '\0';
	if (!d)
		return;
	look_into(&l, d, 0);
	closedir(d);
}
