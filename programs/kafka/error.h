/* Maps the mount's errnos to Kafka's error codes. */
#ifndef TOPICFS_KAFKA_ERROR_H
#define TOPICFS_KAFKA_ERROR_H

#include "lib/protocol/error.h"

/* In the three functions below, err is an errno of either sign, or 0 if nothing is mounted. */

/* For a call that cannot have changed anything: an open, a read, a stat. */
int error_of(int err);
/* For a call that changes something: a write, a mkdir, a rmdir. Unless refusal_outcome() says that
 * it was not done, the result is REQUEST_TIMED_OUT, which clients treat as "possibly stored". They
 * treat NOT_LEADER and KAFKA_STORAGE as "not stored". */
int error_of_change(int err);
/* For a call on a group whose errno has no more specific meaning. Clients retry after
 * COORDINATOR_NOT_AVAILABLE and draw no conclusion about the outcome. */
int error_of_group(int err);

#endif
