/*
 * Renders a range from any mark onward, one *piece* at a time. A piece ends with the record that
 * makes it RANGE_PIECE_BYTES long, so the bytes depend only on the records, and not on the sizes of
 * the reads. Partitions are merged as in window.c: by timestamp, and then by partition number.
 */
#ifndef TOPICFS_FUSEFS_RANGE_WALK_H
#define TOPICFS_FUSEFS_RANGE_WALK_H

#include "fusefs/fs.h"
#include "fusefs/read/merge.h"
#include "fusefs/read/range_index.h"
#include "lib/record/record_wire.h"

#define RANGE_PIECE_BYTES (32 * KIB)
/* The result if the records or schemas are no longer those from which the size was computed. */
#define RANGE_CHANGED (-EREMCHG)

struct range_walk {
	const struct handle *h; /* borrowed */
	uint32_t cnt;		/* partitions */
	const int64_t *stop;	/* borrowed; the end offsets */
	bool is_timed;		/* only records inside `span` belong to the range */
	struct time_span span;
	bool is_dense;	 /* a gap that compaction has left fails with RANGE_CHANGED */
	bool is_counted; /* the records are added to the metrics */

	struct range_mark *at; /* owned; pos and hash are those of the start of the piece */
	struct buf piece;
	struct wire_writer wire;
	uint32_t wire_idx; /* the partition of the open Kafka batch */

	/* The merge. Each partition that has records left is either `current` or in the heap. */
	int64_t *head_ts_ms; /* owned; the timestamp of each one's next record, or INT64_MAX */
	struct merge heap;
	uint32_t peeked;  /* partitions below this index have joined the merge */
	uint32_t current; /* UINT32_MAX: none */
	bool is_outside;  /* the last record examined was outside the time span */

	int64_t work_left; /* in the unit of part_work() */
};

static inline struct be_partition *range_part(const struct handle *h, uint32_t idx)
{
	return h->part ? h->part : h->topic->parts[idx];
}

/* Like part_pos_of(), but avoids a request to another broker for the usual ends. */
MUST_CHECK int range_pos_of(struct read_ctx *rc, struct be_partition *part, int64_t offset,
			    uint64_t *ret);

/* The caller has set the fields up to is_counted, and zeroed the others. Fails with -ENOMEM. */
MUST_CHECK int range_walk_init(struct range_walk *w);
void range_walk_fini(struct range_walk *w);
/* Restarts the walk at a mark. If m is NULL, it restarts at w->at. */
void range_walk_seek(struct range_walk *w, const struct range_mark *m);

/*
 * The next two calls return -EINPROGRESS when work_left is used up, and -EAGAIN as part_batch()
 * does. Repeat the call to continue. They fail with -ESTALE if retention has deleted the next
 * record, and with RANGE_CHANGED, -EIO or -ENOMEM. Seek before you continue after a failure.
 */
/* Fills in head_ts_ms. */
MUST_CHECK int range_walk_peek(struct read_ctx *rc, struct range_walk *w);
/* Completes w->piece and advances w->at past it. The caller must empty the piece. */
MUST_CHECK int range_walk_next(struct read_ctx *rc, struct range_walk *w, bool *ret_is_end);

#endif
