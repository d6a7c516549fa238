/* Rewrites a text that matches a regular expression. Any thread may apply a rewrite. */
#ifndef TOPICFS_GATEWAY_SECURITY_REWRITE_H
#define TOPICFS_GATEWAY_SECURITY_REWRITE_H

#include "lib/base/sentence.h"
#include "lib/base/word.h"

struct rewrite;

/* In the replacement, $N is a group, and a backslash takes the next character literally. Fails with
 * -EINVAL and a message, or with -ENOMEM. */
MUST_CHECK int rewrite_new(struct word pattern, struct word replacement, struct rewrite **ret,
			   char ret_message[SENTENCE_MAX]);
/* Accepts NULL. */
void rewrite_free(struct rewrite *r);
/* Returns 1 if the whole text matches, and stores the result with a NUL after it. Returns 0 if it
 * does not match, and -E2BIG if the match or the result exceeds a limit. */
MUST_CHECK int rewrite_apply(const struct rewrite *r, struct word text, char *ret, size_t len);

#endif
