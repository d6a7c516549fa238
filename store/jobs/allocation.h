/*
 * Preallocates the active .data of a log with large appends, and frees the rest after a roll. ext4
 * otherwise reserves blocks one at a time, which costs a tenth of each write.
 *
 * Both calls can wait for the device while they hold the file's lock, so they run on a helper
 * thread, and the log's writers wait meanwhile. Nothing depends on their success.
 */
#ifndef TOPICFS_STORE_JOBS_ALLOCATION_H
#define TOPICFS_STORE_JOBS_ALLOCATION_H

#include "store/log/plog.h"

struct allocation {
	struct store *store;
	struct disk_req req;
	bool is_running;
	const struct plog *log; /* its appends wait; only compared, and may be NULL */
};

void allocation_on_append(struct allocation *a, struct plog *p, size_t len);
void allocation_on_disk(struct allocation *a);

#endif
