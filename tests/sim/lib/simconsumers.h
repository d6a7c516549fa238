/*
 * A consumer group on the mounts of a cluster (simcluster.h): who writes for it, its members, and
 * what they may expect whatever becomes of brokers and networks.
 *
 * - A record that was acknowledged is given to the group at least once, and none is passed over.
 * - What somebody was told is committed is not given again, unless somebody seeks back. Where reads
 *   commit what they give, nothing is given twice.
 * - In one generation a partition has one member.
 * - A record that was rejected is a dead letter, once.
 * - The group goes on when the faults are over.
 */
#ifndef TOPICFS_TESTS_SIMCONSUMERS_H
#define TOPICFS_TESTS_SIMCONSUMERS_H

#include "tests/sim/lib/simcluster.h"

#define CONSUMED_PARTS 3U
#define CONSUMED_NUMBERS 2048U /* records of a partition */
#define CONSUMED_CLAIMS 16384U
/* "PARTITION NUMBER\n" */
#define CONSUMED_LINE 8

/* One partition of the group's topic. */
struct consumed {
	/* By the record's number: what its writer was told, where it stands, whether a member has
	 * had it. */
	uint8_t told[CONSUMED_NUMBERS];
	bool is_there[CONSUMED_NUMBERS], is_given[CONSUMED_NUMBERS];
	unsigned cnt;
	/* By offset: the number of the record there + 1, 0 where nobody has seen it; how often
	 * somebody has rejected it, and was told that this is done; its dead letters. */
	uint16_t at[CONSUMED_NUMBERS];
	uint8_t rejected[CONSUMED_NUMBERS], is_rejected[CONSUMED_NUMBERS],
		letters[CONSUMED_NUMBERS];
	int64_t given;	      /* members have had all before that */
	int64_t committed;    /* somebody was told that all before that is committed */
	int64_t committed_us; /* ... since then */
	unsigned seeks;	      /* that have begun or ended */
	unsigned seeking;     /* ... and have not ended */
	int64_t late_us;      /* one that was not answered may still come until then */
};

/* Somebody was told that this member has the partition. */
struct claim {
	uint64_t generation;
	unsigned partition;
	char member[12];
};

struct consumers {
	enum { BY_NEXT_READ, BY_READ, BY_HAND, BY_TRANSACTION } commits;
	unsigned running; /* programs that may wait for a record */
	bool is_full;	  /* nobody writes any more */
	struct consumed parts[CONSUMED_PARTS];
	struct claim claims[CONSUMED_CLAIMS];
	unsigned claim_cnt;
	bool is_checked; /* the letters are counted */
};

/* Before the brokers start. */
void consumers_init(struct simcluster *c);
void consumers_fini(struct simcluster *c);
/* Makes topic and group, and has programs write, read and look. */
void consumers_begin(struct simcluster *c);
/* Nobody writes any more, and members have had all that was acknowledged. */
bool consumers_are_done(struct simcluster *c);
/* Prints how far it is. */
void consumers_describe(const struct simcluster *c);
/* What a line of `join` says, which a program has read. */
struct member_line {
	char member[12];
	unsigned long long generation;
	unsigned partitions; /* bits */
};
void consumers_take_line(struct program *p, int len, struct member_line *ret);
/* A program: what was rejected is among the dead letters. */
void consumers_count_letters(struct program *p);

/* ---- simconsumers.c: what is known; each fails where that cannot be ---- */

/* "work P": a line of a write to the group's files, and of a member's stream. */
struct consumed *consumed_of(struct simcluster *c, unsigned partition);
/* The record with that number stands there. */
void consumed_learn(struct simcluster *c, unsigned partition, int64_t off, unsigned number);
/* A member has got it. */
void consumed_give(struct program *p, unsigned partition, int64_t off, unsigned number);
/* Somebody who asked when there had been so many seeks was told that all before off is committed.
 */
void consumed_commit(struct simcluster *c, unsigned partition, int64_t off, unsigned seeks);
/* Somebody seeks there; and was answered, or (r is -ENOTCONN) was not. */
void consumed_seek(struct simcluster *c, unsigned partition, int64_t off);
void consumed_sought(struct simcluster *c, unsigned partition, int r);
void consumers_claim(struct simcluster *c, uint64_t generation, unsigned partition,
		     const char *member);

#endif
