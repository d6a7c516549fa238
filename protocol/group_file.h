/*
 * The binary format of groups/G/kafka-offsets. Gateways administer share groups through this
 * unlisted file. Numbers are little-endian. str8 and str16 are a length of one or two bytes,
 * followed by the bytes.
 *
 * A write is one change, which is applied as a whole or not at all:
 *
 *   COMMIT, DELETE  u8 kind, then entries: str8 topic, 16 topic ID, u32 partition, i64 offset,
 *                   i32 leader epoch, str16 metadata
 *   LABEL           u8 kind, then a label: u8 is_consumer, str16 protocol type, str16 group ID
 *
 * A read returns a report, which is a sequence of items. Each starts with a u8 tag:
 *
 *   HEAD    str8 state, str8 strategy, str8 exclusive member, u64 generation
 *   LABEL   a label
 *   TOPIC   str8 name, 16 ID, u8 0; in the order of their names
 *   OFFSET  u32 topic, u32 partition, u8 is_pending, i64 offset, i32 leader epoch, str16 metadata
 *
 * `topic` is the index of an earlier TOPIC item. Decoded values borrow from the input.
 */
#ifndef TOPICFS_PROTOCOL_GROUP_FILE_H
#define TOPICFS_PROTOCOL_GROUP_FILE_H

#include "base/assert.h"
#include "base/buf.h"
#include "base/word.h"

#define GROUP_FILE_OFFSETS "kafka-offsets"

/* ---- Changes ---- */

/*
 * A change fails with ESRCH for an unknown topic or partition, and with EIDRM if the topic has
 * another ID. COMMIT fails with EKEYREJECTED if an ACL denies reading the topic. DELETE fails with
 * EBUSY if a member subscribes to the topic.
 */
enum group_file_change { GROUP_CHANGE_COMMIT = 1, GROUP_CHANGE_DELETE, GROUP_CHANGE_LABEL };

struct group_entry {
	struct word topic;
	uint8_t topic_id[16]; /* zeros: any topic of that name */
	uint32_t partition;
	int64_t offset;
	int32_t leader_epoch;
	struct word metadata;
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

struct report_head {
	struct word state, strategy;
	struct word exclusive; /* the member that holds the whole group, or empty */
	uint64_t generation;
};

struct report_topic {
	struct word name;
	uint8_t id[16];
};

/* A partition has one item if it has a committed offset, and one for each open transaction. */
struct report_offset {
	uint32_t topic, partition;
	bool is_pending; /* the fields below are then meaningless */
	int64_t offset;
	int32_t leader_epoch;
	struct word metadata;
};

void report_put_head(const struct report_head *h, struct buf *out);
void report_put_label(const struct group_label *l, struct buf *out);
void report_put_topic(const struct report_topic *t, struct buf *out);
void report_put_offset(const struct report_offset *o, struct buf *out);
/* Whether a report of kafka-offsets shows no members, no label and no offsets. */
bool report_is_unused(const void *data, size_t len);

#endif
