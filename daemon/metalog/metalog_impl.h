/*
 * What metalog.c (a broker alone), quorum.c (one of a cluster) and rescue.c (from the latter to the
 * former) share.
 */
#ifndef TOPICFS_DAEMON_METALOG_IMPL_H
#define TOPICFS_DAEMON_METALOG_IMPL_H

#include "daemon/metalog/metalog.h"
#include "daemon/metalog/quorum.h"

struct metalog {
	struct store *store;
	struct plog *log;
	struct metadata *md;
	uint64_t term, snapshot_index; /* the last one, or the last try */
	uint64_t good_index;	       /* of the newest snapshot that can be read; 0: none */
	struct pending *first, **last;
	metalog_applied_fn *fn;
	void *ctx;
	struct quorum *quorum; /* owned; NULL: this broker decides alone */
};

/* Takes a snapshot where enough has changed since the last one; drops what it makes up for. */
void metalog_snapshot(struct metalog *m);
void metalog_snapshot_path(uint64_t index, uint64_t term, char *path, size_t len);

#endif
