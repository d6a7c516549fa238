/*
 * A ring in the relay with the transactional IDs that a mount has looked up on their coordinators
 * (forward/remote_ids.c). Its entries are numbered from 1 on, across all processes.
 */
#ifndef TOPICFS_FUSEFS_RELAY_IDS_H
#define TOPICFS_FUSEFS_RELAY_IDS_H

#include "fusefs/restart/relay.h"

#define RELAY_ID_CNT 4096U

/* Saves the name, serial, owner, mode and time of the ID. After a failure, the next process answers
 * ESTALE for the ID until it is looked up again. */
void relay_ids_put(struct relay *r, uint64_t number, const struct be_transaction *id);

typedef int relay_id_fn(void *ctx, uint64_t number, const struct be_transaction *id);
/* Calls fn for each entry, the oldest first. Returns 0, or the first errno. */
MUST_CHECK int relay_ids_get(struct relay *r, relay_id_fn *fn, void *ctx);

#endif
