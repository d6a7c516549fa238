/* The steps of an upload (tiering_upload.c) that a repair also uses. */
#ifndef TOPICFS_DAEMON_TIERING_UPLOAD_H
#define TOPICFS_DAEMON_TIERING_UPLOAD_H

#include "daemon/tiering/tiering_impl.h"
#include "store/replica/sequences.h"

struct upload {
	struct job_reader in; /* first */
	struct tier_stamp stamp;
	int64_t target; /* the records before this offset are uploaded */
	int64_t began_ms;
	unsigned poll_cnt;
	uint32_t rewrite_cnt;	   /* of the local log, at the start */
	uint64_t replace_index;	   /* of the partition, at the start */
	struct tier_extent extent; /* the current one, with the start that this job commits */
	struct tier_oldest oldest;
	int64_t walked;
	uint64_t bytes_left; /* of the ranges that the walk has not dropped */
	bool by_size;	     /* retention.bytes has dropped a range */
	/* A repair continues with these after the name is chosen, a range is stored, and the
	 * commit. They are NULL for the other jobs. */
	void (*on_named)(struct tier_job *j), (*on_range)(struct tier_job *j);
	void (*on_committed)(struct tier_job *j);
	/* The next local batch is corrupt, and no other replica can repair it. */
	void (*on_corrupt)(struct tier_job *j);
	uint64_t target_pos; /* only a repair knows it */
	/* A helper thread uses the rest while a call is in flight. */
	struct sequences senders;
	struct sequences_expiry expiry;
	int64_t used_ms;
	struct buf export;
	struct tier_builder builder;
	struct tier_update update;
	uint32_t put_cnt;
	bool is_complete; /* the range is finished */
	int err;
};

void upload_fini(struct tier_job *j);
void upload_choose_name(struct tier_job *j);
/* Starts the sequence table from in.senders, for a range that begins at this offset. */
MUST_CHECK int upload_take_senders(struct upload *u, int64_t offset);
/* Builds one range of local records that ends at u->target or earlier, and stores it. */
void upload_range(struct upload *u, int64_t start, uint64_t pos, int32_t last_epoch);
/* Stores in.root, and commits it. */
void upload_commit(struct tier_job *j);

/* tiering_batches.c. The first adds u->export to the builder and to the sequence table. */
MUST_CHECK int upload_add(struct upload *u);
MUST_CHECK int upload_finish_range(struct upload *u);
/* If u->export has no batch before the target, turns it into a gap that ends at the target. */
void upload_clip_gap(struct upload *u);

#endif
