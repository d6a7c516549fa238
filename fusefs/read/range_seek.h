/*
 * Finds a record boundary near a byte position of `all` without rendering the records before it.
 *
 * A merge always takes the partition whose next record has the earliest timestamp. A record that is
 * older than an earlier one of its partition therefore follows its predecessor at once. Call the
 * largest timestamp up to and including a record its *rank*. The merge sorts the records by rank,
 * then by partition, then by offset, even if their timestamps are out of order.
 *
 * The *cut* at a time T has, in each partition, the first record that is not older than T. The
 * records before it are exactly those with a lower rank than T, so the merge passes through that
 * cut. The time indexes give its offsets, and in lines without gaps the positions in the logs give
 * its byte position. The search narrows two cuts that enclose the target. It starts at the newest
 * record with growing steps, so that `tail` touches only recent data, and then bisects. Between two
 * consecutive milliseconds, the partitions follow each other, and a byte position selects the
 * record.
 */
#ifndef TOPICFS_FUSEFS_RANGE_SEEK_H
#define TOPICFS_FUSEFS_RANGE_SEEK_H

#include "fusefs/read/range_walk.h"

struct range_seek;

/* A search may end this many bytes before its target, because rendering them is no more work than
 * finding another cut. */
static inline uint64_t range_seek_slack(uint32_t part_cnt)
{
	return 32 * KIB + (uint64_t)part_cnt * 4 * KIB;
}

/* Whether the logs still have all the records that determine the ranks. */
bool range_seek_is_possible(const struct range_walk *w, const int64_t *first);

/*
 * Searches in the walk's range, which starts at the offsets `first` and consists of lines without
 * gaps. On success, w->at is a mark at or before `target`, and the walk must be restarted there.
 *
 * *state must be NULL at first, and the caller frees it with free(). After -EINPROGRESS and
 * -EAGAIN, which mean the same as for range_walk_next(), another call with the same target
 * continues.
 */
MUST_CHECK int range_seek(struct read_ctx *rc, struct range_seek **state, struct range_walk *w,
			  const int64_t *first, uint64_t target);

#endif
