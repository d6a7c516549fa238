/*
 * Lets `tail` skip the start of a range whose size would take rendering it.
 *
 * tail asks for the size and reads backwards from there. The size of `0.json` depends on every
 * record, but tail's output does not. If a process has opened the range itself, and its command
 * line is that of a tail that prints the last N lines, its file therefore starts near the end.
 *
 * The start is a cut of the merge (range_seek.h), so the file is a suffix of the whole range. Its
 * position is only a guess. If the file then has no more than N lines, the search starts again
 * further back. Any error, and any argument that is not known here, means the whole range.
 */
#ifndef TOPICFS_FUSEFS_RANGE_TAIL_H
#define TOPICFS_FUSEFS_RANGE_TAIL_H

#include "fusefs/read/range_walk.h"

/* A zeroed struct leaves the range whole. */
struct range_tail {
	bool is_decided;   /* the opener's command line is not asked for again */
	uint64_t line_cnt; /* N */
	int64_t distance;  /* of the cut from the end of some partition, in offsets; 0: no cut */

	/* The progress of one attempt. */
	uint32_t probed_cnt, cut_cnt; /* partitions */
	int64_t time_ms;	      /* of the cut, as far as the probes have found it */
	bool has_probe;
	uint64_t rendered_cnt; /* lines after the cut */
};

/* Examines the caller of a request for the size. `opener` is the thread that has opened h. Returns
 * -EINPROGRESS if it must be called again in a later round. */
MUST_CHECK int range_tail_decide(struct range_tail *t, struct fs_req *req, struct handle *h,
				 int32_t opener);
/* Starts an attempt. */
void range_tail_begin(struct range_tail *t);
/* Raises the offsets in `first` to the cut, or sets t->distance to 0. Fails like range_walk_next().
 */
MUST_CHECK int range_tail_cut(struct range_tail *t, struct range_walk *w, int64_t *first);
/* Call when the range has been rendered. Returns false if another attempt is needed. */
bool range_tail_is_enough(struct range_tail *t);

#endif
