/*
 * Closes the files of idle logs, and frees descriptors when the process has none left. Both visit
 * the partitions in slices. A segment's files stay open until they are synced, so that a write
 * error is not lost.
 */
#ifndef TOPICFS_STORE_JOBS_DESCRIPTORS_H
#define TOPICFS_STORE_JOBS_DESCRIPTORS_H

#include "lib/base/list.h"

#include <stdint.h>

struct descriptors {
	struct store *store;
	struct list *idle_next, *search_next; /* in store.parts, or NULL */
	int64_t idle_due_ms;		      /* mono */
	struct list written; /* the parts whose files need a sync to close, oldest first */
	unsigned early_cnt;  /* how many of them sync_early() still takes */
};

void idle_tick(struct descriptors *ds);
/* Starts background syncs that free descriptors, if the process has run out of them. */
void sync_early(struct descriptors *ds);
/* For disk->relieve. */
bool store_relieve(void *ctx);

#endif
