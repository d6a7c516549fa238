/*
 * The messages between a broker and topicfs-mirror, the Kafka client that reads a link's source.
 * Each broker runs one such process for each link, and talks to it on one stream socket.
 *
 * The process decodes everything that the source sends, and reports facts. The broker makes all
 * decisions. The process keeps no state that must survive it, so it can be killed at any time.
 *
 * A message is a header of MIRROR_HEAD_LEN bytes, a text and data. Numbers are little-endian.
 *
 *   u32 length of text and data, u16 length of text, u8 type, u8 kind, u32 slot, u32 serial,
 *   i32 number, i32 epoch, i64 offset, i64 end, i64 stable end
 *
 * The messages are never stored and never leave the machine, so they have no checksum.
 */
#ifndef TOPICFS_MIRROR_MESSAGE_H
#define TOPICFS_MIRROR_MESSAGE_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/word.h"

/* The first argument of topicfs-mirror, and the descriptor of its socket. */
#define MIRROR_PROTOCOL "1"
#define MIRROR_SOCKET_FD 3
#define MIRROR_HEAD_LEN 48U
/* Fits the largest batch, and the rows of any query. */
#define MIRROR_DATA_MAX (MESSAGE_MAX_LIMIT + 2 * MIB)
/* Slots are small numbers, so both sides can keep them in an array. */
#define MIRROR_SLOT_MAX (1U << 22)
/* The longest cluster ID of a source. */
#define MIRROR_CLUSTER_ID_MAX 127U
/* The process sends MIRROR_PULSE at least this often. */
#define MIRROR_PULSE_MS 1000

/* Each comment lists the fields that the message uses. */
enum mirror_type {
	/* ---- From the broker ---- */

	/* The first message. data: the link's settings as text. text: the cluster ID that every
	 * connection must report, or "" for any. */
	MIRROR_START,
	/* Starts to copy a partition, and replaces the slot's earlier partition. slot, serial;
	 * text: the topic; data: its 16-byte ID, or zeros if the source has no IDs; number: the
	 * partition; offset: the first one to copy; epoch: the source's leader epoch of the offset
	 * before, or -1 if it is unknown. Every message about the slot repeats the serial. */
	MIRROR_PULL,
	MIRROR_DROP, /* slot */
	/* end: the process may receive this many more bytes of batches. It starts with none. It
	 * sends a Fetch only while the sum is positive, and asks for no more than that. It
	 * subtracts mirror_cost() of each message that it sends. A negative value takes credit
	 * back. */
	MIRROR_CREDIT,
	/* serial; kind: an enum mirror_query; data: rows. It gets exactly one MIRROR_REPLY. */
	MIRROR_QUERY,

	/* ---- From the process ---- */

	/* The next three continue a slot exactly at its position, without gaps. All have slot,
	 * serial, epoch, and the range from offset to end. */
	MIRROR_SKIP, /* kind: an enum mirror_skip; adjacent skips of one kind may be merged */
	/* data: an uncompressed Kafka batch with valid records at consecutive offsets. Its CRC is
	 * not set. kind: the codec that the producer used. number: 1 if the source has stamped the
	 * records (LogAppendTime). They have that timestamp, but the batch has no attributes. */
	MIRROR_BATCH,
	/* data: as compressed_put() encodes it; kind and number as above. If number is 1, the
	 * timestamp in stable_end replaces those in the data. */
	MIRROR_COMPRESSED,
	/* Sent if any of these has changed, after the batches of the same response. slot, serial;
	 * kind: an enum mirror_condition; text: its reason; number: the source's broker, or -1.
	 * offset, stable_end and end are the source's log start, last stable offset and high
	 * watermark, or -1. */
	MIRROR_STATE,
	/* A Fetch has succeeded, so every slot that is SOURCE_FETCHING from that broker is current.
	 * number: the source's broker. */
	MIRROR_FETCHED,
	/* serial; number: 0 or a negative errno; text: the source's cluster ID, or the reason of
	 * the failure; kind: 1 if the source is topicfs; data: rows. */
	MIRROR_REPLY,
	/* text: why no broker of the source can be used, or "". It is also sent on each change.
	 * data: the link's certificates (lib/base/cert_list.h) if they have changed, or nothing.
	 */
	MIRROR_PULSE,
	MIRROR_TYPE_CNT,
};

enum mirror_skip {
	SKIP_TRANSACTION, /* markers and aborted records */
	SKIP_HOLE, /* the source has no batch or record there; epoch is that of the next one */
};

enum mirror_condition {
	SOURCE_FETCHING,
	/* The process keeps trying. */
	SOURCE_RETRYING,
	SOURCE_DELETED,	  /* the source has no such topic or partition */
	SOURCE_RECREATED, /* the topic has another ID */
	/* The process has stopped the slot. */
	SOURCE_DIVERGED,  /* the source lacks offsets before the position; end: from which on */
	SOURCE_OVERTAKEN, /* the source's log start is past the position */
	SOURCE_UNUSABLE,  /* the next batch cannot be stored */
	SOURCE_CONDITION_CNT,
};

struct mirror_message {
	enum mirror_type type;
	uint8_t kind;
	uint32_t slot, serial;
	int32_t number, epoch;
	int64_t offset, end, stable_end;
	struct word text, data; /* borrowed; the text is printable */
};

void mirror_message_put(struct buf *out, const struct mirror_message *m);
/* For data that is encoded in place: appends the message without data, and returns its position.
 * Append the data, and then call mirror_message_end(). */
size_t mirror_message_begin(struct buf *out, const struct mirror_message *m);
void mirror_message_end(struct buf *out, size_t start);
/* Decodes the first message. Returns its length, 0 if it is incomplete, or -EBADMSG. */
MUST_CHECK int64_t mirror_message_get(const void *data, size_t len, struct mirror_message *ret);

/* The credit that a message from the process uses. */
static inline int64_t mirror_cost(const struct mirror_message *m)
{
	return m->type == MIRROR_BATCH || m->type == MIRROR_COMPRESSED ? (int64_t)m->data.len : 0;
}

/*
 * Each comment has the fields of the query's rows, and after the arrow those of the reply. The
 * process retries transient errors until request.timeout.ms has passed. If only one topic,
 * partition or group fails, its row has Kafka's error code, and its text explains the error.
 */
enum mirror_query {
	/* nothing -> name, id, partition (the count), num[0] (1 if it is internal) */
	QUERY_TOPICS,
	/* name -> a row per setting with name, key, text, num[0] (1 if the topic sets it) and
	 * num[1] (1 if the broker's configuration does) */
	QUERY_SETTINGS,
	/* name, id, partition, num[0] (QUERY_START or QUERY_END) -> the same rows in the same
	 * order, with the offset in num[0] */
	QUERY_OFFSETS,
	/* nothing -> key (the group), name (its type: classic, consumer, share or streams), text
	 * (its protocol type). It fails unless every broker responds. */
	QUERY_GROUPS,
	/* key, name as above -> a row per offset with key, name (the topic), partition, num[0], and
	 * text (the metadata). The offsets are stable. A share group has its start offsets. If
	 * num[0] is QUERY_NO_WAIT, an open transaction is not waited for. Each of its partitions
	 * then has a row with the offset QUERY_UNSTABLE. */
	QUERY_COMMITS,
	/* nothing -> name (the resource), key (the principal), text (the host), and in num Kafka's
	 * codes of the resource type, pattern type, operation and permission */
	QUERY_ACLS,
	/* name (a path below schema.registry.url) -> a row each, with text (the body of a GET),
	 * num[0] (the status) and num[1] (Retry-After in seconds, or 0). The reply ends early at a
	 * row whose status is mirror_registry_is_busy(). */
	QUERY_REGISTRY,
	/* A request that only topicfs serves. Its body and that of the response are the rows. Fails
	 * with -EOPNOTSUPP for other sources. */
	QUERY_PEER,
	QUERY_CNT,
};
/* ListOffsets' codes of the log start and the high watermark. */
enum { QUERY_START = -2, QUERY_END = -1 };
enum { QUERY_NO_WAIT = 1, QUERY_UNSTABLE = -1 };

struct mirror_row {
	struct word name, key, text; /* borrowed */
	uint8_t id[16];
	int32_t partition, error;
	int64_t num[4];
};

/* Whether the HTTP status asks for a later retry: a rate limit, or an outage behind a proxy. */
static inline bool mirror_registry_is_busy(int64_t status)
{
	return status == 429 || (status >= 502 && status <= 504);
}

void mirror_row_put(struct buf *out, const struct mirror_row *row);
/* Takes the next row. Returns false at the end, or with an error in the cursor. */
bool mirror_row_next(struct cursor *c, struct mirror_row *ret);

#endif
