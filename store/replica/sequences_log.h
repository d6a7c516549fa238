/*
 * How the sequence table (sequences.h) of a log is built and persisted.
 *
 * The file `sequences` in a partition's directory is a snapshot of the table. A snapshot covers
 * only records that are committed and synced in place, so a failover or a crash never invalidates
 * it, and it is equally valid on every replica. The store advances it in the background
 * (sequences_job.c), and always before retention or compaction removes batches that it does not
 * cover. A replica that never sees such batches receives their senders from the leader.
 *
 * Without a valid snapshot, the table is built from the start of the log. If that misses batches,
 * the table records a hole, and the affected producers are reported as unknown.
 */
#ifndef TOPICFS_STORE_SEQUENCES_LOG_H
#define TOPICFS_STORE_SEQUENCES_LOG_H

#include "store/replica/sequences.h"
#include "store/store.h"

#define SEQUENCES_FILE "sequences"

/*
 * Builds the table up to the end of the log. t is empty at the first call. Returns -EINPROGRESS
 * after a bounded amount of work: call it again with the same table. Blocking.
 */
MUST_CHECK int store_load_sequences(struct store *s, struct plog *p, struct sequences *t);
/* Which senders of this log have expired by now. */
struct sequences_expiry store_sequences_expiry(const struct store *s, const struct plog *p);
/* The value for sequences.deleted_end. It includes a deletion that has only begun. */
int64_t store_deleted_end(struct plog *p);
/* All commits that began before this time are finished (store_set_horizon()). */
int64_t store_commit_horizon_ms(const struct store *s);

/* Appends to out the senders whose records in the offsets [from, to) may have been removed, for a
 * follower. Appends nothing if there are none. Blocking. */
MUST_CHECK int store_export_sequences(struct store *s, struct plog *p, int64_t from, int64_t to,
				      struct buf *out);
/* Adds those senders to the snapshot, durably. Call it before importing the records that came
 * with them. Handle -EINPROGRESS as for store_import_soon(). */
MUST_CHECK int store_import_sequences(struct store *s, struct plog *p, const void *data,
				      size_t len);
/* Replaces the snapshot with those senders, before the log restarts at the given offset. */
MUST_CHECK int store_restart_sequences(struct store *s, struct plog *p, int64_t offset,
				       const void *data, size_t len);
/* Whether the log is empty, and its snapshot says that the senders before its start are unknown.
 * store_restart_sequences() leaves that state if it gets no data. Blocking. */
bool store_lacks_sequences(struct store *s, struct plog *p);

#endif
