/* What Kafka's error codes mean for a link. */
#ifndef TOPICFS_MIRROR_SOURCE_EXPLAIN_H
#define TOPICFS_MIRROR_SOURCE_EXPLAIN_H

#include "lib/base/sentence.h"
#include "lib/base/word.h"

/* Whether the same request can succeed later without anyone's help. */
bool explain_is_transient(int error);
/* Writes one line about the error. `name` is the topic or group, and `operation` is the permission
 * that the request needs. */
void explain_error(int error, struct word name, const char *operation, char ret[SENTENCE_MAX]);

#endif
