/* The state of a repair, which tiering_repair.c and tiering_salvage.c share. */
#ifndef TOPICFS_DAEMON_TIERING_REPAIR_H
#define TOPICFS_DAEMON_TIERING_REPAIR_H

#include "daemon/tiering/tiering_upload.h"

/* A range of the old manifest. */
struct old_range {
	struct tier_entry e; /* owns its blocks */
	enum { OLD_UNKNOWN, OLD_INTACT, OLD_MISSING, OLD_CORRUPT } state;
	bool is_bad[TIER_RANGE_BLOCKS_MAX];
};

/* A range that a listing has shown. */
struct source {
	struct tier_name name;
	unsigned distance; /* 0: this incarnation has written it; 1: its parent; and so on */
	int64_t tried_end; /* it has nothing usable before this offset */
};

struct repair {
	struct upload u;    /* first; in.root is the new manifest once the old one has been read */
	struct buf old;	    /* struct old_range, in offset order */
	struct buf sources; /* struct source */
	struct buf losses;  /* struct tier_loss */
	unsigned distance;  /* of the current listing */
	char after[BUCKET_KEY_MAX + 1];
	int64_t first_start; /* the lowest start in the current listing */
	int64_t fork;	     /* the current listing's ranges count if they end here or earlier */
	struct buf suspects; /* taken from the partition */
	bool must_report, is_asked, is_changed, is_done;
	/* The records before this place are in the new manifest, or lost. */
	int64_t at;
	uint64_t pos;
	size_t old_idx;		 /* the first old range that ends after `at` */
	size_t kept_idx;	 /* the first one that ends after the new manifest */
	struct source *source;	 /* of the range that is being built; NULL: the local log */
	struct source own;	 /* the old range as a source */
	struct old_range *range; /* the old range that contains `at`, or NULL */
	int level;		 /* of zstd */
	bool trusts_log;	 /* the local log was current when the repair began */
	/* The local log is usable from here on, after the last corrupt batch that was found. */
	int64_t local_start;
	uint64_t local_pos;
	uint64_t local_cnt, salvaged_cnt;
};

static inline struct repair *repair_of(struct tier_job *j)
{
	return CONTAINER_OF(j, struct repair, u.in.job);
}

/* These run in a helper thread, on the object in job.req.data, and set u.err. */
/* Sets the state and the bad blocks of `range`. */
void salvage_verify(struct disk *d, void *job);
/* Builds a range from the first run of intact blocks between `at` and u.target. -ENODATA: none. */
void salvage_range(struct disk *d, void *job);

#endif
