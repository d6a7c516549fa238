/* Converts a link's status file (docs/reference/mirrors.md) to JSON. */
#ifndef TOPICFS_HTTP_LINK_STATUS_H
#define TOPICFS_HTTP_LINK_STATUS_H

#include "lib/base/buf.h"

/* Appends the fields of the link's own line and the totals of its partitions, without braces. */
void link_status_put_summary(const struct buf *status, struct buf *out);
/* Appends an array with an object for each partition, or for those of one topic if it is given. */
void link_status_put_partitions(const struct buf *status, const char *topic, struct buf *out);

#endif
