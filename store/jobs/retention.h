/*
 * Raises log starts, for retention and for explicit requests, and logs the deletions. Files are
 * removed only when neither recovery nor a replay can expect them any more:
 *
 *   R_SYNC                      sync the partition in place
 *   R_SEQUENCES                 save the senders of the records (sequences_job.h)
 *   R_CKPT_WAIT, R_CKPT         write a checkpoint with the new start
 *   R_FORGET, R_FORGET_WRITE    write a journal entry that makes a replay skip the segments
 *
 * A partition takes these steps for one purpose at a time. A rewrite uses them too (cleaning.h).
 */
#ifndef TOPICFS_STORE_JOBS_RETENTION_H
#define TOPICFS_STORE_JOBS_RETENTION_H

#include "store/log/plog.h"

enum raise_state { R_NONE, R_SYNC, R_SEQUENCES, R_CKPT_WAIT, R_CKPT, R_FORGET, R_FORGET_WRITE };

struct part;

struct retention {
	struct store *store;
	struct list raising; /* the parts that are not in R_NONE */
	struct list asks;    /* the explicit requests */
	struct buf removed;  /* the deletions that have not been logged yet */
	int64_t due_ms;	     /* mono: the next check */
	struct list *next;   /* in store.parts; NULL: no check is running */
	struct disk_req req; /* loads uncached bytes for that part */
	bool is_reading;
	unsigned miss_cnt;
};

void retention_tick(struct retention *rt);
int64_t retention_deadline(const struct retention *rt);
/* On a full disk, advances the trimming of a segment that exceeds retention.bytes. Returns false if
 * there is none. No rewrite may be in progress. */
bool retention_trim(struct store *s);
/* Starts the steps. For a rewrite, the offset is the current start. */
void raise_begin(struct retention *rt, struct part *part, int64_t offset, uint64_t pos);
/* The partition's current step is done. */
void raise_step(struct store *s, struct part *part);
/* The start has passed this many records and bytes. */
void retention_done(struct retention *rt, struct part *part, uint64_t records, uint64_t bytes);
/* Starts the explicit requests that can run, and completes those that are done. */
void asks_step(struct retention *rt);
void asks_free(struct retention *rt);

#endif
