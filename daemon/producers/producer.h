/*
 * Producers that resume by `stat`: what is known of one, what a write at a position means, and the
 * record by which both survive.
 *
 *        0                        pos        size
 *        |====== lines, in the log ======|~~ tail ~~|       the stream of bytes that it wrote
 *
 * The log itself tells how far it holds a producer's lines: each batch names the producer (by a
 * number that is never given again) and, as its base sequence, the low 31 bits of the position at
 * which it begins. The record need not be as new as the log, then: what follows it is read there.
 * (Of JSON, whose records may be shorter than their lines, the base sequence is that of the last
 * byte instead, and the record is always as new: daemon/producers/producers_json.c.) It has two
 * places in the log. `safe` was on stable storage when the record was written, and counts where the
 * log has lost its end since.
 *
 * Records stand in __transaction_state. Key: u8 version (1), u8 type (1), 16 bytes topic id, name.
 * Value: u8 version (1), i64 number, u32 partitions of the topic at the first write, then for `at`
 * and `safe` u64 position and i64 offset, then the tail. All numbers are little-endian. Of a
 * cluster the version is 2, and before the tail stands the u64 session.
 *
 * A line that cannot be stored is passed over when it comes again: it counts in the position and
 * is not in the log. Until its end has come the tail is a newline alone, which no
 * other tail has.
 */
#ifndef TOPICFS_REPLICATION_PRODUCER_H
#define TOPICFS_REPLICATION_PRODUCER_H

#include "base/buf.h"
#include "base/limits.h"

#define PRODUCER_PASSING "\n"
/* Of JSON, where lines may be a tail and blank ones are none: what no other tail has there. */
#define PRODUCER_PASSING_JSON "!\n"

/* With room for the name's NUL, which does not count. */
#define PRODUCER_KEY_MAX (18 + NODE_NAME_MAX + 1)

/* The log has the first pos bytes before offset `end`. */
struct producer_at {
	uint64_t pos;
	int64_t end;
};

struct producer_state {
	int64_t number;
	uint32_t part_cnt;
	struct producer_at at, safe;
	uint64_t session; /* whoever writes in an older one was ended; 0: there are none */
};

/* Whether a file of that name is a producer: 0 with the partition that it names ("ID@2"), or
 * UINT32_MAX; else -ENOENT. */
MUST_CHECK int producer_name(const char *name, uint32_t *ret_partition);
/* Whether its lines are JSON: "ID.json". */
bool producer_is_json(const char *name);

/*
 * A write of len bytes at pos, of a producer that has written `size`: *ret_known bytes of it are
 * there already, the rest is new. -EINVAL: something before it is missing.
 */
MUST_CHECK int producer_take(uint64_t size, uint64_t pos, size_t len, size_t *ret_known);

/* A write that was refused for its lines, by which it is known when it comes again. */
struct producer_refused {
	uint64_t pos, end; /* of its first byte; behind its last bad line */
	size_t begin_len;  /* 0: there is none */
	uint64_t begin_hash;
	bool is_again; /* it has come again */
};

/* end: behind its last bad line, from its begin on. */
void producer_refuse(struct producer_refused *m, uint64_t pos, const void *data, size_t len,
		     size_t end);
/* Of new bytes at pos: the bad lines within so many of them were told. */
size_t producer_told(struct producer_refused *m, uint64_t pos, const void *data, size_t len);

/* The base sequence of a batch that begins at pos. */
int32_t producer_sequence(uint64_t pos);
/* Where it began, if that was the last one before pos. */
uint64_t producer_begin(uint64_t pos, int32_t base_sequence);
/* Moves a place back if it is past the limit. */
void producer_limit(struct producer_at *place, const struct producer_at *limit);
/* The log goes from start to end. True: it has lost its end, and the place is another one now, from
 * which on it is to be read. */
bool producer_on_log(struct producer_state *s, int64_t start, int64_t end);
/* The log has len bytes more, in a batch that ends before offset `end`. */
void producer_on_batch(struct producer_state *s, int32_t base_sequence, uint32_t len, int64_t end);

/* Returns the length of the key. */
size_t producer_key_encode(const uint8_t topic_id[16], const char *name,
			   uint8_t ret[PRODUCER_KEY_MAX]);
/* -ENOENT: it is no producer's. -EBADMSG, -EPROTONOSUPPORT. */
MUST_CHECK int producer_key_decode(const void *data, size_t len, uint8_t ret_topic_id[16],
				   char ret_name[NODE_NAME_MAX + 1]);
void producer_state_encode(const struct producer_state *s, const void *tail, size_t tail_len,
			   struct buf *out);
/* The tail is borrowed from data. -EBADMSG, -EPROTONOSUPPORT. */
MUST_CHECK int producer_state_decode(const void *data, size_t len, struct producer_state *ret,
				     const void **ret_tail, size_t *ret_tail_len);

#endif
