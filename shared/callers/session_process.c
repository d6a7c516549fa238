/*
 * Looks up the process, groups and name of a caller, local or on another broker's machine.
 *
 * The kernel reports a caller by its ID in this process's PID namespace. That includes the callers
 * in child namespaces. All others are *hidden* (session_is_hidden()), and nothing is known of them.
 */
#include "shared/callers/session_process.h"
#include "shared/callers/labels.h"

#include "shared/callers/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* PIDFD_THREAD, which needs Linux 6.9. */
#define PIDFD_OF_THREAD O_EXCL
/* The kernel's limit for nested PID namespaces, plus the initial one. */
#define NAMESPACE_LEVELS 33
/* The fixed inode number of the initial PID namespace. */
#define INITIAL_PID_NAMESPACE 0xeffffffcU
/* Every page size is a multiple of this. */
#define PAGE_LEN_MIN 4096UL

/* Returns the text after `name` in the first line that starts with it, or NULL. The caller frees
 * it. */
static char *read_field(const char *path, const char *name)
{
	size_t cap = 0, len = strlen(name);
	FILE *f = fopen(path, "re");
	char *line = NULL;

	while (f && getline(&line, &cap, f) > 0) {
		if (strncmp(line, name, len) != 0)
			continue;
		fclose(f);
		return memmove(line, line + len, strlen(line + len) + 1);
	}
	free(line);
	if (f)
		fclose(f);
	return NULL;
}

/* Reads a field that lists IDs, one for each PID namespace. Returns their number. */
static int read_ids(const char *path, const char *name, int32_t ret[NAMESPACE_LEVELS])
{
	char *field = read_field(path, name), *end;
	int cnt = 0;

	for (const char *at = field; at && cnt < NAMESPACE_LEVELS; at = end) {
		ret[cnt] = (int32_t)strtol(at, &end, 10);
		if (end == at)
			break;
		cnt++;
	}
	free(field);
	return cnt;
}

/* How many levels this process's PID namespace is below that of /proc, which is normally 0.
 * Negative if /proc does not show this process. */
static int proc_depth(void)
{
	/* A process never changes its PID namespace, so the result is kept. */
	static int depth = -1;
	int32_t ids[NAMESPACE_LEVELS];

	if (depth < 0)
		depth = read_ids("/proc/self/status", "NSpid:", ids) - 1;
	/* A kernel without PID namespaces has no such field. */
	if (depth < 0 && read_ids("/proc/self/status", "Pid:", ids))
		depth = 0;
	return depth;
}

/* The ID under which /proc shows a local thread, or 0 if that is unknown. If /proc belongs to
 * another namespace, the thread's own ID names an unrelated process there. */
static int32_t proc_id(int32_t tid)
{
	int32_t ids[NAMESPACE_LEVELS];
	char path[64];
	int fd, cnt;

	if (tid <= 0 || tid >= SESSION_FOREIGN || proc_depth() < 0)
		return 0;
	if (!proc_depth())
		return tid;
	fd = (int)syscall(SYS_pidfd_open, tid, 0);
	if (fd < 0)
		fd = (int)syscall(SYS_pidfd_open, tid, PIDFD_OF_THREAD);
	if (fd < 0)
		return 0;
	snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
	cnt = read_ids(path, "Pid:", ids);
	close(fd);
	return cnt ? MAX(ids[0], 0) : 0;
}

void session_proc_path(int32_t tid, const char *name, char ret[64])
{
	snprintf(ret, 64, "/proc/%d/%s", proc_id(tid), name);
}

char *session_proc_field(int32_t tid, const char *file, const char *name)
{
	char path[64];

	session_proc_path(tid, file, path);
	return read_field(path, name);
}

bool session_pid_exists(int32_t pid)
{
	return !kill(pid, 0) || errno == EPERM;
}

bool session_is_thread_of(int32_t tid, int32_t tgid)
{
	return !syscall(SYS_tgkill, tgid, tid, 0) || errno == EPERM;
}

/* The descriptor may be a file of this mount, so its attributes must not be refreshed. */
static bool may_be_pipe(int32_t tid, unsigned long fd)
{
	char name[32], path[64];
	struct statx st;

	snprintf(name, sizeof(name), "fd/%lu", fd);
	session_proc_path(tid, name, path);
	return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &st) || S_ISFIFO(st.stx_mode);
}

struct system_call {
	long number;
	unsigned long args[4];
};

/* Returns SESSION_CALL_OTHER if it has found the call in which a thread sleeps. */
static enum session_call read_call(int32_t tid, struct system_call *ret)
{
	char path[64], *line, *rest;
	bool is_running;

	session_proc_path(tid, "syscall", path);
	line = read_field(path, "");
	if (!line)
		return SESSION_CALL_UNKNOWN;
	ret->number = strtol(line, &rest, 10);
	is_running = rest == line;
	for (unsigned i = 0; i < ARRAY_CNT(ret->args); i++)
		ret->args[i] = strtoul(rest, &rest, 16);
	free(line);
	return is_running ? SESSION_CALL_RUNNING : SESSION_CALL_OTHER;
}

enum session_call session_call_of(int32_t tid)
{
	struct system_call c;
	const enum session_call found = read_call(tid, &c);

	if (found != SESSION_CALL_OTHER)
		return found;
	if (c.number == SYS_io_uring_enter)
		return SESSION_CALL_IO_URING;
	if (c.number == SYS_splice || (c.number == SYS_sendfile && may_be_pipe(tid, c.args[0])))
		return SESSION_CALL_FILLS_PIPE;
	return SESSION_CALL_OTHER;
}

/* Whether the path at this address of the thread has a `..` after another name, or is unreadable.
 * It reads no page past the path, because that could be a mapping of this mount. */
static bool may_ascend(int32_t tid, unsigned long address)
{
	char name[64], path[PATH_MAX];
	bool is_complete = false;
	size_t len = 0;
	int fd;

	session_proc_path(tid, "mem", name);
	fd = open(name, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return true;
	while (!is_complete && len < sizeof(path)) {
		size_t want =
			MIN(PAGE_LEN_MIN - (address + len) % PAGE_LEN_MIN, sizeof(path) - len);

		if (pread(fd, path + len, want, (off_t)(address + len)) != (ssize_t)want)
			break;
		is_complete = memchr(path + len, '\0', want);
		len += want;
	}
	close(fd);
	return !is_complete || strstr(path, "/..");
}

enum session_lookup session_lookup_of(int32_t tid, int *ret_flags)
{
	struct system_call c;
	const enum session_call found = read_call(tid, &c);
	bool is_stat;

	if (found != SESSION_CALL_OTHER)
		return found == SESSION_CALL_RUNNING ? SESSION_LOOKUP_RUNNING
						     : SESSION_LOOKUP_OTHER;
	*ret_flags = (int)c.args[2];
	is_stat = c.number == SYS_newfstatat ||
		  (c.number == SYS_statx && !(c.args[2] & AT_STATX_DONT_SYNC) &&
		   c.args[3] & STATX_BASIC_STATS);
	if ((!is_stat && c.number != SYS_openat) || may_ascend(tid, c.args[1]))
		return SESSION_LOOKUP_OTHER;
	return is_stat ? SESSION_LOOKUP_STAT : SESSION_LOOKUP_OPEN;
}

int32_t session_tgid(int32_t tid)
{
	static thread_local int32_t last;
	int32_t ids[NAMESPACE_LEVELS];
	char path[64];
	int depth;

	if (tid < 0)
		return caller_find(tid) ? caller_find(tid)->tgid : 0;
	if (!tid || tid >= SESSION_FOREIGN)
		return tid;
	/* Fast path: most callers are the main thread, which tgkill() confirms without /proc. */
	if (session_is_thread_of(tid, tid))
		return tid;
	/* The threads of one program often take turns. */
	if (last && session_is_thread_of(tid, last))
		return last;
	depth = proc_depth();
	session_proc_path(tid, "status", path);
	last = depth >= 0 && read_ids(path, depth ? "NStgid:" : "Tgid:", ids) > depth ? ids[depth]
										      : tid;
	return last;
}

/* Both IDs are those of /proc. Returns 0 if the parent is unknown. */
static int32_t parent_of(int32_t id)
{
	int32_t ids[NAMESPACE_LEVELS];
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/status", id);
	return read_ids(path, "PPid:", ids) ? ids[0] : 0;
}

unsigned session_ancestors(int32_t tgid, unsigned max, uint32_t *ret)
{
	const int depth = proc_depth();
	unsigned cnt = 0;

	for (int32_t id = parent_of(proc_id(tgid)); id > 0 && cnt < max; id = parent_of(id)) {
		int32_t ids[NAMESPACE_LEVELS] = { id };
		char path[64];

		snprintf(path, sizeof(path), "/proc/%d/status", id);
		if (depth < 0 || (depth && read_ids(path, "NStgid:", ids) <= depth))
			break;
		ret[cnt++] = (uint32_t)ids[depth];
	}
	return cnt;
}

bool session_descends(int32_t tgid, int32_t from)
{
	if (session_is_hidden(tgid) || session_is_hidden(from))
		return false;
	if (tgid == from)
		return true;
	if (labels_find(tgid))
		return labels_has_ancestor(labels_find(tgid), from);
	tgid = proc_id(tgid);
	from = proc_id(from);
	/* Bound the walk, because processes can be reparented while it runs. */
	for (int depth = 0; tgid > 0 && tgid != from && depth < 1000; depth++)
		tgid = parent_of(tgid);
	return tgid > 0 && tgid == from;
}

/* Parses whitespace-separated group IDs. */
static int parse_groups(const char *text, uint32_t **ret, unsigned *ret_cnt)
{
	/* Each ID takes at least one digit and one separator. */
	uint32_t *gids = malloc((strlen(text) / 2 + 1) * sizeof(*gids));
	unsigned cnt = 0;
	char *end;

	if (!gids)
		return -ENOMEM;
	for (unsigned long gid = strtoul(text, &end, 10); end != text;
	     gid = strtoul(text, &end, 10)) {
		gids[cnt++] = (uint32_t)gid;
		text = end;
	}
	*ret = gids;
	*ret_cnt = cnt;
	return 0;
}

static int copy_groups(const struct caller *c, uint32_t **ret, unsigned *ret_cnt)
{
	struct identity copy;
	int r = identity_copy(&c->who, &copy);

	*ret = copy.groups;
	*ret_cnt = copy.group_cnt;
	return r;
}

static int unknown_groups(uint32_t **ret, unsigned *ret_cnt)
{
	*ret = malloc(sizeof(**ret));
	if (!*ret)
		return -ENOMEM;
	**ret = IDENTITY_GROUPS_UNKNOWN;
	*ret_cnt = 1;
	return 0;
}

int session_groups(int32_t tid, uint32_t **ret, unsigned *ret_cnt)
{
	char path[64], *field;
	int r;

	*ret = NULL;
	*ret_cnt = 0;
	if (caller_find(tid))
		return copy_groups(caller_find(tid), ret, ret_cnt);
	/* A forwarded request has no registered caller if that caller has no groups. */
	if (tid >= SESSION_FOREIGN && !session_is_hidden(tid))
		return 0;
	session_proc_path(tid, "status", path);
	field = read_field(path, "Groups:");
	r = field ? parse_groups(field, ret, ret_cnt) : unknown_groups(ret, ret_cnt);
	free(field);
	return r;
}

bool session_is_login(int32_t tid)
{
	const struct caller *caller = tid < 0 ? caller_find(tid) : NULL;

	return caller && identity_is_in_group(&caller->who, IDENTITY_LOGIN);
}

uint32_t session_umask(int32_t tid)
{
	int32_t local = caller_find(tid) ? caller_find(tid)->tgid : tid;
	char *field = local > 0 ? session_proc_field(local, "status", "Umask:") : NULL;
	uint32_t mask = field ? (uint32_t)strtoul(field, NULL, 8) : 022;

	free(field);
	return mask;
}

/* Whether the thread acts as that user, and its capabilities are valid in this user namespace. */
static bool has_own_credentials(int32_t tid, uint32_t uid)
{
	int32_t ids[NAMESPACE_LEVELS];
	struct stat own, other;
	char path[64];

	session_proc_path(tid, "ns/user", path);
	if (stat(path, &other) || stat("/proc/self/ns/user", &own) || own.st_ino != other.st_ino)
		return false;
	session_proc_path(tid, "status", path);
	return read_ids(path, "Uid:", ids) == 4 && (uint32_t)ids[3] == uid;
}

uint32_t session_capabilities(int32_t tid, uint32_t uid)
{
	struct __user_cap_header_struct head = { _LINUX_CAPABILITY_VERSION_3, tid };
	struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3];

	if (tid <= 0 || syscall(SYS_capget, &head, data))
		return uid ? 0 : UINT32_MAX;
	return !uid || (data[0].effective && has_own_credentials(tid, uid)) ? data[0].effective : 0;
}

bool session_sees_all_callers(void)
{
	struct stat st;

	return !stat("/proc/self/ns/pid", &st) && st.st_ino == INITIAL_PID_NAMESPACE &&
	       !access("/proc/1/status", R_OK);
}

void session_comm(int32_t tid, char *ret, size_t len)
{
	char path[64];
	FILE *f;

	*ret = 0;
	if (tid < 0 || tid >= SESSION_FOREIGN) {
		snprintf(ret, len, "%s", caller_find(tid) ? caller_find(tid)->comm : "");
		return;
	}
	session_proc_path(tid, "comm", path);
	f = fopen(path, "re");
	if (f && fgets(ret, (int)len, f))
		ret[strcspn(ret, "\n")] = 0;
	if (f)
		fclose(f);
}
