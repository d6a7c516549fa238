#include "gateway/client/user.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

struct token {
	char *text; /* owned */
	struct user *user;
};

struct users {
	struct token tokens[USER_TOKENS_MAX];
	unsigned token_cnt;
	struct user *users[USER_TOKENS_MAX]; /* owned */
	unsigned user_cnt;
	struct user own; /* the process's credentials at startup */
};

/* For the socket: the user that this thread has entered, and the one of a thread that has not. */
static _Thread_local const struct user *entered;
static const struct user *initial;

/* ---- The token file ---- */

static void user_free(struct user *u)
{
	if (!u)
		return;
	free((char *)u->name);
	free(u->groups);
	free(u);
}

static struct user *user_new(const char *name)
{
	const struct passwd *entry = getpwnam(name);
	struct user *u = entry ? calloc(1, sizeof(*u)) : NULL;
	gid_t first;

	if (!u)
		return NULL;
	*u = (struct user){ .name = strdup(name), .uid = entry->pw_uid, .gid = entry->pw_gid };
	/* The first call only gets the number of groups. */
	getgrouplist(name, u->gid, &first, &u->group_cnt);
	u->groups = calloc((size_t)u->group_cnt + 1, sizeof(*u->groups));
	if (u->name && u->groups && getgrouplist(name, u->gid, u->groups, &u->group_cnt) >= 0)
		return u;
	user_free(u);
	return NULL;
}

static struct user *get_user(struct users *all, const char *name)
{
	struct user *u;

	for (unsigned i = 0; i < all->user_cnt; i++)
		if (!strcmp(all->users[i]->name, name))
			return all->users[i];
	u = user_new(name);
	if (!u)
		return NULL;
	u->is_named = all->own.is_named;
	all->users[all->user_cnt++] = u;
	return u;
}

/* Parses one line. Returns an error message, or NULL on success. */
static const char *take_line(struct users *all, char *line)
{
	static const char whitespace[] = " \t\r\n";
	char *rest, *token = strtok_r(line, whitespace, &rest);
	char *name = token ? strtok_r(NULL, whitespace, &rest) : NULL;
	struct user *u;

	if (!token || *token == '#')
		return NULL;
	if (!name || strtok_r(NULL, whitespace, &rest))
		return "expected `TOKEN USER`";
	if (all->token_cnt == USER_TOKENS_MAX)
		return "too many tokens";
	if (strlen(token) > USER_TOKEN_LEN_MAX)
		return "the token is too long";
	for (unsigned i = 0; i < all->token_cnt; i++)
		if (!strcmp(all->tokens[i].text, token))
			return "duplicate token";
	u = get_user(all, name);
	if (!u)
		return "no such user on this system; expected TOKEN USER";
	/* On the socket, the broker decides who may act as another user. */
	if (!u->is_named && u->uid != geteuid() && geteuid())
		return "only root can act as another user";
	all->tokens[all->token_cnt].text = strdup(token);
	all->tokens[all->token_cnt].user = u;
	return all->tokens[all->token_cnt++].text ? NULL : "out of memory";
}

static bool get_own(struct user *own)
{
	*own = (struct user){ .uid = geteuid(), .gid = getegid(), .group_cnt = getgroups(0, NULL) };
	if (own->group_cnt < 0)
		return false;
	own->groups = calloc((size_t)own->group_cnt + 1, sizeof(*own->groups));
	return own->groups && getgroups(own->group_cnt, own->groups) == own->group_cnt;
}

/* On a mount, a gateway that acts as other users is root, and opens some files as root on their
 * behalf. On the socket, it names root for those. */
static void set_initial(struct users *all)
{
	for (unsigned i = 0; i < all->user_cnt; i++)
		if (all->users[i]->uid != geteuid())
			all->own.uid = 0;
	initial = &all->own;
}

struct users *users_load(const char *path, bool uses_socket, char *ret_why, size_t why_len)
{
	struct users *all = calloc(1, sizeof(*all));
	FILE *f = all ? fopen(path, "re") : NULL;
	const char *why = NULL;
	unsigned number = 0;
	char *line = NULL;
	size_t cap = 0;

	if (!f || !get_own(&all->own)) {
		snprintf(ret_why, why_len, "%s: %s", path, strerror(errno));
		if (f)
			fclose(f);
		users_free(all);
		return NULL;
	}
	all->own.is_named = uses_socket;
	while (!why && getline(&line, &cap, f) > 0) {
		/* Skip the byte order mark that some editors write. */
		bool has_bom = !number++ && !strncmp(line, "\xef\xbb\xbf", 3);

		why = take_line(all, has_bom ? line + 3 : line);
	}
	if (why)
		snprintf(ret_why, why_len, "%s: line %u: %s", path, number, why);
	else if (ferror(f) || !all->token_cnt)
		snprintf(ret_why, why_len, "%s: %s", path, why = "the file contains no tokens");
	free(line);
	fclose(f);
	if (why) {
		users_free(all);
		return NULL;
	}
	if (uses_socket)
		set_initial(all);
	return all;
}

void users_free(struct users *all)
{
	if (!all)
		return;
	for (unsigned i = 0; i < all->token_cnt; i++)
		free(all->tokens[i].text);
	for (unsigned i = 0; i < all->user_cnt; i++)
		user_free(all->users[i]);
	if (initial == &all->own)
		initial = NULL;
	free(all->own.groups);
	free(all);
}

static bool is_equal(const char *a, const char *b, size_t len)
{
	volatile unsigned char differ = 0;

	for (size_t i = 0; i < len; i++)
		differ |= (unsigned char)(a[i] ^ b[i]);
	return !differ;
}

const struct user *users_find(const struct users *all, const char *token, size_t len)
{
	const struct user *found = NULL;

	for (unsigned i = 0; i < all->token_cnt; i++)
		if (strlen(all->tokens[i].text) == len && is_equal(all->tokens[i].text, token, len))
			found = all->tokens[i].user;
	return found;
}

/* ---- Switching credentials ---- */

const struct user *users_own(const struct users *all)
{
	return &all->own;
}

const struct user *user_named(void)
{
	const struct user *u = entered ? entered : initial;

	/* Root's token may have other groups than the process. */
	return u && (u->uid != geteuid() || (!u->uid && u->name)) ? u : NULL;
}

/* Uses raw system calls, because the C library's wrappers change every thread of the process.
 * setfsuid() returns only the previous value, so a second call checks that the first took
 * effect. */
bool user_enter(const struct user *u)
{
	bool is_other = u->uid != geteuid() || !geteuid();

	if (u->is_named) {
		entered = u;
		return true;
	}
	if (is_other && syscall(SYS_setgroups, u->group_cnt, u->groups))
		return false;
	syscall(SYS_setfsgid, u->gid);
	syscall(SYS_setfsuid, u->uid);
	return syscall(SYS_setfsgid, -1) == (long)u->gid &&
	       syscall(SYS_setfsuid, -1) == (long)u->uid;
}
