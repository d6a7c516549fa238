/*
 * A snapshot in an object store, opened for the commands restore, verify and rescue. All calls
 * block, and print their own error messages.
 */
#ifndef TOPICFS_DAEMON_BACKUP_H
#define TOPICFS_DAEMON_BACKUP_H

#include "daemon/config/options.h"
#include "lib/base/rfc3339.h"
#include "raft/metadata/metadata.h"
#include "store/tier/manifest.h"
#include "store/tier/signs.h"
#include "store/tier/snapshot.h"

#define BACKUP_LABEL_MAX (TIER_ID_TEXT_LEN + RFC3339_LEN + 2)
/* The most claims that are followed from one incarnation. */
#define BACKUP_CHAIN_MAX 256U

struct backup_claim {
	uint8_t id[16], successor[16];
};

struct backup {
	struct bucket *bucket;
	struct buf names;  /* struct tier_snapshot_name, in the order of their keys */
	struct buf claims; /* struct backup_claim */
	struct tier_snapshot_name name;
	struct buf object;
	struct tier_snapshot snapshot;
	struct metadata *md; /* owned */
};

/* Lists the store's snapshots. Call backup_close() in any case. */
MUST_CHECK int backup_open(struct backup *b, const struct config *config);
/* Prints one line for each snapshot. */
void backup_list(const struct backup *b);
void backup_close(struct backup *b);
/* Prints "topicfs: " and a line to stderr, and returns err. */
int backup_fail(int err, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* These two return NULL after the last one. */
const struct tier_snapshot_name *backup_name_at(const struct backup *b, size_t idx);
const struct backup_claim *backup_claim_at(const struct backup *b, size_t idx);
/* The label is the incarnation and the time. A user selects a snapshot by a prefix of it. */
void backup_label(const struct tier_snapshot_name *name, char ret[BACKUP_LABEL_MAX]);
/* Replaces the loaded snapshot. */
MUST_CHECK int backup_read(struct backup *b, const struct tier_snapshot_name *name);
/* A PUT of `text`, a DELETE, or a GET that silently fails with -ENOENT if there is no object. */
MUST_CHECK int backup_request(struct backup *b, enum bucket_op op, const char *key,
			      const char *text);
MUST_CHECK int backup_each_page(struct backup *b, const char *prefix,
				int (*fn)(struct backup *b, const struct buf *keys));
/* Reads a claim from the store. Fails silently with -ENOENT. */
MUST_CHECK int backup_get_claim(struct backup *b, const uint8_t id[16], uint8_t ret_successor[16]);
/* The incarnation that had claimed this one at backup_open(), or NULL. */
const uint8_t *backup_successor(const struct backup *b, const uint8_t id[16]);
/* A removed incarnation is claimed by one that does not exist, with the complement of its id. */
void backup_removal_id(const uint8_t id[16], uint8_t ret[16]);
bool backup_is_removal(const uint8_t id[16], const uint8_t successor[16]);

/* ---- backup_history.c ---- */

/* Loads the newest snapshot whose label starts with `wanted`. Fails with -ENOENT if there is none,
 * -ENOTUNIQ if another match has a different history, or -EBADMSG. */
MUST_CHECK int backup_load(struct backup *b, const char *wanted);
/* Whether this is the last snapshot of its incarnation whose label starts with `wanted`. */
bool backup_is_newest(const struct backup *b, size_t idx, const char *wanted);
/* Returns NULL if the incarnation is not an ancestor. */
const struct metadata_ancestor *backup_ancestor(const struct metadata *md, const uint8_t id[16]);
/* Whether the ancestor has taken a snapshot after the fork, or another history has claimed it. */
bool backup_has_continued(const struct backup *b, const struct metadata_ancestor *a);

/* ---- backup_claim.c ---- */

/* Returns 1 if the snapshot with this number is below the incarnation's floor, 0, or an error. */
MUST_CHECK int backup_is_swept(struct backup *b, const uint8_t id[16], uint64_t number);
/* Fails with -ESTALE if a sweep may delete objects of the loaded snapshot. */
MUST_CHECK int backup_check_floor(struct backup *b);
MUST_CHECK int backup_put_claim(struct backup *b, const uint8_t id[16],
				const uint8_t successor[16]);
MUST_CHECK int backup_delete_claim(struct backup *b, const uint8_t id[16]);
/* Claims the ancestors that b->md owns. After a success, none of them deletes what it needs. */
MUST_CHECK int backup_take_over(struct backup *b);

/* ---- backup_remove.c ---- */

MUST_CHECK int backup_remove(struct backup *b, const char *wanted, bool is_confirmed);

/* ---- backup_scan.c ---- */

struct backup_part {
	const struct metadata_topic *topic;
	struct tier_owner owner;
	struct tier_extent extent;
};

/* An error from a callback ends the scan. */
struct backup_visitor {
	void *ctx;
	/* Returns the offset at which the partition's scan starts. NULL: 0. */
	int64_t (*first)(void *ctx, const struct backup_part *p);
	/* Called in offset order, with an object whose checksum is valid, or an empty one for a
	 * placeholder. -EBADMSG is a fault. If it is NULL, only the root manifests are checked. */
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
/* Fails with -EBADMSG, or reports -ENOMEM. */
MUST_CHECK int backup_decode_block(const struct backup_part *p, const struct tier_block *block,
				   const struct buf *object, struct tier_decoded *ret);

#endif
