/*
 * Syncs partitions in place, for fsyncs, the journal, retention and truncation alike.
 *
 * A sync covers what the log has when it begins. It walks the unsynced segments from the oldest,
 * one request at a time, and only then advances the partition's point. A partition has at most one
 * sync. A request for another one is served after it. A failed request stops the store.
 */
#ifndef TOPICFS_STORE_JOURNAL_SYNC_H
#define TOPICFS_STORE_JOURNAL_SYNC_H

#include "store/log/plog.h"

/* Partitions that the background syncs at one time, unless the journal's space is needed. */
#define STORE_SYNCS_BACKGROUND 2U
/*
 * A small sync in place mostly waits for the drive's flush, which concurrent syncs share, so many
 * run at once. Large ones would only compete with the journal for bandwidth: one runs per core, but
 * at least STORE_SYNCS_LARGE. All others wait in syncing.queue, where they block no thread.
 */
#define STORE_SYNC_SMALL_BYTES (256U * KIB)
#define STORE_SYNCS_SMALL 40U
#define STORE_SYNCS_LARGE 4U

struct part;

struct syncing {
	struct store *store;
	struct list queue;    /* the parts that wait for a free request */
	struct list late;     /* those that cannot write their pending metadata yet */
	int64_t late_ms;      /* mono: the next attempt for those */
	struct list unsynced; /* those with appends since their last sync, oldest first */
	unsigned cnt;	      /* the parts that are syncing */
	unsigned req_cnt[2];  /* their small and their large requests in flight */
};

void sync_begin(struct syncing *sync, struct part *part);
void sync_on_disk(struct syncing *sync, struct part *part);
/* These three continue the syncs in `queue`, retry those in `late`, and start those that are due.
 */
void sync_pump(struct syncing *sync);
void sync_late(struct syncing *sync);
void sync_aged(struct syncing *sync);
/* Schedules a background sync after an append of len bytes. */
void sync_later(struct syncing *sync, struct part *part, size_t len);
typedef bool store_part_fn(void *ctx, const struct part *part);
/* Syncs the unsynced segments of the chosen open logs, or of all if is_chosen is NULL, many at a
 * time. The caller syncs the data directory, and any segment that is still unsynced. Blocking. */
MUST_CHECK int sync_segments(struct store *s, store_part_fn *is_chosen, void *ctx);
void fsync_answer(struct store *s, struct part *part);
void part_synced(struct store *s, struct part *part, const struct plog_point *point);

#endif
