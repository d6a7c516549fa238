/*
 * Detects that the disk has stopped completing syncs. Writes to the page cache may still succeed,
 * so nothing else would fail. The start and the end of a stall are reported as STORE_STALL.
 */
#ifndef TOPICFS_STORE_STALL_H
#define TOPICFS_STORE_STALL_H

#include "store/store.h"

/* Whether a sync or a durable write has been in flight for store_config.stall_ms. */
bool store_is_stalled(const struct store *s);

/* For upkeep.c. */
void stall_tick(struct store *s);
int64_t stall_deadline(const struct store *s);

#endif
