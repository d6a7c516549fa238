/*
 * The parts of the simulation of mixed features (mixed.c).
 *
 * All features meet in one topic, the ledger. Its records are written in units, each of which is a
 * plain write or a transaction. A unit has batches, and a record's value is "BATCH INDEX". Half of
 * the records share a few keys. The others have unique keys, so compaction must keep them.
 *
 * The model identifies records by offset, and learns them from all readers and queue workers.
 * Retention and compaction can remove a record before anyone has seen it, so the model checks that
 * each missing record has one of those two reasons.
 */
#ifndef TOPICFS_TESTS_MIX_H
#define TOPICFS_TESTS_MIX_H

#include "tests/sim/lib/simworkers.h"
#include "tests/sim/queue/simqueue.h"

#define LEDGER "ledger"
#define LEDGER_PARTS 3U
#define LEDGER_BATCHES 4096U
#define LEDGER_BATCH_MAX 4U /* records */
#define LEDGER_OFFSETS 4096U
#define LEDGER_KEY_LEN 5U
#define LEDGER_RETENTION_BYTES 6000
#define MIX_QUEUE "jobs"
#define MIX_READER_UID 5000U

enum feature {
	MIX_QUEUES,
	MIX_TIERING,
	MIX_COMPACTION,
	MIX_RETENTION,
	MIX_MOUNT_TRANSACTIONS,
	MIX_KAFKA_TRANSACTIONS,
	MIX_MOVES,
	MIX_SPREAD,
	MIX_ACLS,
	MIX_QUOTAS,
	MIX_DAMAGE,
	MIX_UNHOSTED,
	MIX_TRASH,
	MIX_FEATURE_CNT
};

struct ledger_record {
	struct ledger_batch *batch;
	unsigned key;
	int off; /* -1 until the record is seen */
	struct job job;
	unsigned letter_cnt;
};

struct ledger_batch {
	enum fate *unit;
	unsigned number, partition, cnt;
	const struct program *writer; /* of a plain write, until it closes the file */
	unsigned power_cut_cnt;	      /* the cluster's, before that write */
	int min_off; /* the highest end offset that was seen before the batch was sent */
	struct ledger_record records[LEDGER_BATCH_MAX];
};

struct ledger_partition {
	struct ledger_record *at[LEDGER_OFFSETS]; /* NULL if not seen */
	bool is_compacted[LEDGER_OFFSETS];	  /* a reader has skipped it without an error */
	int end;		/* the offset after the last record that was seen */
	int deleted_end;	/* the highest offset at which a reader has resumed after ESTALE */
	int requested_start;	/* the highest argument of delete-records */
	int64_t ranges_end;	/* of the ranges in the store at the last sample; 0: none */
	int64_t first_uploaded; /* the log start when the store last got its first range */
	struct program *follower;
	int followed_end;
};

struct mix {
	struct simcluster c;
	unsigned chosen, occurred; /* bit masks of enum feature */
	bool is_calm;		   /* the faults are over */
	bool is_scrubbed;	   /* all damage has been found and repaired */
	bool is_drained;	   /* the followers have reached the final end */
	unsigned writer_cnt;	   /* running programs that write to the ledger */
	unsigned bin_cnt;	   /* the names that trash.c has used */
	enum fate units[LEDGER_BATCHES];
	struct ledger_batch batches[LEDGER_BATCHES];
	unsigned unit_cnt, batch_cnt;
	struct ledger_partition parts[LEDGER_PARTS];
};

static inline struct mix *mix_now(void)
{
	return CONTAINER_OF(simcluster_now(), struct mix, c);
}

static inline bool mix_has(enum feature f)
{
	return mix_now()->chosen >> f & 1;
}

/* Records that the feature has had a visible effect. */
static inline void mix_count(enum feature f)
{
	mix_now()->occurred |= 1U << f;
}

/* Like UNTIL(), but it polls less often, and fails before the limit of the whole phase. */
#define MIX_AWAIT(p, what)                                                                         \
	for (int64_t until_us = (p)->c->fleet.now_us + CLUSTER_HEAL_US * 3 / 4; !(what);           \
	     program_sleep(p, 50000))                                                              \
	script_wait(p, until_us, #what)

/* ---- ledger.c: the model. Each function fails the test on a violation. ---- */

enum fate *ledger_new_unit(void);
/* Adds a batch of random size to the unit. */
struct ledger_batch *ledger_new_batch(enum fate *unit, unsigned partition);
void ledger_settle(enum fate *unit, enum fate fate);
/* Returns the record with the key and value of this line of JSON. */
struct ledger_record *ledger_find(const char *line);
/* Like ledger_find(), and also checks the record's partition and offset. */
struct ledger_record *ledger_see(const char *line);
/* Whether retention may have deleted this offset by now. */
bool ledger_may_be_deleted(unsigned partition, int off);
/* Whether compaction may have removed this record. */
bool ledger_may_be_compacted(const struct ledger_record *r);
/* Checks that every missing record has a reason. Call it after the last read. */
void ledger_check(void);

/* ---- writers.c ---- */

/* Writes a batch to the open JSON file of the partition. Returns its length, or an error. */
int mix_append(struct program *p, unsigned partition);
void mix_close(struct program *p);
int mix_open_partition(struct program *p, struct fleet_broker *b, unsigned partition, int flags);
void mix_start_writers(struct simcluster *c);

/* ---- readers.c ---- */

void mix_create_queue(struct program *p);
/* The readers and the queue must reach the end of the ledger before these programs exit. */
void mix_start_readers(struct simcluster *c);
/* Reads the ledger on all mounts, and checks the queue's results. */
void mix_check_reads(struct program *p);

/* ---- tenants.c ---- */

/* A program that changes ACLs and quotas, and checks their effect on the ledger. */
void mix_tenants(struct program *p);

/* ---- trash.c ---- */

/* A program that deletes, restores and purges its own topics and groups until the faults end. */
void mix_trasher(struct program *p);
/* A program in which a broker learns of such changes from a snapshot. It expects no faults. */
void mix_trash_snapshot(struct program *p);
/* Purges all entries, and waits until their directories are removed. */
void mix_empty_trash(struct program *p);

/* ---- replicas.c ---- */

/* Counts MIX_UNHOSTED if the coordinator of this group or transactional ID lacks the partition. */
void mix_count_unhosted(const char *name, unsigned partition);
/* Moves the ledger away from the queue's coordinator. */
void mix_unhost(struct program *p);
/* Programs that run until the faults are over. */
void mix_mover(struct program *p);
void mix_damager(struct program *p);
/* Lets the scrub find the remaining damage, waits for the repair, and turns the scrub off. */
void mix_finish_scrub(struct program *p);
/* Waits for moves, repairs, uploads, eviction, compaction and retention. */
void mix_await_replicas(struct program *p);
/* Call it regularly while the ledger is tiered. */
void mix_sample_ranges(void);

#endif
