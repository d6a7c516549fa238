#include "shared/client/getent.h"

#include "lib/base/identity.h"
#include "lib/base/word_parse.h"
#include "lib/io/transfer.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/wait.h>

#define STATUS_NOT_FOUND 2

/* Appends the output and a NUL. */
static int query(const char *database, const char *key, struct buf *out)
{
	const char *argv[] = { "getent", database, key, NULL };
	int status;

	if (*key == '-' ||
	    transfer_run((char **)argv, true, SIZE_MAX, TRANSFER_NO_DEADLINE, out, &status))
		return -EIO;
	buf_put_u8(out, 0);
	if (buf_err(out))
		return -EIO;
	return !status ? 0 : WEXITSTATUS(status) == STATUS_NOT_FOUND ? -ENOENT : -EIO;
}

static bool parse_id(const char *text, uint32_t *ret)
{
	uint64_t id = UINT32_MAX;
	bool is_valid = !word_parse_uint(word_of(text), UINT32_MAX - 1, &id);

	*ret = (uint32_t)id;
	return is_valid;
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
