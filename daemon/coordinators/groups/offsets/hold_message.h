/*
 * The messages between the transaction coordinator and a group's coordinator, which commit a
 * transaction's offsets in two phases (docs/internals/coordinators.md#shards). Any message may
 * be lost, duplicated or delayed. Each is the data of a FORWARDED_HOLD message, in little-endian
 * order:
 *
 *   u8 op, u8 flags, u64 token, 16 group id, i64 instance, i32 errno, u32 count,
 *   u16 length and the member's words, u16 length and the Kafka group ID, data
 */
#ifndef TOPICFS_DAEMON_HOLD_MESSAGE_H
#define TOPICFS_DAEMON_HOLD_MESSAGE_H

#include "daemon/core/host.h"
#include "lib/base/buf.h"
#include "lib/base/word.h"

enum hold_op {
	/* To the group's coordinator. */
	HOLD_CHECK,   /* validate the lines in `data` */
	HOLD_LINES,   /* validate and hold them; all reads of the group's offsets wait */
	HOLD_ENTRIES, /* check the member, and hold `cnt` encoded offsets as pending */
	HOLD_COMMIT,
	HOLD_ABORT,
	/* To the transaction coordinator. */
	HOLD_RESULT, /* of the first three; `data` is the error message */
	HOLD_COMMITTED,
	HOLD_ASK, /* answered with HOLD_ABORT if no transaction has the token */
};

enum hold_flag {
	HOLD_IS_MEMBER = 1,   /* the sender claims to be a member */
	HOLD_SETS_LABEL = 2,  /* the request has created the group */
	HOLD_IS_ORPHANED = 4, /* HOLD_ASK: abort the transaction if it is still open */
};

/* From its highest bits down, a token has the leader epoch of the transaction's shard (20 bits),
 * that shard (12 bits), and a serial number. The epoch and the serial wrap around. */
#define HOLD_EPOCH_SHIFT 44
#define HOLD_SHARD_SHIFT 32

static inline uint64_t hold_token(int32_t epoch, uint32_t shard, uint32_t serial)
{
	return (uint64_t)epoch << HOLD_EPOCH_SHIFT | (uint64_t)shard << HOLD_SHARD_SHIFT | serial;
}

static inline uint32_t hold_shard(uint64_t token)
{
	return (uint32_t)(token % (1ULL << HOLD_EPOCH_SHIFT) >> HOLD_SHARD_SHIFT);
}

/* Whether the token was issued in a later epoch. */
static inline bool hold_is_after(uint64_t token, int32_t epoch)
{
	return (int64_t)(token - hold_token(epoch, 0, 0)) >= 1LL << HOLD_EPOCH_SHIFT;
}

struct hold_message {
	enum hold_op op;
	uint8_t flags;
	uint64_t token;
	uint8_t group_id[16];
	int64_t instance; /* the offset of the hold's record */
	int32_t err;
	uint32_t cnt;
	struct word words, label, data; /* borrowed */
};

void hold_message_encode(const struct hold_message *m, struct buf *out);
/* Fails with -EBADMSG. *ret borrows from data. */
MUST_CHECK int hold_message_decode(const void *data, size_t len, struct hold_message *ret);
/* `node` may be this broker. The message is dropped if `node` is 0. */
void hold_message_send(struct host *host, uint32_t node, const struct hold_message *m);

#endif
