/*
 * A client that has not logged in acts as its gateway's user, but must not reach that user's files
 * or become that user elsewhere. The gateway therefore starts the client's writes to a link's
 * config and to cluster/users with a marker. Older brokers ignore it as a comment.
 */
#ifndef TOPICFS_BASE_ANONYMOUS_H
#define TOPICFS_BASE_ANONYMOUS_H

#include "lib/base/word.h"

#include <string.h>

#define ANONYMOUS_LINE "# written for a client without a login\n"

static inline bool is_anonymous_write(struct word text)
{
	return text.len >= strlen(ANONYMOUS_LINE) &&
	       !memcmp(text.text, ANONYMOUS_LINE, strlen(ANONYMOUS_LINE));
}

#endif
