/*
 * Keeps the committed records that a replica must drop after an unclean election.
 *
 * They are copied into a log of their own, dropped/TIME.PARTITION.TOPIC_ID/TOPIC-PARTITION, which
 * only `topicfs dump` reads. The directory's name is the only state. The copy is synced before the
 * replica is truncated, so a crash in between leaves an additional copy at worst.
 */
#ifndef TOPICFS_STORE_DROPPED_H
#define TOPICFS_STORE_DROPPED_H

#include "store/store.h"

#define DROPPED_DIR "dropped"

/* Without this call, nothing is kept. */
void dropped_enable(struct store *s);
/* Copies the next few megabytes of the records from `offset` on. Blocking. Returns true once the
 * log may be truncated, which includes a failure of the copy. STORE_DAMAGED events report both. */
bool dropped_keep(struct store *s, struct plog *p, int64_t offset);

/* Returns whether to remove the directory, which was created at time_ms. */
typedef bool dropped_fn(void *ctx, const char *dir, const uint8_t topic_id[16], int64_t time_ms);
/* Removes the chosen directories in the background. */
void dropped_sweep(struct store *s, dropped_fn *is_due, void *ctx);
/* Whether a sweep may find anything. */
bool dropped_exists(const struct store *s);

#endif
