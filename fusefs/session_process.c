/*
 * Looks up the process, groups and name of a caller, local or on another broker's machine.
 */
#include "fusefs/session.h"

#include "base/buf.h"
#include "fusefs/caller.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int32_t session_tgid(int32_t tid)
{
	char path[64], line[128];
	int32_t tgid = tid;
	FILE *f;

	if (tid < 0)
		return caller_find(tid) ? caller_find(tid)->tgid : 0;
	if (tid >= SESSION_FOREIGN)
		return tid;
	/* Fast path: most callers are the main thread, which tgkill() confirms without /proc. */
	if (!syscall(SYS_tgkill, tid, tid, 0) || errno == EPERM)
		return tid;
	snprintf(path, sizeof(path), "/proc/%d/status", tid);
	f = fopen(path, "re");
	if (!f)
		return tid;
	while (fgets(line, sizeof(line), f)) {
		if (sscanf(line, "Tgid: %d", &tgid) == 1)
			break;
	}
	fclose(f);
	return tgid;
}

bool session_descends(int32_t tgid, int32_t from)
{
	char path[64], line[512];

	/* Bound the walk, because processes can be reparented while it runs. */
	for (int depth = 0; tgid > 0 && tgid != from && depth < 1000; depth++) {
		const char *end;
		FILE *f;
		int n = 0;

		snprintf(path, sizeof(path), "/proc/%d/stat", tgid);
		f = fopen(path, "re");
		if (!f)
			return false;
		/* The command name in parentheses may contain any character. */
		end = fgets(line, sizeof(line), f) ? strrchr(line, ')') : NULL;
		fclose(f);
		if (!end || sscanf(end + 1, " %*c %d", &n) != 1)
			return false;
		tgid = n;
	}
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

int session_groups(int32_t tid, uint32_t **ret, unsigned *ret_cnt)
{
	char path[64], *line = NULL;
	size_t cap = 0;
	int r = 0;
	FILE *f;

	*ret = NULL;
	*ret_cnt = 0;
	if (tid < 0 || tid >= SESSION_FOREIGN)
		return caller_find(tid) ? copy_groups(caller_find(tid), ret, ret_cnt) : 0;
	snprintf(path, sizeof(path), "/proc/%d/status", tid);
	f = fopen(path, "re");
	while (f && getline(&line, &cap, f) > 0) {
		if (strncmp(line, "Groups:", 7) != 0)
			continue;
		r = parse_groups(line + 7, ret, ret_cnt);
		break;
	}
	free(line);
	if (f)
		fclose(f);
	return r;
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
	snprintf(path, sizeof(path), "/proc/%d/comm", tid);
	f = fopen(path, "re");
	if (f && fgets(ret, (int)len, f))
		ret[strcspn(ret, "\n")] = 0;
	if (f)
		fclose(f);
}
