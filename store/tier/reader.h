/*
 * Reads the records of one partition from the bucket. It needs only an extent, and no local log.
 *
 * The calls correspond to those of store/log/plog.h. They fail with
 *
 *   -ENODATA       the extent has no such record; the search continues at its end
 *   -ESTALE        the offset or position is before the extent's start
 *   -EAGAIN        a download has started; wait with tier_cache_waiters(), and call again
 *   -EIO           an object is corrupt or missing
 *   -EHOSTUNREACH  the bucket is unavailable
 *   -ENOMEM
 *
 * Results that point to memory are borrowed until the cache's next step.
 */
#ifndef TOPICFS_TIER_READER_H
#define TOPICFS_TIER_READER_H

#include "lib/record/batch.h"
#include "store/tier/cache.h"

struct tier_stream;

struct tier_reader {
	struct tier_cache *cache; /* borrowed */
	struct tier_owner owner;
	struct tier_extent extent;
	uint64_t serial;	     /* identifies its memos */
	unsigned step_cnt;	     /* rises with each block that a search considers */
	struct tier_stream *streams; /* owned; NULL until the first read of records */
	char *fault;		     /* owned; the message for the last -EIO or -EHOSTUNREACH */
};

void tier_reader_init(struct tier_reader *r, struct tier_cache *c, const struct tier_owner *o);
void tier_reader_fini(struct tier_reader *r);
/* Call after each change of the extent. */
void tier_reader_set(struct tier_reader *r, const struct tier_extent *e);

/* The bytes at pos. In a hole it fails with -ENXIO, and *ret_next is where the hole ends. */
MUST_CHECK int tier_read_bytes(struct tier_reader *r, uint64_t pos, size_t max_len,
			       const uint8_t **ret, size_t *ret_len, uint64_t *ret_next);
/* The batch that contains the offset, or the next one. Borrowed until the next read. */
MUST_CHECK int tier_read_batch(struct tier_reader *r, int64_t offset, const struct batch **ret);
/* Appends an export (store/replica/copy.h) that starts with that batch or a skip before it, even if
 * it starts before the offset. It ends with the block. */
MUST_CHECK int tier_read_export(struct tier_reader *r, int64_t offset, struct buf *out,
				int64_t *ret_next);

struct tier_record {
	int64_t offset, timestamp_ms;
	int32_t leader_epoch;
};

/* Describes the first record at or after the offset. */
MUST_CHECK int tier_read_record(struct tier_reader *r, int64_t offset, struct tier_record *ret);
/* Describes the first batch or skip that ends after the offset. */
MUST_CHECK int tier_read_epochs(struct tier_reader *r, int64_t offset, struct batch_epochs *ret);
MUST_CHECK int tier_read_pos_of(struct tier_reader *r, int64_t offset, uint64_t *ret_pos);
MUST_CHECK int tier_read_offset_at(struct tier_reader *r, uint64_t pos, int64_t *ret_offset);
MUST_CHECK int tier_read_seek_data(struct tier_reader *r, uint64_t pos, uint64_t *ret_pos);
MUST_CHECK int tier_read_cut(struct tier_reader *r, uint64_t from, int64_t from_off, uint64_t to,
			     struct batch_cut *ret);
/* Finds the first record in [*offset, stop) whose timestamp is inside t, or outside. *offset also
 * advances if the call fails, because no record before it matches. */
MUST_CHECK int tier_read_find_time(struct tier_reader *r, const struct time_span *t, bool inside,
				   int64_t stop, int64_t *offset);
/* Moves *offset back over at most *left records, and subtracts their number from *left. */
MUST_CHECK int tier_read_back(struct tier_reader *r, int64_t *offset, int64_t *left);
/* Finds the first record with an epoch above `epoch`. *ret_epoch is that of the record before it,
 * or -1. */
MUST_CHECK int tier_read_epoch_end(struct tier_reader *r, int32_t epoch, int32_t *ret_epoch,
				   int64_t *ret_end);
/* After -EIO at this offset: the offset after the block or manifest that cannot be read. */
MUST_CHECK int tier_read_pass_damage(struct tier_reader *r, int64_t offset, int64_t *ret_next);

#endif
