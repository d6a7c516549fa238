/*
 * The state of a file that is read by bytes. The opening comment of consume.c describes the design.
 */
#ifndef TOPICFS_FUSEFS_BYTES_H
#define TOPICFS_FUSEFS_BYTES_H

#include "fusefs/file_ops.h"

/* Consecutive positions of a stream that map to consecutive positions of the partition file. */
struct run {
	uint64_t stream_pos, plain_pos;
};

struct bytes {
	struct run *runs; /* owned */
	unsigned run_cnt, run_cap;
	struct segment *held[2]; /* refs */
	/* The partition file: */
	bool begun, streaming; /* it was read; the first read was at position 0 */
	bool has_met_end;      /* a read has returned 0 */
	/* Streams and ranges: */
	bool resolved; /* the first position is known */
	bool stale_due;
	uint64_t end_plain; /* the end of a range, as a position in the partition file */
	int64_t end_offset; /* the same as an offset; -1: not known */
};

static inline struct bytes *bytes_of(const struct handle *h)
{
	return h->priv;
}

/* bytes_range.c */
extern const struct range_reader bytes_range_reader;
/* Save and restore h->range across a restart of the broker. */
void bytes_save_range(struct fs *fs, const struct handle *h);
MUST_CHECK int bytes_resume_range(struct fs *fs, struct handle *h, int32_t tid);

#endif
