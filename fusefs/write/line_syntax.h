/*
 * Guesses whether text without a newline is a whole command (held_line.h). Only the files of groups
 * and transactions need a guess, because programs keep them open and omit the newline. The file's
 * own parser still decides whether a command is valid.
 */
#ifndef TOPICFS_FUSEFS_LINE_SYNTAX_H
#define TOPICFS_FUSEFS_LINE_SYNTAX_H

#include "fusefs/fs.h"

enum line_syntax {
	LINE_NONE,     /* the file holds no lines */
	LINE_RULE,     /* users, acls and quotas */
	LINE_COMMAND,  /* every config, cluster/control and a link's control */
	LINE_OPTIONS,  /* join and receive */
	LINE_POSITION, /* TOPIC PARTITION OFFSET [TEXT] */
	LINE_OFFSET,   /* OFFSET [TEXT] */
	LINE_SEEK,
	LINE_ACK,
	LINE_TRANSACTION,
};

/* Looks only at the first line. */
bool line_is_blank(struct word line);
/* Whether more text should follow. An unknown verb is not incomplete, so its write fails. */
bool line_is_incomplete(enum line_syntax syntax, struct word line);
/* Whether the data starts with a verb of that file and a space. */
bool line_starts_with_verb(enum line_syntax syntax, struct word data);
/* Whether `held` is a whole command after all, because `next` starts with another one. */
bool line_is_followed(enum line_syntax syntax, struct word held, struct word next);

/* Fails with -EINVAL and why if no further bytes can make the line valid, or with -ENOMEM. */
MUST_CHECK int line_check_start(struct fs *fs, enum node_kind kind, struct word start,
				struct be_why *why);

#endif
