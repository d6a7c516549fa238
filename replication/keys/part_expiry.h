/* key.ttl.ms: appends a tombstone for each key that has had no record for that long. */
#ifndef TOPICFS_REPLICATION_PART_EXPIRY_H
#define TOPICFS_REPLICATION_PART_EXPIRY_H

#include "replication/part.h"

/* Call after the log was opened, the view's end has risen, or the setting has changed. */
void part_expiry_wake(struct be_partition *p);
void part_expiry_free(struct be_partition *p);

#endif
