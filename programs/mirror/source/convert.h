/*
 * Converts the batches that a Fetch returned for one partition to the messages for the broker. The
 * messages have what a read_committed consumer would receive, and skips for all other offsets.
 *
 * A batch passes with its records untouched, unless it has holes, starts before the position, or is
 * uncompressed and has timestamps that its records do not show. Such a batch is encoded again, as
 * one batch for each *run* of consecutive offsets.
 */
#ifndef TOPICFS_MIRROR_SOURCE_CONVERT_H
#define TOPICFS_MIRROR_SOURCE_CONVERT_H

#include "lib/base/sentence.h"
#include "lib/record/compressed.h"
#include "shared/mirror/mirror_message.h"

/* Offsets and timestamps stay below this magnitude, so their sums and differences cannot overflow.
 */
#define CONVERT_NUMBER_MAX (1LL << 62)

struct aborted {
	int64_t producer_id, first_offset;
	bool has_ended;
};

/* The records field of one partition. */
struct fetched_batches {
	uint32_t slot, serial;
	int64_t position;	 /* the first offset that the broker lacks */
	struct word bytes;	 /* borrowed; the last batch may be incomplete */
	struct aborted *aborted; /* borrowed; converter_begin() sorts them */
	size_t aborted_cnt;
};

/* It starts zeroed, and converts one struct fetched_batches after another. */
struct converter {
	struct fetched_batches in;
	/* The caller reads and resets these sums: of mirror_cost(), and of the bytes examined. */
	int64_t cost;
	size_t work;

	/* Private. */
	struct mirror_message skip; /* not sent yet, unless its range is empty */
	struct wire_batch batch;    /* the current one, with decompressed records */
	struct cursor rest;	    /* its records that still need encoding */
	bool is_encoding;
	struct buf unpacked, headers, run, packed, recs;
	struct expansion expansion;
};

void converter_fini(struct converter *v);
void converter_begin(struct converter *v, const struct fetched_batches *in);
/* Appends the messages for one batch or run. Returns 1 if more may follow, or 0 at the end. Fails
 * with -ENOMEM, or with -EINVAL and a reason if the batch at v->in.position cannot be stored. */
MUST_CHECK int converter_step(struct converter *v, struct buf *out, char ret_why[SENTENCE_MAX]);

/* The fields of a batch's header. Its CRC has not been verified. */
struct batch_peek {
	size_t len;
	int64_t base_offset, next_offset;
	int32_t epoch;
	bool is_placeholder; /* a control batch of no producer, with which topicfs fills a gap */
};

/* Looks at the first batch. Returns 1, 0 if it is incomplete, or -EINVAL with a reason if it can
 * never be stored. */
MUST_CHECK int convert_peek(struct word bytes, struct batch_peek *ret, const char **ret_why);

#endif
