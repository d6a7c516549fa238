/*
 * Decoded batches, time ranges and record boundaries: the types that the log shares with the layers
 * above it.
 */
#ifndef TOPICFS_STORE_BATCH_H
#define TOPICFS_STORE_BATCH_H

#include "lib/record/format.h"
#include "lib/record/record.h"

/* A decoded batch. It is borrowed, and valid until the next lookup in any log. */
struct batch {
	struct batch_head head;
	/* head.cnt records with offsets and timestamps. Their bytes are also borrowed. */
	const struct record *recs;
	/* head.cnt + 1 start positions of values, relative to head.plain_pos. */
	const uint32_t *value_pos;
	/* The head.data_len bytes of a compressed batch (compressed.h), or NULL. If the caller has
	 * asked for the stored form, they may replace the two arrays. */
	const uint8_t *compressed;
};

/* The offsets and epochs of a batch or a skip. */
struct batch_epochs {
	int64_t start, end;
	int32_t leader_epoch, source_epoch;
};

static inline struct batch_epochs batch_epochs_of(const struct batch_head *h)
{
	return (struct batch_epochs){ h->base_offset, h->base_offset + h->cnt, h->leader_epoch,
				      format_source_epoch(h) };
}

/* The time range [from_ms, to_ms). */
struct time_span {
	int64_t from_ms, to_ms;
};

/* A record boundary in the partition file. */
struct batch_cut {
	uint64_t pos; /* the start of record `off`, or the end of the log */
	int64_t off;
	bool is_lines; /* the bytes from pos are lines of one batch, so each '\n' ends a record */
};

#endif
