/* Asks the broker for topic IDs, so that they match its Metadata responses. */
#ifndef TOPICFS_KAFKA_TOPIC_ID_H
#define TOPICFS_KAFKA_TOPIC_ID_H

#include "gateway/kafka/call.h"

#define TOPIC_ID_LEN 16U

/* names has one topic per line. Appends the ID of each, or zeros if the broker reports none.
 * Blocks. Returns false if the broker cannot be asked. */
MUST_CHECK bool topic_ids_find(const struct client *c, const struct buf *names, struct buf *ret);

#endif
