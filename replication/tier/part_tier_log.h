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
#include "store/replica/sequences.h"
#include "store/tier/range.h"

/* Call after the extent, the log's settings or its start have changed. */
void part_tier_refresh(struct be_partition *p);
/* Call before this broker first acts as the leader in an epoch. The log must be open. */
void part_tier_take_over(struct be_partition *p);
/* Whether every in-sync replica has synced the records before `end`. If not, requests that. */
bool part_tier_may_upload(struct be_partition *p, int64_t end);
/* Stops compaction until part_tier_refresh(), while an upload copies the whole log. */
void part_hold_compaction(struct be_partition *p);

/* What an upload needs besides the batches, to update its table of senders. */
struct part_block {
	int64_t used_ms, deleted_end;
	struct sequences_expiry expiry; /* broker_offset is relative to the end of the log */
	const char *fault;		/* borrowed; the message for -EIO */
};

/* Exports the local batches from this offset on, whatever the view hides. It always sets *ret. */
MUST_CHECK int part_export_block(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				 size_t max_bytes, struct buf *out, struct part_block *ret);
/* After that failed with -EIO: finds where the local log is intact again. It may block. */
MUST_CHECK int part_skip_corruption(struct be_partition *p, int64_t offset, int64_t *ret_next,
				    uint64_t *ret_pos);
/* Gets the empty extent at `start`, which is the change that raises the log start from that of
 * `old`. Fails like part_pos_of(). */
MUST_CHECK int part_trim_extent(struct read_ctx *rc, struct be_partition *p,
				const struct tier_extent *old, int64_t start,
				struct tier_extent *ret);

/* Whether this leader waits for part_resume(). */
static inline bool part_must_resume(const struct be_partition *p)
{
	return p->must_resume;
}

/* Whether part_download() must fill the log before part_resume(). */
bool part_must_download(const struct be_partition *p);
/* Appends a decoded block to the log, which is emptied before the first one. Blocking. */
MUST_CHECK int part_download(struct be_partition *p, bool is_first, const struct tier_span *span,
			     const void *export, size_t len);
/* Ends that wait. `senders` is the encoded sequence table at the extent's end. Blocking. */
MUST_CHECK int part_resume(struct be_partition *p, const void *senders, size_t len);
/* The table cannot be loaded now, so requests stop waiting for it. Appends fail instead. */
void part_resume_failed(struct be_partition *p);
/* Fails with -EHOSTUNREACH while part_must_resume(). */
MUST_CHECK int part_check_resumed(const struct be_partition *p, struct be_why *why);

/*
 * For a follower whose log ends at or before the leader's local start, so that the leader cannot
 * compare the two logs. Returns 0 if the response can be applied, 1 if the local log must be
 * discarded first, or -EAGAIN if this broker's metadata does not show yet where the records are.
 */
MUST_CHECK int part_tier_check_follower(struct be_partition *p, int64_t leader_start);

/* Whether the local log lets an age limit delete the uploaded records before `end`, whose highest
 * timestamp has expired. It does not if they were appended or restored recently, if a queue still
 * needs them, or if it is not open. */
bool part_may_expire(const struct be_partition *p, int64_t end, int64_t max_ts_ms,
		     int64_t limit_ms);

/* The local segments that exceed a limit. Limits of -1 do not apply. */
struct part_excess {
	int64_t end;	   /* of those segments, or 0 */
	int64_t oldest_ms; /* the time from which the oldest segment ages, if a limit applies */
	bool must_repeat;  /* a later check may find more, even without an append */
};

/* These may close the active segment, and may block. The first is for records that are not uploaded
 * yet. The second spares a segment whose uploaded copy retention_ms would delete at once. */
struct part_excess part_find_expired(struct be_partition *p, int64_t limit_ms, int64_t limit_bytes);
struct part_excess part_find_evictions(struct be_partition *p, int64_t limit_ms,
				       int64_t limit_bytes, int64_t retention_ms);
/* For a nearly full disk: closes a large active segment, and adds all committed ones to x. */
void part_evict_early(struct be_partition *p, int64_t now_ms, struct part_excess *x);
/* How much of the local log before this offset is also in the object store. */
int64_t part_evictable_end(struct be_partition *p, int64_t offset);
/* Starts to delete the local records before this committed offset. */
MUST_CHECK int part_evict(struct be_partition *p, int64_t offset);
/* The end of the local replica's committed records, and its position. */
int64_t part_committed_end(const struct be_partition *p);
uint64_t part_committed_pos(const struct be_partition *p);
/* Whether the leader cannot commit records, because too few replicas are in sync. */
bool part_is_below_min_insync(const struct be_partition *p);

#endif
