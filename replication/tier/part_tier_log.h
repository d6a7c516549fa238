/*
 * Keeps a local replica consistent with the records in the object store.
 *
 * Uploaded records are final. A leader whose log ends below the uploaded end, or differs there,
 * discards its log and continues from that end. It accepts no append and serves no fetch until
 * part_resume() has given it the producers' state. A compacted partition stays local, so its
 * records are downloaded before that, and it cannot be read in the meantime.
 *
 * The local log start of a tiered partition is each replica's own. The log start that readers see
 * is in the metadata.
 */
#ifndef TOPICFS_REPLICATION_PART_TIER_LOG_H
#define TOPICFS_REPLICATION_PART_TIER_LOG_H

#include "replication/part.h"
#include "store/tier/range.h"

/* Call after the extent, the log's settings or its start have changed. */
void part_tier_refresh(struct be_partition *p);
/* Call before this broker first acts as the leader in an epoch. The log must be open. */
void part_tier_take_over(struct be_partition *p);
/* Whether every in-sync replica has synced the records before `end`. If not, requests that. */
bool part_tier_may_upload(struct be_partition *p, int64_t end);
/* Whether part_download() must fill the log before part_resume(). */
bool part_must_download(const struct be_partition *p);
/* Appends a decoded block to the log, which is emptied before the first one. Blocking. */
MUST_CHECK int part_download(struct be_partition *p, bool is_first, const struct tier_span *span,
			     const void *export, size_t len);
/* Clears p->must_resume. `senders` is the encoded sequence table at the extent's end. Blocking. */
MUST_CHECK int part_resume(struct be_partition *p, const void *senders, size_t len);
/* The table cannot be loaded now, so requests stop waiting for it. Appends fail instead. */
void part_resume_failed(struct be_partition *p);
/* Fails with -EHOSTUNREACH while p->must_resume is set. */
MUST_CHECK int part_check_resumed(const struct be_partition *p, struct be_why *why);

/*
 * For a follower whose log ends at or before the leader's local start, so that the leader cannot
 * compare the two logs. Returns 0 if the response can be applied, 1 if the local log must be
 * discarded first, or -EAGAIN if this broker's metadata does not show yet where the records are.
 */
MUST_CHECK int part_tier_check_follower(struct be_partition *p, int64_t leader_start);

/* How much of the local log before this offset is also in the object store. */
int64_t part_evictable_end(struct be_partition *p, int64_t offset);
/* Starts to delete the local records before this committed offset. */
MUST_CHECK int part_evict(struct be_partition *p, int64_t offset);
/* The position of the end of the local replica's committed records. */
uint64_t part_committed_pos(const struct be_partition *p);
/* Whether the leader cannot commit records, because too few replicas are in sync. */
bool part_is_below_min_insync(const struct be_partition *p);

/* store_export() of the local log, whatever the view hides. */
MUST_CHECK int part_export_log(struct read_ctx *rc, struct be_partition *p, int64_t offset,
			       size_t max_bytes, struct buf *out, int64_t *ret_next);

#endif
