/* The state of `topicfs restore`, and the writing of its internal topics. */
#ifndef TOPICFS_DAEMON_RESTORE_H
#define TOPICFS_DAEMON_RESTORE_H

#include "daemon/tiering/backup/backup.h"
#include "store/store.h"

struct restore {
	const struct backup_options *options;
	struct backup backup;
	struct disk *disk;
	struct store *store;
	int64_t now_ms;
	struct tier_manifest root; /* of the partition that is being copied */
	struct tier_stamp stamp;
	bool has_offsets;
	bool is_unchecked; /* the offsets are from a snapshot without log ends */
	bool is_damaged;   /* --keep-damaged has kept a partition */
};

/* ---- restore_log.c ---- */

/* Reports err, unless it is 0. */
MUST_CHECK int restore_fail_disk(const struct restore *r, int err);
MUST_CHECK int restore_open_log(struct restore *r, const char *topic, const uint8_t id[16],
				uint32_t partition, struct plog **ret);
MUST_CHECK int restore_append(struct restore *r, const struct metadata_topic *t, uint32_t partition,
			      struct record *rec);

/* ---- restore_groups.c ---- */

MUST_CHECK int restore_groups(struct restore *r);

/* ---- restore_producers.c ---- */

MUST_CHECK int restore_producers(struct restore *r);

#endif
