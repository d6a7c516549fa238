#include "programs/client/getent.h"

#include "lib/base/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define STATUS_NOT_FOUND 2

/* Returns the child's pid, or 0. */
static pid_t spawn(const char *database, const char *key, int out_fd)
{
	const char *argv[] = { "getent", database, key, NULL };
	posix_spawn_file_actions_t actions;
	pid_t pid;

	if (*key == '-' || posix_spawn_file_actions_init(&actions))
		return 0;
	if (posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO) ||
	    posix_spawnp(&pid, argv[0], &actions, NULL, (char **)argv, environ))
		pid = 0;
	posix_spawn_file_actions_destroy(&actions);
	return pid;
}

/* Appends the output and a NUL. */
static int query(const char *database, const char *key, struct buf *out)
{
	char piece[4096];
	int fds[2], status;
	ssize_t len = 0;
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC))
		return -EIO;
	pid = spawn(database, key, fds[1]);
	close(fds[1]);
	while (pid && (len = TEMP_FAILURE_RETRY(read(fds[0], piece, sizeof(piece)))) > 0)
		buf_put(out, piece, (size_t)len);
	close(fds[0]);
	buf_put_u8(out, 0);
	if (!pid || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0 || len || buf_err(out))
		return -EIO;
	return !status ? 0 : WEXITSTATUS(status) == STATUS_NOT_FOUND ? -ENOENT : -EIO;
}

static bool parse_id(const char *text, uint32_t *ret)
{
	size_t len = text ? strspn(text, "0123456789") : 0;
	unsigned long long id = len && !text[len] ? strtoull(text, NULL, 10) : UINT32_MAX;

	*ret = (uint32_t)id;
	return id < UINT32_MAX;
}

/* The output is the name, and then the gids. */
static int get_groups(const char *name, struct user *u)
{
	struct buf line = { 0 }, gids = { 0 };
	bool is_good = !query("initgroups", name, &line) &&
		       !strncmp((char *)line.data, name, strlen(name));
	char *rest = is_good ? (char *)line.data + strlen(name) : NULL, *word;
	uint32_t gid;

	buf_put(&gids, &u->gid, sizeof(gid));
	while (is_good && (word = strtok_r(rest, " \n", &rest))) {
		is_good = parse_id(word, &gid) && gids.len / sizeof(gid) < IDENTITY_GROUPS_MAX;
		buf_put(&gids, &gid, sizeof(gid));
	}
	u->groups = is_good && !buf_err(&gids) ? malloc(gids.len) : NULL;
	if (u->groups) {
		memcpy(u->groups, gids.data, gids.len);
		u->group_cnt = (int)(gids.len / sizeof(gid));
	}
	buf_fini(&line);
	buf_fini(&gids);
	return u->groups ? 0 : -EIO;
}

int getent_user(const char *key, struct user *u)
{
	struct buf line = { 0 };
	int r = query("passwd", key, &line);
	char *rest = r ? NULL : (char *)line.data;
	const char *name = strsep(&rest, ":");

	if (!r)
		r = strsep(&rest, ":") && parse_id(strsep(&rest, ":"), &u->uid) &&
				    parse_id(strsep(&rest, ":"), &u->gid)
			    ? get_groups(name, u)
			    : -EIO;
	buf_fini(&line);
	return r;
}
