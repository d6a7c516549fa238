/*
 * Tiered storage in the metadata: which objects exist, and the commands that change that.
 *
 * An object is part of a partition only if the partition's manifest names it. An upload becomes
 * visible with one command, which fails for a deposed leader and if the manifest has changed.
 *
 * Every object name has the *generation* that was current when its upload began. A sweep first
 * raises the generation, which makes the older uploads in flight fail. An unreferenced object of an
 * older generation can then never be referenced again, and is safe to delete. A long upload can
 * *reserve* its generation for one partition, so that sweeps do not make it fail.
 *
 * The *incarnation* in object names is the cluster id, which a rescue replaces.
 *
 * After its topic id, a command has u8 action, u32 partition, i32 leader epoch and u64 generation.
 * TRIM and UPLOAD continue with an extent (store/tier/extent.h). UPLOAD then has i64 end, i64
 * highest timestamp and u64 bytes of the oldest range, the previous manifest and i64 previous end.
 */
#ifndef TOPICFS_METADATA_TIER_H
#define TOPICFS_METADATA_TIER_H

#include "lib/base/limits.h"
#include "store/tier/extent.h"

struct metadata;
struct metadata_cmd;
struct metadata_topic;

/* The oldest range of a manifest. It tells when retention is due, without a request. */
struct tier_oldest {
	int64_t end, max_ts_ms;
	uint64_t bytes;
};

/* A partition of a topic that has used tiered storage. extent.start is its log start. */
struct metadata_remote {
	struct tier_extent extent;
	struct tier_oldest oldest; /* zeros without a manifest */
	uint64_t reserved;	   /* a generation that sweeps must spare; 0: none */
	int64_t borrowed_end;	   /* earlier records are in objects of an ancestor */
	bool was_paused;	   /* uploads were off since all ranges were last replaced */
	/* An uncommitted range of an earlier epoch that ends after unclean_end may have records
	 * that an unclean election has discarded. Both are 0 if there was no such election. */
	int32_t unclean_epoch;
	int64_t unclean_end;
	/* With this flag, every replica has the records from evicted_end on, because it commits
	 * TIER_EVICT before it deletes any. Without it, all uploaded records may be remote only. */
	bool tracks_evictions;
	int64_t evicted_end;
};

/* A deleted topic whose objects may still exist. */
struct metadata_gone {
	uint8_t id[16];
	char name[TOPIC_NAME_MAX + 1];
};

/* The oldest ancestor is forgotten beyond this many. Its objects are then never deleted. */
#define METADATA_ANCESTOR_MAX 32U

enum ancestor_objects {
	ANCESTOR_BORROWED,
	ANCESTOR_OWNED,	 /* they were taken over */
	ANCESTOR_COPIED, /* they are not used any more */
};

/* An incarnation that this one was restored or rescued from, directly or not. */
struct metadata_ancestor {
	uint8_t id[16];
	uint64_t snapshot_cnt; /* at the fork; a higher number shows that it has continued */
	enum ancestor_objects objects;
};

struct metadata_tiering {
	uint64_t generation;	       /* 0 until a topic first enables tiered storage */
	struct metadata_gone *deleted; /* owned; in the order of deletion */
	uint32_t deleted_cnt;
	uint64_t snapshot_cnt; /* no snapshot in the store has a higher number */
	struct metadata_ancestor ancestors[METADATA_ANCESTOR_MAX]; /* oldest first */
	uint32_t ancestor_cnt;
};

/* The first three come from a partition's leader, and fail with -ESTALE for another epoch. */
enum tier_action {
	/* Replaces the manifest. Fails with -ESTALE if the previous manifest or end is not the
	 * current one, and with -ETIME if a sweep has begun since the upload did. */
	TIER_UPLOAD,
	TIER_TRIM,     /* raises the log start to next.extent.start */
	TIER_RESERVE,  /* reserves the current generation, or with generation 0 releases it */
	TIER_ABANDON,  /* changes nothing; carries an enum tier_notice in place of the epoch */
	TIER_SWEEP,    /* raises the generation to at least this one */
	TIER_FORGET,   /* a deleted topic has no objects left */
	TIER_SNAPSHOT, /* raises snapshot_cnt to at least `generation` */
	/* Raises evicted_end to `generation`. Fails with -ECANCELED if the topic must stay local.
	 */
	TIER_EVICT,
};

/* Messages to all running brokers. Release a5058bed takes each of them for the first. */
enum tier_notice {
	NOTICE_ORPHANS,	   /* an upload has left objects */
	NOTICE_FLUSH,	   /* a broker is shutting down, and waits for all uploads */
	NOTICE_CLAIMED,	   /* another cluster has taken over the objects */
	NOTICE_REPAIR_ALL, /* an operator has asked for a repair */
	NOTICE_REPAIR, /* of one partition; `generation` is the start of a corrupt range, or -1 */
	/* In these, `generation` is the round of a backup (daemon/tiering/tiering_backup.h). */
	NOTICE_BACKUP,	      /* asks all leaders to upload their logs */
	NOTICE_BACKUP_LATE,   /* the partition was not uploaded in time */
	NOTICE_BACKUP_LOST,   /* the store has lost records of the partition */
	NOTICE_BACKUP_DONE,   /* a leader's reply; `partition` is its node ID */
	NOTICE_BACKUP_FAILED, /* the same, after one of the two above */
};

/* Whether a topic's new records are uploaded, and if not, why. */
enum tier_use { TIER_USED, TIER_OPTED_OUT, TIER_UNUSED, TIER_INTERNAL };

struct tier_change {
	enum tier_action action;
	int32_t epoch;
	uint64_t generation;
	struct {
		struct tier_extent extent;
		struct tier_oldest oldest;
	} next;
	struct tier_ref previous;
	int64_t previous_end;
};

static inline bool tier_same_manifest(const struct tier_extent *a, const struct tier_extent *b)
{
	return tier_name_equals(&a->manifest.name, &b->manifest.name);
}

const struct metadata_tiering *metadata_tiering(const struct metadata *md);
/* The cluster's default of remote.storage.enable. */
bool metadata_tiers_by_default(const struct metadata *md);
enum tier_use metadata_tier_use(const struct metadata *md, const struct metadata_topic *t);
/* These are for a restore or a rescue, after metadata_rescue(). */
void metadata_set_remote(struct metadata *md, const uint8_t topic_id[16], uint32_t partition,
			 const struct metadata_remote *remote);
/* The objects of the `spared` oldest ancestors stay borrowed. */
void metadata_own_ancestors(struct metadata *md, uint32_t spared);
void metadata_leave_ancestors(struct metadata *md);
/* Before metadata_rescue(): takes the remote records of the partitions that a newer snapshot of the
 * same cluster also has. */
void metadata_adopt_remote(struct metadata *md, const struct metadata *newer);
const char *tier_action_name(enum tier_action action);
void tier_change_encode(const struct metadata_cmd *cmd, struct buf *out);
/* Fails with -EBADMSG, or with -EPROTONOSUPPORT for an unknown action. */
MUST_CHECK int tier_change_decode(struct cursor *c, struct metadata_cmd *cmd);

#endif
