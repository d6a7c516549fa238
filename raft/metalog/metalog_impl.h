/*
 * State shared by metalog.c (a standalone broker), quorum.c (a broker in a cluster) and rescue.c
 * (which turns the latter into the former).
 */
#ifndef TOPICFS_DAEMON_METALOG_IMPL_H
#define TOPICFS_DAEMON_METALOG_IMPL_H

#include "raft/metalog/metalog.h"
#include "raft/metalog/quorum.h"
#include "store/log/plog.h"

struct metalog {
	struct store *store;
	struct plog *log;
	struct metadata *md;
	uint64_t term, snapshot_index; /* of the last snapshot or attempt at one */
	uint64_t good_index;	       /* of the newest readable snapshot; 0: none */
	uint64_t saving_index;	       /* of the one that is being written; 0: none */
	struct completion saved;
	struct pending *first, **last;
	struct list syncs; /* outstanding metalog_sync() calls */
	metalog_applied_fn *fn;
	metalog_applying_fn *watcher; /* or NULL */
	void *ctx;
	struct buf deleted;	/* sorted IDs of deleted topics (metalog_deleted.c) */
	struct buf names;	/* sorted by topic ID (metalog_deleted.c) */
	uint64_t scanned_index; /* `deleted` covers the log up to this index */
	struct quorum *quorum;	/* owned; NULL on a standalone broker */
};

/* Syncs the log. Then it applies the commands up to index `position`, or in a cluster passes
 * `position` to quorum_on_synced(). Returns 0 if that has happened, -EINPROGRESS, or an error. */
int metalog_sync(struct metalog *m, int64_t now_ms, uint64_t position);
/* Takes a snapshot if enough has changed since the last one, and deletes what is obsolete. */
void metalog_snapshot(struct metalog *m);
/* Call before the controller's snapshot `md` replaces the state and the log. */
void metalog_note_deleted(struct metalog *m, const struct metadata *md);
void metalog_snapshot_path(uint64_t index, uint64_t term, char *path, size_t len);

#endif
