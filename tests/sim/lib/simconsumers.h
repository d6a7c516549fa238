/*
 * A consumer group on the mounts of a simulated cluster (simcluster.h), with its producers and
 * members. These guarantees must hold under any broker or network fault:
 *
 * - Every acknowledged record is delivered to the group at least once. None is skipped.
 * - After a commit is acknowledged, its records are not redelivered unless a program seeks back.
 *   With commit=on-read, no record is delivered twice.
 * - Within one generation, a partition is assigned to one member.
 * - A rejected record becomes exactly one dead-letter record.
 * - The group makes progress once the faults stop.
 */
#ifndef TOPICFS_TESTS_SIMCONSUMERS_H
#define TOPICFS_TESTS_SIMCONSUMERS_H

#include "tests/sim/lib/simcluster.h"

#define CONSUMED_PARTS 3U
#define CONSUMED_NUMBERS 2048U /* records per partition */
#define CONSUMED_CLAIMS 16384U
/* "PARTITION NUMBER\n" */
#define CONSUMED_LINE 8

/* One partition of the group's topic. */
struct consumed {
	/* By record number: the writer's result, whether it was seen, whether it was delivered. */
	uint8_t told[CONSUMED_NUMBERS];
	bool is_there[CONSUMED_NUMBERS], is_given[CONSUMED_NUMBERS];
	unsigned cnt;
	/*
	 * By offset: the record number + 1, or 0 if no reader has seen it; the number of
	 * rejections, attempted and acknowledged; the number of dead-letter records.
	 */
	uint16_t at[CONSUMED_NUMBERS];
	uint8_t rejected[CONSUMED_NUMBERS], is_rejected[CONSUMED_NUMBERS],
		letters[CONSUMED_NUMBERS];
	int64_t given;	      /* all records before this offset were delivered */
	int64_t committed;    /* a commit of this offset was acknowledged */
	int64_t committed_us; /* the time of that acknowledgment */
	unsigned seeks;	      /* seek starts plus seek completions */
	unsigned seeking;     /* seeks in flight */
	int64_t late_us;      /* an unacknowledged seek may take effect until then */
};

/* An observed assignment of a partition to a member. */
struct claim {
	uint64_t generation;
	unsigned partition;
	char member[24];
};

struct consumers {
	enum { BY_NEXT_READ, BY_READ, BY_HAND, BY_TRANSACTION } commits;
	unsigned running; /* programs that may be blocked on a read */
	bool is_full;	  /* the producers have stopped */
	struct consumed parts[CONSUMED_PARTS];
	struct claim claims[CONSUMED_CLAIMS];
	unsigned claim_cnt;
	bool is_checked; /* the dead-letter records have been counted */
};

/* Call this before the brokers start. */
void consumers_init(struct simcluster *c);
void consumers_fini(struct simcluster *c);
/* Creates the topic and the group, and starts the producers, members and observer. */
void consumers_begin(struct simcluster *c);
/* Stops the producers. Returns true once every acknowledged record has been consumed. */
bool consumers_are_done(struct simcluster *c);
/* Prints the group's progress. */
void consumers_describe(const struct simcluster *c);
/* A parsed line of the file `join`. */
struct member_line {
	char member[24];
	unsigned long long generation;
	unsigned partitions; /* bit mask */
};
void consumers_take_line(struct program *p, int len, struct member_line *ret);
/* A program that checks that the rejected records are in the dead-letter topic. */
void consumers_count_letters(struct program *p);

/* ---- simconsumers.c: the model. Each function fails the test on a violation. ---- */

/* Returns the model of a partition of the topic `work`. */
struct consumed *consumed_of(struct simcluster *c, unsigned partition);
/* Records that the record with this number is at offset off. */
void consumed_learn(struct simcluster *c, unsigned partition, int64_t off, unsigned number);
/* Records that the record was delivered to a member. */
void consumed_give(struct program *p, unsigned partition, int64_t off, unsigned number);
/* Records an acknowledged commit of off. seeks is the seek count from before the request. */
void consumed_commit(struct simcluster *c, unsigned partition, int64_t off, unsigned seeks);
/* Record the start of a seek, and its result. r is -ENOTCONN if there was no response. */
void consumed_seek(struct simcluster *c, unsigned partition, int64_t off);
void consumed_sought(struct simcluster *c, unsigned partition, int r);
void consumers_claim(struct simcluster *c, uint64_t generation, unsigned partition,
		     const char *member);

#endif
