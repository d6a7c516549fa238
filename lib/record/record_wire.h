/*
 * Kafka's record batch (magic 2). Kafka producers send it, Kafka consumers receive it, and the
 * mount exposes it as the `batch` format. The header has RECORD_WIRE_HEAD_LEN bytes and is
 * big-endian:
 *
 *    0  i64  base offset               8  i32  length of the rest of the batch
 *   12  i32  partition leader epoch   16  i8   magic, 2
 *   17  u32  CRC-32C of byte 21 to the end
 *   21  i16  attributes: bits 0 to 2 compression (WIRE_*), 3 LogAppendTime, 4 transactional,
 *            5 control
 *   23  i32  last record's offset - base offset
 *   27  i64  base timestamp           35  i64  largest timestamp
 *   43  i64  producer id              51  i16  producer epoch       53  i32  base sequence
 *   57  i32  number of records
 *
 * The records follow. In a compressed batch they are compressed as one block. Their integers are
 * zigzag varints:
 *
 *   length of the rest | i8 attributes, 0 | timestamp - base | offset - base |
 *   key length, -1: no key | key | value length, -1: a tombstone | value |
 *   number of headers | for each: name length | name | value length, -1: null | value
 */
#ifndef TOPICFS_STORE_RECORD_WIRE_H
#define TOPICFS_STORE_RECORD_WIRE_H

#include "lib/base/limits.h"
#include "lib/record/record.h"

#define RECORD_WIRE_HEAD_LEN 61U
/* Number of header bytes needed to determine the length of the batch. */
#define RECORD_WIRE_LEN_LEN 12U
/* Minimum length of a record. */
#define RECORD_WIRE_MIN 7U
/* The positions of the magic byte, and of the byte of the attributes that has the codec. */
enum { WIRE_AT_MAGIC = 16, WIRE_AT_CODEC = 22 };

enum wire_compression { WIRE_PLAIN, WIRE_GZIP, WIRE_SNAPPY, WIRE_LZ4, WIRE_ZSTD };
#define WIRE_COMPRESSION 7U /* mask for the attributes */
#define WIRE_APPEND_TIME 0x08U
#define WIRE_TRANSACTIONAL 0x10U
#define WIRE_CONTROL 0x20U
/* Special leader epoch that requests an idempotent append: the log drops duplicates by the
 * producer's sequence numbers. Producers normally leave the field at -1 or 0. */
#define WIRE_ONCE (-2)
/* Special base offset that marks a batch from a Kafka producer. Such a batch may have up to
 * WIRE_PRODUCED_MAX bytes, and its sequence numbers are checked by Kafka's rules. */
#define WIRE_PRODUCED (-2)
#define WIRE_PRODUCED_MAX (MESSAGE_MAX_LIMIT + MIB + RECORD_WIRE_HEAD_LEN)

struct wire_batch {
	int64_t base_offset;
	size_t len; /* total length, including the header */
	int32_t leader_epoch;
	uint16_t attributes;
	int32_t last_delta; /* last record's offset - base offset */
	int64_t base_ts_ms, max_ts_ms;
	int64_t producer_id;
	int16_t producer_epoch;
	int32_t base_sequence;
	uint32_t cnt;
	const uint8_t *records; /* borrowed; records_len bytes, possibly compressed */
	size_t records_len;
};

/* Returns the total length of the batch at `data`, 0 if more bytes are needed, or -EBADMSG. */
MUST_CHECK int64_t wire_batch_len(const void *data, size_t len);
/* These two read only the header of a batch that the mount returned. They give the offset,
 * timestamp and leader epoch of its first record, and the offset after its last record. */
void wire_first(const void *head, int64_t *ret_offset, int64_t *ret_ts_ms, int32_t *ret_epoch);
int64_t wire_next_offset(const void *head);
uint32_t wire_cnt(const void *head);
/* Whether the batch has no records. An empty batch represents offsets that compaction removed. */
bool wire_is_empty(const void *head);
/* Decodes the header of the batch at `data` and verifies the CRC. Fails with -EBADMSG and a reason
 * if the batch is invalid or incomplete. */
MUST_CHECK int wire_get_batch(const void *data, size_t len, struct wire_batch *ret,
			      const char **ret_why);
/* Like wire_get_batch(), for a batch that a gateway has verified and decompressed. It ignores the
 * CRC and the codec bits. */
MUST_CHECK int wire_get_unpacked(const void *data, size_t len, struct wire_batch *ret,
				 const char **ret_why);
/*
 * Decodes the next record of an uncompressed batch from the cursor. The record's headers are
 * appended to `headers` in their stored form. ret->headers is NULL, and the headers are the last
 * ret->headers_len bytes of that buffer. Fails with -EBADMSG or -ENOMEM.
 */
MUST_CHECK int wire_get_record(struct cursor *c, const struct wire_batch *b, struct buf *headers,
			       struct record *ret);
/* Like wire_get_record(), but also sets the offset that the record claims. */
MUST_CHECK int wire_get_fetched(struct cursor *c, const struct wire_batch *b, struct buf *headers,
				struct record *ret);
/* Skips the next record, and returns its key as in struct record. An error is left in c->err. */
const uint8_t *wire_get_key(struct cursor *c, uint32_t *ret_len, bool *ret_is_tombstone);
/* Decodes all b->cnt records of an uncompressed batch. They borrow from `headers`, which is reset
 * first. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int wire_get_records(const struct wire_batch *b, struct buf *headers,
				struct record *recs);
/* Whether a consumer would read the same from this uncompressed batch as from its stored records.
 * That requires consecutive offsets, timestamps that the broker keeps, a header that agrees with
 * them, and varints in their shortest form. */
bool wire_is_canonical(const struct wire_batch *b);

/* Stores these two fields in a header. The CRC covers neither. */
void wire_place(void *head, int64_t base_offset, int32_t leader_epoch);
/* Whether the len bytes start a batch that is marked as WIRE_PRODUCED. */
bool wire_is_produced(const void *data, size_t len);
/* Like wire_is_produced(), but the batch must also have a producer id. */
bool wire_is_idempotent(const void *data, size_t len);

/* A batch that is being written. */
struct wire_writer {
	struct buf *out; /* borrowed */
	size_t start;	 /* position of the batch in `out` */
	int64_t base_offset, base_ts_ms, max_ts_ms;
	int32_t last_delta, leader_epoch;
	uint16_t attributes;
	bool omits_crc;
	uint32_t cnt; /* number of records; 0: no batch is open */
};

/* Appends a record with its offset and timestamp. The first record opens a batch. */
void wire_put_record(struct wire_writer *w, const struct record *r);
/* Appends records for as long as `out` stays within `limit` bytes. Returns their number. */
uint32_t wire_put_many(struct wire_writer *w, const struct record *recs, uint32_t cnt,
		       size_t limit);
/* Finishes the open batch, if there is one. */
void wire_end(struct wire_writer *w);
/* Returns an upper bound for the encoded length of a record. */
size_t wire_record_max(const struct record *r);
/* Appends a header without length and CRC. Append the records, then call wire_seal(). */
void wire_put_head(struct buf *out, const struct wire_batch *b);
/* Fills in the length and CRC of the batch that extends from `start` to the end of `out`. */
void wire_seal(struct buf *out, size_t start);

#endif
