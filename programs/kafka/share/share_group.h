/* The queue that stores a share group. */
#ifndef TOPICFS_KAFKA_SHARE_GROUP_H
#define TOPICFS_KAFKA_SHARE_GROUP_H

#include "lib/protocol/group_settings.h"
#include "programs/kafka/call.h"

/* A group in a request. */
struct group_ref {
	struct word id;
	char name[TOPIC_TEXT_LEN]; /* in the mount; empty if the ID is invalid */
};

void in_group(struct call *q, struct group_ref *ret);

/* The functions below return a Kafka error code, with the reason in *r. The code is
 * GROUP_ID_NOT_FOUND if the group is missing or is not a queue. */

/* Appends the queue's `config`, unless ret_config is NULL. */
int share_group_read(const struct call *q, const char *group, struct buf *ret_config,
		     struct refusal *r);

/* Writes an error code and its message, which is null if there is none. */
void out_share_error(struct call *q, int error, const struct refusal *r);

#endif
