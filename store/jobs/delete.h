/*
 * Deletes partitions. A partition goes out of use at once, and is freed when nothing refers to it.
 * The loop renames its directory to "….gone", a few per tick. A helper thread syncs the renames and
 * only then removes the files, so that a power loss cannot leave a log without some of them.
 */
#ifndef TOPICFS_STORE_JOBS_DELETE_H
#define TOPICFS_STORE_JOBS_DELETE_H

#include "store/log/plog.h"

struct part;

struct deletion {
	struct store *store;
	struct list gone;   /* the deleted parts that are still referred to */
	struct buf topics;  /* the deleted topics that have directories left to rename */
	struct buf unswept; /* the directories that belong to no partition */
	bool is_swept;
	bool has_renamed; /* there may be "….gone" directories that are not in `names` */
	bool can_free;	  /* the last slice of `gone` was not enough */
	int64_t retry_ms; /* when to retry the renames that a full disk has rejected, or 0 */
	bool is_running;  /* a helper thread owns the fields below */
	struct disk_req req;
	bool must_list;
	struct buf names; /* the directories to remove, each with its NUL */
	size_t pos;	  /* the next of them */
	int sync_err;
};

void deletion_tick(struct deletion *d);
int64_t deletion_deadline(const struct deletion *d);
void deletion_on_disk(struct deletion *d);
/* Takes the partition out of use and renames its directory. part may be NULL. */
int store_delete_dir(struct store *s, const char *dir, const uint8_t topic_id[16],
		     uint32_t partition, struct part *part);

#endif
