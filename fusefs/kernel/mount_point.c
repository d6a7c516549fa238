#include "fusefs/kernel/mount_point.h"

#include "lib/base/log.h"

#include <dirent.h>
#include <errno.h>
#include <fuse3/fuse_lowlevel.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A guard points below itself, so a path through it fails with ELOOP. ENOENT would mean that a key
 * has no value. The guards of 0.5.0 point below /proc. */
#define GUARD_SUFFIX "/topicfs-is-not-mounted"

static bool points_below(int dir, const char *name, const char *parent)
{
	char wanted[NAME_MAX + sizeof(GUARD_SUFFIX)], target[sizeof(wanted)];
	const int len = snprintf(wanted, sizeof(wanted), "%s" GUARD_SUFFIX, parent);

	return readlinkat(dir, name, target, sizeof(target)) == len &&
	       !memcmp(target, wanted, (size_t)len);
}

bool mount_point_is_guard(int dir, const char *name)
{
	return points_below(dir, name, name) || points_below(dir, name, "/proc");
}

static bool needs_guards(const char *dir)
{
	char path[PATH_MAX], tmp[PATH_MAX], *slash;
	const bool has_tmp = realpath(getenv("TMPDIR") ?: "/tmp", tmp);
	struct stat st;

	snprintf(path, sizeof(path), "%s", dir);
	while ((slash = strrchr(path, '/'))) {
		*slash = '\0';
		if (stat(*path ? path : "/", &st) || st.st_uid || st.st_mode & (S_IWGRP | S_IWOTH))
			return false;
		if (has_tmp && !strcmp(path, tmp))
			return false;
	}
	return true;
}

static void add_guards(DIR *d, const char *dir)
{
	static const char *const names[] = { "topics", "groups",  "schemas", "transactions",
					     "links",  "cluster", "trash" };
	char target[NAME_MAX];

	for (size_t i = 0; i < ARRAY_CNT(names); i++) {
		snprintf(target, sizeof(target), "%s" GUARD_SUFFIX, names[i]);
		if ((points_below(dirfd(d), names[i], "/proc") &&
		     unlinkat(dirfd(d), names[i], 0)) ||
		    (symlinkat(target, dirfd(d), names[i]) && errno != EEXIST))
			LOG_AT(LOG_DEBUG, dir, -errno, "cannot create the link %s", names[i]);
	}
}

static bool has_files(DIR *d)
{
	const struct dirent *e;

	while ((e = readdir(d)))
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
		    !mount_point_is_guard(dirfd(d), e->d_name))
			return true;
	return false;
}

/* Files in the directory must stay removable. */
static void protect(DIR *d, const char *dir, mode_t mode)
{
	if (needs_guards(dir))
		add_guards(d, dir);
	if (!has_files(d) && fchmod(dirfd(d), mode & ~(mode_t)(S_IWUSR | S_IWGRP | S_IWOTH)))
		LOG_AT(LOG_DEBUG, dir, -errno, "cannot remove the write permissions");
}

int mount_point_mount(struct fuse_session *se, const char *dir)
{
	struct stat st;
	bool is_unlocked;
	DIR *d;
	int r;

	if (stat(dir, &st))
		return fuse_session_mount(se, dir);
	/* fusermount3 requires write permission. */
	is_unlocked = st.st_uid == geteuid() && !chmod(dir, st.st_mode | S_IRWXU);
	/* The mount hides the directory, but this descriptor still refers to it. */
	d = opendir(dir);
	r = fuse_session_mount(se, dir);
	if (!r && d)
		protect(d, dir, st.st_mode | (is_unlocked ? S_IRWXU : 0));
	else if (r && is_unlocked && chmod(dir, st.st_mode))
		LOG_AT(LOG_WARN, dir, -errno, "cannot restore the permissions");
	if (d)
		closedir(d);
	return r;
}
