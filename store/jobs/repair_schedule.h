/*
 * Takes the segments of a replicated log from the first sign of corruption to their repair.
 *
 *            any fault             scrub: only values         all replaced, or not available
 *   intact ───────────▶ suspect ─────────────────────▶ lacks ────────────────────────────────┐
 *     ▲                  │ ▲ │                                                               │
 *     │   scrub: clean   │ └─┼───────────────────────────────────────────────────────────────┘
 *     ├──────────────────┘   │ scrub: anything else, or corrupt for the second time
 *     │                      ▼          the rewrite fails              store_retry_repair()
 *     └─────────────────── broken ───────────────────────────▶ stuck ─────────────────▶ suspect
 *       rewritten (repair.c)
 *
 * A suspect active segment is closed first, so only closed segments are repaired. A missing segment
 * gets a *placeholder*, which is a segment with a corrupt header and no contents.
 *
 * No step removes an intact batch, unless another replica's compaction has removed it too. Values
 * are overwritten only with bytes that match the local checksum, and a rewrite replaces a segment
 * only when it has every record of the range.
 */
#ifndef TOPICFS_STORE_REPAIR_SCHEDULE_H
#define TOPICFS_STORE_REPAIR_SCHEDULE_H

#include "store/log/scrub.h"
#include "store/store.h"

/* Adds placeholders for the segments that are known to be missing. Call it before the first read,
 * which could otherwise mistake them for a gap left by compaction. */
void store_find_missing(struct store *s, struct plog *p);
/* Advances the repair; call it periodically while p->is_damaged. Returns the offset from which
 * another replica should send records, or -1 if none are needed now. May block. */
int64_t store_lacks(struct store *s, struct plog *p);
/* The offset up to which that replica must have compacted its log for a refetch, or 0. */
int64_t store_refetch_end(struct plog *p);
/* Call before passing on a response about the offset from store_lacks(). */
void store_on_repair_source(struct store *s, struct plog *p, uint32_t node);
/* That replica may lack tombstones from this offset on, and has removed them up to purged_end. */
void store_on_purged(struct store *s, struct plog *p, int64_t purged_end);
/* Uses an export that contains the offset from store_lacks(). Fails with -EBADMSG or -ERANGE if the
 * export is corrupt or has other records, -ECANCELED if a refetch begins, or a disk error. */
MUST_CHECK int store_mend(struct store *s, struct plog *p, int64_t offset, const void *data,
			  size_t len);
/* No replica supplies the last of p->lacks. Continues with the others. */
void store_skip_lack(struct plog *p);
/* Every other replica has answered that it lacks the offset from store_lacks(). */
void store_on_refused(struct store *s, struct plog *p);
/* The offset from store_lacks() is before `start`, which is about to become the log start. */
void store_skip_deleted(struct store *s, struct plog *p, int64_t start);
/* Whether the log has corruption, and the repair of each corrupt segment has been refused. */
bool store_is_beyond_repair(const struct plog *p);
/* Whether corruption remains, and nothing happens until store_retry_repair(). */
bool store_repair_is_stuck(const struct store *s, const struct plog *p);
void store_retry_repair(struct plog *p);

/* ---- For scrubbing.c and repair.c ---- */

void repair_on_scrubbed(const struct store *s, struct segment *seg,
			const struct scrub_found *found);
/* Creates an empty .meta for each closed segment that has none, durably. After a rewritten segment,
 * a missing one would pass for a gap. The checkpoint must be past them, or recovery would take one
 * for a torn tail. Blocking. */
MUST_CHECK int repair_save_placeholders(struct plog *p);

#endif
