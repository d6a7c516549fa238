/*
 * Auditing, as far as it is part of the metadata state machine.
 * docs/internals/security.md#permissions has the reasons, and daemon/access/audit_writer.c moves
 * the records to the topic.
 *
 * Auditing starts with the first METADATA_ACCESS command or with AUDIT_START, and never stops. From
 * then on, applying a user's change also adds its records to the outbox, so the two are atomic.
 *
 * The audit topic is known by its id, because an older cluster may have a user's topic of any name.
 * It is the first topic that METADATA_CREATE_INTERNAL creates under a name that starts with
 * AUDIT_TOPIC.
 *
 * The payload of METADATA_AUDIT is u8 action, then by action:
 *
 *   TRIM            u64 number of the first record that stays in the outbox
 *   DELETE_RECORDS  u16 count, for each: 16 topic id, u32 partition, i64 offset
 *
 * A snapshot has the 16 bytes of the topic's id or zeros, and then the outbox (outbox.h).
 */
#ifndef TOPICFS_METADATA_AUDIT_AUDIT_H
#define TOPICFS_METADATA_AUDIT_AUDIT_H

#include "lib/base/name.h"
#include "raft/metadata/audit/outbox.h"

/* A record weighs this much. The first one of a command also weighs the command's length. */
#define AUDIT_RECORD_WEIGHT 256U
/* At this weight the outbox is full, which takes about 50,000 changes. Root and the broker's user
 * may fill it twice as far. Replicas must agree on these numbers, so they cannot change. */
#define AUDIT_OUTBOX_WEIGHT_MAX (16ULL * 1024 * 1024)

/* The user who asked for a command. It is unknown for the commands of the brokers themselves. */
struct metadata_actor {
	bool is_known;
	uint32_t uid;
};

static inline struct metadata_actor metadata_actor_of(uint32_t uid)
{
	return (struct metadata_actor){ .is_known = true, .uid = uid };
}

/* Commands store these numbers. */
enum audit_action {
	AUDIT_START,
	AUDIT_TRIM,	      /* the topic has stored these records durably */
	AUDIT_DELETE_RECORDS, /* only adds records; the deletion follows */
	/* Replaces a command that a restricted mount may not send. It always fails with -EACCES. */
	AUDIT_DENY,
};

struct audit_deletion {
	uint8_t topic_id[16];
	uint32_t partition;
	int64_t offset;
};

struct audit_change {
	enum audit_action action;
	uint64_t end_seq;	  /* TRIM */
	const uint8_t *deletions; /* DELETE_RECORDS: by audit_put_deletion(); borrowed */
	uint16_t deletion_cnt;
};

struct audit_state {
	bool is_on;
	uint8_t topic_id[16]; /* zeros until the topic exists */
	struct audit_outbox outbox;
};

void audit_change_encode(const struct audit_change *change, struct buf *out);
/* Fails with -EPROTONOSUPPORT. Other errors stick in the cursor. */
MUST_CHECK int audit_change_decode(struct cursor *c, struct audit_change *ret);
void audit_put_deletion(struct buf *out, const struct audit_deletion *d);
void audit_get_deletion(const struct audit_change *change, unsigned idx,
			struct audit_deletion *ret);

#endif
