/*
 * Whom a request acts for: the user of the system that its token stands for. The mount's
 * mode bits are the only rules there are, so a thread takes on that user's rights on file systems
 * (uid, gid, groups) and the kernel and the broker decide.
 *
 * The file of tokens has lines `TOKEN USER`; '#' begins a comment. It is read once.
 */
#ifndef TOPICFS_CLIENT_USER_H
#define TOPICFS_CLIENT_USER_H

#include "base/assert.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Lines of --tokens. Whoever asks is compared with all of them. */
#define USER_TOKENS_MAX 1024U
#define USER_TOKEN_LEN_MAX 512U

struct user {
	const char *name; /* owned */
	uid_t uid;
	gid_t gid;
	gid_t *groups; /* owned */
	int group_cnt;
};

struct users;

/* NULL with a sentence in ret_why. */
struct users *users_load(const char *path, char *ret_why, size_t why_len);
/* Takes NULL. */
void users_free(struct users *u);
/* Whom this token stands for, NULL: nobody. Takes the same time for each token of a length. */
const struct user *users_find(const struct users *u, const char *token, size_t len);

/* The process itself: for what needs no token. */
const struct user *users_own(const struct users *u);

/* From now on this thread acts with this user's rights on file systems; others are not concerned.
 * False where the kernel refuses it. */
MUST_CHECK bool user_enter(const struct user *u);

#endif
