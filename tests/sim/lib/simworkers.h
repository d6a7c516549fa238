/*
 * Workers on the mounts of a cluster (simcluster.h): they read the records of a group's topic
 * (simconsumers.h), write what comes of them to several partitions of another topic, and commit
 * both in one transaction. What they may expect, whatever becomes of them, of brokers and networks:
 *
 * - What was committed is there whole, and once. Nobody ever sees anything of the rest.
 * - Output and offsets go together: each record of the group's topic has one line in the output.
 * - Who begins a session knows what became of the one before, also where that was told nothing: no
 *   commit comes to its end behind that.
 */
#ifndef TOPICFS_TESTS_SIMWORKERS_H
#define TOPICFS_TESTS_SIMWORKERS_H

#include "tests/sim/lib/simconsumers.h"

#define WORKED_OUTS 3U	   /* partitions of the output */
#define WORKED_MAX 4096U   /* transactions */
#define WORKED_LINES 8192U /* of a partition */
/* "TRANSACTION PARTITION OFFSET\n" */
#define WORKED_LINE 14
#define WORKED_TOPIC "done"

enum fate { FATE_OPEN, FATE_UNKNOWN, FATE_DROPPED, FATE_COMMITTED };

/* Who commits. Either each partition has a transactional id, whose newest session deals with it; or
 * each worker has one, is a member of the group, and is given its partitions. */
struct worker {
	unsigned id;
	uint64_t session, generation;
	char words[60]; /* that say which member it is; "" where the group has none */
};

/* One transaction: it deals with records [from, to) of a partition. */
struct work {
	uint8_t fate;
	unsigned partition;
	struct worker by;
	int64_t from, to;
	unsigned lines[WORKED_OUTS], seen[WORKED_OUTS];
};

struct worked_line {
	uint16_t work, off;
};

struct workers {
	bool are_members;
	struct work works[WORKED_MAX];
	unsigned work_cnt;
	struct worked_line outs[WORKED_OUTS][WORKED_LINES];
	unsigned out_cnts[WORKED_OUTS];
};

/* Before the brokers start, in place of consumers_init(). */
void workers_init(struct simcluster *c);
void workers_fini(struct simcluster *c);
/* Makes the output, and transactional ids. */
bool workers_found(struct program *p);
void workers_begin(struct simcluster *c);
/* A program: all mounts show the same output, and it is right. */
void workers_check(struct program *p);
void workers_describe(const struct simcluster *c);

/* ---- simworkers.c: what is known; each fails where that cannot be ---- */

struct work *work_new(struct simcluster *c, const struct work *w);
void work_settle(struct simcluster *c, struct work *w, enum fate fate);
/* That one finds this offset committed. */
void worked_find(struct simcluster *c, unsigned partition, const struct worker *by, int64_t off);
/* A mount shows that line there. */
void worked_see(struct simcluster *c, unsigned out, unsigned at, struct worked_line line);
void worked_check(struct simcluster *c);

#endif
