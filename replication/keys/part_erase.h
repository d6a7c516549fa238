/*
 * Hides the records of a partition's pending erasures until their bytes are gone. See
 * docs/internals/storage.md#key-erasure.
 *
 * To the calls of part.h, a hidden record looks as if compaction had removed it: its offset is a
 * gap, and its bytes are a hole. Readers therefore notice nothing when the log is rewritten.
 */
#ifndef TOPICFS_REPLICATION_PART_ERASE_H
#define TOPICFS_REPLICATION_PART_ERASE_H

#include "lib/record/erased.h"
#include "replication/part.h"
#include "store/jobs/erase.h"

struct part_erasures {
	struct erased_keys keys; /* owns its array, which is not empty */

	/* Private. */
	int64_t gap_start, gap_end; /* all records in between are hidden, in this leader epoch */
	int32_t gap_epoch;
	/* The last hole that a read has met, in that epoch, and the offset of the record after it.
	 */
	uint64_t hole_start, hole_end;
	int64_t hole_next;
	int32_t hole_epoch;
	struct batch run; /* the visible part of the last batch that had hidden records */
	struct buf value_pos;
};

#define UNVERIFIED_TEXT                                                                            \
	"this broker has not rejoined its cluster, so it cannot know which keys have been erased"

/* Replaces the pending erasures, and takes the array. It must be NULL if there are none. */
void part_set_erasures(struct be_partition *p, struct erased_keys keys);
void part_erasures_free(struct be_partition *p);
/* Removes the bytes of the pending erasures up to `index` from the local log. Poll it. It may
 * block. is_uploading: an upload is replacing the log's whole copy in the object store. */
enum erase_result part_erase_keys(struct be_partition *p, uint64_t index, bool is_uploading);
/* For an internal log: starts to remove the bytes of all deleted records, and tests for the end.
 * Without an open log there is nothing to do. */
void part_erase_log(struct be_partition *p);
bool part_log_is_erased(const struct be_partition *p);

/* Fails with -EHOSTUNREACH if the broker may have missed an erasure while it was down. */
MUST_CHECK int part_check_erasures(const struct be_partition *p);

/* No record at or after this offset is hidden. It is 0 if none is. */
int64_t part_hidden_end(const struct be_partition *p);

/* Returns an erasure that hides this record of the batch, or NULL. */
static inline const struct erased_key *part_find_erasure(const struct be_partition *p,
							 const struct batch *b, uint32_t idx)
{
	if (!p->erasures)
		return NULL;
	return erased_keys_find(&p->erasures->keys, b->recs[idx].key, b->recs[idx].key_len,
				b->head.base_offset + idx, b->head.leader_epoch);
}

/* Like part_batch(), but it includes the hidden records. */
MUST_CHECK enum read_verdict part_batch_unfiltered(struct read_ctx *rc, struct be_partition *p,
						   int64_t offset, const struct batch **ret);

/* For part_read.c, if part_hidden_end() is not 0. They fail like the calls of part.h. */
MUST_CHECK int part_visible_batch(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				  const struct batch **ret);
/* Lowers *len to the visible bytes at pos. Fails with PART_HOLE if there are none, and sets
 * *ret_next.
 */
MUST_CHECK int part_visible_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
				  size_t *len, uint64_t *ret_next);
/* Counts the hidden records in [offset, end). */
MUST_CHECK int part_count_hidden(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				 int64_t end, int64_t *ret_cnt);

/*
 * Call before the local log gets copies of records from this offset on, which may be erased ones.
 * Fails with -EAGAIN until this broker has withdrawn its report that it has none.
 */
MUST_CHECK int part_before_import(struct be_partition *p, int64_t offset);

/*
 * Whether copies of the records from this offset on could undo an erasure that has ended, so that
 * nothing would remove them again. `applied` is the metadata index of their sender when it read
 * them. An erasure ends only when no log has its records, so any later copy is safe.
 */
static inline bool part_may_restore_erased(const struct be_partition *p, int64_t offset,
					   uint64_t applied)
{
	const struct topic_erasure *t = &p->topic->erasure;

	return applied < t->joined_index || (offset < p->erased_end && applied < t->changed_index);
}

#endif
