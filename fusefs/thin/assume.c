/*
 * Answers lookups without a broker if the next request of the same system call checks the path.
 *
 * Every request names a whole path, and the broker checks all of its names and permissions. The
 * lookups before an open() or a stat() therefore only repeat that work, at one round trip each. The
 * kernel's own cache cannot replace them. It would hide the lookup that reveals an inotify watch,
 * and each open needs an inode of its own. Instead, /proc shows which call a lookup belongs to.
 *
 *  - A directory is *assumed* to exist if the last response about it has confirmed that. If the
 *    next request finds it missing or replaced, that request fails with ESTALE. The kernel then
 *    repeats its lookups, and the broker answers them, because an assumption uses up the
 *    confirmation.
 *  - A file of records that is opened for appending gets a node without attributes. The open
 *    carries the caller's O_CREAT, so that a missing file has the usual error.
 *  - If a broker has looked up a directory for a stat(), the GETATTR of that same call gets the
 *    attributes from the lookup.
 *
 * All other calls, and all callers that this process may not inspect, get a broker's answer. So do
 * paths with `..`, which the kernel resolves itself: no request would name the directory before it.
 */
#include "fusefs/thin/thin_impl.h"

#include <ctype.h>
#include <linux/fuse.h>
#include <sched.h>
#include <stdio.h>

static bool starts_with(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

/* Whether the path has the form of a topic's partition, `all` or by-key/KEY. */
static bool takes_records(const char *path)
{
	const char *name =
		starts_with(path, "topics/") ? strchr(path + strlen("topics/"), '/') : NULL;

	if (!name++)
		return false;
	if (starts_with(name, "by-key/"))
		name += strlen("by-key/");
	else if (!isdigit((unsigned char)*name) && !starts_with(name, "all"))
		return false;
	return !strchr(name, '/');
}

static enum session_lookup find_purpose(fuse_req_t req, int *ret_flags)
{
	enum session_lookup purpose = session_lookup_of(fuse_req_ctx(req)->pid, ret_flags);

	for (unsigned i = 0; purpose == SESSION_LOOKUP_RUNNING && i < SESSION_CALL_TRIES_MAX; i++) {
		sched_yield();
		purpose = session_lookup_of(fuse_req_ctx(req)->pid, ret_flags);
	}
	/* With these flags, an open can end without another request. */
	if (purpose == SESSION_LOOKUP_OPEN && *ret_flags & (O_PATH | O_EXCL))
		return SESSION_LOOKUP_OTHER;
	return purpose;
}

static struct tm_node *assume_directory(fuse_req_t req, struct tm_node *n)
{
	enum session_lookup purpose;
	int flags;

	if (!n->is_confirmed || !tm_node_has_lasting_ino(n))
		return NULL;
	purpose = find_purpose(req, &flags);
	if (purpose != SESSION_LOOKUP_OPEN && purpose != SESSION_LOOKUP_STAT)
		return NULL;
	n->is_confirmed = false;
	return n;
}

static struct tm_node *assume_file(fuse_req_t req, const char *path)
{
	struct tm_node *n;
	int flags;

	if (!takes_records(path) || find_purpose(req, &flags) != SESSION_LOOKUP_OPEN ||
	    (flags & (O_ACCMODE | O_APPEND | O_TRUNC | O_DIRECTORY)) != (O_WRONLY | O_APPEND))
		return NULL;
	n = tm_node_new(tm_of(req), path, false);
	if (n) {
		n->attr = (struct stat){ .st_mode = S_IFREG, .st_nlink = 1 };
		n->assumed_flags = flags & (O_APPEND | O_CREAT);
	}
	return n;
}

struct tm_node *tm_assume(fuse_req_t req, const char *path)
{
	struct tm_node *dir = tm_node_directory(tm_of(req), path);
	struct tm_node *n = dir ? assume_directory(req, dir) : assume_file(req, path);

	if (n)
		n->lookup_cnt++;
	return n;
}

void tm_assume_on_lookup(fuse_req_t req, struct tm_node *n)
{
	struct thin_mount *m = tm_of(req);
	int flags;

	tm_confirm_path(m, n->path);
	if (!n->is_directory || !tm_node_has_lasting_ino(n) ||
	    find_purpose(req, &flags) != SESSION_LOOKUP_STAT)
		return;
	m->stat.thread = (uint32_t)fuse_req_ctx(req)->pid;
	m->stat.id = n->id;
}

void tm_assume_on_request(struct thin_mount *m, const struct fuse_in_header *in)
{
	m->stat.has_attr = false;
	if (in->pid != m->stat.thread)
		return;
	m->stat.has_attr = in->opcode == FUSE_GETATTR && in->nodeid == m->stat.id;
	m->stat.id = 0;
}

void tm_confirm_path(struct thin_mount *m, const char *path)
{
	char dir[FILES_PATH_LEN], *slash;

	snprintf(dir, sizeof(dir), "%s", path);
	do {
		struct tm_node *n = tm_node_directory(m, dir);

		if (n)
			n->is_confirmed = true;
		slash = strrchr(dir, '/');
		if (slash)
			*slash = '\0';
	} while (slash);
}
