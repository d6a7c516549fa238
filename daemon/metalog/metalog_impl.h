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
	struct list syncs; /* outstanding metalog_sync() calls */
	metalog_applied_fn *fn;
	void *ctx;
	struct quorum *quorum; /* owned; NULL: this broker decides alone */
};

/* Syncs the log. Then it applies the commands up to index `position`, or in a cluster passes
 * `position` to quorum_on_synced(). Returns 0 if that has happened, -EINPROGRESS, or an error. */
int metalog_sync(struct metalog *m, int64_t now_ms, uint64_t position);
/* Takes a snapshot where enough has changed since the last one; drops what it makes up for. */
void metalog_snapshot(struct metalog *m);
void metalog_snapshot_path(uint64_t index, uint64_t term, char *path, size_t len);

#endif
