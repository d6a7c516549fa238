/*
 * Where a partition ends, and how certain that is.
 *
 * The end of the view (part_view()) can be too low: the log may be closed, a replica may be
 * catching up, or a new leader may not know yet what its predecessor committed. A caller that only
 * displays a number accepts that. One that reports the end of a file must not, and one that
 * concludes that records were lost needs even more. Each caller therefore names the certainty that
 * it needs, and never derives it from the roles of the replicas.
 */
#ifndef TOPICFS_REPLICATION_PART_END_H
#define TOPICFS_REPLICATION_PART_END_H

#include "replication/read/read_ctx.h"

struct be_topic;
struct be_why;

/* Only END_KNOWN says that the view has an end at all. The others say how good such an end is. */
enum end_certainty : uint8_t {
	END_KNOWN,     /* the start and the end are known, even if the log is closed */
	END_FRESH,     /* this broker follows the end, so it is worth displaying */
	END_CAUGHT_UP, /* the replica has caught up since it started or became the leader */
	END_COMPLETE,  /* no record past the end is committed */
	END_SETTLED,   /* in addition, any record that was once committed past it has been lost */
};

/* Whether the end has that certainty now. */
bool part_end_is(struct be_partition *p, enum end_certainty certainty);
/*
 * Like part_open(), but does only what one of these three certainties needs. `why` may be NULL.
 *
 * END_KNOWN     opens the log unless its ends are known.
 * END_FRESH     also fetches a remote view that is older than the request.
 * END_COMPLETE  returns -EAGAIN while a leader can still confirm the end, and otherwise fails with
 *               -EHOSTUNREACH. The caller has opened the partition, and passed the read barrier.
 */
MUST_CHECK int part_require_end(struct read_ctx *rc, struct be_partition *p,
				enum end_certainty certainty, struct be_why *why);
/* For status files: updates the view of a partition that is read remotely. 0 or -EAGAIN. Unlike
 * END_FRESH, it does not wait for brokers that are down or slow; part_state() reports that. */
MUST_CHECK int part_refresh(struct read_ctx *rc, struct be_partition *p);
/* The end of the view, or a later end that a leader has acknowledged to this broker. */
int64_t part_known_end(struct be_partition *p);

/* What the status files show, from best to worst. The end is fresh in the first two states. */
enum part_state {
	PART_ONLINE,
	PART_NO_QUORUM, /* current when the controller was last heard */
	PART_STALE,	/* the end may be behind, and no current replica responds */
	PART_OFFLINE,	/* there is no leader */
};
enum part_state part_state(const struct be_partition *p);
const char *part_state_name(enum part_state state);

/*
 * The read barrier. A write can return before its records are synced, and a follower learns the
 * high watermark just after the writer gets its acknowledgement. Before reporting the end of a
 * partition of t (NULL: of any user topic), call parts_are_sure(). If it returns false, call
 * parts_make_sure(), which completes the token once the records received so far are known to be
 * committed. It returns -EINPROGRESS or -ENOMEM.
 *
 * is_status: the caller reports part_state(), so it does not wait for partitions that are not
 * online.
 */
bool parts_are_sure(struct parts *all, const struct be_topic *t, bool is_status);
MUST_CHECK int parts_make_sure(struct parts *all, const struct be_topic *t, bool is_status,
			       struct completion *token);
/* Whether a request for this partition alone must wait at the barrier, as a status request. */
bool part_needs_barrier(const struct be_partition *p);

#endif
