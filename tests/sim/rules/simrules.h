/*
 * Runs scripts that each check one rule, on brokers that have no topics yet. Unlike script_main(),
 * it runs a single broker standalone, and does not require the brokers to recover afterwards.
 *
 * The brokers have an object store and no journal. A power loss drops all unsynced data.
 */
#ifndef TOPICFS_TESTS_SIMRULES_H
#define TOPICFS_TESTS_SIMRULES_H

#include "tests/sim/lib/simcluster.h"

/* Enough time for background work, such as an eviction, or a snapshot and its sweep. */
#define SETTLE_US 500000

#define RULE(script, cnt) { .name = #script "/" #cnt, .fn = (script), .brokers = (cnt) }

struct plog;

/* Runs set_up() before each script. The argument NAME/BROKERS prints one script's history. */
int rules_main(int argc, char **argv, const struct script *all, unsigned cnt,
	       void (*set_up)(struct program *p));
/* The log of the topic's first partition on broker i, which must be mounted. NULL if not open. */
const struct plog *rules_log(const struct program *p, const char *topic, unsigned i);
/* Kills broker i, starts it again, and waits for its mount. */
void rules_restart(struct program *p, unsigned i, bool loses_power);

#endif
