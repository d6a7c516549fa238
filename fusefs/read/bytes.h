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
	uint64_t torn_pos;	 /* the frontier, if a thin mount has read a part of a line there */
	/* The partition file: */
	bool begun, streaming; /* it was read; from position 0, and without seeking ahead */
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

/* After a failover, no held segment has the rest of such a line. */
static inline bool bytes_is_torn(const struct handle *h, uint64_t pos)
{
	return pos && pos == bytes_of(h)->torn_pos;
}

/* The message for a read at this position that fails with ESTALE. */
static inline const char *bytes_stale_text(const struct handle *h, uint64_t pos, const char *usual)
{
	return bytes_is_torn(h, pos) && h->topic->wants_keys
		       ? "a partly read record was removed; the next read resumes after it"
		       : usual;
}

/* bytes_range.c */
extern const struct range_reader bytes_range_reader;
/* Saves h->range for a restart of the broker. */
void bytes_save_range(struct fs *fs, const struct handle *h);

#endif
