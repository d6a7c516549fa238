/*
 * Rewrites a closed segment. New files are written alongside the old ones, and replace them once
 * they are complete and durable. The caller supplies the content and performs the syncs between the
 * steps:
 *
 *   rewrite_begin    creates BASE.data.N and BASE.meta.new; N is the next generation.
 *                    It also marks the next segment (marker.h)
 *   rewrite_flush    writes to them
 *   (sync both files and the directory)                <- crash: the next startup deletes them
 *   rewrite_commit   renames BASE.meta.new to BASE.meta
 *   (sync the directory)
 *   rewrite_replace  renames BASE.data.N to BASE.data  <- crash: the next startup renames it
 *
 * The generation in the header of .meta alone determines which data file belongs to the segment, so
 * the rename of .meta is the commit point. The log exposes the new segment only once that rename is
 * durable, so readers never see a state that a power loss could undo. Readers that have the old
 * segment open keep it. It moves to plog->gone, like a segment that retention has deleted.
 *
 * Before a rewrite, the whole log must be synced, the journal must have nothing to replay into the
 * segment, and no recovery point may lie within it. See cleaning.c.
 */
#ifndef TOPICFS_STORE_REWRITE_H
#define TOPICFS_STORE_REWRITE_H

#include "store/log/clean.h"
#include "store/log/segment.h"

struct rewrite {
	struct plog *p;
	struct segment *seg;	  /* the new segment, or NULL; owned until the log takes it */
	struct segment_head head; /* of the new segment */
	struct clean_out out;
	uint64_t meta_done, data_done; /* written so far */
	bool only_removes;	       /* the new segment has no record that the old one lacks */
};

void rewrite_init(struct rewrite *w, struct plog *p);
/* Frees memory and closes descriptors. It does not delete any files. */
void rewrite_fini(struct rewrite *w);
/* Creates the files that will replace those of `old`. Takes base_pos, prev_max_ts_ms and created_ms
 * from `as`. old->generation must be below UINT32_MAX. */
MUST_CHECK int rewrite_begin(struct rewrite *w, const struct segment *old,
			     const struct segment_head *as);
/* Changes base_pos of the new segment, which must have no batch yet. */
void rewrite_set_base_pos(struct rewrite *w, uint64_t pos);
/* Changes created_ms of the new segment. Call it after the last flush. */
MUST_CHECK int rewrite_set_created(struct rewrite *w, int64_t created_ms);
/* Writes the contents of w->out to the files. */
MUST_CHECK int rewrite_flush(struct rewrite *w);
/* Call this after the last flush. It completes the header, and deletes the old index, which does
 * not match the new files. */
MUST_CHECK int rewrite_end(struct rewrite *w, struct segment *old);
/* If *ret_begun is set, the rename may have happened. The rewrite can then no longer be abandoned,
 * and must be finished with rewrite_replace(). */
MUST_CHECK int rewrite_commit(struct rewrite *w, const struct segment *old, bool *ret_begun);
/* Replaces the old segment *seg in the log. *seg and the caller's reference move to the new
 * segment. Retry after any disk error except -EIO. */
MUST_CHECK int rewrite_replace(struct rewrite *w, struct segment **seg);
/* Abandons a rewrite before rewrite_commit() and deletes the new files. The next startup deletes
 * any that remain. */
MUST_CHECK int rewrite_forget(struct rewrite *w);

#endif
