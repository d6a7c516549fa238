/*
 * Decides when small appends are spooled (lib/disk/spool.h), and owns the file `spool`.
 *
 * The file exists only while the store is busy. A quiet store writes each append at once, which
 * costs it little and keeps the segment files current. Removing the file is also the one way to
 * make its contents void, whether for a truncation, an erasure or a shutdown.
 */
#ifndef TOPICFS_STORE_JOURNAL_SPOOLING_H
#define TOPICFS_STORE_JOURNAL_SPOOLING_H

#include "store/store.h"

struct spooling {
	struct store *store;
	int fd;
	void *mem; /* the mapping behind disk->spool */
	size_t len;
	uint32_t append_cnt;		       /* since counted_ms */
	uint64_t burst_cnt;		       /* in consecutive busy periods */
	int64_t counted_ms, busy_ms, retry_ms; /* mono */
};

/* Completes the segment files with what an earlier process has spooled. */
MUST_CHECK int spooling_recover(struct store *s, struct store_open_report *rep);
void spooling_tick(struct spooling *sp);
int64_t spooling_deadline(const struct spooling *sp);
/* Writes all spooled bytes, and removes the file. */
MUST_CHECK int spooling_stop(struct spooling *sp);
/* The same if the file can have bytes of this log. */
MUST_CHECK int spooling_forget(struct spooling *sp, const struct plog *p);
/* Leaves the spooled bytes to the next process. */
void spooling_detach(struct spooling *sp);

#endif
