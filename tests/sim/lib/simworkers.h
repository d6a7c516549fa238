/*
 * Workers are consume-transform-produce programs on the mounts of a simulated cluster
 * (simcluster.h). They read a group's topic (simconsumers.h), write results to several partitions
 * of another topic, and commit the output and the offsets in one transaction. These guarantees must
 * hold under any worker, broker or network fault, including a blackout:
 *
 * - A committed transaction is visible completely and exactly once. No other is ever visible.
 * - Output and offsets are atomic: each input record has exactly one line in the output.
 * - A new session sees the final outcome of the previous one, even if that session received no
 *   response. No older commit completes after the new session has begun.
 */
#ifndef TOPICFS_TESTS_SIMWORKERS_H
#define TOPICFS_TESTS_SIMWORKERS_H

#include "tests/sim/lib/simconsumers.h"

#define WORKED_OUTS 3U	   /* output partitions */
#define WORKED_MAX 4096U   /* transactions */
#define WORKED_LINES 8192U /* lines per output partition */
/* "TRANSACTION PARTITION OFFSET\n" */
#define WORKED_LINE 14
#define WORKED_TOPIC "done"

enum fate { FATE_OPEN, FATE_UNKNOWN, FATE_DROPPED, FATE_COMMITTED };

/*
 * The identity under which a worker commits. In one mode, each partition has a transactional ID
 * whose newest session processes it. In the other, each worker has its own ID, joins the group, and
 * is assigned partitions.
 */
struct worker {
	unsigned id;
	uint64_t session, generation;
	char words[60]; /* identifies the member in a commit; "" without members */
};

/* One transaction, which processes records [from, to) of a partition. */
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
	bool syncs_input; /* so that a blackout cannot lose a record that was processed */
	struct work works[WORKED_MAX];
	unsigned work_cnt;
	struct worked_line outs[WORKED_OUTS][WORKED_LINES];
	unsigned out_cnts[WORKED_OUTS];
};

/* Call this before the brokers start, instead of consumers_init(). */
void workers_init(struct simcluster *c, bool expects_blackout);
void workers_fini(struct simcluster *c);
/* Creates the output topic and the transactional IDs. */
bool workers_found(struct program *p);
void workers_begin(struct simcluster *c);
/* A program that checks that all mounts show the same, correct output. */
void workers_check(struct program *p);
/* Unsynced input may be lost, and committed output may be appended again at other offsets. */
void workers_on_blackout(struct simcluster *c);
/* Whether a commit's error guarantees that the transaction is not and will not be committed. */
bool work_is_refused(struct program *p, int r);
void workers_describe(const struct simcluster *c);

/* ---- simworkers.c: the model. Each function fails the test on a violation. ---- */

struct work *work_new(struct simcluster *c, const struct work *w);
void work_settle(struct simcluster *c, struct work *w, enum fate fate);
/* Records that worker `by` has read off as the committed offset. */
void worked_find(struct simcluster *c, unsigned partition, const struct worker *by, int64_t off);
/* Records that a mount shows this line at index `at` of output partition `out`. */
void worked_see(struct simcluster *c, unsigned out, unsigned at, struct worked_line line);
void worked_check(struct simcluster *c);

#endif
