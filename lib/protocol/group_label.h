/*
 * What Kafka clients see of a group even while it has no members. It is stored with the group:
 *
 *   u8 is_consumer, le16 length, protocol type, le16 length, group ID
 */
#ifndef TOPICFS_PROTOCOL_GROUP_LABEL_H
#define TOPICFS_PROTOCOL_GROUP_LABEL_H

#include "lib/base/buf.h"
#include "lib/base/word.h"

struct group_label {
	bool is_consumer;	   /* group.protocol=consumer */
	struct word protocol_type; /* empty if clients have only committed offsets */
	struct word id;		   /* the group ID, if it differs from the name in the mount */
};

void group_label_put(const struct group_label *l, struct buf *out);
/* Returns c->err. The words borrow from the input. */
int group_label_get(struct cursor *c, struct group_label *ret);

#endif
