/* Maps the mount's errnos to Kafka's error codes. */
#ifndef TOPICFS_KAFKA_ERROR_H
#define TOPICFS_KAFKA_ERROR_H

#include "lib/protocol/error.h"

/* For a call on a group whose errno has no more specific meaning. Clients retry after
 * COORDINATOR_NOT_AVAILABLE and draw no conclusion about the outcome. */
int error_of_group(int err);

#endif
