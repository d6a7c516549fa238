/*
 * Tells whether the start of a line can still become a valid line.
 */
#ifndef TOPICFS_BASE_LINE_START_H
#define TOPICFS_BASE_LINE_START_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "lib/base/word.h"

/* Each piece of a line repeats the check, so callers check only this many bytes. */
#define LINE_START_MAX 1024U

/* A parser, and the means to complete its lines. For every valid start, the rest of some word and
 * some ending must give a valid line. Both lists separate their items with '|'. */
struct line_grammar {
	/* Changes nothing. Only -EINVAL means that the line is invalid. */
	int (*parse)(void *ctx, struct word line, char ret_message[SENTENCE_MAX]);
	void *ctx;
	struct buf words;
	const char *endings;
	bool has_numbers; /* no digit continues the value in NAME=0 */
};

/* Tries the completions on the parser, and frees the words. Fails with -EINVAL and the parser's
 * message about the start, or with -ENOMEM. */
MUST_CHECK int line_start_check(struct line_grammar *g, struct word start,
				char ret_message[SENTENCE_MAX]);

/* The same for a usage such as "seek TOPIC PARTITION|all [wait=N]". Capitals stand for any text,
 * but PARTITION, OFFSET and ID only for numbers. A word with "..." can be repeated. */
bool line_start_fits(struct word start, const char *usage);

#endif
