/*
 * The background job that advances sequence snapshots (sequences_log.h), one partition at a time.
 * It runs after a sync in place, if the log has grown enough or if batches are about to be removed.
 *
 *   queued --> JOB_READ --> JOB_REPLAY --> JOB_WRITE --> done
 *
 * Each step ends by submitting a disk request, and its completion starts the next step. The event
 * loop therefore never waits for the device, and store_wait() can wait for the job.
 *
 * A failure does not hold up retention, which must work on a full disk. The old snapshot stays,
 * and the next replay records the removed batches as a hole.
 */
#ifndef TOPICFS_STORE_JOBS_SEQUENCES_JOB_H
#define TOPICFS_STORE_JOBS_SEQUENCES_JOB_H

#include "store/log/plog.h"

struct part;

struct snapshotting {
	struct store *store;
	struct list queue;
	struct sequences_job *job; /* owned; NULL: idle */
	struct disk_req req;
	bool is_unsubmitted; /* the disk's queue was full */
	bool has_unsynced;   /* some part has has_unsynced_sequences */
};

/* A sync in place has finished. Starts the job if it is due, and ends R_SEQUENCES if it is not. */
void sequences_job_on_synced(struct snapshotting *sn, struct part *part);
void sequences_job_on_disk(struct snapshotting *sn);
void sequences_job_tick(struct snapshotting *sn);
/* Whether the job is queued or running for this partition. */
bool sequences_job_has(const struct snapshotting *sn, const struct part *part);
/* Ends the partition's job early, unless retention or compaction waits for it. */
void sequences_job_cancel(struct snapshotting *sn, struct part *part);
/* No request may be in flight. */
void sequences_job_free(struct snapshotting *sn);

#endif
