/*
 * Workers of a queue on all mounts of a simulated cluster (simcluster.h). These rules must hold:
 *
 * - A record has one live lease, and a worker whose broker keeps its session never loses its lease.
 * - A record is not delivered again once its `accept` or `reject` has returned.
 * - Each token of a record is higher than the previous one.
 * - With order=key, a record is delivered only after the previous one with its key.
 * - Every record is processed, and a rejected one becomes exactly one dead letter.
 *
 * A worker whose broker has lost its session is "cut off". It can lose its lease, and a deposed
 * coordinator can hand it an outdated one. It must not be able to renew such a lease.
 */
#ifndef TOPICFS_TESTS_SIMQUEUE_H
#define TOPICFS_TESTS_SIMQUEUE_H

#include "tests/sim/lib/simcluster.h"

struct job {
	const struct program *holder;
	unsigned holder_life;
	uint64_t token;
	unsigned end_cnt; /* writes of `accept` or `reject` that may have taken effect */
	bool may_be_rejected, is_rejected;
	bool is_done; /* such a write has returned */
};

struct lease {
	struct job *job;
	unsigned partition, off;
	uint64_t token;
};

struct simqueue_options {
	const char *group, *topic;
	unsigned speed; /* divides the time that a job takes */
	/* Returns the job of the JSON record in p->data. */
	struct job *(*find_job)(struct program *p);
	/* Whether the order of the keys permits this delivery. NULL without order=key. */
	bool (*is_in_order)(struct lease l);
	/* Whether retention may have deleted the record, which ends its lease. NULL: never. */
	bool (*may_be_deleted)(struct lease l);
	/* Whether the record may have left the log, so that it cannot become a dead letter. */
	bool (*may_be_gone)(struct lease l);
};

/* Only one queue exists at a time. */
void simqueue_init(const struct simqueue_options *options);
void simqueue_start(struct simcluster *c);
/* Interrupts the workers, and waits until they have exited. */
void simqueue_stop(struct program *p);
/* Checks the delivery of the NUL-terminated record in p->data. */
struct lease simqueue_receive(struct program *p);
/* Whether a worker that is not cut off holds the job. */
bool simqueue_is_leased(const struct job *job);
/* Writes one line to `ack`. */
int simqueue_ack(struct program *p, struct lease l, const char *verb);

#endif
