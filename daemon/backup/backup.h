/*
 * A snapshot in an object store, opened for the commands restore, verify and rescue. All calls
 * block, and print their own error messages.
 */
#ifndef TOPICFS_DAEMON_BACKUP_H
#define TOPICFS_DAEMON_BACKUP_H

#include "daemon/config/options.h"
#include "metadata/metadata.h"
#include "tier/manifest.h"
#include "tier/snapshot.h"

struct backup {
	struct bucket *bucket;
	struct buf names; /* struct tier_snapshot_name, in the order of their keys */
	struct tier_snapshot_name name;
	struct buf object;
	struct tier_snapshot snapshot;
	struct metadata *md; /* owned */
};

/* Lists the store's snapshots. Call backup_close() in any case. */
MUST_CHECK int backup_open(struct backup *b, const struct config *config);
/* Prints one line for each snapshot. */
void backup_list(const struct backup *b);
/* Loads the newest snapshot whose line in backup_list() starts with `wanted`. Fails with -ENOENT if
 * there is none, -ENOTUNIQ if another match has a different history, or -EBADMSG. */
MUST_CHECK int backup_load(struct backup *b, const char *wanted);
/* Whether the store has a snapshot that the ancestor took after the fork. */
bool backup_has_continued(const struct backup *b, const struct metadata_ancestor *a);
void backup_close(struct backup *b);
/* Prints "topicfs: " and a line to stderr, and returns err. */
int backup_fail(int err, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* ---- backup_scan.c ---- */

struct backup_part {
	const struct metadata_topic *topic;
	struct tier_owner owner;
	struct tier_extent extent;
};

/* An error from a callback ends the scan. */
struct backup_visitor {
	void *ctx;
	/* Called in offset order, with an object whose checksum is valid. -EBADMSG is a fault. If
	 * it is NULL, only the root manifests are checked. */
	int (*on_range)(void *ctx, const struct backup_part *p, const struct tier_entry *range,
			const struct buf *object);
	/* Called after the partition's last range. May be NULL. */
	int (*on_end)(void *ctx, const struct backup_part *p);
	/* Called for each missing or corrupt object. If it is NULL, the first one ends the scan. */
	void (*on_fault)(void *ctx, const struct backup_part *p);
};

/* Visits each partition that has remote records, and prints the progress to stderr. Prints one line
 * to stdout for each missing or corrupt object. */
MUST_CHECK int backup_scan(struct backup *b, const struct backup_visitor *v);

#endif
