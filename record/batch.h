/*
 * Decoded records, and what is asked and told about where they stand: the words in which the log
 * answers those above it.
 */
#ifndef TOPICFS_STORE_BATCH_H
#define TOPICFS_STORE_BATCH_H

#include "record/format.h"
#include "record/record.h"

/* A decoded batch; borrowed until the next call that looks into any log. */
struct batch {
	struct batch_head head;
	const struct record
		*recs; /* head.cnt, with offsets and timestamps; their bytes are borrowed too */
	const uint32_t
		*value_pos; /* head.cnt + 1: where each value begins, relative to head.plain_pos */
};

/* Times from from_ms on, before to_ms. */
struct time_span {
	int64_t from_ms, to_ms;
};

/* Where bytes of the plain file are cut so that whole records are left. */
struct batch_cut {
	uint64_t pos; /* of the begin of record off, or the end of the log */
	int64_t off;
	bool is_lines; /* from pos on there are lines of one batch: what ends with '\n' is a record
			*/
};

#endif
