/*
 * A survey asks every broker for the state of one link. Leaders describe their partitions, and the
 * steward adds what only it knows. Nothing is sent while nobody asks, and no broker keeps a copy
 * that could become stale.
 */
#ifndef TOPICFS_DAEMON_MIRROR_SURVEY_H
#define TOPICFS_DAEMON_MIRROR_SURVEY_H

#include "daemon/mirrors/mirrors_impl.h"

enum survey_flags {
	SURVEY_ROWS = 1,
	SURVEY_SYNC = 2, /* the leaders start to sync their logs */
	SURVEY_REPORT = 4,
	/* A row without a topic for each shard of transactions that is drained. Its partition is
	 * the shard, its start the number of shards, and its end link_closing_version(). */
	SURVEY_COMMITS = 8,
	/* The same for each shard that the broker coordinates. Its end and synced_end are those of
	 * transactions_progress(). This needs no link. */
	SURVEY_PROGRESS = 16,
};

/* A partition. A number is -1 if it is unknown. */
struct survey_row {
	uint8_t topic_id[16];
	int32_t partition;
	enum mirror_status status;
	uint32_t leader;
	int32_t epoch;
	int64_t start, end, synced_end, source_end;
	int64_t lag_ms, fetch_age_ms, complete_age_ms; /* see pull_complete_ms() */
	struct word name;			       /* only of a conflict, which has no ID */
	struct word reason;
};

/* A broker's status for the link as a whole. */
struct survey_summary {
	struct word failure;	      /* why the source cannot be used */
	struct word warning;	      /* a lesser problem of the steward */
	struct word progress, report; /* of the job with job_id */
	uint64_t job_id;
	int64_t offsets_age_ms; /* or -1 */
	bool is_stewards;
};

/* It starts zeroed, and must not be moved while it is pending. */
struct survey {
	bool is_pending;
	int err; /* -ENOMEM if the results are incomplete for that reason */
	/* The results borrow from the survey. A broker that has not responded contributes nothing.
	 */
	struct survey_summary summary;
	const struct survey_row *rows; /* by topic ID and partition */
	size_t row_cnt;

	/* Private. */
	struct list entry;
	uint64_t id;
	struct timer timeout;
	struct buf nodes;     /* u32; those that have not responded */
	struct buf responses; /* each is a u32 length and a response */
	struct buf row_memory;
};

/* survey.c */
void survey_start(struct mirrors *all, struct survey *s, uint64_t link, unsigned flags);
/* Cancels the survey if it is pending, and frees its memory. It can be started again. */
void survey_fini(struct survey *s);
/* Returns the row of a partition, or NULL. */
const struct survey_row *survey_find(const struct survey *s, const uint8_t topic_id[16],
				     uint32_t partition);

/* survey_codec.c: a response is a summary followed by rows. */
void survey_put_summary(struct buf *out, const struct survey_summary *s);
void survey_get_summary(struct cursor *c, struct survey_summary *ret);
void survey_put_row(struct buf *out, const struct survey_row *row);
/* Returns false at the end, or with an error in the cursor. */
bool survey_next_row(struct cursor *c, struct survey_row *ret);

#endif
