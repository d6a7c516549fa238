/* What replication must know about the tombstones and other records that compaction removes. */
#ifndef TOPICFS_STORE_TOMBSTONES_H
#define TOPICFS_STORE_TOMBSTONES_H

#include "store/store.h"

/* Gets the offset up to which tombstones have been removed, or `from` if that is higher. It reads
 * the headers of the compacted segments after `from`, and fails like segment_load(). */
MUST_CHECK int tombstones_removed_end(struct plog *p, int64_t from, int64_t *ret);
/* The same for the offset up to which the log is compacted. */
MUST_CHECK int tombstones_compacted_end(struct plog *p, int64_t from, int64_t *ret);
/* Whether the log may still have values that a tombstone before `end` deletes. If so, this hastens
 * the compaction, unless the log must be repaired first. */
bool tombstones_await(struct store *s, struct plog *p, int64_t end);
/* Compaction keeps the tombstones of the segments that end after this offset. INT64_MAX: none. */
void tombstones_hold(struct store *s, struct plog *p, int64_t offset);

#endif
