/*
 * The pattern by which a member subscribes: a regular expression as Perl and Java have them (man
 * pcre2pattern) that has to match the whole name of a topic.
 *
 * It comes from whoever may join, and is compiled and run by the one thread of the broker, so that
 * a match ends after PATTERN_STEPS_MAX steps of the engine: a few hundred microseconds. What has
 * not matched by then does not. Groups are not captured, unless by a name.
 */
#ifndef TOPICFS_GROUPS_PATTERN_H
#define TOPICFS_GROUPS_PATTERN_H

#include "lib/base/limits.h"
#include "lib/base/sentence.h"

#include <stddef.h>

/* A pattern that does not go back takes one for each byte of a name and each of its branches. */
#define PATTERN_STEPS_MAX 10000U
/* Groups within groups. */
#define PATTERN_DEPTH_MAX 32U

struct pattern;

/*
 * 0: the caller ends it with pattern_free(). -EINVAL with a sentence: no such expression, or one
 * that is longer than GROUP_PATTERN_MAX or too large. -ENOMEM.
 */
MUST_CHECK int pattern_compile(const char *text, struct pattern **ret,
			       char ret_sentence[SENTENCE_MAX]);
/* NULL is none. */
void pattern_free(struct pattern *p);
/* Takes no memory. */
bool pattern_is_match(const struct pattern *p, const char *name);

/*
 * Compiles a pattern of a JSON Schema: an ECMA-262 expression in UTF-8 that can match anywhere in a
 * text. Fails with -EINVAL and an error message, or with -ENOMEM.
 */
MUST_CHECK int pattern_compile_search(const char *text, size_t len, struct pattern **ret,
				      char ret_sentence[SENTENCE_MAX]);
/* The size of the pattern as it was written, after compilation. Repeated groups are expanded. */
size_t pattern_size(const struct pattern *p);
/* The work that one value may spend on patterns alone, in steps of about five nanoseconds. */
#define PATTERN_WORK 3000000ULL
/* Searches valid UTF-8 and subtracts the cost from *work. Returns 1 for a match, 0 for none, and
 * -E2BIG if *work does not suffice. */
MUST_CHECK int pattern_search(const struct pattern *p, const char *text, size_t len,
			      uint64_t *work);

#endif
