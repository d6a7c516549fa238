/*
 * The `filter` parameter: a condition on a message, in the form that message.h returns to clients.
 *
 *	filter    = all { "or" all }
 *	all       = term { "and" term }
 *	term      = "not" term | "(" filter ")" | STRING | path "exists" | path operator LITERAL
 *	path      = field { "." NAME | "[" STRING "]" | "[" INDEX "]" | "[*]" }
 *	operator  = "=" | "==" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
 *
 * Strings and literals are JSON. There are no patterns and no loops, and the numbers of terms and
 * steps are bounded, so the time to match a message is linear in its size.
 */
#ifndef TOPICFS_HTTP_FILTER_H
#define TOPICFS_HTTP_FILTER_H

#include "shared/client/refusal.h"

struct filter;

/* Returns NULL with the error in *r. The error names the position in the text. */
struct filter *filter_new(const char *text, struct refusal *r);
void filter_free(struct filter *f);
/* Returns 1 if the message matches, 0 if it does not, or -ENOMEM. A NULL filter matches all
 * messages. */
MUST_CHECK int filter_match(const struct filter *f, const void *message, size_t len);

#endif
