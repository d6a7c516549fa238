/*
 * Resumable producers: the state of one producer, the rules for a write at a byte position, and the
 * record that persists the state. A client resumes at the size that `stat` reports.
 *
 *        0                               pos        size
 *        |====== lines, in the log ======|~~ tail ~~|       the producer's byte stream
 *
 * The tail is the incomplete last line.
 *
 * The partition log itself shows how much of the stream it holds. Each batch carries the producer's
 * number, which is never reused, and has the low 31 bits of its starting position as its base
 * sequence. The producer's record may therefore lag behind the log, and recovery reads the rest
 * from the log. JSON producers differ, because a record may be shorter than its line. Their base
 * sequence is the position of the last byte, and their record never lags (producers_json.c).
 *
 * The record holds two checkpoints in the log. `at` is the latest. `safe` was durable when the
 * record was written, and replaces `at` if the log has since lost its end.
 *
 * Records are stored in __transaction_state, or in __topicfs_producers once that topic exists. All
 * numbers are little-endian.
 *
 *   key    u8 version (1), u8 type (1), 16 bytes topic id, name
 *   value  u8 version (1, or 2 in a cluster), i64 number,
 *          u32 partition count of the topic at the first write,
 *          u64 position and i64 offset of `at`, the same of `safe`,
 *          u64 session (version 2 only), tail
 *   header "leader-epoch" (optional): i32 leader epoch of the partition in which `at` was valid
 *   header "uploaded" (tiered topics): u64 position and i64 offset of a checkpoint that is in the
 *          object store; for JSON, a u32 partition and an i64 offset for each log that the store
 *          must first have up to there, before it has the lines before `at`
 *   header "receipts" (JSON, in a cluster): u32 partition, i32 first and last leader epoch and i64
 *          end offset of each run of lines that may not be durable (producers_receipts.c)
 *   header "start" (optional): checksums of the stream's first bytes (producer_start.h)
 *   header "sum" (optional): u64 start, end and CRC-64 of the stream's bytes (producer_start.h)
 *   header "origin" (optional): u32 be_topic.demotion and u64 position at which the producer was
 *          started (producers_failover.c)
 *
 * A long tail continues in *pieces*, so that a write does not store all of it again. They follow
 * the producer's record, and the batch with its next record has their tombstones.
 *
 *   key    u8 version (1), u8 type (5), 16 bytes topic id, name, u32 index
 *   value  i64 number, u64 position, the bytes of the tail from that position
 *
 * Each partition of __topicfs_producers also has an import marker (producers_import.c). Its key is
 * u8 version (1), u8 type (255), and its value is empty.
 *
 * A line that can never be stored is skipped if the client asks for that. It advances the position
 * but is not in the log. Until the end of a skipped line arrives, the tail is a single newline,
 * which cannot occur otherwise.
 */
#ifndef TOPICFS_REPLICATION_PRODUCER_H
#define TOPICFS_REPLICATION_PRODUCER_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"

#define PRODUCER_IMPORTED_KEY "\x01\xff"

#define PRODUCER_EPOCH_HEADER "leader-epoch"
#define PRODUCER_UPLOADED_HEADER "uploaded"
#define PRODUCER_RECEIPTS_HEADER "receipts"
#define PRODUCER_ORIGIN_HEADER "origin"
#define PRODUCER_ORIGIN_LEN 12U

#define PRODUCER_PASSING "\n"
/* The same marker for JSON producers, whose tail may hold complete lines, including blank ones. */
#define PRODUCER_PASSING_JSON "!\n"

/* Includes room for the name's NUL, which is not part of the key. */
#define PRODUCER_KEY_MAX (18 + NODE_NAME_MAX + 1)
#define PRODUCER_PIECE_KEY_MAX (PRODUCER_KEY_MAX + sizeof(uint32_t))
#define PRODUCER_PIECE_HEAD_LEN 16U
/* Their tombstones must fit in one batch with the longest tail. */
#define PRODUCER_PIECES_MAX SCALED(4096U)

/* A checkpoint: the log holds the first `pos` bytes of the stream before offset `end`. */
struct producer_at {
	uint64_t pos;
	int64_t end;
};

struct producer_state {
	int64_t number;
	uint32_t part_cnt;
	struct producer_at at, safe;
	uint64_t session; /* writers with an older session are fenced; 0: no sessions */
};

/* Validates the file name of a producer. Returns 0 with the partition that the name selects
 * ("ID@2"), or with UINT32_MAX if it selects none. Returns -ENOENT for an invalid name. */
MUST_CHECK int producer_name(const char *name, uint32_t *ret_partition);
/* The partition of a producer with a valid name. */
uint32_t producer_partition(const char *name, uint32_t part_cnt);
/* Whether the producer writes JSON lines ("ID.json"). */
bool producer_is_json(const char *name);
bool producer_ends_in(const char *name, const char *end);

/*
 * Checks a write of len bytes at pos against a producer that has written `size` bytes. The first
 * *ret_known bytes are duplicates, and the rest is new. Returns -EINVAL if the write leaves a gap.
 */
MUST_CHECK int producer_take(uint64_t size, uint64_t pos, size_t len, size_t *ret_known);

/* The base sequence of a batch that starts at pos. */
int32_t producer_sequence(uint64_t pos);
/* The starting position of the batch with this base sequence, given that it is the producer's last
 * batch before pos. */
uint64_t producer_begin(uint64_t pos, int32_t base_sequence);
/* Moves a checkpoint back if it is past the limit. */
void producer_limit(struct producer_at *place, const struct producer_at *limit);
/* Checks the state against a log that spans the offsets start to end. Returns true if the log has
 * lost its end. s->at is then an earlier checkpoint, from which the caller must scan the log. */
bool producer_on_log(struct producer_state *s, int64_t start, int64_t end);
/* Advances the state over a batch of len bytes that ends before offset `end`. */
void producer_on_batch(struct producer_state *s, int32_t base_sequence, uint32_t len, int64_t end);

/* Returns the length of the key. */
size_t producer_key_encode(const uint8_t topic_id[16], const char *name,
			   uint8_t ret[PRODUCER_KEY_MAX]);
/* Returns -ENOENT if the key is not a producer's, and otherwise 0, -EBADMSG or -EPROTONOSUPPORT. */
MUST_CHECK int producer_key_decode(const void *data, size_t len, uint8_t ret_topic_id[16],
				   char ret_name[NODE_NAME_MAX + 1]);
/* The same for the key of a piece. */
size_t producer_piece_key_encode(const uint8_t topic_id[16], const char *name, uint32_t idx,
				 uint8_t ret[PRODUCER_PIECE_KEY_MAX]);
MUST_CHECK int producer_piece_key_decode(const void *data, size_t len, uint8_t ret_topic_id[16],
					 char ret_name[NODE_NAME_MAX + 1], uint32_t *ret_idx);
void producer_state_encode(const struct producer_state *s, const void *tail, size_t tail_len,
			   struct buf *out);
/* *ret_tail points into data. Fails with -EBADMSG or -EPROTONOSUPPORT. */
MUST_CHECK int producer_state_decode(const void *data, size_t len, struct producer_state *ret,
				     const void **ret_tail, size_t *ret_tail_len);

/* The log has no batch of the producer for the bytes before pos. */
struct producer_origin {
	bool is_set;
	uint32_t demotion;
	uint64_t pos;
};

struct producer_headers {
	struct producer_origin origin;
	int32_t epoch; /* -1: unknown */
	bool has_uploaded;
	struct producer_at uploaded; /* zeros without the header */
	struct cursor needs;	     /* borrows the headers */
	struct cursor receipts;	     /* likewise */
	struct cursor start, sum;    /* likewise */
};

/* Ignores unknown and malformed headers. */
void producer_headers_decode(const void *data, size_t len, struct producer_headers *ret);
/* Returns false after the last one. */
bool producer_next_need(struct cursor *needs, uint32_t *ret_partition, int64_t *ret_end);

#endif
