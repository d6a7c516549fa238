/*
 * Kafka's record batch (magic 2): what its producers send, its consumers are given, and the mount's
 * format `batch` is. Its numbers are big-endian. The head, RECORD_WIRE_HEAD_LEN bytes:
 *
 *    0  i64  base offset               8  i32  length of all that follows
 *   12  i32  partition leader epoch   16  i8   magic, 2
 *   17  u32  CRC-32C of all from 21 on
 *   21  i16  attributes: bits 0 to 2 compression (WIRE_*), 3 LogAppendTime, 4 transactional, 5
 *            control
 *   23  i32  last record's offset - base offset
 *   27  i64  base timestamp           35  i64  largest timestamp
 *   43  i64  producer id              51  i16  producer epoch       53  i32  base sequence
 *   57  i32  number of records
 *
 * Then the records, which are compressed together where they are. Their numbers are zigzag varints:
 *
 *   length of what follows | i8 attributes, 0 | timestamp - base | offset - base |
 *   key length, -1: no key | key | value length, -1: a tombstone | value |
 *   number of headers | for each: name length | name | value length, -1: null | value
 */
#ifndef TOPICFS_STORE_RECORD_WIRE_H
#define TOPICFS_STORE_RECORD_WIRE_H

#include "base/limits.h"
#include "record/record.h"

#define RECORD_WIRE_HEAD_LEN 61U
/* The head's begin, which tells the length of the whole. */
#define RECORD_WIRE_LEN_LEN 12U
/* No record is shorter. */
#define RECORD_WIRE_MIN 7U

enum wire_compression { WIRE_PLAIN, WIRE_GZIP, WIRE_SNAPPY, WIRE_LZ4, WIRE_ZSTD };
#define WIRE_COMPRESSION 7U /* the bits of it */
#define WIRE_TRANSACTIONAL 0x10U
#define WIRE_CONTROL 0x20U
/* In place of the leader epoch, which producers leave at -1 or 0: whoever writes the batch wants
 * the log to have its records once, by the producer's numbers. */
#define WIRE_ONCE (-2)
/* In place of the base offset: the batch comes from a Kafka producer. It may have up to
 * WIRE_PRODUCED_MAX bytes, and its sequence numbers are checked by Kafka's rules. */
#define WIRE_PRODUCED (-2)
#define WIRE_PRODUCED_MAX (MESSAGE_MAX_LIMIT + MIB + RECORD_WIRE_HEAD_LEN)

struct wire_batch {
	int64_t base_offset;
	size_t len; /* of all, from the base offset on */
	int32_t leader_epoch;
	uint16_t attributes;
	int32_t last_delta; /* of the last record's offset */
	int64_t base_ts_ms, max_ts_ms;
	int64_t producer_id;
	int16_t producer_epoch;
	int32_t base_sequence;
	uint32_t cnt;
	const uint8_t *records; /* borrowed; records_len bytes, perhaps compressed */
	size_t records_len;
};

/* The length of the batch that begins here; 0: there are too few bytes to tell. -EBADMSG. */
MUST_CHECK int64_t wire_batch_len(const void *data, size_t len);
/* Of a batch of the mount's, by its head alone: its first record; the offset behind its last one.
 */
void wire_first(const void *head, int64_t *ret_offset, int64_t *ret_ts_ms, int32_t *ret_epoch);
int64_t wire_next_offset(const void *head);
/* Whether the batch has no records. It then stands for offsets that compaction removed. */
bool wire_is_empty(const void *head);
/* Decodes the head of the batch that begins here, and checks it with the CRC. -EBADMSG, and why; of
 * less than a whole batch, too. */
MUST_CHECK int wire_get_batch(const void *data, size_t len, struct wire_batch *ret,
			      const char **ret_why);
/*
 * Takes the next record of a plain batch, whose records the cursor walks over. Its headers, in
 * their stored form, are appended to `headers`: ret->headers is NULL, and its bytes are those that
 * were put there last. -EBADMSG; -ENOMEM.
 */
MUST_CHECK int wire_get_record(struct cursor *c, const struct wire_batch *b, struct buf *headers,
			       struct record *ret);

/* Puts WIRE_PRODUCED and WIRE_ONCE into a head. The CRC covers neither field. */
void wire_mark_produced(void *head);
/* Whether the len bytes start a batch that is marked as WIRE_PRODUCED. */
bool wire_is_produced(const void *data, size_t len);
/* The same, and the batch has a producer id. */
bool wire_is_idempotent(const void *data, size_t len);

/* A batch that is being written. */
struct wire_writer {
	struct buf *out; /* borrowed */
	size_t start;	 /* where it begins there */
	int64_t base_offset, base_ts_ms, max_ts_ms;
	int32_t last_delta, leader_epoch;
	uint32_t cnt; /* 0: there is none */
};

/* Appends a record, with its offset and timestamp; the first one begins a batch. */
void wire_put_record(struct wire_writer *w, const struct record *r);
/* Ends the batch. Where none was begun it does nothing. */
void wire_end(struct wire_writer *w);
/* At most so much a record takes. */
size_t wire_record_max(const struct record *r);
/* A head without a length and a CRC, which wire_seal() adds when the records stand behind it. */
void wire_put_head(struct buf *out, const struct wire_batch *b);
/* Ends the batch that begins at start and reaches to the end of out. */
void wire_seal(struct buf *out, size_t start);

#endif
