/*
 * The two small jobs of upkeep.c. One writes pending batch metadata (store/log/debt.h) when it is
 * old enough. The other guards the disk reserve. It measures the free space more often as the disk
 * fills, and stops appends before they touch a file, so that the store's own work still has space.
 */
#ifndef TOPICFS_STORE_JOBS_UPKEEP_H
#define TOPICFS_STORE_JOBS_UPKEEP_H

#include "store/log/plog.h"

/* statfs is asked again after this time, or so many appended bytes. */
#define STORE_SPACE_AGE_MS 100
#define STORE_SPACE_BYTES (16U * MIB)
/* An append may take this much beyond its length: blocks for a directory and new files. */
#define STORE_SPACE_SLACK (16U * KIB)

struct describing {
	struct store *store;
	struct debt_table debts;
	int fd;		   /* of the file `debts` */
	void *mem;	   /* its mapping, or NULL */
	struct list owing; /* the logs with pending metadata, oldest first */
	int64_t due_ms;	   /* mono: the end of the pause after a failure, or 0 */
};

struct reserve {
	struct store *store;
	struct disk_space space;	     /* the last measurement */
	int64_t due_ms;			     /* mono: the next one */
	uint64_t appended_bytes, left_bytes; /* since the last one, and until the next */
	bool is_full;
};

/* Fails with -ENOSPC if the reserve is reached. A replica's copy may use half of it. */
MUST_CHECK int space_check(struct reserve *rs);
MUST_CHECK int space_check_copy(struct reserve *rs);

#endif
