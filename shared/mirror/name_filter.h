/* A comma-separated list of regular expressions, each of which must match a whole name. */
#ifndef TOPICFS_MIRROR_NAME_FILTER_H
#define TOPICFS_MIRROR_NAME_FILTER_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "lib/base/word.h"

/* A zeroed filter matches nothing. */
struct name_filter {
	struct buf patterns; /* owned pointers */
};

/* Fails with -EINVAL and a message, or with -ENOMEM. Call name_filter_fini() in any case. */
MUST_CHECK int name_filter_init(struct name_filter *f, struct word list,
				char ret_message[SENTENCE_MAX]);
void name_filter_fini(struct name_filter *f);
bool name_filter_matches(const struct name_filter *f, const char *name);
/* Takes the next item of such a list, without the whitespace around it. A comma inside brackets,
 * braces or parentheses does not end an item. Returns false at the end. */
bool name_filter_next(struct word *list, struct word *ret);

#endif
