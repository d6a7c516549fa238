/*
 * The sequence table of one partition: the last sequence numbers of each sender, which the leader
 * uses to store a retried append only once and to reject an append that would leave a gap.
 *
 * The table is a function of the log. It starts from a snapshot and applies the batch headers that
 * follow it (sequences_log.h). This file has the data structure and its encoding, and does no I/O.
 *
 * There are two kinds of senders:
 *
 *   clients  Idempotent Kafka producers. Each epoch of a producer is a sender of its own, whose id
 *            is sequence_client_id(). A client is kept until producer.id.expiration.ms.
 *   brokers  Broker runs, transaction commits and resumable producers. They retry for seconds, so
 *            they are dropped much earlier.
 *
 * Encoding, little-endian:
 *
 *    0  u32 magic "TFSQ"       4  u32 version (1)     8  u32 total length    12  u32 sender count
 *   16  u8[16] topic id       32  i64 offset         40  i64 hole_end
 *   48  for each sender, in table order:
 *         i64 id, i64 end, i64 used_ms, u32 next, u8 is_client, u8 range count,
 *         and for each range: i64 offset, u32 sequence, u32 count
 *       u64 XXH3-64 of all preceding bytes
 */
#ifndef TOPICFS_STORE_SEQUENCES_H
#define TOPICFS_STORE_SEQUENCES_H

#include "lib/base/sequence.h"
#include "lib/record/format.h"

/* A Kafka producer has at most this many batches in flight for one partition. */
#define SEQUENCE_RANGES 5U
/* Senders of one partition. Past this limit the senders that were idle longest are dropped. */
#define SENDERS_MAX 65536U
/* That spares at least this many clients, this many brokers whose records are deleted, and this
 * many other brokers. */
#define SENDERS_KEPT 20000U
/* The most senders of unfinished commits whose records may be deleted. The rest of SENDERS_KEPT is
 * for the appends that arrive until all replicas have learned of the deletion. */
#define SENDERS_DELETABLE 16384U
#define SEQUENCES_HEAD_LEN 48U

/* The values of a batch's producer_epoch field, which says what its sequence numbers count. */
enum sequence_unit {
	SEQUENCE_LAST_BYTE = -2, /* a resumable producer's records share one number */
	SEQUENCE_BYTES = -1,	 /* each byte of a resumable producer's lines has a number */
	SEQUENCE_CLIENT = 0,	 /* records of a client, or of any sender in older logs */
	SEQUENCE_BROKER = 1,	 /* records of a broker */
};

/* Records with consecutive sequence numbers that are stored at consecutive offsets. */
struct sequence_range {
	int64_t offset;
	uint32_t sequence, cnt;
};

struct sender {
	int64_t id;
	int64_t end;	 /* the offset after its last record */
	int64_t used_ms; /* by the broker's clock; never earlier than its last append */
	uint32_t next;	 /* the sequence number that it must send next */
	bool is_client;
	uint8_t range_cnt;
	struct sequence_range ranges[SEQUENCE_RANGES]; /* clients only; oldest first */
};

/* All zeros is an empty table. */
struct sequences {
	struct sender **v; /* owned, with the senders; the epochs of a producer are adjacent */
	unsigned cnt, cap;
	int64_t offset; /* the table reflects all batches before this offset */
	/* Batches before this offset may have been removed before the table saw them. A sender
	 * whose last known record is older may therefore have sent more than the table says. */
	int64_t hole_end;
	int64_t deleted_end; /* no search finds the records before this offset; not encoded */
};

/* Which senders have expired. */
struct sequences_expiry {
	int64_t client_ms;     /* clients that were last used before this time */
	int64_t broker_ms;     /* brokers that were last used before this time, */
	int64_t broker_offset; /* if their last record is before this offset too */
};

enum sequence_verdict {
	SEQUENCE_NEXT,	    /* the append continues the sender's sequence */
	SEQUENCE_DUPLICATE, /* all its numbers are before the sender's next one */
	SEQUENCE_OVERLAP,   /* only its first numbers are duplicates */
	SEQUENCE_GAP,	    /* numbers before it are missing */
	SEQUENCE_UNKNOWN,   /* the table cannot tell which number is next */
	SEQUENCE_FENCED,    /* the producer has appended in a later epoch */
};

/* Leaves an empty table. */
void sequences_fini(struct sequences *t);
/* Returns NULL if the sender is unknown. */
struct sender *sequences_find(const struct sequences *t, int64_t id);
/* Applies a batch. Ignores batches that have no sender, or that the table already reflects.
 * Fails with -ENOMEM. */
MUST_CHECK int sequences_put(struct sequences *t, const struct batch_head *h, int64_t used_ms);
/* Whether to call sequences_expire() as the table advances to that offset. */
bool sequences_is_expiry_due(const struct sequences *t, int64_t offset);
void sequences_expire(struct sequences *t, const struct sequences_expiry *e);
/* Whether every replica would keep the senders of the unfinished commits before `offset` if their
 * records were deleted. All commits that began before horizon_ms are finished. */
bool sequences_allow_deletion(const struct sequences *t, int64_t offset, int64_t horizon_ms);

/* Compares cnt sequence numbers with the state of sender s, which may be NULL. */
enum sequence_verdict sequences_check(const struct sender *s, uint32_t sequence, uint32_t cnt);
/* Like sequences_check(), but by Kafka's rules: each epoch starts at 0 and fences the earlier ones.
 * id is sequence_client_id() of that epoch. State that was last used before expired_ms is
 * ignored. */
enum sequence_verdict sequences_check_client(const struct sequences *t, int64_t id, uint16_t epoch,
					     uint32_t sequence, uint32_t cnt, int64_t expired_ms);
/* The offset of a client's record, or -1 if it is in none of the recent ranges. */
int64_t sequences_offset_of(const struct sender *s, uint32_t sequence);

/* Drops the senders that have no known record in the offsets [from, to). */
void sequences_select(struct sequences *t, int64_t from, int64_t to);
/* Adds what another replica's table knows about committed records. Fails with -ENOMEM. */
MUST_CHECK int sequences_merge(struct sequences *t, const struct sequences *other);

void sequences_encode(const struct sequences *t, const uint8_t topic_id[16], struct buf *out);
/* The length of the encoded table at the start of data, or 0 if data does not start with one. */
size_t sequences_encoded_len(const void *data, size_t len);
/* The offset field of an encoded table, from its first SEQUENCES_HEAD_LEN bytes. */
int64_t sequences_encoded_offset(const void *head);
/* Fails with -EBADMSG if the bytes are corrupt or belong to another topic, and with -ENOMEM. */
MUST_CHECK int sequences_decode(const void *data, size_t len, const uint8_t topic_id[16],
				struct sequences *ret);

#endif
