/*
 * Finds out from /proc why a thread closes a file. The thread waits for the reply to its FLUSH.
 *
 * execve() closes files while it holds a lock that /proc/TID/stat and others need, so reading those
 * could deadlock. `status` needs no such lock, and is read first.
 */
#include "fusefs/session.h"

#include "lib/base/word_parse.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bounds the pause of the event loop. */
#define DESCRIPTOR_CNT_MAX 1024
/* With more descriptors, the search can only find a duplicate. Shells keep theirs this low. */
#define LOW_DESCRIPTOR_CNT 64
/* The kernel's task flag, and field numbers of `stat` in proc(5). */
#define PF_SIGNALED 0x400
enum { STAT_FLAGS = 9, STAT_EXIT_CODE = 52 };

/* Returns false if the file or the field is missing. */
static bool read_number(int32_t tid, const char *file, const char *name, uint64_t *ret)
{
	char *field = session_proc_field(tid, file, name);

	if (!field)
		return false;
	*ret = strtoull(field, NULL, 0);
	free(field);
	return true;
}

/* Returns UINT64_MAX if it is unknown. */
static uint64_t read_stat(int32_t tid, int number)
{
	char *line = session_proc_field(tid, "stat", "");
	const char *at = line ? strrchr(line, ')') : NULL;
	uint64_t value;

	for (int i = 2; at && i < number; i++)
		at = strchr(at + 1, ' ');
	value = at ? strtoull(at, NULL, 10) : UINT64_MAX;
	free(line);
	return value;
}

/* `io` requires the same access as the exit status. */
static bool may_trace(int32_t tid)
{
	uint64_t unused;

	return read_number(tid, "io", "rchar:", &unused);
}

/* Runtimes such as Java's turn a signal into an exit status. The status reads as 0 without ptrace
 * access, but the flag is public. A normal exit sets it too, in all threads but the calling one. */
static bool has_failed(int32_t tid)
{
	return read_stat(tid, STAT_EXIT_CODE) ||
	       (!may_trace(tid) && read_stat(session_tgid(tid), STAT_FLAGS) & PF_SIGNALED);
}

/* Rules out most descriptors at a tenth of the cost of fdinfo. A socket or a pipe has no path, and
 * the link's mode is the descriptor's access. Devices have inode numbers as small as those of the
 * files in cluster/. */
static bool is_writable_file(DIR *dir, const char *name)
{
	char link[sizeof("/dev/null") + 1] = "";
	struct stat st;

	if (readlinkat(dirfd(dir), name, link, sizeof(link) - 1) < 0)
		return true;
	if (*link != '/' || !strcmp(link, "/dev/null") ||
	    word_starts_with(word_of(link), "/dev/pts/"))
		return false;
	return fstatat(dirfd(dir), name, &st, AT_SYMLINK_NOFOLLOW) || st.st_mode & S_IWUSR;
}

/* stat() would send a request to this broker, so the inode comes from fdinfo (Linux 5.14). */
static enum session_close find_duplicate(int32_t tid, uint64_t ino)
{
	enum session_close found = SESSION_CLOSE_LAST;
	const struct dirent *e;
	uint64_t other;
	struct stat st;
	char path[64];
	int cnt_max;
	DIR *dir;

	session_proc_path(tid, "fd", path);
	dir = opendir(path);
	if (!dir)
		return SESSION_CLOSE_UNKNOWN;
	/* The size is the number of descriptors (Linux 6.2). */
	cnt_max = !fstat(dirfd(dir), &st) && st.st_size > DESCRIPTOR_CNT_MAX ? LOW_DESCRIPTOR_CNT
									     : DESCRIPTOR_CNT_MAX;
	for (int cnt = 0; found == SESSION_CLOSE_LAST && (e = readdir(dir)); cnt++) {
		if (cnt <= cnt_max && (*e->d_name == '.' || !is_writable_file(dir, e->d_name)))
			continue;
		snprintf(path, sizeof(path), "fdinfo/%.10s", e->d_name);
		if (cnt > cnt_max || !read_number(tid, path, "ino:", &other))
			found = SESSION_CLOSE_UNKNOWN;
		else if (other == ino)
			found = SESSION_CLOSE_DUPLICATE;
	}
	closedir(dir);
	return found;
}

enum session_close session_close_kind(int32_t tid, uint64_t ino)
{
	uint64_t table_size, code_size;

	if (!read_number(tid, "status", "FDSize:", &table_size))
		return SESSION_CLOSE_HIDDEN;
	/* An exiting thread has given up its table of descriptors. */
	if (!table_size)
		return has_failed(tid) ? SESSION_CLOSE_KILLED : SESSION_CLOSE_LAST;
	/* During execve(), no program is mapped yet. */
	if (!ino || !read_number(tid, "status", "VmExe:", &code_size) || !code_size)
		return SESSION_CLOSE_UNKNOWN;
	return find_duplicate(tid, ino);
}
