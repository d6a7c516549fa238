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
/* Runs a script on brokers without topics: three for an odd seed, or else a standalone one. */
void simtier_play(uint64_t seed, bool prints, int64_t snapshot_retention_ms,
		  void (*script)(struct program *p));
/* Checks that every object exists that this snapshot names. */
void simtier_check_snapshot(const struct buf *object);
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
