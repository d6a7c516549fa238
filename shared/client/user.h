/*
 * Token authentication. Each token maps to a system user. A thread's connections to the broker name
 * the user that it serves, and the broker checks that user's permissions. It also decides whether
 * the gateway may act as another user.
 *
 * Each line of the token file is `TOKEN USER` or `TOKEN UID[:GID,...]`, and '#' starts a comment.
 */
#ifndef TOPICFS_CLIENT_USER_H
#define TOPICFS_CLIENT_USER_H

#include "lib/base/buf.h"

#include <stddef.h>
#include <sys/types.h>

/* Maximum number of tokens. Every authentication compares against all of them. */
#define USER_TOKENS_MAX 1024U
#define USER_TOKEN_LEN_MAX 512U
/* The groups that a line can list. */
#define USER_GROUPS_MAX 64

struct user {
	const char *name; /* owned */
	uid_t uid;
	gid_t gid;
	gid_t *groups; /* owned */
	int group_cnt;
	struct user *next; /* private */
};

struct users;

/* Returns NULL if there is no memory. */
struct users *users_new(void);
/* Replaces the tokens with those in the text of a token file. One thread at a time may call it. On
 * failure the tokens stay, and ret_why has an error message. */
MUST_CHECK bool users_set(struct users *u, const struct buf *file, bool may_be_empty, char *ret_why,
			  size_t why_len);
/* Accepts NULL. */
void users_free(struct users *u);
/* Returns the token's user, or NULL if the token is unknown. Takes the same time for all tokens of
 * the same length. The user stays valid until users_free(). */
const struct user *users_find(struct users *u, const char *token, size_t len, uint64_t *ret_id);
/* Whether the token with that ID is still in the file, with the same user. No ID is 0. */
bool users_has_token(struct users *u, uint64_t id);
/* Copies one of a user's tokens. Returns false if idx is past the last one. */
bool users_get_token(struct users *u, const char *name, unsigned idx,
		     char ret[USER_TOKEN_LEN_MAX + 1]);
/* Declares that the gateway acts as other users, whatever the token file contains. */
void users_allow_others(struct users *u);

/* The process's own user, for operations that need no token. */
const struct user *users_own(const struct users *u);

/* Makes the calling thread, and no other, act as the user. */
void user_enter(const struct user *u);
/* The user that this thread's connections to the socket must name, or NULL if the thread acts as
 * the process. */
const struct user *user_named(void);
/* The uid that this thread has last entered, or 0. */
uint32_t user_entered_uid(void);

#endif
