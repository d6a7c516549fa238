/*
 * The committed offsets of one group, for one OffsetFetch request.
 *
 * Reading offsets/T/P takes several round trips to the coordinator. For many partitions on a busy
 * machine that outlasts the session timeout, because heartbeats wait on the same connection. So
 * only the first partition is read that way, and the others come from one read of `state`.
 */
#ifndef TOPICFS_KAFKA_COMMITTED_H
#define TOPICFS_KAFKA_COMMITTED_H

#include "gateway/client/mount.h"
#include "gateway/client/text.h"

/* Initialize mount and group, and zero the rest. */
struct committed {
	const struct mount *mount;
	const char *group;
	unsigned lookups;
	struct buf state;		   /* contents of the state file */
	struct buf entries;		   /* sorted; they point into `state` */
	struct buf pending_state, pending; /* the same for the offsets of open transactions */
	struct buf text;		   /* holds the metadata of the last lookup */
};

/* Returns 0 or a positive errno. Leaves the results alone if nothing is committed. The metadata is
 * valid until the next call. */
int committed_find(struct committed *c, const char *topic, int32_t partition, int64_t *ret_offset,
		   struct word *ret_metadata);
/* Learns which partitions have offsets in an open transaction. Call it before committed_find(), so
 * that a transaction that commits in between is seen by one of the two. Returns 0 or a positive
 * errno. */
int committed_read_pending(struct committed *c);
bool committed_is_pending(const struct committed *c, const char *topic, int32_t partition);
void committed_fini(struct committed *c);

#endif
