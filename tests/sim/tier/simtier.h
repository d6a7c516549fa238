/*
 * The checks of tiered storage in a simulated cluster (simcluster.h). A `topic` is the index of one
 * of the CLUSTER_TOPICS, which must be tiered.
 */
#ifndef TOPICFS_TESTS_SIMTIER_H
#define TOPICFS_TESTS_SIMTIER_H

#include "tests/sim/lib/simcluster.h"

#define SIMTIER_SETTINGS                                                                           \
	"remote.storage.enable=true\nremote.upload.interval.ms=200\nlocal.retention.bytes=1000\n"

/* Gives the brokers the model store. Call it before they start. Borrows c until the next call. */
void simtier_init(struct simcluster *c);
/* Returns the newest metadata, or NULL if no running broker has it. */
const struct metadata *simtier_metadata(void);
/* Returns the log of broker i, or NULL. */
const struct plog *simtier_log(unsigned i, unsigned topic);
const struct tier_extent *simtier_extent(unsigned topic);
/* Checks that no record is evicted before its upload, and that every named object exists. */
void simtier_check(void);
/* Whether the store has no orphans. */
bool simtier_is_collected(void);
/* Waits for done(), or fails with the message `what`. */
void simtier_await(struct program *p, bool (*done)(void), const char *what);
/* Checks that everything is uploaded, that no orphan survives, and that the requests then stop. */
void simtier_check_end(struct program *p);

#endif
