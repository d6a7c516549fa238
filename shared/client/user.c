#include "shared/client/user.h"

#include "lib/base/identity.h"
#include "lib/base/log.h"
#include "lib/base/word_parse.h"
#include "lib/io/bundle.h"
#include "shared/client/getent.h"

#include <errno.h>
#include <grp.h>
#include <pthread.h>
#include <pwd.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct token {
	char *text; /* owned */
	const struct user *user;
	uint64_t id;
};

struct tokens {
	struct token v[USER_TOKENS_MAX];
	unsigned cnt;
};

struct users {
	pthread_rwlock_t lock; /* guards `tokens` */
	struct tokens *tokens; /* owned */
	uint64_t last_id;
	/* Owned. Connections point to users, so one whose tokens are removed stays in the list. */
	struct user *first;
	struct user own; /* the process's credentials at startup */
};

/* The user that this thread has entered, and the one of a thread that has not. */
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

/* Parses a decimal ID that ends the text or is followed by `separator`, and moves past both. */
static bool take_id(const char **text, char separator, uint32_t *ret)
{
	size_t len = strspn(*text, "0123456789");
	unsigned long long id = len && len <= 10 ? strtoull(*text, NULL, 10) : UINT32_MAX;
	bool has_more = (*text)[len];

	*ret = (uint32_t)id;
	if (id >= UINT32_MAX || (has_more && ((*text)[len] != separator || !(*text)[len + 1])))
		return false;
	*text += len + has_more;
	return true;
}

static bool get_account(struct user *u, const struct passwd *entry)
{
	gid_t first;

	u->uid = entry->pw_uid;
	u->gid = entry->pw_gid;
	/* The first call only gets the number of groups. */
	getgrouplist(entry->pw_name, u->gid, &first, &u->group_cnt);
	u->groups = calloc((size_t)u->group_cnt + 1, sizeof(*u->groups));
	return u->groups && getgrouplist(entry->pw_name, u->gid, u->groups, &u->group_cnt) >= 0;
}

/* UID[:GID[,GID]...] */
static bool get_numeric(struct user *u, const char *text)
{
	const struct passwd *entry;

	if (!take_id(&text, ':', &u->uid))
		return false;
	entry = *text ? NULL : getpwuid(u->uid);
	if (entry)
		return get_account(u, entry);
	u->groups = calloc(strlen(text) / 2 + 1, sizeof(*u->groups));
	if (!u->groups)
		return false;
	u->groups[0] = u->uid;
	while (*text)
		if (u->group_cnt == USER_GROUPS_MAX ||
		    !take_id(&text, ',', &u->groups[u->group_cnt++]))
			return false;
	u->group_cnt = MAX(u->group_cnt, 1);
	u->gid = u->groups[0];
	return true;
}

/* Makes every deny rule for a group apply to the user. */
static bool add_unknown_groups(struct user *u)
{
	gid_t *groups = reallocarray(u->groups, (size_t)u->group_cnt + 1, sizeof(*groups));

	if (!groups)
		return false;
	u->groups = groups;
	u->groups[u->group_cnt++] = IDENTITY_GROUPS_UNKNOWN;
	LOG_AT(LOG_WARN, u->name, 0,
	       "getent cannot list this user's groups, so every deny rule for a group applies; "
	       "install getent, or write UID:GID,... in the token file");
	return true;
}

static bool resolve(struct user *u, const char *text)
{
	int r = !strchr(text, ':') && bundle_misses_accounts() ? getent_user(text, u) : -ENOENT;
	const struct passwd *entry;

	if (!r)
		return true;
	entry = getpwnam(text);
	return (entry ? get_account(u, entry) : get_numeric(u, text)) &&
	       (r == -ENOENT || add_unknown_groups(u));
}

static struct user *user_new(const char *text)
{
	struct user *u = calloc(1, sizeof(*u));

	if (!u)
		return NULL;
	u->name = strndup(text, strcspn(text, ":"));
	if (u->name && resolve(u, text))
		return u;
	user_free(u);
	return NULL;
}

static bool is_same_user(const struct user *a, const struct user *b)
{
	return a->uid == b->uid && a->gid == b->gid && a->group_cnt == b->group_cnt &&
	       !strcmp(a->name, b->name) &&
	       !memcmp(a->groups, b->groups, (size_t)a->group_cnt * sizeof(*a->groups));
}

static const struct user *get_user(struct users *all, const char *text)
{
	struct user *u = user_new(text);

	if (!u)
		return NULL;
	for (const struct user *known = all->first; known; known = known->next) {
		if (is_same_user(known, u)) {
			user_free(u);
			return known;
		}
	}
	u->next = all->first;
	all->first = u;
	return u;
}

static uint64_t get_id(struct users *all, const char *text, const struct user *u)
{
	for (unsigned i = 0; i < all->tokens->cnt; i++)
		if (all->tokens->v[i].user == u && !strcmp(all->tokens->v[i].text, text))
			return all->tokens->v[i].id;
	return ++all->last_id;
}

/* Parses one line. Returns an error message, or NULL on success. */
static const char *take_line(struct users *all, struct tokens *t, char *line)
{
	static const char whitespace[] = " \t\r\n";
	char *rest, *token = strtok_r(line, whitespace, &rest);
	char *name = token ? strtok_r(NULL, whitespace, &rest) : NULL;
	const struct user *u;

	if (!token || *token == '#')
		return NULL;
	if (!name || strtok_r(NULL, whitespace, &rest))
		return "expected `TOKEN USER`";
	if (t->cnt == USER_TOKENS_MAX)
		return "too many tokens";
	if (strlen(token) > USER_TOKEN_LEN_MAX)
		return "the token is too long";
	for (unsigned i = 0; i < t->cnt; i++)
		if (!strcmp(t->v[i].text, token))
			return "duplicate token";
	u = get_user(all, name);
	if (!u)
		return "no such user on this system; expected TOKEN USER or TOKEN UID[:GID,...]";
	t->v[t->cnt] = (struct token){ strdup(token), u, get_id(all, token, u) };
	return t->v[t->cnt++].text ? NULL : "out of memory";
}

static void tokens_free(struct tokens *t)
{
	for (unsigned i = 0; t && i < t->cnt; i++)
		free(t->v[i].text);
	free(t);
}

static bool get_own(struct user *own)
{
	*own = (struct user){ .uid = geteuid(), .gid = getegid(), .group_cnt = getgroups(0, NULL) };
	if (own->group_cnt < 0)
		return false;
	// NOLINTNEXTLINE(clang-analyzer-optin.taint.TaintedAlloc): the kernel limits the groups.
	own->groups = calloc((size_t)own->group_cnt + 1, sizeof(*own->groups));
	return own->groups && getgroups(own->group_cnt, own->groups) == own->group_cnt;
}

struct users *users_new(void)
{
	struct users *all = calloc(1, sizeof(*all));

	if (!all)
		return NULL;
	pthread_rwlock_init(&all->lock, NULL);
	all->tokens = calloc(1, sizeof(*all->tokens));
	if (!all->tokens || !get_own(&all->own)) {
		users_free(all);
		return NULL;
	}
	initial = &all->own;
	return all;
}

/* A gateway that acts as other users opens some files on their behalf, and names root for those. */
void users_allow_others(struct users *all)
{
	if (all->own.uid)
		__atomic_store_n(&all->own.uid, 0, __ATOMIC_RELAXED);
}

static void publish(struct users *all, struct tokens *t)
{
	for (unsigned i = 0; i < t->cnt; i++)
		if (t->v[i].user->uid != geteuid())
			users_allow_others(all);
	pthread_rwlock_wrlock(&all->lock);
	tokens_free(all->tokens);
	all->tokens = t;
	pthread_rwlock_unlock(&all->lock);
}

bool users_set(struct users *all, const struct buf *file, bool may_be_empty, char *ret_why,
	       size_t why_len)
{
	struct tokens *t = calloc(1, sizeof(*t));
	char *text = strndup(file->len ? (const char *)file->data : "", file->len), *rest = text;
	const char *why = t && text ? NULL : "out of memory";
	unsigned number = 0;
	bool is_good;

	if (!why && strlen(text) != file->len)
		why = "the file contains NUL bytes; save it as UTF-8";
	if (!why)
		rest = (char *)word_skip_bom(word_of(text)).text;
	for (; !why && rest; number++)
		why = take_line(all, t, strsep(&rest, "\n"));
	free(text);
	is_good = !why && (t->cnt || may_be_empty);
	if (why && number)
		snprintf(ret_why, why_len, "line %u: %s", number, why);
	else
		snprintf(ret_why, why_len, "%s", why ? why : "the file contains no tokens");
	if (is_good)
		publish(all, t);
	else
		tokens_free(t);
	return is_good;
}

void users_free(struct users *all)
{
	if (!all)
		return;
	tokens_free(all->tokens);
	for (struct user *u = all->first, *next; u; u = next) {
		next = u->next;
		user_free(u);
	}
	if (initial == &all->own)
		initial = NULL;
	pthread_rwlock_destroy(&all->lock);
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

const struct user *users_find(struct users *all, const char *token, size_t len, uint64_t *ret_id)
{
	const struct user *found = NULL;

	pthread_rwlock_rdlock(&all->lock);
	for (unsigned i = 0; i < all->tokens->cnt; i++) {
		const struct token *t = &all->tokens->v[i];

		if (strlen(t->text) == len && is_equal(t->text, token, len)) {
			found = t->user;
			*ret_id = t->id;
		}
	}
	pthread_rwlock_unlock(&all->lock);
	return found;
}

bool users_has_token(struct users *all, uint64_t id)
{
	bool is_found = false;

	pthread_rwlock_rdlock(&all->lock);
	for (unsigned i = 0; !is_found && i < all->tokens->cnt; i++)
		is_found = all->tokens->v[i].id == id;
	pthread_rwlock_unlock(&all->lock);
	return is_found;
}

bool users_get_token(struct users *all, const char *name, unsigned idx,
		     char ret[USER_TOKEN_LEN_MAX + 1])
{
	unsigned cnt = 0;

	pthread_rwlock_rdlock(&all->lock);
	for (unsigned i = 0; i < all->tokens->cnt; i++)
		if (!strcmp(all->tokens->v[i].user->name, name) && cnt++ == idx)
			snprintf(ret, USER_TOKEN_LEN_MAX + 1, "%s", all->tokens->v[i].text);
	pthread_rwlock_unlock(&all->lock);
	return idx < cnt;
}

/* ---- The user of a thread ---- */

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

uint32_t user_entered_uid(void)
{
	return entered ? entered->uid : 0;
}

void user_enter(const struct user *u)
{
	entered = u;
}
