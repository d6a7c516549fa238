/*
 * Checksums of the start of a producer's stream. They detect a client that resends a different
 * file, such as a rotated log, even if the stored records are gone.
 *
 * A *mark* is a length and the FNV-1a hash of that many bytes. There is a mark after each of the
 * first 64 lines, so a short file is checked completely. Further marks follow lines 128, 256 and so
 * on, and the last mark covers all the bytes noted so far. FNV-1a can continue from any mark, so
 * the result does not depend on how a client splits its writes.
 *
 * The header "start" of the producer's record has a u32 line count, and then a u32 length and a u32
 * hash for each mark. Earlier releases ignore the header and omit it when they rewrite the record.
 * A producer without marks accepts any start.
 *
 * The *sum* is one CRC-64 of the whole stream, which finds a change at any position once the resent
 * bytes reach its end. It starts again after a gap or a loss. The header "sum" has its fields.
 */
#ifndef TOPICFS_DAEMON_PRODUCER_START_H
#define TOPICFS_DAEMON_PRODUCER_START_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"

#define PRODUCER_START_HEADER "start"
#define PRODUCER_SUM_HEADER "sum"
#define PRODUCER_START_LEN MIB
#define PRODUCER_START_LINES 64U
/* The first lines, the powers of two from 2^7 to 2^20, and the last mark. */
#define PRODUCER_START_MARKS (PRODUCER_START_LINES + 15U)

struct producer_mark {
	uint32_t len, hash;
};

/* The CRC of the bytes from `start` to `end`. */
struct producer_sum {
	uint64_t start, end, crc;
};

/* The sum of the resent bytes, before and after the last write, which may be retried. */
struct producer_resent {
	struct producer_sum before, after;
};

/* All zeros is an empty stream. */
struct producer_start {
	uint32_t cnt, line_cnt;
	struct producer_mark marks[PRODUCER_START_MARKS];
	struct producer_sum sum;
};

/* Notes stored bytes. Ignores those that were already noted. No mark follows a gap. */
void producer_start_note(struct producer_start *s, uint64_t pos, const void *data, size_t len);
/* Removes the marks past `size`, because the stream has lost those bytes. */
void producer_start_truncate(struct producer_start *s, uint64_t size);
/* Whether resent bytes contradict the marks. *resent carries the hash from one write to the next.
 * If a write does not continue the previous one, the check begins at the next mark. */
bool producer_start_differs(const struct producer_start *s, struct producer_mark *resent,
			    uint64_t pos, const void *data, size_t len);
/* The same for the sum. Only writes that continue each other from its start are checked. */
bool producer_sum_differs(const struct producer_sum *sum, struct producer_resent *resent,
			  uint64_t pos, const void *data, size_t len);
/* Appends the headers that have content. */
void producer_start_put(const struct producer_start *s, struct buf *out);
/* Decodes the headers' values, and ignores a malformed one. */
void producer_start_get(struct cursor value, struct cursor sum, struct producer_start *ret);

#endif
