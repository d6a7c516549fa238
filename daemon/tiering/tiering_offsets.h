/*
 * The controller's copy of the groups' durable state, for snapshots. It follows __consumer_offsets
 * like any reader, wherever the partitions are, and retains the newest record of each key. Members
 * and unfinished transactions are left out, because they do not outlive a cluster.
 *
 * A second copy follows the records of the resumable producers in the same way.
 */
#ifndef TOPICFS_DAEMON_TIERING_OFFSETS_H
#define TOPICFS_DAEMON_TIERING_OFFSETS_H

#include "daemon/core/host.h"

/* All zeros is an empty copy. */
struct offsets_copy {
	bool has_producers;
	const struct be_topic *topic; /* the one that is followed, or NULL */
	void *tree;		      /* owned; of tsearch() */
	int64_t *next;		      /* owned; the next offset in each partition */
	uint32_t idx;		      /* the partition that is being read */
	int64_t end;		      /* where that read stops; 0: not known yet */
	bool is_changed;	      /* the caller clears it */
};

/*
 * Reads the records that were committed since the last time. Returns 0 when it is done, -EAGAIN if
 * part_fetch() must load data first, or -EINPROGRESS if other requests should run first. Call it
 * again in both cases. Other errors fill in why.
 */
MUST_CHECK int offsets_copy_update(struct read_ctx *rc, struct offsets_copy *c, struct host *host,
				   struct be_why *why);
/* Appends the records to a snapshot. */
void offsets_copy_put(const struct offsets_copy *c, struct host *host, struct buf *out);
/* Replaces `out` with a snapshot's records of the kind TIER_ENDS_RECORD. Returns 0, -ENOMEM, or
 * -EAGAIN if part_fetch() must load data first. */
MUST_CHECK int offsets_read_ends(struct read_ctx *rc, struct host *host, struct buf *out);
/* Leaves an empty copy. */
void offsets_copy_fini(struct offsets_copy *c);

#endif
