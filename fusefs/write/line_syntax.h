/*
 * Guesses whether text without a newline is a whole command of a control file (held_line.h). The
 * file's own parser still decides whether a command is valid.
 */
#ifndef TOPICFS_FUSEFS_LINE_SYNTAX_H
#define TOPICFS_FUSEFS_LINE_SYNTAX_H

#include "base/word.h"

enum line_syntax {
	LINE_NONE,     /* the file holds no lines */
	LINE_RECORD,   /* an append at an expected offset */
	LINE_RULE,     /* users, acls and quotas */
	LINE_SETTING,  /* NAME=VALUE */
	LINE_OPTIONS,  /* join and receive */
	LINE_POSITION, /* TOPIC PARTITION OFFSET [TEXT] */
	LINE_OFFSET,   /* OFFSET [TEXT] */
	LINE_SEEK,
	LINE_ACK,
	LINE_CLUSTER,
	LINE_LINK,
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

#endif
