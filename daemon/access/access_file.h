/* The files cluster/users, cluster/acls and cluster/quotas, and the command that changes them. */
#ifndef TOPICFS_DAEMON_ACCESS_ACCESS_FILE_H
#define TOPICFS_DAEMON_ACCESS_ACCESS_FILE_H

#include "daemon/access/accounts.h"
#include "daemon/core/host.h"
#include "raft/metadata/access/access.h"
#include "shared/backend/backend_access.h"

/* The longest command. It bounds the time for which applying it occupies the broker. */
#define ACCESS_COMMAND_MAX (4U * 1024U * 1024U)

/* The changes of one command. Zero it and set the first two fields. */
struct access_draft {
	struct host *host;
	uint32_t uid; /* of the user who makes the changes */
	struct buf changes[ACCESS_TABLE_CNT];
	struct accounts accounts;
	uint64_t revision;     /* as in struct metadata_cmd */
	bool is_anonymous;     /* the changes come from a client that has not logged in */
	bool protects_users;   /* see user_draft_add() */
	bool is_trial;	       /* the lines are only checked */
	unsigned password_cnt; /* passwords from which keys were derived */
};

struct access_file {
	/* Adds the changes of one line to the draft. The line is not empty, and has no surrounding
	 * whitespace and no leading `remove`. */
	int (*parse)(struct access_draft *d, struct word line, bool is_removal,
		     char ret_message[SENTENCE_MAX]);
	void (*print)(const struct access *a, struct buf *out);
	const char *words, *endings; /* see struct line_grammar */
};

extern const struct access_file user_file, acl_file;

/*
 * If `name` is not a user but is an account in /etc/passwd, adds that account as a user without
 * credentials. The change does nothing if the name or the uid is in use when it is applied. Only
 * root adds an account with uid 0, and only root or the broker's user adds one with the broker's
 * uid. An error stays in the draft, and access_propose() returns it.
 */
void access_adopt_account(struct access_draft *d, const char *name);

struct acl_rule;
/* Adds or removes a valid rule. */
void acl_draft(struct access_draft *d, const struct acl_rule *rule, bool is_removal);

/* Proposes the draft as one command, like host_propose(). Returns 0 if the draft is empty. The
 * caller has checked the user's permissions. */
MUST_CHECK int access_propose(const struct access_draft *d, struct completion *token,
			      struct be_why *why);
void access_draft_fini(struct access_draft *d);

#endif
