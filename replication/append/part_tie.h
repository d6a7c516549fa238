/*
 * A *tie* makes the appends of one commit visible together on a single broker. Each partition's
 * view stops before the commit's records until all of them are synced.
 */
#ifndef TOPICFS_REPLICATION_PART_TIE_H
#define TOPICFS_REPLICATION_PART_TIE_H

#include "replication/part.h"

struct part_tie;

/* Call before each append of the commit. *tie starts as NULL. */
void part_tie_add(struct part_tie **tie, struct be_partition *p);
/* No more appends follow. Takes *tie, which may be NULL. */
void part_tie_seal(struct part_tie **tie);
/* Takes *tie like part_tie_seal(), but does not touch the logs, which a shutdown has closed. */
void part_tie_drop(struct part_tie **tie);

#endif
