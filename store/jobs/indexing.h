/*
 * Runs the background work of the key indexes (store/log/keys/key_index.h), one slice per tick. The
 * indexes are only caches, so nothing else in the store waits for this job.
 */
#ifndef TOPICFS_STORE_JOBS_INDEXING_H
#define TOPICFS_STORE_JOBS_INDEXING_H

#include "store/log/keys/key_index.h"

struct indexing {
	struct store *store;
	struct key_pool pool;
	struct disk_req req;	     /* loads uncached bytes */
	bool is_reading, has_worked; /* the latter is about the last tick */
	unsigned miss_cnt;
	int64_t retry_ms, rest_ms; /* mono */
};

void indexing_tick(struct indexing *x);
int64_t indexing_deadline(const struct indexing *x);

#endif
