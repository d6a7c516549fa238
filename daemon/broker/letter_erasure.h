/* Extends the erasure of a key to the dead letters that were made from its records. */
#ifndef TOPICFS_DAEMON_BROKER_LETTER_ERASURE_H
#define TOPICFS_DAEMON_BROKER_LETTER_ERASURE_H

#include "daemon/core/host.h"

struct broker;

/* Call when the key's records before `end` are hidden in t. Returns 0 if there is no dead-letter
 * topic, or -EINPROGRESS, after which the token is completed when the dead letters are hidden. */
MUST_CHECK int letter_erasure_begin(struct broker *b, const struct be_topic *t, struct word key,
				    int64_t end, uint32_t uid, struct completion *token);
/* Drops the unfinished ones without completing their tokens. */
void letter_erasures_free(struct broker *b);

#endif
