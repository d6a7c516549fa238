/*
 * ONLY FOR AN UPGRADE FROM 0.4.0, whose Kafka gateways administer share groups through this file,
 * as does daemon/kafka/share/old_coordinator.h. When WIRE_OLDEST reaches SINCE_SHARE_ITEMS, delete
 * all of this module but the label, which is also a stored record. Delete with it NODE_GROUP_KAFKA,
 * BE_GROUP_KAFKA, BE_TEXT_GROUP_KAFKA_OFFSETS, permission_check_group_change() and
 * coord_write_kafka().
 *
 * The binary format of the unlisted file groups/G/kafka-offsets. Numbers are little-endian. str8
 * and str16 are a length of one or two bytes, followed by the bytes.
 *
 * A write is one change, which is applied as a whole or not at all:
 *
 *   DELETE  u8 kind, then entries: str8 topic, 16 unused, u32 partition, 12 unused, str16 unused
 *   LABEL   u8 kind, then a label: u8 is_consumer, str16 protocol type, str16 group ID
 *
 * A read returns a report, which only shows whether the group is unused. It is a sequence of items,
 * each of which starts with a u8 tag:
 *
 *   HEAD    str8 state, which is "Empty" for an unused group, two str8 unused, u64 unused
 *   TOPIC   str8 name, 17 unused
 *
 * Only release 0.4.0 sends items after HEAD, and any other item than TOPIC means that the group is
 * in use. Decoded values borrow from the input.
 */
#ifndef TOPICFS_PROTOCOL_GROUP_FILE_H
#define TOPICFS_PROTOCOL_GROUP_FILE_H

#include "lib/base/assert.h"
#include "lib/base/buf.h"
#include "lib/base/word.h"

#define GROUP_FILE_OFFSETS "kafka-offsets"

/* ---- Changes ---- */

/* DELETE fails with ESRCH for an unknown topic or partition, with EKEYREJECTED if an ACL denies
 * reading the topic, and with EBUSY if a member subscribes to the topic. */
enum group_file_change { GROUP_CHANGE_DELETE = 2, GROUP_CHANGE_LABEL };

struct group_entry {
	struct word topic;
	uint32_t partition;
};

/* What Kafka clients see of a group even while it has no members. */
struct group_label {
	bool is_consumer;	   /* group.protocol=consumer */
	struct word protocol_type; /* empty if clients have only committed offsets */
	struct word id;		   /* the group ID, if it differs from the name in the mount */
};

void group_entry_put(const struct group_entry *e, struct buf *out);
void group_label_put(const struct group_label *l, struct buf *out);
/* These two return c->err. */
int group_entry_get(struct cursor *c, struct group_entry *ret);
int group_label_get(struct cursor *c, struct group_label *ret);

/* ---- Reports ---- */

/* A group is unused if it has no members, no label and no offsets. */
void report_put(bool is_unused, struct buf *out);
bool report_is_unused(const void *data, size_t len);

#endif
