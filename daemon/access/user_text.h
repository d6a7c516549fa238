/*
 * The lines of cluster/users:
 *
 *   NAME [uid=N] [gid=N] [groups=N,...] [credentials=CREDENTIAL,...] [password=SECRET]
 *        [password.next=SECRET] [token[.LABEL]=SECRET]...
 *   remove NAME [CREDENTIAL]...
 *
 * A secret that starts with '"' ends at the next '"' that has no backslash. Any word of a malformed
 * line may be part of a secret, so error messages quote nothing.
 */
#ifndef TOPICFS_DAEMON_ACCESS_USER_TEXT_H
#define TOPICFS_DAEMON_ACCESS_USER_TEXT_H

#include "raft/metadata/access/users.h"

#define USER_SECRET_MAX 512U
/* A token's hash has no salt, so the token must be too long to guess. */
#define USER_TOKEN_MIN 16U

struct user_secret {
	size_t len; /* 0: none */
	char text[USER_SECRET_MAX];
};

/* The labels borrow from the line. */
struct user_line {
	struct user_change put; /* USER_PUT */
	/* USER_RETAIN with the value of credentials=, or with the credentials of a removal. */
	struct user_change list;
	bool has_list;
	bool removes_password; /* the removal names `password`, which is either mechanism */
	struct user_secret password, next_password;
	uint32_t token_cnt;
	struct {
		struct word label;
		struct user_secret secret;
	} tokens[ACCESS_USER_TOKENS_MAX];
};

/* The line has no leading `remove`. Fails with -EINVAL. */
MUST_CHECK int user_line_parse(struct word line, bool is_removal, struct user_line *ret,
			       char ret_message[SENTENCE_MAX]);
/* Appends the user's line. Writing it back changes nothing. */
void user_line_print(const struct access_user *u, struct buf *out);

#endif
